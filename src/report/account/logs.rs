//! The nodes' log lines around a finding, merged on the run's clock.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::Read;
use std::path::Path;
use std::sync::LazyLock;

use checkers::history::Nanos;
use regex_lite::Regex;
use walkdir::WalkDir;

use super::Account;
use crate::exit::or_warn;
use crate::hosts::uncaught::{is_filler, time_at};
use crate::report::causes::SHORTEST;
use crate::report::recorded::{LOG_BYTES, Recorded};
use crate::store;
use crate::systems::notebook::{LOG_TIMES, LogTimes};

/// Lines so long before and after a finding belong to it.
const MARGIN_MS: u64 = 300;
/// A line that comes more often meanwhile tells little.
const ROUTINE: usize = 3;
/// Time zones differ by multiples of this.
const ZONE_MS: u64 = 30 * 60 * 1000;

/// The file of a run with the forms of its lines that healthy runs have too, and how many of those are read.
const HEALTHY: &str = "healthy-lines.json";
const MOST_HEALTHY: usize = 8;
const RECORD_LINES: usize = 8;

pub(crate) struct Kept {
    pub node: String,
    /// Below the run's directory.
    path: String,
    pub text: String,
}

pub(crate) struct Line {
    /// None if neither the line nor the run says when it was written.
    pub at_ms: Option<u64>,
    pub node: String,
    pub text: String,
    /// Whether it holds the finding's key or value.
    pub is_marked: bool,
    /// Whether it is a frame of a stack, or comes all the time.
    pub is_routine: bool,
    /// Whether it is the first of a kind of warning that healthy runs lack.
    pub is_telling: bool,
}

/// A line after a leading date and time; of a JSON record, from the message on.
fn message(line: &str) -> &str {
    if line.starts_with('{')
        && let Some((_, message)) = ["\"msg\":", "\"message\":"]
            .iter()
            .find_map(|field| line.split_once(field))
    {
        return message.trim_start();
    }
    let stamp = time_at(line).filter(|at| line[..*at].matches(char::is_alphabetic).count() <= 4);
    stamp
        .and_then(|at| line[at..].split_once([' ', '\t', '|']))
        .map_or(line, |(_, message)| message)
}

/// The message without the zone, date, thread, logger and UUID that come first, and would fill a terminal's line. A level stays.
pub(super) fn gist(line: &str) -> String {
    static FIELD: LazyLock<Regex> = LazyLock::new(|| {
        let level = r"\[?(?i:trace|debug|info|notice|warn|warning|error|fatal|inf|wrn|err|ftl)\]?";
        let source = r"UTC|-|\[(?:[^\[\]]|\[[^\[\]]*\])*\]|(?:[a-z]\w*\.){2,}[A-Z][\w$]*";
        let header = r"\||\d+/\d+/\d+|\w+: [0-9a-f]{8}(?:-[0-9a-f]+){4}";
        Regex::new(&format!(
            r"^\s*(?:({level})[\s|]|(?:{source}|{header})\s|[\w()]+\|)\s*"
        ))
        .expect("the pattern is valid")
    });
    let (mut rest, mut gist) = (message(line), String::new());
    while let Some(field) = FIELD.captures(rest) {
        gist.extend(field.get(1).map(|level| format!("{} ", level.as_str())));
        rest = &rest[field[0].len()..];
    }
    gist + &rest.replace('\t', " ")
}

impl Line {
    pub(crate) fn gist(&self) -> String {
        gist(&self.text)
    }

    /// The first words of its message, without numbers.
    fn opening(&self) -> Vec<String> {
        let gist = self.gist();
        let words = gist.split(|c: char| !c.is_alphanumeric()).map(form);
        words.filter(|word| !word.is_empty()).take(3).collect()
    }

    pub(crate) fn time(&self) -> String {
        self.at_ms
            .map_or("?".to_owned(), |ms| format!("{:.2} s", ms as f64 / 1e3))
    }
}

