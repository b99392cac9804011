//! Tells whether a server uses io_uring for its files. The kernel does such work later, so the model cannot follow it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::decoder::Decoder;
use super::op::{bits, has};
use crate::hosts::agent::host::sys::Position;

const SETUP_SQPOLL: u64 = 1 << 1;
const SETUP_SQE128: u64 = 1 << 10;
const SETUP_NO_SQARRAY: u64 = 1 << 16;
/// Later flags change the layout of a ring.
const KNOWN_SETUP: u64 = (1 << 19) - 1;
const ENTER_REGISTERED_RING: u64 = 1 << 4;
const OFFSET_OF_ENTRIES: u64 = 0x1000_0000;
const FIXED_FILE: u64 = 1 << 8;

/// A call whose result tells about a ring.
pub(super) enum Awaited {
    Setup { parameters: u64 },
    Map { number: u64, offset: u64 },
}

struct Ring {
    flags: u64,
    size: u64,
    /// Offsets in the queue.
    head: u64,
    tail: u64,
    array: u64,
    /// The address of each part, by the offset at which it is mapped.
    maps: BTreeMap<u64, u64>,
}

/// A ring may change a file: this one, if that is known.
pub(super) struct Touched(pub Option<PathBuf>);

/// By process and descriptor.
#[derive(Default)]
pub(super) struct Rings(BTreeMap<(i32, u64), Ring>);

impl Rings {
    pub(super) fn on_call(
        &self,
        call: &Decoder<'_>,
        process: i32,
        at: &Position,
    ) -> Result<Option<Awaited>, Touched> {
        let [first, count, _, flags, number, _] = at.arguments.map(|value| value & bits(-1));
        match at.call {
            libc::SYS_io_uring_setup => Ok(Some(Awaited::Setup {
                parameters: at.arguments[1],
            })),
            libc::SYS_mmap
                if self.0.contains_key(&(process, number)) && call.opened(number).is_none() =>
            {
                Ok(Some(Awaited::Map {
                    number,
                    offset: at.arguments[5],
                }))
            }
            libc::SYS_io_uring_enter if count > 0 => {
                let ring = self
                    .0
                    .get(&(process, first))
                    .filter(|_| flags & ENTER_REGISTERED_RING == 0);
                let entries = ring
                    .and_then(|ring| ring.pending(call))
                    .ok_or(Touched(None))?;
                entries
                    .into_iter()
                    .find_map(|entry| touched(call, entry))
                    .map_or(Ok(None), Err)
            }
            _ => Ok(None),
        }
    }

    pub(super) fn on_result(
        &mut self,
        call: &Decoder<'_>,
        process: i32,
        awaited: &Awaited,
        result: u64,
    ) -> Result<(), Touched> {
        match *awaited {
            Awaited::Map { number, offset } => {
                if let Some(ring) = self.0.get_mut(&(process, number)) {
                    ring.maps.insert(offset, result);
                }
            }
            Awaited::Setup { parameters } => {
                let field = |offset| half(call, parameters + offset).ok_or(Touched(None));
                let ring = Ring {
                    size: field(0)?,
                    flags: field(8)?,
                    head: field(40)?,
                    tail: field(44)?,
                    array: field(64)?,
                    maps: BTreeMap::new(),
                };
                // The kernel then takes requests without a call.
                if ring.flags & (SETUP_SQPOLL | !KNOWN_SETUP) != 0 {
                    return Err(Touched(None));
                }
                self.0.insert((process, result), ring);
            }
        }
        Ok(())
    }
}

impl Ring {
    /// The addresses of the requests that the kernel has not taken yet.
    fn pending(&self, call: &Decoder<'_>) -> Option<Vec<u64>> {
        let (queue, entries) = (self.maps.get(&0)?, self.maps.get(&OFFSET_OF_ENTRIES)?);
        let (head, tail) = (
            half(call, queue + self.head)?,
            half(call, queue + self.tail)?,
        );
        let width = if self.flags & SETUP_SQE128 == 0 {
            64
        } else {
            128
        };
        let count = (tail.wrapping_sub(head) & bits(-1)).min(self.size);
        let slots = (head..head + count).map(|at| match self.flags & SETUP_NO_SQARRAY {
            0 => half(call, queue + self.array + 4 * (at % self.size)),
            _ => Some(at % self.size),
        });
        slots.map(|slot| Some(entries + width * slot?)).collect()
    }
}

/// The codes are those of `enum io_uring_op`.
fn touched(call: &Decoder<'_>, entry: u64) -> Option<Touched> {
    let Some(first) = call.word(entry) else {
        return Some(Touched(None));
    };
    let (code, number) = (first & 0xff, first >> 32);
    let named = || {
        Some(Touched(
            call.word(entry + 16)
                .and_then(|name| call.path(number, name)),
        ))
    };
    match code {
        // WRITEV, FSYNC, WRITE_FIXED, FALLOCATE, WRITE, SPLICE, FSETXATTR, FTRUNCATE, WRITEV_FIXED
        2 | 3 | 5 | 17 | 23 | 30 | 41 | 55 | 61 => match call.opened(number) {
            _ if first & FIXED_FILE != 0 => Some(Touched(None)),
            Some(file) => Some(Touched(Some(file.path))),
            None => (code == 3).then_some(Touched(None)),
        },
        // OPENAT
        18 => half(call, entry + 28)
            .filter(|flags| has(*flags, libc::O_CREAT) || has(*flags, libc::O_TRUNC))
            .and_then(|_| named()),
        // OPENAT2, and RENAMEAT to LINKAT
        28 | 35..=39 => named(),
        // SETXATTR, and what is newer than this list
        42 | 63.. => Some(Touched(None)),
        _ => None,
    }
}

fn half(call: &Decoder<'_>, address: u64) -> Option<u64> {
    Some(call.word(address & !7)? >> (8 * (address & 4)) & bits(-1))
}
