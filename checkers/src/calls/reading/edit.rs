//! Changes to the columns of a history that has been read.

use std::collections::HashMap;

use crate::by_key::narrow;
use crate::calls::{Calls, NEVER, NO_VALUE, SAME};
use crate::history::Kind;
use crate::history::columns::Names;
use crate::history::dictionary::Interned;

impl Calls {
    /// The positions of the calls of a function.
    pub(super) fn of_function(&self, f: u16) -> Vec<usize> {
        (0..self.len()).filter(|at| self.f[*at] == f).collect()
    }

    /// Whether a call completed with its argument.
    #[inline]
    pub(super) fn is_echo(&self, at: usize) -> bool {
        match (self.result[at], self.second[at]) {
            (SAME, _) => true,
            (result, NO_VALUE) => result == self.argument[at],
            (result, second) => {
                self.values.get(result) == Interned::List(&[self.argument[at], second])
            }
        }
    }

    /// The argument as one value, also if it is a pair.
    pub(super) fn asked(&mut self, at: usize) -> u32 {
        match self.second[at] {
            NO_VALUE => self.argument[at],
            second => self.values.list(&[self.argument[at], second]),
        }
    }

    /// The result as one value, also if it repeats a pair.
    pub(super) fn answered(&mut self, at: usize) -> u32 {
        match self.result[at] {
            SAME => self.asked(at),
            result => result,
        }
    }

    pub(super) fn ask(&mut self, at: usize, value: u32) {
        self.result[at] = self.answered(at);
        (self.argument[at], self.second[at]) = match self.values.get(value) {
            Interned::List(&[first, second]) => (first, second),
            _ => (value, NO_VALUE),
        };
    }

    /// Makes an acknowledged call one that failed, or one of unknown outcome.
    pub(super) fn revoke(&mut self, at: usize, outcome: Kind, error: &str) {
        if outcome == Kind::Info {
            self.lapsed.insert(narrow(at), self.time(self.ends[at]));
            self.ends[at] = NEVER;
            // Its process may go on, which after `info` only a new one does.
            self.process[at] = self.processes.reserve();
            self.processes.name(self.process[at]);
        }
        self.outcome[at] = outcome;
        self.result[at] = self.asked(at);
        self.errors.insert(narrow(at), self.values.text(error));
        self.objects.take();
    }

    /// Gives a call that ended with an error a definite outcome.
    pub(super) fn complete(&mut self, at: usize, outcome: Kind) {
        if let Some(time) = self.lapsed.remove(&narrow(at)) {
            self.ends[at] = 1 + match self.times.is_empty() {
                true => u32::try_from(time).expect("it was a rank"),
                false => narrow(self.times.partition_point(|other| *other < time)),
            };
        }
        self.outcome[at] = outcome;
        self.objects.take();
    }

    /// Gives each function a new name; several may get the same.
    pub(super) fn rename(&mut self, names: &[&str]) {
        let mut fs = Names::default();
        let places = names.iter().map(|name| fs.place(name));
        let places: Vec<u16> = places.collect::<Option<_>>().expect("they are no more");
        self.f.iter_mut().for_each(|f| *f = places[usize::from(*f)]);
        self.fs = fs;
        self.objects.take();
    }

    /// Gives one call another function.
    pub(super) fn recast(&mut self, at: usize, name: &str) {
        self.f[at] = self.fs.place(name).unwrap_or(self.f[at]);
        self.objects.take();
    }

    /// Keeps these calls, in this order.
    pub(in crate::calls) fn keep(&mut self, kept: &[u32]) {
        fn keep<T: Copy>(column: &mut Vec<T>, kept: &[u32]) {
            *column = kept.iter().map(|call| column[*call as usize]).collect();
        }
        fn renumber<T>(map: &mut HashMap<u32, T>, kept: &[u32]) {
            let all = (0..)
                .zip(kept)
                .take(if map.is_empty() { 0 } else { kept.len() });
            *map = all
                .filter_map(|(new, old)| Some((new, map.remove(old)?)))
                .collect();
        }
        for column in [
            &mut self.key,
            &mut self.argument,
            &mut self.second,
            &mut self.begins,
            &mut self.ends,
            &mut self.result,
            &mut self.index,
            &mut self.end_index,
            &mut self.process,
        ] {
            keep(column, kept);
        }
        keep(&mut self.f, kept);
        keep(&mut self.node, kept);
        keep(&mut self.outcome, kept);
        renumber(&mut self.lapsed, kept);
        renumber(&mut self.errors, kept);
        renumber(&mut self.versions, kept);
        if self.has_crossed() {
            let crossed = (0..)
                .zip(kept)
                .filter(|(_, old)| self.crossed.contains(old));
            self.crossed = crossed.map(|(new, _)| new).collect();
        }
        self.objects.take();
    }

    /// Leaves out all calls of these functions.
    pub fn leave_out(&mut self, functions: &[String]) {
        let gone: Vec<u16> = functions.iter().filter_map(|f| self.function(f)).collect();
        if gone.is_empty() {
            return;
        }
        let kept: Vec<u32> = (0..narrow(self.len()))
            .filter(|call| !gone.contains(&self.f[*call as usize]))
            .collect();
        self.keep(&kept);
        // Checkers ask whether a function occurs.
        let names = self.fs.list().to_vec();
        let other = self.f.first().map_or("", |f| &names[usize::from(*f)]);
        let stays = |name: &str| !functions.iter().any(|f| f == name);
        let names = names
            .iter()
            .map(|name| if stays(name) { name } else { other });
        self.rename(&names.collect::<Vec<&str>>());
    }
}