impl Kept {
    /// Its records, each with the number of its first line and its time.
    fn timed(&self, run: &Recorded, times: &LogTimes) -> Vec<(usize, Option<u64>, String)> {
        let has_clock = times.began_ms > 0 && run.length() / 1_000_000 < ZONE_MS;
        let growth = times.files.get(&self.path).map_or(&[][..], Vec::as_slice);
        let mut last = None;
        Vec::from_iter(records(&self.text).into_iter().map(|(number, text)| {
            let seen = growth.get(growth.partition_point(|(_, lines)| *lines <= number));
            last = seen.map(|(at, _)| *at).or_else(|| {
                own_time(&text, times.began_ms)
                    .or(last)
                    .filter(|_| has_clock)
            });
            (number, last, text)
        }))
    }
}

/// Whether a proof quotes one of the record's lines.
pub(super) fn is_quoted(record: &str, proof: &[String]) -> bool {
    let mut lines = record
        .split(" | ")
        .map(str::trim)
        .filter(|line| line.len() > 8);
    lines.any(|line| {
        proof
            .iter()
            .any(|step| step.contains(&format!(": {line:.120}")))
    })
}

/// When a node last logged the fatal line of a proof.
pub(super) fn died_at(run: &Recorded, node: &str, proof: &[String]) -> Option<Nanos> {
    let times: LogTimes = run.json(LOG_TIMES);
    let all = kept(&run.directory)
        .filter(|log| log.node == node)
        .flat_map(|log| log.timed(run, &times));
    all.filter_map(|(_, at_ms, text)| at_ms.filter(|_| is_quoted(&text, proof)))
        .max()?
        .checked_mul(1_000_000)
}

/// The logs in the directory of a run, one at a time.
pub(crate) fn kept(directory: &Path) -> impl Iterator<Item = Kept> {
    let all = WalkDir::new(directory.join("nodes"))
        .min_depth(2)
        .max_depth(2);
    let mut files = Vec::from_iter(all.into_iter().flatten().map(walkdir::DirEntry::into_path));
    files.retain(|file| file.extension().is_none_or(|extension| extension != "json"));
    files.sort();
    files.into_iter().filter_map(move |file| {
        let mut bytes = Vec::new();
        store::open_file(&file)
            .ok()?
            .take(LOG_BYTES)
            .read_to_end(&mut bytes)
            .ok()?;
        Some(Kept {
            node: file.parent()?.file_name()?.to_string_lossy().into_owned(),
            path: file
                .strip_prefix(directory)
                .ok()?
                .to_string_lossy()
                .into_owned(),
            text: plain(&String::from_utf8_lossy(&bytes)),
        })
    })
}

/// Without colours, and without the zeros that a crash leaves in a file.
fn plain(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| {
        part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';')
            .strip_prefix(['m', 'K'])
            .unwrap_or(part)
    });
    String::from_iter([first].into_iter().chain(rest)).replace('\0', "")
}

/// The records of a log, each with the number of its first line. Where records have a time, a line without one continues
/// the last; frames of a stack and banners are left out.
fn records(log: &str) -> Vec<(usize, String)> {
    let mut all: Vec<(usize, String)> = Vec::new();
    let (mut is_open, banners) = (false, banners(log));
    for (number, line) in log.lines().enumerate() {
        let has_time = time_at(line).is_some();
        match all
            .last_mut()
            .filter(|(first, _)| is_open && !has_time && number < first + RECORD_LINES)
        {
            _ if line.trim().is_empty() => is_open = false,
            Some(_) if is_filler(line) || banners.contains(line) => {}
            Some((_, record)) => *record += &format!(" | {line}"),
            None => {
                all.push((number, line.to_owned()));
                is_open = has_time;
            }
        }
    }
    all
}

/// The lines without a time that follow records of several kinds, and so belong to none. Each start may print one.
fn banners(log: &str) -> BTreeSet<&str> {
    let (mut follows, mut last) = (BTreeMap::<&str, BTreeSet<String>>::new(), "");
    for line in log.lines() {
        match time_at(line) {
            Some(_) => last = line,
            None => follows.entry(line).or_default().extend([form(last)]),
        }
    }
    follows.retain(|_, kinds| kinds.len() > ROUTINE);
    follows.into_keys().collect()
}

/// The first word that tells decides, so a level outranks the message.
fn is_warning(line: &str) -> bool {
    static WORD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?i)\b(?:info|debug|trace)\b|(warn|err|fail|fatal|panic|corrupt)")
            .expect("the pattern is valid")
    });
    WORD.captures(line)
        .is_some_and(|word| word.get(1).is_some())
}

