//! Delays, duplicates and reorders frames. Many kernels lack netem.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::job::{Running, Stage};
use super::{LIMIT, sys};
use crate::hosts::agent::Delay;

/// The delay is drawn anew this often. If each frame had its own, all would wait for the longest.
const REDRAW: Duration = Duration::from_millis(20);
/// The queue limit. Further frames are dropped, as a router would.
const QUEUE: usize = 10_000;

/// A delay in a thread of this process. It lasts until it is dropped.
pub(crate) struct DelayHere(Arc<Running>);

impl DelayHere {
    pub(crate) fn start(job: Delay) -> Result<Self, String> {
        let delay = Self(Arc::new(Running::new(Duration::from_secs(u32::MAX.into()))));
        let running = Arc::clone(&delay.0);
        std::thread::spawn(move || running.finish(run(&job, &running)));
        delay.0.reach(Stage::InForce, LIMIT).map(|_| delay)
    }
}

impl Drop for DelayHere {
    fn drop(&mut self) {
        self.0.end();
        drop(self.0.reach(Stage::Undone, LIMIT));
    }
}

pub(super) fn run(job: &Delay, running: &Running) -> io::Result<()> {
    let socket = sys::packet_socket(&job.device)?;
    let send = |frame: &[u8]| rustix::io::write(&socket, frame).is_ok();
    running.is_in_force();
    let mut rng = ChaCha8Rng::seed_from_u64(running.left().subsec_nanos().into());
    let mut held: VecDeque<(Instant, Vec<u8>)> = VecDeque::new();
    let mut buffer = vec![0; 1 << 17];
    let (mut delay, mut redraw) = (Duration::ZERO, Instant::now());
    let (mut delayed, mut duplicated, mut reordered) = (0_u64, 0_u64, 0_u64);
    while !running.is_over() {
        let now = Instant::now();
        let due = held.iter().take_while(|(at, _)| *at <= now).count();
        for (_, frame) in held.drain(..due) {
            send(&frame);
        }
        let wait = held.front().map_or(REDRAW, |(at, _)| REDRAW.min(*at - now));
        let wait = Timespec::try_from(wait).map_err(io::Error::other)?;
        if poll(&mut [PollFd::new(&socket, PollFlags::IN)], Some(&wait)).unwrap_or(0) == 0 {
            continue;
        }
        let Ok(length) = rustix::io::read(&socket, &mut buffer[..]) else {
            continue;
        };
        let (frame, now) = (&buffer[..length], Instant::now());
        if now >= redraw {
            (delay, redraw) = (job.at_least + job.up_to.mul_f64(rng.random()), now + REDRAW);
        }
        if !held.is_empty() && rng.random_range(0..100) < job.overtake_percent {
            reordered += u64::from(send(frame));
        } else if held.len() < QUEUE {
            held.push_back((now + delay, frame.to_vec()));
            delayed += 1;
            if rng.random_range(0..100) < job.again_percent {
                held.push_back((now + delay, frame.to_vec()));
                duplicated += 1;
            }
        }
        if (job.again_percent == 0 || duplicated > 0)
            && (job.overtake_percent == 0 || reordered > 0)
        {
            running.had_effect(format!(
                "{delayed} packets delayed, {duplicated} duplicated, {reordered} reordered"
            ));
        }
    }
    for (_, frame) in held {
        send(&frame);
    }
    Ok(())
}
