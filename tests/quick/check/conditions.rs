//! A condition or a token in a field is evidence, in every format.

use serde_json::{Map, Value, json};

use super::Place;
use crate::support::program::ended;

/// Sequential calls such as `put a 200 if_match=e1`: as a table, as records with headers, and as Jepsen's events.
fn formats(calls: &str) -> [String; 3] {
    const FIELDS: [&str; 5] = ["If-Match", "if_none_match", "etag", "nx", "token"];
    let [mut table, mut records, mut events] = [
        format!(
            "client,method,key,value,status,start_ms,end_ms,{}\n",
            FIELDS.join(",")
        ),
        String::new(),
        String::new(),
    ];
    for (at, call) in calls.split("; ").enumerate() {
        let [f, value, status, ref rest @ ..] = Vec::from_iter(call.split(' '))[..] else {
            panic!("{call}")
        };
        let rest = Vec::from_iter(rest.iter().map(|one| one.split_once('=').unwrap()));
        let (client, start, end) = (at / 2, 10 * at, 10 * at + 5);
        let cells = FIELDS.map(|name| {
            rest.iter()
                .find(|one| one.0 == name)
                .map_or("", |one| one.1)
        });
        table += &format!(
            "{client},{f},x,{value},{status},{start},{end},{}\n",
            cells.join(",")
        );
        let literal = |text: &str| serde_json::from_str(text).unwrap_or(json!(text));
        let value: Value = literal(value);
        let (response, request): (Vec<_>, Vec<_>) = rest
            .into_iter()
            .partition(|one| ["etag", "token"].contains(&one.0));
        let headers = Map::from_iter(
            request
                .iter()
                .map(|(name, text)| ((*name).to_owned(), json!(text))),
        );
        let mut record = json!({"client": client, "op": f, "key": "x", "value": value, "status": literal(status), "start_ms": start, "end_ms": end, "headers": headers});
        for (name, text) in &response {
            record[name] = literal(text);
        }
        records += &format!("{record}\n");
        let outcome = match status {
            "200" => "ok".to_owned(),
            "503" => "info".to_owned(),
            code => format!("fail :error \"{code}\""),
        };
        let argument = if f == "get" { &Value::Null } else { &value };
        for (kind, value, fields) in [("invoke", argument, request), (&outcome, &value, response)] {
            let fields = String::from_iter(
                fields
                    .iter()
                    .map(|(name, text)| format!(" :{name} {}", literal(text))),
            );
            events += &format!(
                "{{:process {client} :type :{kind} :f :{f} :key :x :value {value}{fields}}}\n"
            )
            .replace("null", "nil");
        }
    }
    [table, records, events]
}

#[test]
fn fields_decide_the_verdict() {
    let place = Place::new("conditions");
    let mut wrong = Vec::new();
    for line in include_str!("conditions.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
    {
        let (head, calls) = line.split_once(" | ").unwrap();
        for text in formats(calls) {
            place.file("h", &text);
            let (code, said) = ended(&mut place.command(&format!("check h{}", &head[1..])));
            if head[..1].parse::<i32>() != Ok(code) {
                wrong.push(format!("{line}\n{text}{said}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
