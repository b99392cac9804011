//! A line of progress for each lab, below what has been printed.

use std::cell::RefCell;
use std::io::Write;
use std::rc::Rc;
use std::time::Instant;

use super::TICK;
use crate::report::words::about;
use crate::run::progress::Mode;

/// How often a log gets one line for all labs.
const LOGGED_EVERY: std::time::Duration = std::time::Duration::from_secs(30);

/// How far a campaign has come, and when it is expected to end.
type Overview = (String, Option<Instant>);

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

    pub(super) fn draw<'l>(&mut self, lines: impl Iterator<Item = &'l str>) {
        if self.mode == Mode::Plain && self.logged_at.elapsed() >= LOGGED_EVERY {
            self.logged_at = Instant::now();
            if let Some(overview) = &self.overview {
                let (done, end) = &*overview.borrow();
                let left = end.and_then(|end| end.checked_duration_since(self.logged_at));
                let left = String::from_iter(left.map(|left| format!("   {} left", about(left))));
                return write(&format!("{done}{left}   {} running\n", lines.count()));
            }
            let line = match Vec::from_iter(lines)[..] {
                [] => return,
                [only] => only.to_owned(),
                [first, ref others @ ..] => format!("{first}   and {} more", others.len()),
            };
            write(&self.news(line));
        } else if self.mode == Mode::Line && self.drawn_at.is_none_or(|at| at.elapsed() >= TICK) {
            let size = rustix::termios::tcgetwinsize(std::io::stderr())
                .ok()
                .filter(|size| size.ws_col > 1 && size.ws_row > 1);
            let (columns, rows) =
                size.map_or((80, 24), |size| (size.ws_col.into(), size.ws_row.into()));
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
fn frame<'l>(lines: impl Iterator<Item = &'l str>, columns: usize) -> String {
    let lines = Vec::from_iter(
        lines.map(|line| String::from_iter(line.chars().take(columns - 1)) + "\x1b[K"),
    );
    format!(
        "\r{}\x1b[J\r{}",
        lines.join("\n"),
        "\x1b[A".repeat(lines.len().saturating_sub(1))
    )
}

/// A closed standard error must not end the runs.
pub(super) fn write(text: &str) {
    drop(std::io::stderr().write_all(text.as_bytes()));
}

impl super::Runner<'_> {
    /// Gives a log one line for the whole campaign, in place of those of its runs. The caller keeps it up to date.
    pub(crate) fn log_as_whole(&mut self, line: String) -> Option<Rc<RefCell<Overview>>> {
        (self.board.mode == Mode::Plain).then(|| {
            self.settings.context.progress = Mode::None;
            Rc::clone(self.board.overview.insert(Rc::new((line, None).into())))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
