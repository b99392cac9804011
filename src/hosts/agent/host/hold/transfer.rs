//! Cuts a bulk transfer just before its end, without knowing its protocol. It reads no clock and touches no socket.
//!
//! A transfer is a burst of data on one TCP connection. Its newest frame is always kept back, so that the last one is still at hand
//! when the sender falls silent.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use etherparse::{IpHeaders, LinkSlice, NetSlice, PacketBuilder, TcpSlice, TransportSlice};

use super::parse;
use crate::hosts::agent::host::sys::FRAME_PREFIX;

/// The receiver gets this long to act on the data before the reset.
pub(super) const BEFORE_RESET: Duration = Duration::from_millis(300);
/// A burst of at least this many bytes is a transfer.
const BULK: usize = 4 << 10;
/// A burst ends with this much silence.
const SILENCE: Duration = Duration::from_millis(30);
/// A segment of this many bytes fits any link.
const SEGMENT: usize = 1_200;

struct Burst {
    bytes: usize,
    /// The time of its newest data, and the sequence number after that data.
    last: (Instant, u32),
    kept: Option<Vec<u8>>,
}

pub(super) struct Cutter {
    /// The number of bytes after which a transfer is cut even if it goes on.
    limit: usize,
    /// By the ports of the connection.
    bursts: BTreeMap<(u16, u16), Burst>,
    has_cut: bool,
}

/// The frames that end a transfer.
pub(super) struct Cut {
    pub data: Vec<Vec<u8>>,
    pub reset: Vec<u8>,
    pub words: String,
}

fn tcp(frame: &[u8]) -> Option<TcpSlice<'_>> {
    match parse(frame)?.transport? {
        TransportSlice::Tcp(tcp) => Some(tcp),
        _ => None,
    }
}

/// Returns a frame like this one with the data that begins `offset` bytes into it. Without data it is a reset.
fn forge(frame: &[u8], offset: usize, data: &[u8]) -> Option<Vec<u8>> {
    let (packet, mut header) = (parse(frame)?, tcp(frame)?.to_header());
    let LinkSlice::Ethernet2(link) = packet.link? else {
        return None;
    };
    let ip = match packet.net? {
        NetSlice::Ipv4(ip) => IpHeaders::Ipv4(ip.header().to_header(), Default::default()),
        NetSlice::Ipv6(ip) => IpHeaders::Ipv6(ip.header().to_header(), Default::default()),
        NetSlice::Arp(_) => return None,
    };
    header.sequence_number = header
        .sequence_number
        .wrapping_add(u32::try_from(offset).ok()?);
    (header.fin, header.rst) = (false, data.is_empty());
    let mut forged = vec![0; FRAME_PREFIX];
    let builder = PacketBuilder::ethernet2(link.source(), link.destination());
    builder
        .ip(ip)
        .tcp_header(header)
        .write(&mut forged, data)
        .ok()?;
    Some(forged)
}

impl Cutter {
    /// A `limit` of 0 lets a transfer go on to its end.
    pub(super) fn new(limit: usize) -> Self {
        Self {
            limit: if limit == 0 { usize::MAX } else { limit },
            bursts: BTreeMap::new(),
            has_cut: false,
        }
    }

    /// Takes a frame with data, and returns the frames that pass now.
    pub(super) fn take(&mut self, frame: &[u8], now: Instant) -> Vec<Vec<u8>> {
        let Some(tcp) = tcp(frame) else {
            return vec![frame.to_vec()];
        };
        let (bytes, begins) = (tcp.payload().len(), tcp.sequence_number());
        let ports = (tcp.source_port(), tcp.destination_port());
        let burst = self.bursts.entry(ports).or_insert(Burst {
            bytes: 0,
            last: (now, begins),
            kept: None,
        });
        let ends = begins.wrapping_add(u32::try_from(bytes).expect("a frame is small"));
        // The sender repeats the frame that is kept back, since nobody acknowledges it.
        if ends.wrapping_sub(burst.last.1).cast_signed() <= 0 {
            return Vec::from_iter(burst.kept.is_none().then(|| frame.to_vec()));
        }
        if burst.kept.is_none() && now - burst.last.0 > SILENCE {
            burst.bytes = 0;
        }
        (burst.bytes, burst.last) = (burst.bytes + bytes, (now, ends));
        let mut passing = Vec::from_iter(burst.kept.take());
        match burst.bytes >= BULK && !self.has_cut {
            true => burst.kept = Some(frame.to_vec()),
            false => passing.push(frame.to_vec()),
        }
        passing
    }

