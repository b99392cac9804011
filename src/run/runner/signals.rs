//! The first signal ends the loads. The second ends the program, and with it the labs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};

use super::{Settings, board};
use crate::run::live::Screen;
use crate::run::progress::{Mode, write};

/// Engines such as Slurm send TERM to each process of a job, and to the job as a whole: what comes
/// within this time is one signal.
const ONE_SIGNAL: Duration = Duration::from_secs(1);

/// Returns what the first signal sets.
pub(super) fn listen(
    settings: &Settings<'_>,
    terminated_at: Arc<OnceLock<Instant>>,
) -> Arc<AtomicBool> {
    let (progress, warn) = (settings.context.progress, settings.warn);
    let (heal, held) = (settings.heal.clone(), settings.held_log.clone());
    let is_interrupted = Arc::<AtomicBool>::default();
    let flag = Arc::clone(&is_interrupted);
    on_each(move |kind| {
        if kind == SignalKind::terminate() {
            let now = Instant::now();
            let first = *terminated_at.get_or_init(|| now);
            if first != now && now - first < ONE_SIGNAL {
                return;
            }
        }
        if progress == Mode::Line {
            write(board::ERASE);
        }
        if !flag.swap(true, Ordering::Relaxed) {
            // The live screen shows it as a phase.
            if progress != Mode::Live {
                warn(
                    "stopping: faults are healed and what was recorded is checked; again to end at once",
                );
            }
            return;
        }
        if let Some(held) = &held {
            Screen::give_back();
            warn(String::from_utf8_lossy(&held.take()).trim_end());
        }
        if let Some(heal) = &heal {
            warn(&format!(
                "ended at once: the hosts end faults by themselves some seconds after their \
                 time; to end all that runs there now: {heal}"
            ));
        }
        std::process::exit(crate::exit::INTERRUPTED.into());
    });
    is_interrupted
}

/// From now on the signals that would end the process go to `handle`, on a thread of its own.
pub(super) fn on_each(mut handle: impl FnMut(SignalKind) + Send + 'static) {
    let mut kinds = vec![
        SignalKind::terminate(),
        SignalKind::interrupt(),
        SignalKind::quit(),
    ];
    if !outlives_terminal() {
        kinds.push(SignalKind::hangup());
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build();
    let listening = runtime.and_then(|runtime| {
        let signals = runtime.block_on(async {
            kinds
                .iter()
                .copied()
                .map(signal)
                .collect::<Result<Vec<_>, _>>()
        });
        Ok((signals?, runtime))
    });
    let Ok((mut signals, runtime)) = listening else {
        return tracing::warn!("cannot listen for signals: Ctrl-C will end the run at once");
    };
    std::thread::spawn(move || {
        loop {
            let which = runtime.block_on(std::future::poll_fn(|context| {
                let came = signals
                    .iter_mut()
                    .position(|signal| signal.poll_recv(context).is_ready());
                came.map_or(Poll::Pending, Poll::Ready)
            }));
            handle(kinds[which]);
        }
    });
}

/// Whether this process was started so that it survives the terminal, as by `nohup`.
fn outlives_terminal() -> bool {
    let ignored = crate::procfs::field("self", "status", "SigIgn");
    let ignored = ignored.and_then(|mask| u64::from_str_radix(&mask, 16).ok());
    // Bit 0 is signal 1, SIGHUP.
    ignored.is_some_and(|mask| mask & 1 == 1)
}
