//! Holds the data of a link, and delivers it later, in order. Frames without data pass, so connections stay open.

mod transfer;

use std::io;
use std::time::Instant;

use etherparse::{SlicedPacket, TransportSlice};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::job::Running;
use super::sys;
use crate::hosts::agent::Hold;

/// Further frames are dropped, as a router would.
const QUEUE_BYTES: usize = 64 << 20;
const WAIT: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 5_000_000,
};
/// The probes of other faults go to this port.
const DISCARD: u16 = 9;

/// The source port of a frame with TCP or UDP, and how many bytes of data it has.
fn data(frame: &[u8]) -> Option<(u16, usize)> {
    let (port, bytes) = match parse(frame)?.transport? {
        TransportSlice::Tcp(tcp) => (tcp.source_port(), tcp.payload().len()),
        TransportSlice::Udp(udp) if udp.destination_port() != DISCARD => {
            (udp.source_port(), udp.payload().len())
        }
        _ => return None,
    };
    (bytes > 0).then_some((port, bytes))
}

fn parse(frame: &[u8]) -> Option<SlicedPacket<'_>> {
    SlicedPacket::from_ethernet(frame.get(sys::FRAME_PREFIX..)?).ok()
}

pub(super) fn run(job: &Hold, running: &Running) -> io::Result<()> {
    let socket = sys::packet_socket(&job.device)?;
    let send = |frame: &[u8]| _ = rustix::io::write(&socket, frame);
    running.is_in_force();
    let (mut queue, mut buffer) = (Vec::new(), vec![0; 1 << 17]);
    let (mut passed, mut held) = (0, 0);
    let mut cutter = transfer::Cutter::new(job.pass_bytes);
    while !running.is_over() {
        let is_idle =
            poll(&mut [PollFd::new(&socket, PollFlags::IN)], Some(&WAIT)).unwrap_or(0) == 0;
        if let Some(cut) = cutter.cut(Instant::now(), is_idle) {
            cut.data.iter().for_each(|frame| send(frame));
            running.sleep(transfer::BEFORE_RESET);
            send(&cut.reset);
            running.had_effect(cut.words);
        }
        if is_idle {
            continue;
        }
        let Ok(length) = rustix::io::read(&socket, &mut buffer[..]) else {
            continue;
        };
        let frame = &buffer[..length];
        match data(frame) {
            None => send(frame),
            Some(_) if job.cuts_transfer => {
                cutter
                    .take(frame, Instant::now())
                    .iter()
                    .for_each(|frame| send(frame));
            }
            Some((port, _)) if job.probe_ports.contains(&port) => {}
            Some((_, bytes)) if held == 0 && passed + bytes <= job.pass_bytes => {
                passed += bytes;
                send(frame);
            }
            Some((_, bytes)) if held < QUEUE_BYTES => {
                held += bytes;
                queue.push(frame.to_vec());
                running.had_effect(format!("{passed} bytes passed, and {held} were held"));
            }
            Some(_) => {}
        }
    }
    for frame in queue.into_iter().chain(cutter.into_kept()) {
        send(&frame);
    }
    Ok(())
}
