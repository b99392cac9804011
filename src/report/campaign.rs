//! A campaign: which runs it consists of, in `campaign.toml`, and the verdict on all of them, in
//! `verdict.json`. Both are in the directory above those of its runs.

use std::borrow::Cow;
use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::verdict::word::Word;
use super::verdict::{RunVerdict, Status};
use crate::settings;
use crate::store::{self, PLAN, StoreError, VERDICT};
use crate::trial::checklist::Checklist;
use crate::trial::{self, Scenario};

/// The version of the schema.
pub(crate) const SCHEMA: &str = "schism.campaign/1";

/// What several runs found out.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct CampaignVerdict {
    /// `schism.campaign/1`.
    pub schema: String,
    /// Whether every run came out as its trial expects.
    #[serde(default)]
    pub as_expected: bool,
    /// The exit code.
    #[serde(default)]
    pub exit_code: u8,
    /// Why runs are missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// What a pass of a system needs.
    #[serde(default, skip_serializing_if = "settings::is_default")]
    pub checklist: Checklist,
    /// The runs, in order; of more than 1,000 only what tables need. Each has a directory of its
    /// own beside this file, with its whole verdict.
    pub runs: Vec<RunVerdict>,
}

/// The verdict on a campaign of up to so many runs repeats their whole verdicts.
pub(crate) const WHOLE_RUNS: usize = 1000;

/// The list of the runs of a campaign.
const RUNS: &str = "campaign.toml";

/// Which runs a campaign consists of. The list is there before the first run, so that missing runs
/// can be named.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct RunList {
    /// The command that resumes the campaign, but for its directory and its part.
    pub command: String,
    /// Of the trials, programs and uploads; empty if an earlier release wrote the list.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
    /// Into how many parts it is divided.
    pub parts: usize,
    /// The only part that belongs in this directory, if the others have directories of their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub part: Option<usize>,
    /// The trials that `--time` left out. They are not among `trials`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub omitted: Vec<String>,
    /// An estimate of their seconds, which the lists of 0.5.0 and earlier have.
    #[serde(skip_serializing_if = "settings::is_default")]
    pub omitted_s: u64,
    /// The trials, in order.
    #[serde(rename = "trial")]
    pub trials: Vec<Seeds>,
}

/// A trial with seeds that follow each other.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Seeds {
    /// The name of the trial.
    name: String,
    first: u64,
    last: u64,
}

/// The name of the directory of a run.
pub(crate) fn directory_of(name: &str, seed: u64) -> String {
    format!("{name}-s{seed}")
}

/// Returns the names that the directory of a run can have. `schism merge` numbers runs of the same trial and seed.
pub(crate) fn directories_of(name: &str, seed: u64) -> impl Iterator<Item = String> {
    let base = directory_of(name, seed);
    std::iter::once(base.clone()).chain((2..).map(move |number| format!("{base}-{number}")))
}

/// Returns the name of the directory that has this run of a campaign.
pub(crate) fn directory_in(campaign: &Path, run: &RunVerdict) -> String {
    let all = directories_of(&run.name, run.seed);
    let all = Vec::from_iter(all.take_while(|name| campaign.join(name).exists()));
    let is_own = |name: &&String| {
        read_run(&campaign.join(name)).is_some_and(|other| {
            other.environment.began == run.environment.began
                && other.row().findings == run.clone().row().findings
        })
    };
    let own = all.iter().skip(1).find(is_own).cloned();
    own.unwrap_or_else(|| directory_of(&run.name, run.seed))
}

/// What more time would have added to a campaign.
pub(crate) fn omitted(directory: &Path) -> Option<String> {
    let mut list = RunList::read(directory).ok()??;
    list.omitted.dedup();
    (!list.omitted.is_empty()).then(|| {
        format!(
            "A longer --time would add {}.",
            match list.omitted.split_at_checked(3) {
                Some((first, more @ [_, _, ..])) =>
                    format!("{} and {} more", first.join(", "), more.len()),
                _ => list.omitted.join(", "),
            }
        )
    })
}

