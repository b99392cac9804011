//! CSV and TSV, as spreadsheets export them.

use super::record::{Call, Cell, Ignored, field};
use crate::history::event::Tape;
use crate::history::formats::json::Json;
use crate::history::{ReadError, Value};

/// The number of lines searched for the header row. What is above it is a title.
const TITLE: usize = 10;

struct Header {
    offset: usize,
    lines_above: usize,
    separator: u8,
}

fn header(text: &str) -> Option<Header> {
    let mut offset = 0;
    for (lines_above, line) in text.split_inclusive('\n').take(TITLE).enumerate() {
        let fits =
            |separator: &u8| line.split(char::from(*separator)).filter_map(field).count() >= 3;
        if let Some(separator) = b",;\t|".iter().copied().find(fits) {
            return Some(Header {
                offset,
                lines_above,
                separator,
            });
        }
        offset += line.len();
    }
    None
}

pub(in crate::history::formats) fn is_table(text: &str) -> bool {
    !text.trim_start().starts_with(['{', '[', '(']) && header(text).is_some()
}

pub(super) fn read(text: &str, ignored: &mut Ignored) -> Result<Vec<Call>, ReadError> {
    let wrong = |line: usize, reason: String| ReadError::Line { line, reason };
    let header = header(text).ok_or_else(|| {
        wrong(
            1,
            "expected an object, or a header row such as client,f,key,value,start,end,type"
                .to_owned(),
        )
    })?;
    let text = &text.as_bytes()[header.offset..];
    let mut builder = csv::ReaderBuilder::new();
    builder
        .delimiter(header.separator)
        .flexible(true)
        .trim(csv::Trim::All);
    let mut rows = builder.from_reader(text);
    let mut line = header.lines_above + 1;
    let names = rows
        .headers()
        .map_err(|error| wrong(line, error.to_string()))?
        .clone();
    let (mut calls, mut counted) = (Vec::new(), 0);
    for row in rows.records() {
        let row = row.map_err(|error| wrong(line, error.to_string()))?;
        // The reader's own line number is off after CRLF and blank lines.
        let start = row
            .position()
            .and_then(|at| usize::try_from(at.byte()).ok())
            .unwrap_or(counted);
        let start = start
            + text[start..]
                .iter()
                .take_while(|byte| b"\r\n".contains(byte))
                .count();
        line += text[counted..start]
            .iter()
            .filter(|byte| **byte == b'\n')
            .count();
        counted = start;
        if row.iter().all(str::is_empty) || row == names {
            continue;
        }
        let call =
            cells(&names, &row, header.separator).and_then(|cells| Call::of(cells, line, ignored));
        calls.push(call.map_err(|reason| wrong(line, reason))?);
    }
    Ok(calls)
}

fn cells<'t>(
    names: &'t csv::StringRecord,
    row: &'t csv::StringRecord,
    separator: u8,
) -> Result<Vec<Cell<'t>>, String> {
    let separator = char::from(separator);
    let is_row = |line: &str| line.split(separator).count() >= names.len();
    if row
        .iter()
        .any(|cell| cell.split(['\n', '\r']).skip(1).any(is_row))
    {
        return Err(
            "a quote is not closed, so that a cell holds the rows below; close it".to_owned(),
        );
    }
    if row.len() < names.len() || row.iter().skip(names.len()).any(|cell| !cell.is_empty()) {
        return Err(format!(
            "it has {} cells, and the header has {}; put a cell that contains {separator:?}, such as a \
             list or a decimal number, in quotes",
            row.len(),
            names.len()
        ));
    }
    let cell = |(name, source): (&'t str, &'t str)| {
        let is_rounded = source.contains("E+") && source.replace(',', ".").parse::<f64>().is_ok();
        let value = match field(name) {
            _ if source.is_empty() => Value::Nil,
            Some(_) if is_rounded => {
                return Err(format!(
                    "a spreadsheet has rounded {name} to {source}; format the column as text and export it again"
                ));
            }
            Some("f") => Value::str(&source.to_lowercase()),
            Some("value" | "result") => value(source)?,
            // The keys 1.1 and 1.10 differ.
            Some("key") => {
                crate::history::mixed::number(source).map_or_else(|| Value::str(source), Value::Int)
            }
            _ => Value::str(source),
        };
        Ok(Cell {
            name,
            value,
            source,
        })
    };
    names.iter().zip(row).map(cell).collect()
}

fn value(cell: &str) -> Result<Value, String> {
    let is_structured = cell.starts_with(['[', '{']);
    let text = match &*cell.to_lowercase() {
        "null" | "nil" | "none" | "nan" | "\\n" => return Ok(Value::Nil),
        "true" => return Ok(Value::Bool(true)),
        "false" => return Ok(Value::Bool(false)),
        _ if is_structured => format!("{cell} "),
        // The comma of 1,000 may separate thousands.
        _ if cell
            .rsplit_once(',')
            .is_some_and(|(_, digits)| digits.len() == 3) =>
        {
            return Ok(Value::str(cell));
        }
        _ => format!("{} ", cell.replace(',', ".")),
    };
    let (mut json, mut tape) = (Json::new(&text, 1), Tape::default());
    match json.value(&mut tape, 0) {
        Ok(node) if json.peek().is_err() => Ok(tape.with_fractions(node)),
        _ if is_structured => Err(format!(
            "{cell} is not JSON; write a list as [1, \"a\", null]"
        )),
        _ => Ok(Value::str(cell)),
    }
}
