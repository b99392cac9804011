//! All checkers, each with its page.
//!
//! A page says what a checker judges, what it needs, what it can name, its cost and its source.
//! Above its title stand the claim, the needs and the cost in a line each, for tables.

use std::sync::LazyLock;

use crate::invariants::{
    Bank, CausalReverse, FencingTokens, GuardedResource, LeaderTerms, Locks, LongFork, Monotonic,
    OrderedIds, Overdraft, SequentialKeys, UniqueIds, WriteSkew,
};
use crate::survival::{NoCrash, Recovers};
use crate::{
    Availability, Checker, Convergence, Counter, Guarantee, Isolation, Level, Linearizable, Log,
    Loss, PnCounter, Prefix, Queue, Resolver, Sessions, Set, SetFull, Stale,
};

macro_rules! checkers {
    ($($name:literal => $checker:expr,)*) => {
        /// All checkers there are.
        pub static CHECKERS: LazyLock<Vec<About>> = LazyLock::new(|| {
            vec![$(About::new(
                $name,
                page_in_source_tree($name)
                    .unwrap_or(include_str!(concat!(env!("OUT_DIR"), "/", $name, ".md"))),
                || Box::new($checker),
            )),*]
        });
    };
}

/// The page as it is now, in a development build.
#[expect(clippy::disallowed_methods, reason = "no report depends on a page")]
fn page_in_source_tree(name: &str) -> Option<&'static str> {
    let path = format!("{}/{name}.md", option_env!("CHECKERS_PAGES")?);
    Some(std::fs::read_to_string(path).ok()?.leak())
}

checkers! {
    "linearizable" => Linearizable::default(),
    "loss" => Loss,
    "set" => Set,
    "set-full" => SetFull,
    "counter" => Counter,
    "pn-counter" => PnCounter,
    "queue" => Queue::default(),
    "log" => Log,
    "watch" => crate::watch::Watch,
    "leases" => crate::leases::Leases,
    "stale" => Stale::default(),
    "read-after-write" => crate::stale::acknowledged::ReadAfterWrite,
    "convergence" => Convergence,
    "resolver" => Resolver,
    "prefix" => Prefix,
    "availability" => Availability,
    "unique-ids" => UniqueIds,
    "ordered-ids" => OrderedIds::default(),
    "locks" => Locks::default(),
    "fencing-tokens" => FencingTokens,
    "guarded-resource" => GuardedResource,
    "leader-terms" => LeaderTerms,
    "bank" => Bank::default(),
    "bank-overdraft" => Overdraft,
    "long-fork" => LongFork,
    "causal-reverse" => CausalReverse,
    "sequential-keys" => SequentialKeys,
    "monotonic" => Monotonic,
    "write-skew" => WriteSkew,
    "read-your-writes" => Sessions::of(Guarantee::ReadYourWrites),
    "monotonic-reads" => Sessions::of(Guarantee::MonotonicReads),
    "monotonic-writes" => Sessions::of(Guarantee::MonotonicWrites),
    "writes-follow-reads" => Sessions::of(Guarantee::WritesFollowReads),
    "pram" => Sessions::of(Guarantee::Pram),
    "causal" => Sessions::of(Guarantee::Causal),
    "causal-convergence" => Sessions::of(Guarantee::CausalConvergence),
    "causal-memory" => Sessions::of(Guarantee::CausalMemory),
    "sequential" => Sessions::of(Guarantee::Sequential),
    "sessions" => Sessions::default(),
    "read-uncommitted" => Isolation::of(Level::ReadUncommitted),
    "read-committed" => Isolation::of(Level::ReadCommitted),
    "cursor-stability" => Isolation::of(Level::CursorStability),
    "read-atomic" => Isolation::of(Level::ReadAtomic),
    "transactional-causal" => Isolation::of(Level::TransactionalCausal),
    "prefix-consistency" => Isolation::of(Level::Prefix),
    "parallel-snapshot-isolation" => Isolation::of(Level::ParallelSnapshot),
    "snapshot-isolation" => Isolation::of(Level::Snapshot),
    "repeatable-read" => Isolation::of(Level::RepeatableRead),
    "update-serializable" => Isolation::of(Level::UpdateSerializable),
    "serializable" => Isolation::of(Level::Serializable),
    "strong-session-snapshot-isolation" => Isolation::of(Level::StrongSessionSnapshot),
    "strong-snapshot-isolation" => Isolation::of(Level::StrongSnapshot),
    "strong-session-serializable" => Isolation::of(Level::StrongSessionSerializable),
    "strict-serializable" => Isolation::of(Level::StrictSerializable),
    "isolation" => Isolation::default(),
    "invariants" => crate::survival::Own("invariants"),
    "assertions" => crate::survival::Own("assertions"),
    "procedures" => crate::survival::Own("procedures"),
    "no-crash" => NoCrash,
    "recovers" => Recovers,
    "fails-over" => crate::survival::FailsOver,
}