impl RunList {
    /// The list of these runs, undivided.
    pub(crate) fn new(plans: &[Scenario], command: &str, digest: String) -> Self {
        let mut trials: Vec<Seeds> = Vec::new();
        for plan in plans {
            match trials.last_mut() {
                Some(last)
                    if last.name == plan.name && last.last.checked_add(1) == Some(plan.seed) =>
                {
                    last.last = plan.seed;
                }
                _ => trials.push(Seeds {
                    name: plan.name.clone(),
                    first: plan.seed,
                    last: plan.seed,
                }),
            }
        }
        Self {
            command: command.to_owned(),
            digest,
            parts: 1,
            trials,
            ..Self::default()
        }
    }

    /// The list in a directory; none if there is no list.
    pub(crate) fn read(directory: &Path) -> Result<Option<Self>, String> {
        let path = directory.join(RUNS);
        if !path.exists() {
            return Ok(None);
        }
        let wrong = |why: String| format!("{} cannot be used: {why}", path.display());
        let text = store::read_file(&path).map_err(|error| wrong(error.to_string()))?;
        let list = settings::read::<Self>(&String::from_utf8_lossy(&text));
        let list = list.map_err(|why| wrong(why.to_string()))?;
        for trial in &list.trials {
            // It becomes a part of a path.
            trial::check_name(&trial.name).map_err(wrong)?;
        }
        Ok(Some(list))
    }

    /// Writes the list, unless the same one is there.
    pub(crate) fn write_to(&self, directory: &Path) -> Result<(), StoreError> {
        if Self::read(directory).ok().flatten().as_ref() == Some(self) {
            return Ok(());
        }
        let text = settings::write(self);
        store::write_file(&directory.join(RUNS), text.as_bytes())
    }

    /// Checks that this campaign continues the one in a directory: the same work, and no fewer seeds.
    pub(crate) fn continues(&self, directory: &Path) -> Result<(), String> {
        let Some(earlier) = Self::read(directory)? else {
            return Ok(());
        };
        let is_kept = |old: &Seeds| {
            self.trials
                .iter()
                .any(|new| new.name == old.name && new.first <= old.first && old.last <= new.last)
        };
        let what = if !earlier.trials.iter().all(is_kept) {
            "other trials or seeds"
        } else if earlier.digest.is_empty() {
            tracing::warn!(
                "{} has no digest: only its trials are compared, not their programs",
                directory.display()
            );
            return Ok(());
        } else if earlier.digest != self.digest {
            "another version of the trials, programs or uploads"
        } else {
            return Ok(());
        };
        Err(format!(
            "{} has a campaign of {what}: choose another directory with --into",
            directory.display()
        ))
    }

    /// Adds the runs of another list.
    pub(crate) fn add(&mut self, other: Self) {
        let new = other.trials.into_iter();
        let new: Vec<Seeds> = new.filter(|trial| !self.trials.contains(trial)).collect();
        self.trials.extend(new);
        self.parts = self.parts.max(other.parts);
        self.part = None;
        if self.command.is_empty() {
            self.digest = other.digest;
            self.command = other.command;
        }
    }

    /// Whether these many runs are only some parts of the campaign.
    pub(crate) fn has_other_parts(self, runs: usize) -> bool {
        self.parts > 1 && runs < Self { part: None, ..self }.len()
    }

    /// How many runs belong in the directory.
    pub(crate) fn len(&self) -> usize {
        self.runs().count()
    }

    /// The runs that belong in the directory: the number of its part, and its name there.
    fn runs(&self) -> impl Iterator<Item = (usize, String)> {
        let all = self.trials.iter();
        let all = all.flat_map(|trial| (trial.first..=trial.last).map(|seed| (&trial.name, seed)));
        let runs = all.enumerate();
        let runs = runs.map(|(place, run)| (place % self.parts.max(1) + 1, run));
        let own = runs.filter(|(part, _)| self.part.is_none_or(|own| own == *part));
        own.map(|(part, (name, seed))| (part, directory_of(name, seed)))
    }

