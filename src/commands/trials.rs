//! The trials that `run` and `plan` are given: files, shipped names, or systems for the standard trials.

use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use clap::Args;

use super::image::{self, ImagesArgs};
use super::options::OptionsArgs;
use super::{Console, Refused};
use crate::hosts::docker::compose;
use crate::hosts::remote::quote;
use crate::suites::promises::Promises;
use crate::suites::standard::{self, Standard, modes};
use crate::trial::checklist::{Checklist, Entry, State, Topic};
use crate::trial::claim::{Claim, Expected};
use crate::trial::{Scenario, catalog};

#[derive(Debug, Args)]
pub(crate) struct TrialArgs {
    /// Trial files, or names from `schism list trials`. A system file, a Compose file, a database or a reference
    /// mode gets the standard trials.
    #[arg(required = true)]
    pub(super) trials: Vec<PathBuf>,
    /// Run only this standard trial, such as deposed-leader. Can be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    only: Vec<String>,
    /// Leave out these trials, or those with these faults or workloads: all-killed, power-loss,
    /// set. The run can then pass without testing them.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    skip: Vec<String>,
    #[command(flatten)]
    pub(super) options: OptionsArgs,
    #[command(flatten)]
    upgrade: super::options::UpgradeArgs,
    /// The size of the cluster in the lab, in place of the sizes in the system file.
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    nodes: Option<u8>,
    /// Test only this claim, in place of those that the system promises. Can be repeated.
    #[arg(long = "claim", value_name = "CLAIM")]
    claims: Vec<Claim>,
    /// Compare these replication modes of the system in a table, or all of them. `schism list modes` has their names.
    #[arg(long, value_name = "NAME", value_delimiter = ',', num_args = 0..=1, default_missing_value = modes::ALL, conflicts_with_all = ["only", "claims"])]
    pub(super) modes: Vec<String>,
}

type Sources<'a> = Vec<(&'a PathBuf, Vec<Scenario>)>;

type Meet<'a> = dyn FnMut(&mut Scenario) -> Result<(), Refused> + 'a;

impl TrialArgs {
    /// Whether a flag names a trial that a system loses when its leader is known.
    pub(super) fn names_leaderless(&self) -> bool {
        catalog::built_in("standard/leaderless/")
            .iter()
            .any(|trial| {
                let mut rests = self
                    .only
                    .iter()
                    .chain(&self.skip)
                    .filter_map(|word| word.strip_prefix(&trial.plan.name));
                rests.any(|rest| rest.is_empty() || rest.starts_with('-'))
            })
    }

    /// Each argument with its trials, but for those that are skipped. `meet` may complete a system before it gets its trials.
    pub(super) fn all(
        &self,
        images: &ImagesArgs,
        meet: &mut Meet<'_>,
        is_brief: bool,
        console: &Console,
    ) -> Result<(Sources<'_>, Checklist), Refused> {
        let mut checklist = Checklist::default();
        let all = self.trials.iter().map(|word| {
            Ok((
                word,
                self.of(word, images, meet, &mut checklist, is_brief, console)?,
            ))
        });
        let mut all = all.collect::<Result<Vec<_>, Refused>>()?;
        let known = Vec::from_iter(
            all.iter()
                .flat_map(|(_, trials)| trials)
                .flat_map(names)
                .chain(checklist.entries.iter().flat_map(entry_names)),
        );
        let is_general = |word: &str| {
            workloads::find(word).is_some()
                || all.iter().flat_map(|(_, trials)| trials).any(|trial| {
                    trial.random_rounds().is_some() && trial.ingredient_names().contains(word)
                })
                || crate::nemesis::effects::Kind::ALL
                    .iter()
                    .any(|kind| kind.row().name == word)
        };
        if let Some(word) = self
            .skip
            .iter()
            .find(|word| !known.contains(&word.as_str()) && !is_general(word))
        {
            return Err(Refused::usage(crate::suggest::unknown(
                "trial, fault or workload of --skip",
                word,
                std::collections::BTreeSet::from_iter(known),
            )));
        }
        let mut skipped = Vec::new();
        all.retain_mut(|(_, trials)| {
            skipped
                .extend(trials.extract_if(.., |trial| names(trial).any(|name| self.skips(name))));
            trials
                .iter_mut()
                .for_each(|trial| self.thin(trial, &mut checklist));
            !trials.is_empty()
        });
        checklist.skip(
            &skipped,
            &Vec::from_iter(all.iter().flat_map(|(_, trials)| trials)),
        );
        checklist.mark(State::Waived, "--skip", |entry| {
            entry_names(entry).any(|name| self.skips(name))
        });
        let entries = checklist
            .open()
            .filter(|entry| !entry.planned)
            .cloned()
            .collect();
        for (_, text) in (Checklist {
            entries,
            ..Checklist::default()
        })
        .lines()
        {
            console.warn(&console.folded(&format!("no pass is possible without {text}")));
        }
        match all.is_empty() {
            true => Err(Refused::usage("--skip leaves no trial; name fewer")),
            false => Ok((all, checklist)),
        }
    }

