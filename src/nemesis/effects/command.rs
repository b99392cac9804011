//! Faults that the user writes as shell commands.

use checkers::faults::FaultKind;
use serde::{Deserialize, Serialize};

use super::script::Script;
use super::{Injection, Nature, Row, known, row};
use crate::nemesis::backend::{Failure, Proof};
use crate::nemesis::on_hosts::Site;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Command {
    pub run: String,
    pub undo: String,
    pub proof: String,
}

impl Injection for Command {
    const ROW: &'static Row = &known(FaultKind::Command);
    const NATURE: Nature = Nature {
        disturbs_network: true,
        is_slow: true,
        ..Nature::PLAIN
    };

    fn validate(&self) -> Result<(), String> {
        match [&self.run, &self.undo, &self.proof]
            .iter()
            .any(|text| text.is_empty())
        {
            true => Err(
                "a command needs run, undo and proof: shell text for the hosts, and what succeeds \
                         only as long as the fault is there"
                    .into(),
            ),
            false => Ok(()),
        }
    }

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let script = Script::new(site, Self::ROW.name);
        script
            .expect(&self.proof, false, "its proof succeeds without it")
            .await?;
        site.excuse().await;
        script.inject(&self.run, &self.undo, &self.proof).await
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        let script = Script::new(site, Self::ROW.name);
        let lasted = script
            .expect(&self.proof, true, "its proof failed before it was undone")
            .await;
        let healed = script.heal(&self.proof).await?;
        if !site.spot.is_down() {
            site.watch().await;
        }
        lasted.map(|()| healed)
    }
}

/// What an operator does, such as a compaction. Unlike a [`Command`] it excuses no crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Action {
    run: String,
    pub proof: Option<String>,
}

impl Injection for Action {
    const ROW: &'static Row = &row(
        "action",
        "",
        &["run", "proof"],
        "An operator command runs on hosts, and is not undone.",
    );
    const NATURE: Nature = Nature {
        is_slow: true,
        ..Nature::PLAIN
    };

    fn validate(&self) -> Result<(), String> {
        match self.run.trim() {
            "" => Err("an action needs a shell command in run".into()),
            _ => Ok(()),
        }
    }

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let script = Script::new(site, Self::ROW.name).like_steps();
        let (name, calm) = (&site.node().name, site.spot.calm());
        site.spot.applied();
        let act = async {
            script.expect(&self.run, true, "the command failed").await?;
            let Some(proof) = &self.proof else {
                return Ok(format!(
                    "it exited with status 0 on {name}, and has no proof"
                ));
            };
            script.expect(proof, true, "its proof fails").await?;
            Ok(format!("its proof succeeds on {name}"))
        };
        // A cluster may well refuse it during another fault.
        act.await.map_err(
            |failure: Failure| match calm.is_some() && calm == site.spot.calm() {
                true => failure,
                false => Failure::Missed(failure.to_string()),
            },
        )
    }
}