    /// How many runs are missing in the directory of the campaign, and the command that resumes it.
    /// Runs that were ended early count as missing.
    pub(crate) fn missing(
        &self,
        directory: &Path,
        is_there: impl Fn(&Path) -> bool,
    ) -> Option<String> {
        let runs = self.runs().map(|(part, name)| (part, directory.join(name)));
        let missing = runs.filter(|(_, run)| !is_there(run));
        let mut count = 0;
        let mut parts = super::distinct(missing.inspect(|_| count += 1).map(|(part, _)| part));
        if count == 0 {
            return None;
        }
        parts.sort_unstable();
        let all = self.len();
        let (of_parts, partition) = match (self.parts, parts.as_slice()) {
            (0 | 1, _) => (String::new(), String::new()),
            (of, [one]) => (
                format!(", in part {one} of {of}"),
                format!(" --part {one}/{of}"),
            ),
            (of, some) => {
                let names: Vec<String> = some.iter().map(ToString::to_string).collect();
                let names = names.join(", ");
                (
                    format!(", in parts {names} of {of}"),
                    format!(" --part {}/{of}", some[0]),
                )
            }
        };
        let again = match self.command.as_str() {
            "" => String::new(),
            command => format!(
                "; again: {command} --into {}{partition}",
                crate::hosts::remote::quote(&directory.to_string_lossy())
            ),
        };
        Some(format!("{count} of {all}{of_parts}{again}"))
    }
}

/// What the directory of a campaign has of a run.
pub(crate) enum Earlier {
    /// Nothing, or what a run left that was ended early, or was not valid and found nothing.
    Unfinished,
    /// Its verdict.
    Finished(Box<RunVerdict>),
    /// Something else, which must stay.
    Other,
}

/// Looks for an earlier run of a plan in the directory of its campaign.
pub(crate) fn earlier(campaign: &Path, plan: &Scenario) -> Earlier {
    let place = campaign.join(directory_of(&plan.name, plan.seed));
    let is_attempts = |file: std::fs::DirEntry| file.file_name() == store::ATTEMPTS;
    if std::fs::read_dir(&place).is_ok_and(|files| files.flatten().all(is_attempts))
        || !place.exists()
    {
        return Earlier::Unfinished;
    }
    match store::read_file(&place.join(PLAN)) {
        Ok(text) if text == plan.to_toml().as_bytes() => {}
        // Its times were adapted to the system. The digest of the campaign covers the trial.
        Ok(_) if plan.policy().is_of_set || plan.policy().repeats => {}
        // An earlier release wrote the same keys in another order.
        Ok(_)
            if Scenario::load(&place.join(PLAN))
                .is_ok_and(|stored| stored.to_toml() == plan.to_toml()) => {}
        Ok(_) | Err(_) => return Earlier::Other,
    }
    read_run(&place)
        .filter(|run| !run.cut_short && (run.status != Status::NotValid || run.refutes()))
        .map_or(Earlier::Unfinished, |run| Earlier::Finished(Box::new(run)))
}

impl CampaignVerdict {
    /// Writes the verdict into the directory of the campaign, without spaces: it may have many runs.
    pub(crate) fn write_to(&self, directory: &Path) -> Result<(), StoreError> {
        let path = directory.join(VERDICT);
        let whole = self.whole(directory);
        store::write_with(&path, |out| Ok(serde_json::to_writer(out, &whole)?))
    }

    /// With the whole verdicts from the directory of the campaign in place of their rows.
    pub(crate) fn whole(&self, directory: &Path) -> Cow<'_, Self> {
        if self.runs.len() > WHOLE_RUNS {
            return Cow::Borrowed(self);
        }
        let whole = |row: &RunVerdict| {
            trial::check_name(&row.name).ok()?;
            let names = [directory_in(directory, row), row.name.clone()];
            let mut runs = names
                .iter()
                .filter_map(|name| read_run(&directory.join(name)));
            runs.find(|run| run.clone().row() == *row)
        };
        let runs = self
            .runs
            .iter()
            .map(|row| whole(row).unwrap_or_else(|| row.clone()));
        Cow::Owned(Self {
            runs: runs.collect(),
            ..self.clone()
        })
    }
}

/// The share of one machine among several, counted from one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Part {
    /// Its number.
    pub number: usize,
    /// How many parts there are.
    pub of: usize,
}

impl Part {
    /// Whether it has the run at this place of the whole.
    pub(crate) fn has(self, place: usize) -> bool {
        place % self.of == self.number - 1
    }
}

/// A `verdict.json`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum AnyVerdict {
    /// Of one run.
    Run(Box<RunVerdict>),
    /// Of a campaign.
    Campaign(CampaignVerdict),
}

