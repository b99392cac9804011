//! The values of a round in the words of a report.

use super::{Aftermath, Fault, Ingredient, Length, Load, Missed, Moment, NodeRole, Procedure};

impl Ingredient {
    /// Returns it as a noun phrase, such as "a pause".
    fn phrase(&self) -> String {
        let name = self.words().1.replace('-', " ");
        let words = match self {
            Self::Load(Load::Burst) => "a burst of requests",
            Self::Load(Load::Trickle) => "a trickle of requests",
            Self::Load(Load::Quiet) => "a time without requests",
            Self::Load(Load::Large) => "large values",
            Self::Load(Load::Drain) => "empty queues",
            Self::Load(Load::Refused) => "a time with only refused requests",
            Self::Spread(true) => "clients on every member",
            Self::Spread(false) => "clients that follow the leader",
            Self::Victim(NodeRole::OtherRole) => "a fault of a node without data",
            Self::Missed(Missed::Nothing) => "no earlier partition",
            Self::Missed(Missed::Writes) => "a node that missed some writes",
            Self::Missed(Missed::Snapshot | Missed::Thousands) => "a node that fell far behind",
            Self::Missed(Missed::Election) => "a node that missed an election",
            Self::Missed(Missed::Everything) => {
                "a node that fell far behind and missed an election"
            }
            Self::Procedure(Procedure::None) => "no procedure",
            Self::Thrice(true) => "an action that runs three times",
            Self::Thrice(false) => "an action that runs once",
            Self::Fault(Fault::None) => "no fault",
            Self::Fault(Fault::KillAtCall) => "a kill at a crash point",
            Self::Fault(Fault::PowerLossAtCall) => "a power loss at a crash point",
            Self::Fault(Fault::LostReplies) => "a one-way partition",
            Self::Fault(Fault::Hold | Fault::Slow) => "a delay of the packets",
            Self::Fault(Fault::Loss) => "a loss of packets",
            Self::Fault(Fault::Clock) => "a jump of the clock",
            Self::Moment(Moment::Steady) => "a fault under ordinary load",
            Self::Moment(Moment::Election) => "a fault during an election",
            Self::Moment(Moment::PeerCatchUp) => "a fault while a peer catches up",
            Self::Moment(Moment::InsideProcedure) => "a fault inside the procedure",
            Self::Moment(Moment::AfterProcedure) => "a fault just after the procedure",
            Self::Length(Length::Noticed) => "a fault that lasts until the cluster notices it",
            Self::Aftermath(Aftermath::Nothing) => "no later restart",
            Self::Aftermath(Aftermath::RestartVictim) => "a restart of that node",
            Self::Aftermath(Aftermath::StopAll | Aftermath::KillAll) => "a restart of all nodes",
            Self::Aftermath(Aftermath::PowerOffAll) => "a power loss of all nodes",
            Self::Aftermath(Aftermath::VictimServes) => "a quorum that depends on that node",
            Self::Aftermath(Aftermath::VictimLeads) => "that node as the next leader",
            Self::Load(_) => return format!("a {name} load"),
            Self::Victim(_) => return format!("a fault of the {name}"),
            Self::Procedure(_) => return format!("the procedure {}", self.words().1),
            Self::On(_) => return format!("a procedure on the {name}"),
            Self::Fault(_) => return format!("a {name}"),
            Self::Moment(_) => return format!("a fault during a {}", self.words().1),
            Self::Length(_) => return format!("a {name} fault"),
        };
        words.to_owned()
    }
}

/// Returns several values as one noun phrase, such as "a pause of the leader and large values".
pub(crate) fn phrase<'v>(values: impl IntoIterator<Item = &'v Ingredient>) -> String {
    let mut rest = Vec::from_iter(values);
    let mut take = |has: fn(&Ingredient) -> bool| rest.extract_if(.., |one| has(one)).next();
    let fault =
        take(|one| matches!(one, Ingredient::Fault(fault) if *fault != Fault::None)).map(|fault| {
            let leader = take(|one| *one == Ingredient::Victim(NodeRole::Leader));
            let noticed = take(|one| *one == Ingredient::Length(Length::Noticed));
            format!(
                "{}{}{}",
                fault.phrase(),
                leader.map_or("", |_| " of the leader"),
                noticed.map_or("", |_| " that the cluster notices"),
            )
        });
    let others = rest.into_iter().map(Ingredient::phrase);
    match &Vec::from_iter(fault.into_iter().chain(others))[..] {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        one => one.concat(),
    }
}
