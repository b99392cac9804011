//! What a person sees while a run goes on: one line that is redrawn on a terminal, a plain line
//! now and then elsewhere, or on request the whole screen.

use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

use checkers::history::Op;
use serde_json::json;

use crate::run::interpreter::Progress;
use crate::run::live::{Screen, View};

/// How progress is shown, on standard error.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize,
)]
pub(crate) enum Mode {
    /// A redrawn line for each lab on a terminal, plain lines elsewhere.
    Auto,
    /// A redrawn line for each lab.
    Line,
    /// A plain line every half minute, and when a load begins.
    Plain,
    /// Nodes, faults, throughput, latency and findings, on the whole screen of a terminal.
    Live,
    /// An event in JSON a line: run_started, phase, fault, progress, verdict.
    Json,
    /// Nothing.
    None,
}

impl Mode {
    /// What it comes to on this standard error.
    pub(crate) fn resolved(self) -> Self {
        match (self, std::io::stderr().is_terminal()) {
            (Self::Auto, true) => Self::Line,
            (Self::Auto | Self::Live, false) => Self::Plain,
            _ => self,
        }
    }
}

/// Gives the runner the line of a run, and whether its load has begun.
pub(crate) type Relay = std::sync::Arc<dyn Fn(String, bool) + Send + Sync>;

const EVENT_EVERY: Duration = Duration::from_secs(1);

/// Shows the progress of one run.
pub(crate) struct Display {
    mode: Mode,
    title: String,
    phase: String,
    last: Instant,
    relay: Option<Relay>,
    /// The fault that was shown last.
    fault: Option<String>,
    /// The counts of the generators that have ended.
    earlier: Progress,
    /// The whole screen, and what it shows.
    screen: Option<(Screen, View)>,
}

impl Display {
    /// `title` begins every line.
    pub(crate) fn new(mode: Mode, title: &str, relay: Option<Relay>) -> Self {
        let screen = (mode == Mode::Live).then(Screen::take).flatten();
        let screen = screen.map(|screen| (screen, View::new(title)));
        let mode = match mode {
            Mode::Live if screen.is_none() => Mode::Plain,
            _ => mode,
        };
        let (title, phase) = (title.to_owned(), String::new());
        let display = Self {
            mode,
            title,
            phase,
            last: Instant::now(),
            relay,
            fault: None,
            earlier: Progress::default(),
            screen,
        };
        if mode == Mode::Json {
            display.event("run_started", json!({}));
        }
        display
    }

    /// A new phase of the run.
    pub(crate) fn phase(&mut self, phase: &str) {
        self.phase = phase.to_owned();
        self.redraw(format!(" {}   {phase}", self.title));
        match self.mode {
            Mode::Plain if phase == "load" => write(&format!("[{}] {phase}\n", self.title)),
            Mode::Json => self.event("phase", json!({ "phase": phase })),
            Mode::Live => self.show(|view| phase.clone_into(&mut view.phase)),
            Mode::Line | Mode::Plain | Mode::Auto | Mode::None => {}
        }
    }

    /// Changes what is to be seen, and shows it.
    fn show(&mut self, change: impl FnOnce(&mut View)) {
        if let Some((screen, view)) = &mut self.screen {
            change(view);
            screen.show(view);
        }
    }

    /// A generator has ended with these counts. Those of the next one begin at zero.
    pub(crate) fn carry(&mut self, progress: &Progress) {
        self.earlier = self.total(progress);
    }

    fn total(&self, progress: &Progress) -> Progress {
        Progress {
            ok: self.earlier.ok + progress.ok,
            fail: self.earlier.fail + progress.fail,
            info: self.earlier.info + progress.info,
            fault: progress.fault.clone(),
            ..*progress
        }
    }