/// Reads the `verdict.json` of a directory.
pub(crate) fn read(directory: &Path) -> Result<AnyVerdict, String> {
    let text = store::read_file(&directory.join(VERDICT)).map_err(|error| error.to_string())?;
    if let Some(run) = RunVerdict::read_exactly(&text) {
        return Ok(AnyVerdict::Run(Box::new(run)));
    }
    if let Ok(campaign) = settings::read_json::<CampaignVerdict>(&text) {
        return Ok(AnyVerdict::Campaign(campaign));
    }
    Ok(AnyVerdict::Run(Box::new(RunVerdict::read(&text)?)))
}

/// Returns the verdict in a directory, if it can be read and is that of one run.
pub(crate) fn read_run(directory: &Path) -> Option<RunVerdict> {
    match read(directory).ok()? {
        AnyVerdict::Run(run) => Some(*run),
        AnyVerdict::Campaign(_) => None,
    }
}

/// Returns the verdict of the run in a directory, or those of the runs of its campaign.
pub(crate) fn read_runs(directory: &Path) -> Result<Vec<RunVerdict>, String> {
    Ok(match read(directory)? {
        AnyVerdict::Run(run) => vec![*run],
        AnyVerdict::Campaign(campaign) => campaign.runs,
    })
}

/// Refuses a run or campaign whose verdict has a newer format.
pub(crate) fn refuse_newer(directory: &Path) -> Result<(), String> {
    #[derive(Deserialize)]
    struct Head {
        schema: String,
    }
    let path = directory.join(VERDICT);
    match serde_json::from_slice(&store::read_file(&path).unwrap_or_default()) {
        Ok(Head { schema }) if schema.starts_with("schism.") && !schema.ends_with("/1") => {
            Err(format!(
                "{} has the format {schema}, and this schism reads version 1; upgrade schism",
                path.display()
            ))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Why runs of the campaign in a directory are missing, if some are.
pub(crate) fn missing_runs(directory: &Path) -> Option<String> {
    if directory.join(PLAN).exists() {
        return None;
    }
    let list = match RunList::read(directory) {
        Ok(list) => list,
        Err(why) => return Some(why),
    };
    let has_ended = |run: &Path| read_run(run).is_some_and(|run| run.has_ended());
    let listed = list.as_ref().map(|list| list.missing(directory, has_ended));
    let why = match read(directory) {
        // Only why the campaign did not begin says more than the list.
        Ok(AnyVerdict::Campaign(campaign)) => {
            (campaign.why).filter(|_| listed.is_none() || campaign.runs.is_empty())
        }
        Ok(AnyVerdict::Run(_)) => Some("its verdict is not that of a campaign".to_owned()),
        // Several machines share such a directory, and `schism merge` writes its verdict.
        Err(_) if listed.is_some() => None,
        Err(error) => Some(format!(
            "failed to read the verdict of the campaign: {error}"
        )),
    };
    match listed {
        None => why,
        // A verdict from before the last runs says nothing of them.
        Some(None) => None,
        Some(Some(missing)) => Some(match why {
            Some(why) if why != missing => format!("{missing}; {why}"),
            _ => missing,
        }),
    }
}

/// The verdict on several [rows](RunVerdict::row), which is that of the worst; `missing` says why
/// some are not there.
pub(crate) fn summarise(
    directory: &Path,
    runs: Vec<RunVerdict>,
    missing: Option<String>,
) -> CampaignVerdict {
    let checklist = Checklist::of(directory, &runs);
    let codes = runs
        .iter()
        .map(RunVerdict::code)
        .chain([checklist.word().code()]);
    let missing_code = missing.as_ref().map(|_| Status::NotValid.exit_code());
    CampaignVerdict {
        schema: SCHEMA.into(),
        as_expected: missing.is_none()
            && checklist.word().passes()
            && runs.iter().all(RunVerdict::as_expected),
        exit_code: codes.chain(missing_code).fold(0, worse),
        why: missing,
        checklist,
        runs,
    }
}

/// The worse of two exit codes: violated, not valid, undecided, nothing to check, held.
pub(crate) fn worse(one: u8, other: u8) -> u8 {
    std::cmp::min_by_key(one, other, |code| Word::of_code(*code))
}