    /// Takes what is skipped out of a trial with several workloads, or with rounds.
    fn thin(&self, trial: &mut Scenario, checklist: &mut Checklist) {
        if trial
            .load
            .beside
            .iter()
            .any(|workload| self.skips(workload))
        {
            let (before, mut kept) = (trial.items(), trial.each_workload());
            kept.retain(|one| !self.skips(&one.load.workload));
            trial
                .expect
                .retain(|claim, _| kept.iter().any(|one| one.expect.contains_key(claim)));
            trial.load.beside.retain(|workload| !self.skips(workload));
            let gone = &before - &trial.items();
            checklist.mark(State::Waived, "--skip", |entry| gone.contains(&entry.item));
        }
        let names = trial.random_rounds().map(|_| trial.ingredient_names());
        if let Some((names, rounds)) = names.zip(trial.random_rounds_mut()) {
            rounds
                .without
                .extend(names.into_iter().filter(|name| self.skips(name)));
        }
    }

    fn skips(&self, name: &str) -> bool {
        self.skip.iter().any(|word| word == name)
    }

    /// The trials of one argument.
    fn of(
        &self,
        word: &Path,
        images: &ImagesArgs,
        meet: &mut Meet<'_>,
        checklist: &mut Checklist,
        is_brief: bool,
        console: &Console,
    ) -> Result<Vec<Scenario>, Refused> {
        let with_options = |mut plan: Scenario| {
            if self.options.options.is_empty() {
                return Ok(plan);
            }
            self.options.apply(&mut plan)?;
            plan.validated(word).map_err(Refused::from)
        };
        if compose::is_file(word) && std::io::stderr().is_terminal() {
            console.warn(&format!(
                "starting {} to see what runs in it",
                word.display()
            ));
        }
        // A trial can be shown without consent, but planning a system starts its client.
        let consent = match crate::trial::read::is_system_file(word) {
            true => Some(console.consent()?),
            false => console.consent_so_far(),
        };
        let Some(base) = standard::system(word, consent).map_err(Refused::usage)? else {
            let trials = catalog::load(word, consent)?;
            if !self.upgrade.upgrade_from.is_empty() {
                return Err(Refused::usage(format!(
                    "--upgrade-from is for the standard trials, and {} is a trial already; write old in its fault",
                    word.display()
                )));
            }
            let flags = [
                ("--only", !self.only.is_empty()),
                ("--nodes", self.nodes.is_some()),
                ("--claim", !self.claims.is_empty()),
                ("--modes", !self.modes.is_empty()),
            ];
            if let Some((flag, _)) = flags.iter().find(|(_, is_given)| *is_given) {
                return Err(Refused::usage(format!(
                    "{flag} is for the standard trials, and {} is a trial already; name its system instead",
                    word.display()
                )));
            }
            return trials
                .into_iter()
                .map(|trial| with_options(trial.plan))
                .collect();
        };
        let mut base = with_options(base)?;
        self.upgrade.apply(&mut base)?;
        self.narrow(&mut base)?;
        if let Some(system) = base
            .system
            .described_mut()
            .filter(|system| !system.client.program.is_empty())
        {
            image::equip_client(system, images, console.consent()?, console.stderr)?;
        }
        if let Some(system) = base.system.described_mut() {
            system
                .explore
                .vary
                .retain(|name, _| self.options.options.iter().all(|(fixed, _)| fixed != name));
        }
        // A mistyped promise must not wait for a cluster to start.
        Promises::of(&base).map_err(Refused::usage)?;
        let speaks = super::labs::speaks(&base, console.consent()?)?;
        // A comparison needs no measured pace.
        if self.modes.is_empty() || base.system.is(|system| system.needs_contact()) {
            meet(&mut base)?;
        }
        if !self.modes.is_empty() {
            return modes::comparison(&base, &self.modes, &speaks).map_err(Refused::usage);
        }
        let mut set = Standard::of(&base, &speaks, &self.only).map_err(Refused::usage)?;
        if set.trials.is_empty() {
            return Err(Refused::usage(set.left_out.join("; ")));
        }
        if is_brief && self.only.is_empty() && set.left_out.len() > 2 && base.uses_lab() {
            set.left_out = vec![format!(
                "some trials do not apply; `{} plan {}` says why",
                console.program,
                self.words()
            )];
        }
        for why in &set.left_out {
            console.warn(&console.folded(why));
        }
        checklist.add(set.checklist);
        if let claims @ [_, ..] = &self.claims[..] {
            let is_unchecked = |claim: &&Claim| {
                set.trials
                    .iter()
                    .all(|trial| !trial.items().contains(&Topic::Claim.named(claim)))
            };
            if let Some(claim) = claims.iter().find(is_unchecked) {
                return Err(Refused::usage(format!(
                    "no workload checks {claim} with this client, which speaks {}; change --claim",
                    speaks.join(", ")
                )));
            }
            checklist.mark(State::Waived, "--claim", |entry| {
                entry.item.kind == Topic::Claim
                    && claims
                        .iter()
                        .all(|claim| Topic::Claim.named(claim) != entry.item)
            });
        }
        // The audit would run them.
        let skips_actions =
            self.skips("actions") || self.skips("action") || self.skips("operations");
        for trial in set.trials.iter_mut().filter(|trial| {
            skips_actions && (!trial.runs_procedures() || trial.random_rounds().is_some())
        }) {
            if let Some(system) = trial.system.described_mut() {
                system.operations.actions.clear();
                system.operations.proofs.clear();
            }
        }
        Ok(set.trials)
    }

