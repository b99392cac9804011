//! Mutexes: without search.
//!
//! What one process acquires it releases itself, so its first acquire goes with its first release,
//! its second with its second, and so on (had it been otherwise, two acquires could change places,
//! since the intervals of one process rise). Such a pair is a block that nothing can interrupt, and
//! blocks against real time are judged by their zones. An acquire that was never released must come
//! last of all. An acquire of unknown outcome is left out unless a release needs it; a release of
//! unknown outcome is taken where it ends a hold.
//!
//! **Names**: "mutual-exclusion" (held by two, or taken twice), "unheld-release".
//!
//! **Source**: zones of Gibbons and Korach, "Testing shared memories", 1997.

use super::exact::Role::{Acquire, Release};
use super::exact::{Contradiction, Exact, Finding, Row};
use super::grouping::{add_once, function, narrow, sorted_by_number, strange};
use super::zones::{Zone, arrange};
use crate::calls::{BEFORE, Calls, NEVER};
use crate::history::Kind;

/// Judges mutexes: `acquire`, `release` by the holder.
///
/// **Cost**: that of sorting the holds; 24 bytes an operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mutexes {
    acquire: u16,
    release: u16,
}

impl Mutexes {
    pub(super) fn new(calls: &Calls) -> Self {
        Self {
            acquire: function(calls, "acquire"),
            release: function(calls, "release"),
        }
    }
}

impl Exact for Mutexes {
    #[inline]
    fn row(&self, calls: &Calls, call: u32) -> Result<Option<Row>, String> {
        let place = call as usize;
        if calls.outcome[place] == Kind::Fail {
            return Ok(None);
        }
        let f = calls.f[place];
        let role = if f == self.acquire {
            Acquire
        } else if f == self.release {
            Release
        } else {
            return Err(strange(calls, call, "a lock"));
        };
        let process = calls.process_place(call);
        Ok(Some(Row::of(calls, call, role, process, 0)))
    }

    fn judge(&self, calls: &Calls, rows: &[Row]) -> Finding {
        let holds = match holds(calls, rows) {
            Ok(holds) => holds,
            Err(contradiction) => return contradiction.into(),
        };
        let zones: Vec<Zone> = holds.iter().map(|hold| hold.zone(rows)).collect();
        match arrange(&zones) {
            Ok(_) => Finding::Linearizable {
                power: holds.len() > 1,
            },
            Err((around, inside)) => {
                let (around, inside) = (holds[around], holds[inside]);
                around.excludes(calls, rows, inside).into()
            }
        }
    }

    fn order(&self, calls: &Calls, rows: &[Row]) -> Option<Vec<u32>> {
        let holds = holds(calls, rows).ok()?;
        let zones: Vec<Zone> = holds.iter().map(|hold| hold.zone(rows)).collect();
        let order = arrange(&zones).ok()?;
        let places = order.iter().flat_map(|&hold| {
            let Hold { acquire, release } = holds[hold as usize];
            [Some(acquire), Some(release).filter(|&row| row != NO_ROW)]
        });
        Some(
            places
                .flatten()
                .map(|place| rows[place as usize].call)
                .collect(),
        )
    }
}

/// No row.
const NO_ROW: u32 = u32::MAX;

/// An acquire and the release that goes with it, if any.
#[derive(Clone, Copy, Debug)]
struct Hold {
    acquire: u32,
    release: u32,
}

impl Hold {
    fn zone(self, rows: &[Row]) -> Zone {
        let acquire = &rows[self.acquire as usize];
        match rows.get(self.release as usize) {
            None => Zone {
                f: acquire.ends,
                s: NEVER,
            },
            Some(release) => Zone {
                f: acquire.ends.min(release.ends),
                s: acquire.begins.max(release.begins),
            },
        }
    }

    /// The other hold cannot have been wholly before this or wholly after it.
    fn excludes(self, calls: &Calls, rows: &[Row], other: Self) -> Contradiction {
        let mut proof = Vec::new();
        for place in [self.acquire, self.release, other.acquire, other.release] {
            if let Some(row) = rows.get(place as usize) {
                add_once(&mut proof, row.call);
            }
        }
        let who = |hold: Self| calls.process(rows[hold.acquire as usize].call).to_string();
        Contradiction {
            name: "mutual-exclusion",
            calls: proof,
            conclusion: format!(
                "{} acquired the lock, and had not released it when {} held it too.",
                who(self),
                who(other)
            ),
        }
    }
}