fn forms(run: &Path) -> BTreeSet<String> {
    kept(run)
        .flat_map(|log| BTreeSet::from_iter(records(&log.text).iter().map(|(_, text)| form(text))))
        .collect()
}

/// Notes which kinds of a run's log lines these healthy runs have too.
pub(crate) fn note_healthy(run: &Path, healthy: &[std::path::PathBuf]) {
    if healthy.is_empty() {
        return;
    }
    let (own, file) = (forms(run), run.join(HEALTHY));
    let mut usual: BTreeSet<String> =
        serde_json::from_slice(&store::read_file(&file).unwrap_or_default()).unwrap_or_default();
    for other in healthy.iter().step_by(healthy.len().div_ceil(MOST_HEALTHY)) {
        usual.extend(forms(other).intersection(&own).cloned());
    }
    or_warn(store::write_json(&file, &usual));
}

/// The time of a line, with its fraction, in milliseconds since the run began.
fn own_time(line: &str, began_ms: u64) -> Option<u64> {
    let time = &line[time_at(line)?..];
    let fraction = time[8..]
        .strip_prefix(['.', ','])
        .and_then(|digits| digits.get(..3)?.parse().ok());
    let ms = time[3..5].parse::<u64>().ok()? * 60_000
        + time[6..8].parse::<u64>().ok()? * 1000
        + fraction.unwrap_or(0);
    Some((ms + ZONE_MS - began_ms % ZONE_MS) % ZONE_MS)
}

/// Whether a word stands in a line by itself, and is no part of a time or an address.
fn has_word(line: &str, word: &str) -> bool {
    fn continues(mut beyond: impl Iterator<Item = char>, is_number: bool) -> bool {
        match beyond.next() {
            Some('.' | ':' | '-' | '/') if is_number => {
                beyond.next().is_some_and(|c| c.is_ascii_digit())
            }
            next => next.is_some_and(char::is_alphanumeric),
        }
    }
    let is_number = word.parse::<i64>().is_ok();
    line.match_indices(word).any(|(at, _)| {
        !continues(line[..at].chars().rev(), is_number)
            && !continues(line[at + word.len()..].chars(), is_number)
    })
}

/// Whether a unit or a plural follows the number.
fn is_quantity(line: &str, number: &str) -> bool {
    static UNIT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"^(?:%| (?:[a-z]{3,}s|[mun]?s|sec|[kKMG]?i?B)\b)")
            .expect("the pattern is valid")
    });
    line.match_indices(number)
        .all(|(at, _)| UNIT.is_match(&line[at + number.len()..]))
}

/// Without its key, a short number is more often a term or a node, one after a colon a port or a line, and one in the header a pid.
fn has_value(line: &str, value: &str, has_key: bool) -> bool {
    has_word(line, value)
        && (has_key
            || value.len() > 2
                && !line.contains(&format!(":{value}"))
                && has_word(&gist(line), value)
                && !is_quantity(&gist(line), value))
}

/// What lines of one kind share.
fn form(line: &str) -> String {
    line.split(|c: char| !c.is_alphanumeric())
        .filter(|word| word.chars().all(char::is_alphabetic))
        .collect()
}

impl Account {
    /// Returns the forms of the warnings that an accused node has logged, and no other node. A finding that names no node accuses all.
    fn lonely_warnings(&self, run: &Recorded) -> BTreeSet<String> {
        let (mut writers, mut nodes) =
            (BTreeMap::<String, BTreeSet<String>>::new(), BTreeSet::new());
        for log in kept(&run.directory) {
            for (_, text) in records(&log.text)
                .iter()
                .filter(|(_, text)| is_warning(text))
            {
                writers
                    .entry(form(text))
                    .or_default()
                    .insert(log.node.clone());
            }
            nodes.insert(log.node);
        }
        let is_accused = |node: &String| self.accused.is_empty() || self.accused.contains(node);
        writers.retain(|_, own| own.len() == 1 && nodes.len() > 1 && own.iter().all(is_accused));
        writers.into_keys().collect()
    }