    /// The counts of the running generator, and what was recorded since the last call.
    pub(crate) fn update(&mut self, progress: &Progress, ops: &[Op]) {
        let progress = &self.total(progress);
        match self.mode {
            Mode::Live => self.show(|view| view.take(progress.now, ops)),
            Mode::Line | Mode::Plain => self.redraw(line(&self.title, &self.phase, progress)),
            Mode::Json => self.events(progress),
            Mode::Auto | Mode::None => {}
        }
    }

    /// A fault when it changes, and the counts once a second.
    fn events(&mut self, progress: &Progress) {
        let at = progress.now / 1_000_000;
        if progress.fault != self.fault {
            self.fault.clone_from(&progress.fault);
            self.event("fault", json!({ "at_ms": at, "fault": progress.fault }));
        }
        if self.last.elapsed() >= EVENT_EVERY {
            self.last = Instant::now();
            let Progress { ok, fail, info, .. } = progress;
            let counts = json!({ "at_ms": at, "ok": ok, "fail": fail, "info": info });
            self.event("progress", counts);
        }
    }

    /// An anomaly of the load. The verdict still has to wait for the replicas.
    pub(crate) fn contradiction(&self, what: &str) {
        if matches!(self.mode, Mode::Line | Mode::Plain) {
            tracing::warn!("{} is not linearizable: {what}", self.title);
        }
    }

    /// The result of the run: its status, and how many findings there are.
    pub(crate) fn verdict(&self, status: &str, findings: usize) {
        if self.mode == Mode::Json {
            self.event("verdict", json!({ "status": status, "findings": findings }));
        }
    }

    /// One line, with the version of its form.
    fn event(&self, event: &str, mut fields: serde_json::Value) {
        fields["v"] = 1.into();
        fields["event"] = event.into();
        fields["run"] = self.title.as_str().into();
        write(&format!("{fields}\n"));
    }

    /// Gives the screen back.
    pub(crate) fn finish(&mut self) {
        self.screen = None;
    }

    fn redraw(&self, line: String) {
        if let Some(relay) = &self.relay {
            relay(line, self.phase == "load");
        }
    }
}

/// Writes in one piece, since other labs print too. A closed standard error must not end the runs.
pub(super) fn write(text: &str) {
    drop(std::io::stderr().write_all(text.as_bytes()));
}

/// Returns the columns and rows of the terminal behind standard error.
pub(super) fn size() -> Option<(usize, usize)> {
    let size = rustix::termios::tcgetwinsize(std::io::stderr()).ok()?;
    (size.ws_col > 1 && size.ws_row > 1).then_some((size.ws_col.into(), size.ws_row.into()))
}

/// One line of progress: pure.
fn line(title: &str, phase: &str, progress: &Progress) -> String {
    let seconds = progress.now / 1_000_000_000;
    let Progress {
        ok,
        fail,
        info,
        fault,
        ..
    } = progress;
    let fault = fault
        .as_deref()
        .map(|fault| format!("   {fault}"))
        .unwrap_or_default();
    format!(
        " {title}   {phase} {:02}:{:02}   ok {ok}   failed {fail}   unknown {info}{fault}",
        seconds / 60,
        seconds % 60
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counts_go_on_in_the_final_phase() {
        let shown = std::sync::Arc::new(std::sync::Mutex::new(String::new()));
        let last = shown.clone();
        let relay: Relay = std::sync::Arc::new(move |line, _| *last.lock().unwrap() = line);
        let mut display = Display::new(Mode::Line, "demo", Some(relay));
        let counts = |ok| Progress {
            ok,
            ..Progress::default()
        };
        display.carry(&counts(500));
        display.carry(&counts(20));
        display.update(&counts(1), &[]);
        assert!(shown.lock().unwrap().contains("ok 521"));
    }

    #[test]
    fn a_line_says_what_is_going_on() {
        let fault = Some("partition".into());
        let progress = Progress {
            now: 65_000_000_000,
            ok: 10,
            fail: 2,
            info: 1,
            fault,
            late: 0,
        };
        let expected = " demo   load 01:05   ok 10   failed 2   unknown 1   partition";
        assert_eq!(line("demo", "load", &progress), expected);
    }
}
