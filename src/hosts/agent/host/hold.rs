//! Holds the data of a link, and delivers it later, in order. Frames without data pass, so connections stay open.

use std::io;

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
const ETHERNET: usize = 14;
/// The probes of other faults go to this port.
const DISCARD: u16 = 9;

/// The source port of an Ethernet frame with TCP or UDP, and how many bytes of data it has.
fn data(frame: &[u8]) -> Option<(u16, usize)> {
    let packet = frame.get(ETHERNET..)?;
    let number = |at: usize| Some(u16::from_be_bytes([*packet.get(at)?, *packet.get(at + 1)?]));
    let (protocol, start, end) = match packet.first()? >> 4 {
        4 => (
            *packet.get(9)?,
            usize::from(packet[0] & 15) * 4,
            usize::from(number(2)?),
        ),
        6 => (*packet.get(6)?, 40, usize::from(number(4)?) + 40),
        _ => return None,
    };
    let header = match protocol {
        6 => usize::from(packet.get(start + 12)? >> 4) * 4,
        17 if number(start + 2)? != DISCARD => 8,
        _ => return None,
    };
    Some((
        number(start)?,
        end.checked_sub(start + header).filter(|bytes| *bytes > 0)?,
    ))
}

pub(super) fn run(job: &Hold, running: &Running) -> io::Result<()> {
    let socket = sys::packet_socket(&job.device)?;
    let send = |frame: &[u8]| rustix::io::write(&socket, frame).is_ok();
    running.is_in_force();
    let (mut queue, mut buffer) = (Vec::new(), vec![0; 1 << 17]);
    let (mut passed, mut held) = (0, 0);
    while !running.is_over() {
        if poll(&mut [PollFd::new(&socket, PollFlags::IN)], Some(&WAIT)).unwrap_or(0) == 0 {
            continue;
        }
        let Ok(length) = rustix::io::read(&socket, &mut buffer[..]) else {
            continue;
        };
        let frame = &buffer[..length];
        match frame.get(sys::FRAME_PREFIX..).and_then(data) {
            None => drop(send(frame)),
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
    for frame in queue {
        send(&frame);
    }
    Ok(())
}