    /// At most this many lines: the fatal ones, those with its key and value, then warnings that only an accused node has, those that healthy runs lack, warnings, those of the accused
    /// nodes, and those nearest to its moments.
    pub(crate) fn log(&self, run: &Recorded, most: usize) -> Vec<Line> {
        let times: LogTimes = run.json(LOG_TIMES);
        let moments = Vec::from_iter(self.moments.iter().map(|at| at / 1_000_000));
        let Some((from, to)) = moments
            .iter()
            .min()
            .zip(moments.iter().max())
            .filter(|_| run.is_run())
        else {
            return Vec::new();
        };
        // A shrunk repeat is in the directory of its trial.
        let name = run.directory.file_name().unwrap_or_default();
        let above = if name.to_string_lossy().starts_with(SHORTEST) {
            "../"
        } else {
            ""
        };
        let mut usual: BTreeSet<String> = run.json(&format!("{above}{HEALTHY}"));
        usual.append(&mut run.json(HEALTHY));
        let (mut lines, is_compared) = (Vec::new(), !usual.is_empty());
        // The run was a healthy one until its first fault, and a node that crashed survived what it logged earlier.
        let healthy_until = match self.is_crash {
            true => Some(*from),
            false => run.verdict.faults.iter().map(|one| one.begun_ms).min(),
        };
        let lonely = self.lonely_warnings(run);
        for log in kept(&run.directory) {
            let (first, mut forms) = (lines.len(), HashMap::<String, usize>::new());
            for (number, last, text) in log.timed(run, &times) {
                let text = &text;
                let is_lonely = !lonely.is_empty()
                    && lonely.contains(&form(text))
                    && !usual.contains(&form(text));
                let since = if is_lonely {
                    healthy_until
                        .unwrap_or(*from)
                        .max(self.window.0 / 1_000_000)
                        .min(*from)
                } else {
                    *from
                };
                let until = if is_lonely {
                    (self.window.1 / 1_000_000).max(*to)
                } else {
                    *to
                };
                if last.is_some_and(|at| {
                    !(since.saturating_sub(MARGIN_MS)..=until + MARGIN_MS).contains(&at)
                }) {
                    usual.extend((last < healthy_until).then(|| form(text)));
                    continue;
                }
                let has_key = self
                    .key
                    .as_ref()
                    .is_some_and(|key| match key.parse::<u64>() {
                        Ok(_) => has_word(text, &format!("{}{key}", times.prefix)),
                        Err(_) => has_word(text, key),
                    });
                let mut values = self.values.iter();
                let has_value = values.any(|value| has_value(text, value, has_key));
                let distance = last.and_then(|at| {
                    moments
                        .iter()
                        .zip(0..)
                        .map(|(moment, rank)| moment.abs_diff(at) + rank * 20)
                        .min()
                });
                if last.is_some() || has_key {
                    let line = Line {
                        at_ms: last,
                        node: log.node.clone(),
                        text: text.chars().take(600).collect(),
                        is_marked: has_key || has_value,
                        is_routine: false,
                        is_telling: is_lonely,
                    };
                    *forms.entry(form(&line.text)).or_default() += 1;
                    lines.push((
                        (
                            !self.quotes(text),
                            !has_key,
                            !has_value,
                            !is_lonely,
                            usual.contains(&form(text)),
                            !is_warning(text),
                            !self.accused.contains(&log.node),
                            distance.unwrap_or(u64::MAX),
                        ),
                        number,
                        line,
                    ));
                }
            }
            let mut told = BTreeSet::new();
            for (.., line) in &mut lines[first..] {
                let form = form(&line.text);
                line.is_telling = (is_compared || line.is_telling)
                    && is_warning(&line.text)
                    && !usual.contains(&form)
                    && told.insert(form.clone());
                line.is_routine = !line.is_marked
                    && !self.quotes(&line.text)
                    && (form.is_empty()
                        || forms[&form] > ROUTINE && !line.is_telling
                        || is_filler(&line.text)
                        || crate::hosts::fatal::is_frame(&line.text)
                        || self.is_crash && usual.contains(&form));
                line.is_telling &= !line.is_routine;
            }
            lines.sort_by_key(|(rank, _, line)| (line.is_routine, *rank));
            // A server may warn of each slow request, and those lines would displace all others.
            let mut openings = BTreeSet::new();
            let (mut ranked, again): (Vec<_>, Vec<_>) =
                lines.into_iter().partition(|(.., line)| {
                    !(line.is_marked || is_warning(&line.text))
                        || self.quotes(&line.text)
                        || openings.insert(line.opening())
                });
            ranked.extend(again);
            ranked.sort_by_key(|(.., line)| line.is_routine);
            ranked.truncate(most);
            lines = ranked;
        }
        lines.sort_by_key(|(_, number, line)| (line.at_ms, line.node.clone(), *number));
        lines.into_iter().map(|(.., line)| line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(text: &str) -> Line {
        Line {
            at_ms: None,
            node: String::new(),
            text: text.into(),
            is_marked: false,
            is_routine: false,
            is_telling: false,
        }
    }

    #[test]
    fn a_line_gives_its_time_in_any_zone() {
        let began = (11 * 3600 + 59 * 60 + 58) * 1000;
        for (line, ms) in [
            ("2026-01-01T12:00:01.250Z é", Some(3250)),
            ("é 17:30:01,250 x", Some(3250)),
            ("12:00:01.é", Some(3000)),
            ("10.77.0.1:70", None),
        ] {
            assert_eq!(own_time(line, began), ms, "{line}");
        }
    }

    #[test]
    fn a_message_comes_first_in_plain_and_in_json_logs() {
        for (text, message) in [
            ("2026-01-01 12:00:01 elected", "elected"),
            (
                r#"{"ts":"12:00:01","msg":"elected","term":2}"#,
                r#""elected","term":2}"#,
            ),
            (r#"{"level": "info", "message": "elec"#, r#""elec"#),
        ] {
            assert_eq!(super::message(text), message);
        }
    }

    #[test]
    fn a_banner_continues_no_record_and_a_cause_does() {
        let log = String::from_iter(["one", "two", "three", "four"].map(|word| {
            format!("12:00:01 {word}\nWARNING: an old flag\n12:00:02 failed\nError: gone\n")
        }));
        let all = records(&log);
        assert_eq!(all[0].1, "12:00:01 one");
        assert_eq!(all[7].1, "12:00:02 failed | Error: gone");
    }

    #[test]
    fn a_gist_has_no_thread_and_no_logger() {
        for (text, gist) in [
            (
                "[Peer[id=1](a)] WARN org.apache.zookeeper.SnapLog - No snapshot [x] found",
                "WARN No snapshot [x] found",
            ),
            (
                "2026-01-01 12:00:01.250 UTC [89] FATAL:  empty",
                "FATAL:  empty",
            ),
            ("[7] 2026/01/01 12:00:01.2 [WRN] orphaned", "[WRN] orphaned"),
            (
                "2026-01-01T12:00:01Z|00001|log(sync4)|WARN|fsync failed",
                "WARN fsync failed",
            ),
            (
                "Time: 12:00:01 UTC 01/01/2026 | Site: d4617376-301d-492a-942c-fdc321ed8e26 | Error: a | b",
                "Error: a | b",
            ),
            ("java.io.IOException: full", "java.io.IOException: full"),
        ] {
            assert_eq!(line(text).gist(), gist);
        }
    }

    #[test]
    fn a_frequent_warning_is_told_once_if_healthy_runs_lack_it() {
        let top = tempfile::tempdir().unwrap();
        let [healthy, failed] = ["healthy", "failed"].map(|name| top.path().join(name));
        let shrunk = failed.join(SHORTEST);
        let usual = "00:00:01 WARN slow\n".repeat(9);
        let both = usual.clone() + &"00:00:01 ERROR dropped\n".repeat(9);
        for (run, log) in [(&healthy, &usual), (&failed, &both), (&shrunk, &both)] {
            std::fs::create_dir_all(run.join("nodes/n1")).unwrap();
            std::fs::write(run.join("nodes/n1/output.log"), log).unwrap();
            std::fs::write(run.join(LOG_TIMES), r#"{"began-ms": 3600000}"#).unwrap();
        }
        let told = |place: &Path| {
            let run = Recorded::read(place);
            let mut account = Account::of(&run, &Default::default());
            account.moments = vec![1_000_000_000];
            let lines = account.log(&run, 3);
            Vec::from_iter(lines.iter().filter(|line| !line.is_routine).map(Line::gist))
        };
        assert!(told(&failed).is_empty());
        note_healthy(&failed, &[healthy]);
        assert_eq!([told(&failed), told(&shrunk)], [["ERROR dropped"]; 2]);
    }

    #[test]
    fn a_warning_that_only_the_accused_node_has_is_told_however_often_it_comes() {
        let place = tempfile::tempdir().unwrap();
        let common = "00:00:09 WARN slow\n";
        for (node, own) in [
            ("n1", "00:00:02 ERROR a gap in the log\n"),
            ("n2", "00:00:02 ERROR a timeout\n"),
        ] {
            std::fs::create_dir_all(place.path().join("nodes").join(node)).unwrap();
            std::fs::write(
                place.path().join(format!("nodes/{node}/output.log")),
                own.repeat(1000) + common,
            )
            .unwrap();
        }
        std::fs::write(place.path().join(LOG_TIMES), r#"{"began-ms": 3600000}"#).unwrap();
        let mut run = Recorded::read(place.path());
        run.verdict.faults =
            serde_json::from_str(r#"[{"fault": "kill", "begun-ms": 1000}]"#).unwrap();
        let mut account = Account::of(&run, &Default::default());
        (account.moments, account.window) = (vec![9_000_000_000], (0, 9_000_000_000));
        account.accused = vec!["n1".to_owned()];
        assert_eq!(account.log(&run, 1)[0].gist(), "ERROR a gap in the log");
    }

    #[test]
    fn lines_of_one_kind_displace_no_other() {
        let place = tempfile::tempdir().unwrap();
        let log = "00:00:01 WARN slow request: 1 put r7\n00:00:01 WARN slow request: 2 get r7\n00:00:01 skipped\n";
        std::fs::create_dir_all(place.path().join("nodes/n1")).unwrap();
        std::fs::write(place.path().join("nodes/n1/output.log"), log).unwrap();
        std::fs::write(place.path().join(LOG_TIMES), r#"{"began-ms": 3600000}"#).unwrap();
        let run = Recorded::read(place.path());
        let mut account = Account::of(&run, &Default::default());
        account.moments = vec![1_000_000_000];
        for key in [None, Some("r7".to_owned())] {
            account.key = key;
            let told = |most| Vec::from_iter(account.log(&run, most).iter().map(Line::gist));
            assert_eq!(told(2), ["WARN slow request: 1 put r7", "skipped"]);
            assert_eq!(told(3).len(), 3);
        }
    }

    #[test]
    fn a_level_outranks_the_words_of_its_message() {
        let lines = ["INFO if this fails", "WARN no info", "write failed", "ok"];
        assert_eq!(lines.map(is_warning), [false, true, true, false]);
    }

    #[test]
    fn a_pid_in_the_header_is_no_value() {
        let lines = [
            "2026-01-01 12:00:01.250 UTC [618] LOG:  started",
            "618:M 01 Jan 2026 12:00:01.250 * Ready",
            "[618] 2026/01/01 12:00:01.2 [WRN] orphaned",
            "2026-01-01 12:00:01.250 UTC [7] LOG:  dropped 618",
        ];
        assert_eq!(
            lines.map(|line| has_value(line, "618", false)),
            [false, false, false, true]
        );
    }

    #[test]
    fn a_quantity_is_no_value() {
        for (rest, is_value) in [
            ("microseconds", false),
            ("ms.", false),
            ("records", false),
            ("MiB", false),
            ("was dropped", true),
            ("so far", true),
            ("bytes; dropped 350", true),
        ] {
            let line = format!("12:00:01 INFO got 350 {rest}");
            assert_eq!(has_value(&line, "350", false), is_value, "{line}");
        }
    }

    #[test]
    fn times_and_longer_numbers_are_no_values() {
        assert!(
            has_word("set schism-ab12-r3=44.", "r3")
                && has_word("set r3=44.", "44")
                && has_word("{\"v\":44}", "44")
        );
        assert!(!has_word("12:44:01.44 10.44.0.1 144 x44", "44") && !has_word("r31", "r3"));
    }
}
