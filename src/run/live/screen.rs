//! The terminal: taken for a while, and given back.

use super::View;
use super::draw::{Look, draw};
use crate::run::progress::{size, write};

/// The whole terminal behind standard error. Keys stay as they are: Ctrl-C ends the load.
#[derive(Debug)]
pub(crate) struct Screen(());

impl Screen {
    /// Takes the terminal, if it has a size: another page of it, without a cursor.
    pub(crate) fn take() -> Option<Self> {
        size()?;
        write("\x1b[?1049h\x1b[?25l");
        Some(Self(()))
    }

    /// Draws what is to be seen now.
    pub(crate) fn show(&mut self, view: &View) {
        let (width, height) = size().unwrap_or((80, 24));
        let mut frame = "\x1b[H".to_owned();
        for (place, (look, line)) in draw(view, width, height).into_iter().enumerate() {
            let look = match look {
                Look::Plain => "",
                Look::Bold => "\x1b[1m",
                Look::Dim => "\x1b[2m",
                Look::Reversed => "\x1b[7m",
            };
            let next = if place == 0 { "" } else { "\r\n" };
            frame += &format!("{next}\x1b[2K{look}{line}\x1b[0m");
        }
        write(&frame);
    }

    /// Gives the terminal back: for those who end the program at once.
    pub(crate) fn give_back() {
        write("\x1b[?1049l\x1b[?25h");
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        Self::give_back();
    }
}
