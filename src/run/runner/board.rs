//! A line of progress for each lab, below what has been printed.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use super::TICK;
use crate::report::words::{about, many};
use crate::run::progress::{Mode, size, write};

/// How often a log gets one line for all labs.
const LOGGED_EVERY: Duration = Duration::from_secs(30);

const BAR_COLUMNS: usize = 24;

/// How far a campaign has come.
#[derive(Default)]
pub(crate) struct Overview {
    /// Its budget, and the part of it that the first contact took.
    pub time: Option<(Duration, Duration)>,
    pub done: usize,
    pub planned: usize,
    pub bugs: usize,
}

impl Overview {
    /// A bar over the time, or without a budget over the trials.
    fn line(&self, elapsed: Duration) -> String {
        let clock = |time: Duration| format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60);
        let (share, time) = match self.time {
            Some((all, spent)) => (
                (elapsed + spent).div_duration_f64(all),
                format!("{} of {}", clock(elapsed + spent), clock(all)),
            ),
            None => (self.done as f64 / self.planned as f64, clock(elapsed)),
        };
        let reached =
            (1..=BAR_COLUMNS).filter(|column| *column as f64 <= share * BAR_COLUMNS as f64);
        let bar = "#".repeat(reached.count());
        let (done, planned, bugs) = (self.done, self.planned, many(self.bugs, "bug"));
        format!("[{bar:.<BAR_COLUMNS$}] {time}   {done} of {planned} trials   {bugs}")
    }
}

pub(super) struct Board {
    mode: Mode,
    logged_at: Instant,
    overview: Option<Rc<RefCell<Overview>>>,
    drawn_at: Option<Instant>,
    /// The last line of the log, and how often it has come since.
    last: (String, u32),
}

impl Board {
    pub(super) fn new(mode: Mode) -> Self {
        Self {
            mode,
            logged_at: Instant::now(),
            drawn_at: None,
            overview: None,
            last: (String::new(), 0),
        }
    }

    pub(super) fn draw<'l>(&mut self, elapsed: Duration, lines: impl Iterator<Item = &'l str>) {
        let bar = self.overview.as_ref().map(|all| all.borrow().line(elapsed));
        if self.mode == Mode::Plain && self.logged_at.elapsed() >= LOGGED_EVERY {
            self.logged_at = Instant::now();
            if let Some(bar) = bar {
                return write(&(bar + "\n"));
            }
            let line = match Vec::from_iter(lines)[..] {
                [] => return,
                [only] => only.to_owned(),
                [first, ref others @ ..] => format!("{first}   and {} more", others.len()),
            };
            write(&self.news(line));
        } else if self.mode == Mode::Line && self.drawn_at.is_none_or(|at| at.elapsed() >= TICK) {
            let (columns, rows) = size().unwrap_or((80, 24));
            let lines = bar.into_iter().chain(lines.map(str::to_owned));
            write(&frame(lines.take(rows - 1), columns));
            self.drawn_at = Some(Instant::now());
        }
    }

    /// A run has no new counts while it waits for its cluster.
    fn news(&mut self, line: String) -> String {
        if line != self.last.0 {
            self.last = (line, 0);
            return format!("{}\n", self.last.0);
        }
        self.last.1 += 1;
        format!(
            " still waiting, for {}\n",
            about(LOGGED_EVERY * self.last.1)
        )
    }

    pub(super) fn erase(&mut self) {
        if self.drawn_at.take().is_some() {
            write(ERASE);
        }
    }
}

pub(super) const ERASE: &str = "\r\x1b[J";

/// The cursor returns to where it was. A line that wrapped would break that.
fn frame(lines: impl Iterator<Item = String>, columns: usize) -> String {
    let lines = Vec::from_iter(
        lines.map(|line| String::from_iter(line.chars().take(columns - 1)) + "\x1b[K"),
    );
    format!(
        "\r{}\x1b[J\r{}",
        lines.join("\n"),
        "\x1b[A".repeat(lines.len().saturating_sub(1))
    )
}

impl super::Runner<'_> {
    /// Shows a bar for the whole campaign, which the caller keeps up to date. In a log it replaces the lines of the runs.
    pub(crate) fn show_as_whole(&mut self, overview: Overview) -> Option<Rc<RefCell<Overview>>> {
        match self.board.mode {
            Mode::Plain => self.settings.context.progress = Mode::None,
            Mode::Line => {}
            Mode::Auto | Mode::Live | Mode::Json | Mode::None => return None,
        }
        Some(Rc::clone(
            self.board.overview.insert(Rc::new(overview.into())),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bar_follows_the_time_and_counts_the_bugs() {
        let overview = Overview {
            time: Some((Duration::from_secs(600), Duration::from_secs(5))),
            done: 23,
            planned: 57,
            bugs: 2,
        };
        let [early, late] = [145, 700].map(|at| overview.line(Duration::from_secs(at)));
        assert_eq!(
            early,
            "[######..................] 2:30 of 10:00   23 of 57 trials   2 bugs"
        );
        assert!(late.starts_with("[########################] 11:45 of 10:00"));
    }

    #[test]
    fn a_log_gets_no_line_twice() {
        let mut board = Board::new(Mode::Plain);
        assert_eq!(
            ["load", "recover", "recover", "recover", "final"]
                .map(|line| board.news(line.into()))
                .concat(),
            "load\nrecover\n still waiting, for 30 s\n still waiting, for 60 s\nfinal\n"
        );
    }
}
