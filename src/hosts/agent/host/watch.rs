//! Waits for a log line, and freezes the node at it.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use regex_lite::Regex;
use rustix::process::Signal;

use super::job::{MainProcess, Running};
use crate::hosts::agent::Watch;
use crate::hosts::footprint::MARGIN;
use crate::procfs;

const POLL: Duration = Duration::from_millis(1);
/// A longer line is matched in pieces.
const LONGEST: u64 = 1 << 16;
/// The maximum length of a reported line, in characters.
const SHOWN: usize = 200;

pub(super) fn run(job: &Watch, running: &Running) -> io::Result<()> {
    let pattern = Regex::new(&job.pattern).map_err(io::Error::other)?;
    let mut logs: Vec<Log<'_>> = job
        .files
        .iter()
        .map(|file| Log::at_end(file.as_ref()))
        .collect();
    let mut freeze = job
        .freeze
        .as_ref()
        .map(|freeze| (freeze, MainProcess::new(&freeze.find)));
    running.is_in_force();
    let line = loop {
        if running.is_over() {
            return Ok(());
        }
        if let Some(line) = logs.iter_mut().find_map(|log| log.find(&pattern)) {
            break line;
        }
        if let Some((_, process)) = &mut freeze {
            process.recent();
        }
        std::thread::sleep(POLL);
    };
    let Some((freeze, mut process)) = freeze else {
        running.had_effect(line);
        return Ok(());
    };
    running.sleep(freeze.delay);
    let stop = |id: &i32| procfs::signal(*id, Signal::STOP);
    let main = process
        .current()
        .filter(|_| !running.is_over())
        .filter(stop);
    let mut stopped = main.map(procfs::family).unwrap_or_default();
    stopped.retain(stop);
    running.had_effect(line);
    running.sleep(MARGIN);
    if !Path::new(&freeze.pause_file).exists() {
        for id in stopped.into_iter().rev() {
            procfs::signal(id, Signal::CONT);
        }
    }
    Ok(())
}

/// A log that may not exist yet, and may be truncated or replaced.
struct Log<'a> {
    path: &'a Path,
    inode: u64,
    size: u64,
    /// Where the first unread line begins.
    offset: u64,
}

impl<'a> Log<'a> {
    fn at_end(path: &'a Path) -> Self {
        let (inode, offset) = fs::metadata(path).map_or((0, 0), |file| (file.ino(), file.len()));
        Self {
            path,
            inode,
            offset,
            size: offset,
        }
    }

    /// The first new line that matches.
    fn find(&mut self, pattern: &Regex) -> Option<String> {
        let now = fs::metadata(self.path).ok()?;
        if now.len() < std::mem::replace(&mut self.size, now.len()) || now.ino() != self.inode {
            (self.inode, self.offset) = (now.ino(), 0);
        }
        if now.len() == self.offset {
            return None;
        }
        let mut file = BufReader::new(File::open(self.path).ok()?);
        file.seek(SeekFrom::Start(self.offset)).ok()?;
        while self.offset < now.len() {
            let mut line = Vec::new();
            let length = (&mut file)
                .take(LONGEST)
                .read_until(b'\n', &mut line)
                .ok()? as u64;
            if !line.ends_with(b"\n") && length < LONGEST {
                break;
            }
            self.offset += length;
            let line = String::from_utf8_lossy(&line);
            let line = line.trim_end_matches(['\r', '\n']);
            if pattern.is_match(line) {
                return Some(line.chars().take(SHOWN).collect());
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn only_new_and_whole_lines_match_also_after_rotation() {
        let place = tempfile::tempdir().unwrap();
        let (path, pattern) = (
            place.path().join("log"),
            Regex::new("term [0-9]+$").unwrap(),
        );
        let mut file = File::create(&path).unwrap();
        file.write_all(b"term 1\n").unwrap();
        let mut log = Log::at_end(&path);
        file.write_all(b"\xff other\nterm 2").unwrap();
        assert_eq!(log.find(&pattern), None);
        file.write_all(b"3\r\n").unwrap();
        assert_eq!(log.find(&pattern).unwrap(), "term 23");
        fs::rename(&path, place.path().join("old")).unwrap();
        assert_eq!(log.find(&pattern), None);
        fs::write(&path, "term 4\nand much more than there was before\n").unwrap();
        assert_eq!(log.find(&pattern).unwrap(), "term 4");
        fs::write(&path, "term 5\n").unwrap();
        assert_eq!(log.find(&pattern).unwrap(), "term 5");
    }
}