    /// Returns the cut once it is due, and never again. `is_idle` says that no frame is waiting to be taken.
    pub(super) fn cut(&mut self, now: Instant, is_idle: bool) -> Option<Cut> {
        let (limit, has_cut) = (self.limit, self.has_cut);
        let burst = self.bursts.values_mut().find(|burst| {
            let has_ended = is_idle && now - burst.last.0 > SILENCE;
            burst.kept.is_some() && !has_cut && (has_ended || burst.bytes > limit)
        })?;
        let (frame, bytes) = (burst.kept.take()?, burst.bytes);
        self.has_cut = true;
        let data = tcp(&frame)?.payload();
        let withheld = bytes.saturating_sub(limit).clamp(1, data.len());
        let data = &data[..data.len() - withheld];
        let segments = data.chunks(SEGMENT).enumerate();
        Some(Cut {
            data: segments
                .map(|(at, part)| forge(&frame, at * SEGMENT, part))
                .collect::<Option<_>>()?,
            reset: forge(&frame, data.len(), &[])?,
            words: format!(
                "a transfer was reset after {} of {bytes} bytes",
                bytes - withheld
            ),
        })
    }

    pub(super) fn into_kept(self) -> impl Iterator<Item = Vec<u8>> {
        self.bursts.into_values().filter_map(|burst| burst.kept)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transfer_passes_up_to_its_last_byte_or_the_limit_and_is_reset_there() {
        // The sequence numbers wrap around within the transfer.
        let first = u32::MAX - 5_000;
        let frame = |offset: u32, bytes: usize| {
            let mut frame = vec![0; FRAME_PREFIX];
            let ip =
                PacketBuilder::ethernet2([1; 6], [2; 6]).ipv4([10, 0, 0, 1], [10, 0, 0, 2], 64);
            let tcp = ip.tcp(2888, 40_000, first.wrapping_add(offset), 512);
            tcp.write(&mut frame, &vec![7; bytes]).unwrap();
            frame
        };
        for (limit, passes) in [(0, 12_999), (8_500, 8_500), (1 << 20, 12_999)] {
            let (mut cutter, mut now, mut passed) =
                (Cutter::new(limit), Instant::now(), Vec::new());
            let mut cuts = Vec::new();
            // Two small bursts come first. The last frame is sent twice.
            let frames = [
                (0, 3_000, 0),
                (3_000, 3_000, 100),
                (6_000, 5_000, 100),
                (11_000, 5_000, 1),
                (16_000, 3_000, 1),
                (16_000, 3_000, 10),
            ];
            for (offset, bytes, pause_ms) in frames {
                now += Duration::from_millis(pause_ms);
                if cuts.is_empty() {
                    passed.extend(cutter.take(&frame(offset, bytes), now));
                    cuts.extend(cutter.cut(now, true));
                }
            }
            cuts.extend(cutter.cut(now + SILENCE, true));
            let [cut] = &cuts[..] else {
                panic!("{limit}: {} cuts", cuts.len())
            };
            let mut next = first;
            for frame in passed.iter().chain(&cut.data).chain([&cut.reset]) {
                let tcp = tcp(frame).unwrap();
                assert_eq!(
                    (tcp.sequence_number(), tcp.rst()),
                    (next, *frame == cut.reset)
                );
                next = next.wrapping_add(tcp.payload().len().try_into().unwrap());
            }
            assert_eq!(next.wrapping_sub(first), 6_000 + passes, "{limit}");
        }
    }
}