/// What is known of a checker without running it.
#[derive(Clone, Debug)]
pub struct About {
    /// Its name, as flags and reports have it.
    pub name: &'static str,
    /// What it claims or measures.
    pub claim: &'static str,
    /// What a history must hold for it to decide anything.
    pub needs: &'static str,
    /// The anomalies that it can name.
    pub names: Vec<&'static str>,
    /// What it costs in operations.
    pub cost: &'static str,
    /// Its page, in Markdown: its definition, then the parts of [`PARTS`](Self::PARTS).
    pub page: &'static str,
    /// Builds it.
    pub build: fn() -> Box<dyn Checker>,
}

impl About {
    /// The headings of every page, in order.
    pub const PARTS: [&str; 4] = ["Needs", "Names", "Cost", "Source"];

    fn new(name: &'static str, text: &'static str, build: fn() -> Box<dyn Checker>) -> Self {
        let head = text
            .strip_prefix("---\n")
            .and_then(|text| text.split_once("---\n"));
        let (head, page) = head.unwrap_or(("", text));
        let line = |word: &str| {
            let mut lines = head.lines().filter_map(|line| line.split_once(": "));
            lines
                .find(|(name, _)| *name == word)
                .map_or("", |(_, line)| line)
        };
        let mut about = Self {
            name,
            claim: line("claim"),
            needs: line("needs"),
            names: Vec::new(),
            cost: line("cost"),
            page,
            build,
        };
        about.names = about.items().map(|(name, _)| name).collect();
        about
    }

    /// The checker of that name.
    #[must_use]
    pub fn find(checker: &str) -> Option<&'static Self> {
        CHECKERS.iter().find(|about| about.name == checker)
    }

    /// Every checker that can name this anomaly, and what its page says of it.
    pub fn of_anomaly(name: &str) -> impl Iterator<Item = (&'static Self, String)> {
        CHECKERS.iter().filter_map(move |about| {
            let (_, text) = about.items().find(|(other, _)| *other == name)?;
            let words: Vec<&str> = text.split_whitespace().collect();
            Some((about, words.join(" ")))
        })
    }

    /// Returns what this checker means by an anomaly. If its own page does not say, that of a checker of the same histories does.
    #[must_use]
    pub fn meaning(&self, anomaly: &str) -> Option<String> {
        Self::of_anomaly(anomaly)
            .min_by_key(|(other, _)| (other.name != self.name, other.needs != self.needs))
            .map(|(_, text)| text)
    }

    /// The anomalies that the page explains, each with its text.
    fn items(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let list = self.part("Names").unwrap_or("").split("\n\n").next();
        let items = list.unwrap_or("").split("\n- ");
        items.filter_map(|item| {
            let item = item.strip_prefix("- ").unwrap_or(item);
            let (name, _) = item.strip_prefix('`')?.split_once("`:")?;
            Some((name, item))
        })
    }

    /// What stands under that heading.
    #[must_use]
    pub fn part(&self, heading: &str) -> Option<&'static str> {
        let parts = self.page.split("\n## ").skip(1);
        let mut parts = parts.filter_map(|part| part.split_once('\n'));
        let found = parts.find(|(title, _)| *title == heading);
        found.map(|(_, body)| body.trim())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_checker_has_a_whole_page() {
        for about in CHECKERS.iter() {
            let name = about.name;
            assert_eq!((about.build)().name(), name);
            let title = format!("# {name}\n\n");
            assert!(about.page.starts_with(&title), "{name}: no title {title:?}");
            let definition = about.page[title.len() - 1..].split("\n## ").next();
            for (what, text) in [
                ("claim", about.claim),
                ("needs", about.needs),
                ("cost", about.cost),
                (
                    "definition below the title",
                    definition.unwrap_or("").trim(),
                ),
            ] {
                assert!(!text.is_empty(), "{name}: no {what}");
            }
            for heading in About::PARTS {
                let part = about.part(heading);
                let is_there = part.is_some_and(|part| !part.is_empty());
                assert!(is_there, "{name}: nothing below ## {heading}");
            }
        }
    }

    #[test]
    fn an_anomaly_is_explained_by_the_pages_that_name_it() {
        let (_, text) = About::of_anomaly("future-read").next().expect("it is one");
        assert!(text.ends_with("a value was read before its write began."));
        assert_eq!(About::of_anomaly("no such anomaly").count(), 0);
        for (checker, anomaly, word) in [
            ("serializable", "lost-update", "transactions"),
            ("linearizable", "lost-update", "compare-and-sets"),
            ("queue", "lost-element", "drained"),
        ] {
            let meaning = About::find(checker).and_then(|about| about.meaning(anomaly));
            assert!(meaning.expect("it is one").contains(word), "{checker}");
        }
    }
}
