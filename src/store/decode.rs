//! Undoes compression and text encodings, so that the readers get UTF-8.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use checkers::history::Format;

use super::READ_BYTES;

pub(super) type Input<'i> = Box<dyn BufRead + Send + 'i>;

/// The content of a file of `length` bytes. Its first buffer is long enough to detect the format.
pub(super) fn unpacked(mut input: Input<'_>, length: u64) -> io::Result<Input<'_>> {
    let limit = UNPACKED.max(length.saturating_mul(RATIO));
    let mut input: Input<'_> = match input.fill_buf()? {
        [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            buffered(Unpacked::new(zstd::Decoder::with_buffer(input)?, limit))
        }
        [0x1f, 0x8b, ..] => buffered(Unpacked::new(
            flate2::bufread::MultiGzDecoder::new(input),
            limit,
        )),
        _ => input,
    };
    let mut head = Vec::new();
    if let Err(error) = input
        .by_ref()
        .take(Format::HEAD as u64)
        .read_to_end(&mut head)
    {
        // What came before the error is still read.
        input = buffered(Failed(error));
    }
    let unit = match head[..] {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => {
            let head = head.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&head);
            return unwrapped(head.to_vec(), input);
        }
    };
    input.read_to_end(&mut head)?;
    let units = head[2..].as_chunks().0.iter().copied().map(unit);
    let text: Result<String, _> = char::decode_utf16(units).collect();
    let text =
        text.map_err(|_| io::Error::other("it begins like UTF-16, but is not; save it as UTF-8"))?;
    unwrapped(text.into_bytes(), Box::new(io::empty()))
}

/// Gives text the line ends of Unix if it has a lone carriage return, and takes it out of a Markdown fence.
/// Lines keep their numbers.
fn unwrapped(mut head: Vec<u8>, mut rest: Input<'_>) -> io::Result<Input<'_>> {
    let is_lone = |pair: &[u8]| pair[0] == b'\r' && pair[1] != b'\n';
    let is_bare = head.trim_ascii_start().starts_with(b"{");
    let has_fence = !is_bare && head.split(|byte| b"\r\n".contains(byte)).any(is_fence);
    if head.contains(&0) || !has_fence && !head.windows(2).any(is_lone) {
        return Ok(Box::new(Cursor::new(head).chain(rest)));
    }
    rest.read_to_end(&mut head)?;
    for at in 0..head.len() {
        if head[at] == b'\r' && head.get(at + 1) != Some(&b'\n') {
            head[at] = b'\n';
        }
    }
    Ok(Box::new(Cursor::new(if has_fence {
        fenced(head)?
    } else {
        head
    })))
}

fn is_fence(line: &[u8]) -> bool {
    let line = line.trim_ascii_start();
    line.starts_with(b"```") || line.starts_with(b"~~~")
}

/// The one fenced block that holds a history, or all the text if none does.
fn fenced(text: Vec<u8>) -> io::Result<Vec<u8>> {
    let lines: Vec<&[u8]> = text.split_inclusive(|byte| *byte == b'\n').collect();
    let (mut found, mut above) = (None, 0);
    for (place, part) in lines.split(|line| is_fence(line)).enumerate() {
        let block = part.concat();
        if place % 2 == 1 && Format::detect(&block).is_ok() {
            if let Some((first, _)) = found {
                return Err(io::Error::other(format!(
                    "the fences in lines {first} and {above} both hold a history; keep one, or join them"
                )));
            }
            found = Some((above, block));
        }
        above += part.len() + 1;
    }
    Ok(found.map_or(text, |(above, block)| [vec![b'\n'; above], block].concat()))
}

fn buffered<'i>(input: impl Read + Send + 'i) -> Input<'i> {
    Box::new(BufReader::with_capacity(READ_BYTES, input))
}

struct Failed(io::Error);

impl Read for Failed {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::new(self.0.kind(), self.0.to_string()))
    }
}

/// Reads bytes that are not UTF-8 as Latin-1, as consoles and spreadsheets write it.
pub(super) fn with_latin_1(input: Input<'_>) -> Input<'_> {
    buffered(Latin1 {
        input,
        text: Cursor::default(),
        rest: Vec::new(),
    })
}

struct Latin1<'i> {
    input: Input<'i>,
    text: Cursor<String>,
    /// May be the start of a character.
    rest: Vec<u8>,
}

impl Read for Latin1<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.text.fill_buf()?.is_empty() {
            let more = self.input.fill_buf()?;
            let (count, bytes) = (more.len(), [&std::mem::take(&mut self.rest), more].concat());
            self.input.consume(count);
            let (mut text, mut chunks) = (String::new(), bytes.utf8_chunks().peekable());
            while let Some(chunk) = chunks.next() {
                text += chunk.valid();
                match count > 0 && chunks.peek().is_none() {
                    true => self.rest = chunk.invalid().to_vec(),
                    false => text.extend(chunk.invalid().iter().copied().map(char::from)),
                }
            }
            self.text = Cursor::new(text);
            if count == 0 {
                break;
            }
        }
        self.text.read(into)
    }
}

/// So much may come out of any compressed file, in bytes.
const UNPACKED: u64 = 1 << 28;
/// So many times its length may come out of a larger one. Histories shrink to a tenth, or to a
/// hundredth.
const RATIO: u64 = 1000;

/// What comes out of a compressed file, up to a limit.
pub(super) struct Unpacked<R> {
    input: R,
    left: u64,
    limit: u64,
}

impl<R> Unpacked<R> {
    pub(super) fn new(input: R, limit: u64) -> Self {
        Self {
            input,
            left: limit,
            limit,
        }
    }
}

impl<R: Read> Read for Unpacked<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        let left = self.left.checked_sub(length as u64);
        self.left = left.ok_or_else(|| {
            io::Error::other(format!(
                "more than {} MB come out of the compressed file, which no history of its length \
                 holds; to read it all the same, decompress it with `zstd -d` first",
                self.limit >> 20
            ))
        })?;
        Ok(length)
    }
}