/// All holds that must have been.
fn holds(calls: &Calls, rows: &[Row]) -> Result<Vec<Hold>, Contradiction> {
    let by_process = sorted_by_number(
        rows.iter()
            .enumerate()
            .map(|(place, row)| (row.a, narrow(place))),
    );
    let mut holds = Vec::with_capacity(rows.len() / 2 + 1);
    let same = |&one: &u32, &other: &u32| rows[one as usize].a == rows[other as usize].a;
    for own in by_process.chunk_by(same) {
        let of = |role| {
            let own = own.iter().copied();
            own.filter(move |&place| rows[place as usize].role == role)
        };
        let required = |role| of(role).filter(|&place| rows[place as usize].is_required());
        let (acquires, releases) = (required(Acquire).count(), required(Release).count());
        // At most one call is of unknown outcome, and the last that the process made.
        let mut releasing = of(Release);
        let acquiring = of(Acquire).take(acquires.max(releases));
        let mut before = BEFORE;
        let mut last: Option<Hold> = None;
        for acquire in acquiring {
            if let Some(Hold {
                acquire: first,
                release: NO_ROW,
            }) = last
            {
                return Err(taken_twice(
                    calls,
                    &rows[first as usize],
                    &rows[acquire as usize],
                ));
            }
            let release = releasing.next().unwrap_or(NO_ROW);
            let row = &rows[acquire as usize];
            let in_turn = before <= row.ends
                && rows
                    .get(release as usize)
                    .is_none_or(|release| row.begins <= release.ends);
            if !in_turn {
                let held = last.filter(|_| before > row.ends);
                return Err(match held.map(|hold| (hold.acquire, hold.release)) {
                    // It had not begun to give back what it took before.
                    Some((taken, given)) => {
                        let mut twice = taken_twice(calls, &rows[taken as usize], row);
                        add_once(&mut twice.calls, rows[given as usize].call);
                        twice
                    }
                    None => unheld(calls, &rows[release as usize], [row].into_iter()),
                });
            }
            before = rows
                .get(release as usize)
                .map_or(BEFORE, |release| release.begins);
            last = Some(Hold { acquire, release });
            holds.extend(last);
        }
        if let Some(release) = releasing.find(|&place| rows[place as usize].is_required()) {
            let all = own.iter().map(|&place| &rows[place as usize]).rev().take(4);
            return Err(unheld(calls, &rows[release as usize], all));
        }
    }
    Ok(holds)
}

fn taken_twice(calls: &Calls, one: &Row, other: &Row) -> Contradiction {
    Contradiction {
        name: "mutual-exclusion",
        calls: vec![one.call, other.call],
        conclusion: format!(
            "{} acquired the lock twice without releasing it.",
            calls.process(one.call)
        ),
    }
}

fn unheld<'r>(
    calls: &Calls,
    release: &Row,
    others: impl Iterator<Item = &'r Row>,
) -> Contradiction {
    let mut proof = vec![release.call];
    for row in others {
        add_once(&mut proof, row.call);
    }
    Contradiction {
        name: "unheld-release",
        calls: proof,
        conclusion: format!(
            "{} released the lock without holding it.",
            calls.process(release.call)
        ),
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;

    use super::super::trial::{Trial, rows};
    use super::*;
    use crate::history::Value;
    use crate::made::{Made, history};
    use crate::model::{Model, Mutex};

    fn trial<M: Model>(initial: M) -> Trial<M> {
        fn answer<M: Model>(state: &M, call: &Made) -> Option<Value> {
            let item = call.item::<M>()?;
            state.step(&item.call).map(|_| Value::Nil)
        }
        Trial {
            initial,
            ask: |rng, _| (["acquire", "release"][rng.random_range(0..2)], Value::Nil),
            answer,
            any: |_, _| Value::Nil,
        }
    }

    #[test]
    fn mutexes_agree_with_brute_force() {
        trial(Mutex::default()).agrees("mutex", 1, Mutexes::new, 0.0);
        trial(Mutex::default()).agrees_at_large("mutex", Mutexes::new);
    }

    #[test]
    fn calls_of_one_process_at_one_instant_may_change_places() {
        // Release and acquire touch: the acquire may have been first.
        let call = |f, begins, ends| Made::of(f, Value::Nil, Value::Nil).at(0, begins, ends);
        let touching = Calls::of(&history(&[call("release", 0, 5), call("acquire", 5, 6)]));
        let mutexes = Mutexes::new(&touching);
        let rows = rows(&mutexes, &touching);
        assert!(matches!(
            mutexes.judge(&touching, &rows),
            Finding::Linearizable { .. }
        ));
        assert_eq!(mutexes.order(&touching, &rows), Some(vec![1, 0]));
    }
}
