//! One look at the members of a cluster, by the steps `ready`, `settled` and `state`.

use std::collections::BTreeMap;

use checkers::history::Value;

use super::Equal;

#[derive(Clone, Debug, Default)]
pub struct Health(pub(crate) Vec<Member>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub name: String,
    /// Its replication group; none if it holds no data.
    pub group: Option<usize>,
    pub condition: Condition,
    /// What the step `state` printed, or why it failed.
    pub state: Option<Result<String, String>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    NotReady(String),
    Unsettled(String),
    Well,
}

impl Member {
    pub(crate) fn printed(&self) -> Option<&str> {
        self.state.as_ref()?.as_deref().ok()
    }

    /// Its name, and the start of its state.
    pub(crate) fn excerpt(&self) -> (String, String) {
        (
            self.name.clone(),
            self.printed()
                .unwrap_or_default()
                .chars()
                .take(200)
                .collect(),
        )
    }

    /// The log position with which its state begins.
    pub(crate) fn position(&self) -> Option<i64> {
        self.printed()?.split_once(' ')?.0.parse().ok()
    }
}

impl Health {
    pub(crate) fn is_well(&self) -> bool {
        self.0.iter().all(|one| one.condition == Condition::Well)
    }

    /// Also if there is no step `state`.
    pub(crate) fn has_equal_states(&self) -> bool {
        self.differing().next().is_none()
            && !self.0.iter().any(|one| matches!(one.state, Some(Err(_))))
    }

    /// The nodes that are not ready, and why.
    pub(crate) fn unready(&self) -> BTreeMap<String, String> {
        let all = self.0.iter().filter_map(|one| match &one.condition {
            Condition::NotReady(why) => Some((one.name.clone(), why.clone())),
            Condition::Unsettled(_) | Condition::Well => None,
        });
        all.collect()
    }

    /// That the step `settled` fails, in words.
    pub(crate) fn unsettled(&self) -> Option<String> {
        let all = self.0.iter().filter_map(|one| match &one.condition {
            Condition::Unsettled(why) => Some((&*one.name, why)),
            Condition::NotReady(_) | Condition::Well => None,
        });
        let (nodes, whys): (Vec<_>, Vec<_>) = all.unzip();
        Some(format!(
            "the step settled still failed on {} ({})",
            nodes.join(", "),
            whys.first()?
        ))
    }

    /// The members of its group that printed a state.
    fn replicas<'h>(&'h self, of: &'h Member) -> impl Iterator<Item = &'h Member> {
        self.0
            .iter()
            .filter(|other| other.group == of.group && other.printed().is_some())
    }

    /// The pairs of replicas that printed different states.
    pub(crate) fn differing(&self) -> impl Iterator<Item = [&Member; 2]> {
        let all = self.0.iter().filter(|one| one.printed().is_some());
        all.flat_map(|one| self.replicas(one).map(move |other| [one, other]))
            .filter(|[one, other]| one.printed() != other.printed())
    }

    /// Two replicas that differ at one log position. One that has not settled may still have an uncommitted tail.
    pub(crate) fn conflict(&self) -> Option<[&Member; 2]> {
        self.differing().find(|pair| {
            pair.iter()
                .all(|one| one.condition == Condition::Well && one.position().is_some())
                && pair[0].position() == pair[1].position()
        })
    }

    /// A step may read the position and the data at two moments, so only a repeated output counts.
    pub(crate) async fn proven_conflict(
        &self,
        steps: &dyn super::procedures::Procedures,
        nodes: &[super::Node],
    ) -> Result<Option<[Member; 2]>, super::DbError> {
        let Some(pair) = self.conflict() else {
            return Ok(None);
        };
        let again = steps.health(nodes, "end").await?;
        Ok(pair
            .iter()
            .all(|one| again.0.contains(one))
            .then(|| pair.map(Member::clone)))
    }

    /// The replicas whose changes are progress. Those of the others may be heartbeats, beside a replica that is stuck.
    pub(crate) fn lagging(&self) -> impl Iterator<Item = &Member> {
        let alike = |one| {
            self.replicas(one)
                .filter(|other| other.printed() == one.printed())
                .count()
        };
        let pairs = self.differing().filter(move |[one, other]| {
            match one.position().zip(other.position()) {
                Some((own, others)) => own < others,
                None => alike(*one) <= alike(*other),
            }
        });
        pairs.map(|[one, _]| one)
    }
}

impl From<&Health> for Equal {
    fn from(health: &Health) -> Self {
        let has_states = health.0.iter().any(|one| one.state.is_some());
        let is_compared = has_states && (health.is_well() || health.differing().next().is_some());
        let states = health.0.iter().filter_map(|one| {
            let words = match (&one.state, &one.condition) {
                (Some(Ok(said) | Err(said)), _) if is_compared => said.clone(),
                (None, _) if is_compared => return None,
                (_, Condition::NotReady(why)) => format!("not ready: {why}"),
                (_, Condition::Unsettled(why)) => format!("not settled: {why}"),
                (_, Condition::Well) => "answers".to_owned(),
            };
            Some((one.name.clone(), Value::str(&words)))
        });
        Self {
            reached: health.is_well() && health.has_equal_states(),
            is_compared,
            states: states.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_cannot_be_asked_hides_no_difference() {
        for (states, lagging, has_conflict) in [
            (["7 a", "7 a", "7 a"], None, false),
            (["7 a", "5 b", ""], Some("5 b"), false),
            (["7 a", "7 b", ""], None, true),
            (["a", "b", "a"], Some("b"), false),
        ] {
            let members = states.map(|state| Member {
                name: state.into(),
                group: Some(0),
                condition: Condition::Well,
                state: Some(
                    (!state.is_empty())
                        .then(|| state.into())
                        .ok_or(String::new()),
                ),
            });
            let health = Health(members.into());
            assert_eq!(health.lagging().next().and_then(Member::printed), lagging);
            assert_eq!(health.conflict().is_some(), has_conflict);
        }
    }
}