    /// Applies `--claim` and `--nodes` to a system.
    fn narrow(&self, base: &mut Scenario) -> Result<(), Refused> {
        if !self.claims.is_empty() {
            base.expect
                .retain(|_, expected| *expected != Expected::Held);
            base.expect
                .extend(self.claims.iter().map(|claim| (*claim, Expected::Held)));
        }
        if let Some(system) = base
            .system
            .described_mut()
            .filter(|system| system.claims().is_empty())
        {
            system.promises.claims = self.claims.iter().map(ToString::to_string).collect();
        }
        let Some(nodes) = self.nodes else {
            return Ok(());
        };
        if !base.can_resize() {
            return Err(Refused::usage(format!(
                "--nodes sets the size of a lab, but the file of {} lists its nodes; change them there",
                base.name
            )));
        }
        if let Some(system) = base.system.described_mut() {
            (system.nodes, system.explore.nodes) = (Some(nodes), vec![nodes]);
        }
        base.resize(nodes);
        base.validate().map_err(Refused::usage)
    }

    fn option_words(&self) -> String {
        let mut words = self.options.words()
            + &super::options::words("upgrade-from", &self.upgrade.upgrade_from);
        words.extend(
            (!self.modes.is_empty()).then(|| format!(" --modes {}", quote(&self.modes.join(",")))),
        );
        words.extend(self.nodes.map(|nodes| format!(" --nodes {nodes}")));
        words.extend(
            self.claims
                .iter()
                .map(|claim| format!(" --claim {}", quote(&claim.to_string()))),
        );
        words
    }

    pub(super) fn is_narrowed(&self) -> bool {
        !self.only.is_empty()
    }

    /// Whether the flags decide which upgrades run.
    pub(super) fn chooses_upgrades(&self) -> bool {
        !self.only.is_empty()
            || !self.modes.is_empty()
            || self.skip.iter().any(|word| word == "operations")
    }

    /// The arguments as they are typed.
    pub(super) fn words(&self) -> String {
        let files = self
            .trials
            .iter()
            .map(|file| quote(&file.to_string_lossy()));
        let only = self
            .only
            .iter()
            .map(|name| format!("--only {}", quote(name)));
        let skip = self
            .skip
            .iter()
            .map(|name| format!("--skip {}", quote(name)));
        Vec::from_iter(files.chain(only).chain(skip)).join(" ") + &self.option_words()
    }

    /// The arguments that run only these plans, for the first few seeds. `sources` has the names of each argument's trials.
    pub(super) fn words_for(
        &self,
        sources: &[(&Path, Vec<String>)],
        plans: &[&Scenario],
    ) -> Vec<String> {
        let mut groups: BTreeMap<_, Vec<&Scenario>> = BTreeMap::new();
        for plan in plans {
            let source = sources.iter().find(|(_, names)| names.contains(&plan.name));
            source
                .into_iter()
                .for_each(|source| groups.entry((plan.seed, source)).or_default().push(plan));
        }
        let words = groups
            .into_iter()
            .take(MOST_RERUNS)
            .map(|((seed, (word, all)), plans)| {
                let others = Vec::from_iter(
                    all.iter()
                        .filter(|name| plans.iter().all(|plan| plan.name != **name))
                        .cloned(),
                );
                let is_system = crate::trial::read::is_system_file(word) || !word.is_file();
                let choice = match plans[0].policy().is_of_set && is_system {
                    true => format!(
                        " --only {}",
                        Vec::from_iter(plans.iter().map(|plan| plan.short_name())).join(",")
                    ),
                    false if others.is_empty() => String::new(),
                    false => format!(" --skip {}", others.join(",")),
                };
                format!(
                    "{}{choice}{} --seed {seed}",
                    quote(&word.to_string_lossy()),
                    self.option_words()
                )
            });
        words.collect()
    }
}

const MOST_RERUNS: usize = 5;

/// The words by which `--skip` knows a trial.
fn names(trial: &Scenario) -> impl Iterator<Item = &str> {
    let faults = trial
        .faults
        .iter()
        .flat_map(|fault| -> [&str; 2] { [fault.kind(), fault.effect.harshest().row().name] });
    let listed = trial.rounds().into_iter().flat_map(|all| &all.round);
    [trial.short_name(), &trial.name, &trial.load.workload]
        .into_iter()
        .chain(faults)
        .chain(listed.filter_map(|round| Some(round.fault.kind()?.row().name)))
}

/// The words by which `--skip` knows an entry of the checklist.
pub(super) fn entry_names(entry: &Entry) -> impl Iterator<Item = &str> {
    [&*entry.item.name]
        .into_iter()
        .chain((entry.item.kind == Topic::Procedure).then_some("operations"))
}
