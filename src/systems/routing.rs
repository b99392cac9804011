//! Chooses the node for each request of a client, for all systems.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::hosts::{ClockOrder, held};
use crate::systems::client::{Clientele, Route};
use crate::systems::regions::Placement;
use crate::systems::shards::{self, Shards};
use crate::systems::steering::{Load, Number, Steering, Switch};

/// Who leads, as the operator announces it to the clients that listen.
#[derive(Debug, Default)]
pub struct Directory {
    /// For each shard. Zero: nothing announced yet; otherwise `announcement << 8 | position`.
    cells: [AtomicU64; shards::MOST],
    pub(crate) shards: Arc<Shards>,
    pub(crate) notebook: super::notebook::Notebook,
    pub(crate) roster: super::roster::Roster,
    pub(crate) steering: Steering,
    /// These three are the keys of `[load]` with the same names.
    pub(crate) cut_off_only_reads: Switch,
    pub(crate) abandon_percent: Number,
    pub(crate) large_kb: Number,
    /// The number of large values that were acknowledged.
    pub(crate) large_written: Number,
    /// Whether a fault is in force or the members change, so that timeouts are no sign of an overload.
    pub(crate) has_faults: Switch,
    /// Whether the load is sparse at present, so that the nodes can be polled less often too.
    pub(crate) is_idle: Switch,
    /// Whether the nodes are asked who leads.
    pub(super) is_watched: AtomicBool,
    /// A bit for each node that is partitioned or paused.
    cut_off: AtomicU64,
    /// So many percent of the clients stay with such a node.
    stay_percent: AtomicUsize,
    pub(crate) regions: OnceLock<Placement>,
    /// See [`Placement::apart`].
    apart: Mutex<Vec<(usize, usize)>>,
    /// How the clock of each node was last set, and when.
    clocks: Mutex<BTreeMap<Arc<str>, (ClockOrder, Instant)>>,
}

impl Directory {
    /// Announces that the node at that position leads.
    pub fn announce(&self, position: usize) {
        let cell = &self.cells[self.shards.of_node(position).unwrap_or_default()];
        let count = (cell.load(Ordering::Relaxed) >> 8) + 1;
        cell.store(count << 8 | (position as u64 & 0xff), Ordering::Relaxed);
    }

    /// A node says that it leads. An old leader that was silent still says so, so that is news only if it has not
    /// `led` before, or if the announced leader `follows` by now, as after a close election, or is cut off.
    pub(super) fn hear(&self, position: usize, led: bool, follows: impl Fn(usize) -> bool) {
        let announced = self.last_of(self.shards.of_node(position).unwrap_or_default());
        if !led
            || announced.is_some_and(|(_, leader)| {
                follows(leader) || self.is_cut_off(leader) && !self.is_cut_off(position)
            })
        {
            self.announce(position);
        }
    }

    pub(crate) fn let_stay(&self, percent: u8) {
        self.stay_percent.store(percent.into(), Ordering::Relaxed);
    }

    pub(crate) fn cut_off(&self, nodes: &[usize]) {
        let bits = nodes
            .iter()
            .filter(|node| **node < 64)
            .map(|node| 1 << node)
            .sum();
        self.cut_off.store(bits, Ordering::Relaxed);
    }

    /// Cuts off the clients of a region together with its nodes. `is_cut` says whether a partition lies between two nodes.
    pub(crate) fn cut_regions(&self, is_cut: impl Fn(usize, usize) -> bool) {
        if let Some(regions) = self.regions.get() {
            *held(&self.apart) = regions.apart(is_cut);
        }
    }

    pub(super) fn set_clock(&self, node: &Arc<str>, order: ClockOrder) {
        let mut clocks = held(&self.clocks);
        clocks.insert(Arc::clone(node), (order, Instant::now()));
    }

    /// Returns how many milliseconds a fault has put the clock of a node ahead.
    pub(super) fn clock_ms(&self, node: &str) -> i64 {
        let clocks = held(&self.clocks);
        let set = clocks.get(node);
        set.map_or(0, |(order, since)| order.ahead_after(since.elapsed()))
    }

    fn is_cut_off(&self, node: usize) -> bool {
        node < 64 && self.cut_off.load(Ordering::Relaxed) >> node & 1 == 1
    }

    /// Whether the client in that slot stays with a node; none if no client does.
    fn keeps(&self, slot: usize, node: usize) -> Option<bool> {
        let percent = self.stay_percent.load(Ordering::Relaxed);
        (self.is_cut_off(node) && percent > 0)
            .then(|| (slot + 1) * percent / 100 > slot * percent / 100)
    }

    /// The number of the last announcement, and the node that it named.
    pub(super) fn last(&self) -> Option<(u64, usize)> {
        self.last_of(0)
    }

    /// The leader of a shard, if a step finds it.
    pub(crate) fn reported_leader(&self, shard: usize) -> Option<usize> {
        let (_, leader) = self
            .last_of(shard)
            .filter(|_| self.is_watched.load(Ordering::Relaxed))?;
        Some(leader)
    }

    /// The same as [`Self::last`] of a shard.
    pub(crate) fn last_of(&self, shard: usize) -> Option<(u64, usize)> {
        let cell = self.cells[shard].load(Ordering::Relaxed);
        (cell != 0).then(|| (cell >> 8, usize::from(cell.to_le_bytes()[0])))
    }
}

/// What all clients of a run share.
pub(super) struct Routing {
    /// Every node takes writes.
    equals: bool,
    /// Nodes lead, or one of them does.
    has_leader: bool,
    names: Arc<[Arc<str>]>,
    clientele: Clientele,
    directory: Arc<Directory>,
    /// The member of each shard that the client in each slot believes to lead; kept when a process is replaced.
    beliefs: Vec<Arc<[AtomicUsize; shards::MOST]>>,
    /// For each node a token, of which every client that waits there holds a clone.
    waiting: Arc<[Arc<()>]>,
}

impl Routing {
    /// All slots begin by believing that the first of the nodes leads.
    pub(super) fn new(
        names: impl IntoIterator<Item = Arc<str>>,
        clientele: Clientele,
        directory: Arc<Directory>,
    ) -> Self {
        let names: Arc<[Arc<str>]> = names.into_iter().collect();
        Self {
            equals: false,
            has_leader: true,
            waiting: names.iter().map(|_| Arc::default()).collect(),
            names,
            clientele,
            directory,
            beliefs: (0..clientele.slots).map(|_| Arc::default()).collect(),
        }
    }

    /// Every node takes writes: a client asks one node, always the same, or one by chance. Only if a
    /// node leads nevertheless, clients can ask that.
    pub(super) fn among_equals(self, has_leader: bool) -> Self {
        Self {
            equals: true,
            has_leader,
            ..self
        }
    }

    pub(super) fn open(&self, slot: usize, process: u32) -> Router {
        let mut rng = ChaCha8Rng::seed_from_u64(self.clientele.seed);
        rng.set_stream(u64::from(process));
        Router {
            equals: self.equals,
            has_leader: self.has_leader,
            names: Arc::clone(&self.names),
            route: self.clientele.route,
            slot,
            region: (self.directory.regions.get()).and_then(|all| all.of_client(slot)),
            rng,
            beliefs: Arc::clone(&self.beliefs[slot]),
            shard: 0,
            // Half of the clients follow announcements of a new leader at once; the others
            // find out when the old one fails them, as clients with an old address do.
            listens: slot.is_multiple_of(2),
            directory: Arc::clone(&self.directory),
            announcements: [0; shards::MOST],
            waiting: Arc::clone(&self.waiting),
            share: (self.beliefs.len() / self.names.len()).max(1),
        }
    }
}

/// What an answer shows about the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RouteFeedback<'a> {
    /// The node answered as a leader does, or its answer says nothing about that.
    Served,
    /// The node does not lead; it may have named the leader.
    NotLeader(Option<&'a str>),
}

/// One client's choice of nodes.
pub(super) struct Router {
    equals: bool,
    has_leader: bool,
    names: Arc<[Arc<str>]>,
    route: Route,
    slot: usize,
    region: Option<usize>,
    rng: ChaCha8Rng,
    /// The shard of the present request.
    shard: usize,
    beliefs: Arc<[AtomicUsize; shards::MOST]>,
    listens: bool,
    directory: Arc<Directory>,
    announcements: [u64; shards::MOST],
    waiting: Arc<[Arc<()>]>,
    /// So many clients may wait at one node, if they choose at random.
    share: usize,
}

impl Router {
    /// The next request is for that shard.
    pub(super) fn enter(&mut self, shard: usize) {
        self.shard = shard;
    }

    fn members(&self) -> Option<&[usize]> {
        self.directory
            .shards
            .members()
            .get(self.shard)
            .map(Vec::as_slice)
    }

    fn member_count(&self) -> usize {
        let listed = self.names.len() - self.directory.roster.spare.get() as usize;
        self.members().map_or(listed, <[usize]>::len)
    }

    /// The position of a member. The numbers go round.
    fn member(&self, number: usize) -> usize {
        let number = number % self.member_count();
        self.members().map_or(number, |members| members[number])
    }

    fn belief(&self) -> usize {
        self.member(self.beliefs[self.shard].load(Ordering::Relaxed))
    }

    /// Returns whether the node is a member.
    fn believe(&self, position: usize) -> bool {
        let number = (0..self.member_count()).find(|number| self.member(*number) == position);
        number
            .inspect(|number| self.beliefs[self.shard].store(*number, Ordering::Relaxed))
            .is_some()
    }

    /// Returns the time that a request takes to a node. One that names its node is sent from beside it.
    pub(super) fn way(&self, named: Option<&Arc<str>>, position: usize) -> Duration {
        match (self.directory.regions.get(), self.region, named) {
            (Some(all), Some(region), None) => all.way(region, position),
            _ => Duration::ZERO,
        }
    }

    fn reaches(&self, position: usize) -> bool {
        self.region.is_none_or(|region| {
            let apart = self.directory.apart.lock();
            !apart.is_ok_and(|apart| apart.contains(&(region, position)))
        })
    }

    /// Returns the members that this client can reach, in turn from the one with that number.
    fn reachable(&self, first: usize) -> impl Iterator<Item = usize> {
        let members = (first..first + self.member_count()).map(|number| self.member(number));
        members.filter(|position| self.reaches(*position))
    }

    /// Counts this client as waiting at the node, until the result is dropped.
    pub(super) fn waits_at(&self, position: usize) -> Arc<()> {
        Arc::clone(&self.waiting[position])
    }

    /// A silent node must not collect all clients, or nobody would ask the others.
    fn at_random(&mut self) -> usize {
        let count = self.member_count();
        let drawn = self.rng.random_range(0..count);
        self.reachable(drawn)
            .min_by_key(|at| Arc::strong_count(&self.waiting[*at]).max(self.share))
            .unwrap_or(drawn)
    }

    /// Only clients that stay with a deposed leader can see what it does wrong.
    fn stays(&self) -> bool {
        self.directory.keeps(self.slot, self.belief()) == Some(true)
    }

    /// Whether other clients stay with that node, so that this one should look for another.
    pub(super) fn may_leave(&self, position: usize) -> bool {
        self.directory.keeps(self.slot, position) == Some(false)
    }

    /// The name of the node at a position.
    pub(super) fn name(&self, position: usize) -> Arc<str> {
        Arc::clone(&self.names[position])
    }

    /// The node for a request; `named` is the node that the operation itself names. Unless it can go
    /// `anywhere`, it is for the leader.
    pub(super) fn choose(&mut self, named: Option<&Arc<str>>, anywhere: bool) -> usize {
        if let Some(named) = named
            && let Some(position) = self.names.iter().position(|name| name == named)
        {
            return position;
        }
        if let Some((count, leader)) = self
            .directory
            .last_of(self.shard)
            .filter(|_| self.listens && !self.stays())
            && count > self.announcements[self.shard]
        {
            self.announcements[self.shard] = count;
            self.believe(leader);
        }
        let anywhere = anywhere || !self.has_leader;
        let believed = self.beliefs[self.shard].load(Ordering::Relaxed);
        if !self.reaches(self.belief()) {
            self.reachable(believed)
                .next()
                .map(|next| self.believe(next));
        }
        let nearest = self
            .reachable(self.slot)
            .min_by_key(|at| self.way(None, *at));
        let own = nearest.unwrap_or(self.member(self.slot));
        match self.route {
            _ if self.directory.steering.has(Load::Spread) && self.directory.roster.has(own) => own,
            Route::Leader if !self.has_leader => own,
            Route::Pinned if anywhere => own,
            Route::Random if anywhere => self.at_random(),
            Route::Leader | Route::Pinned | Route::Random => self.belief(),
        }
    }

    /// The node for a write that would go to this one, if nodes that are cut off get only reads.
    pub(super) fn divert_write(&mut self, position: usize) -> usize {
        if !self.directory.cut_off_only_reads.is_on() {
            return position;
        }
        let (drawn, count) = (
            self.rng.random_range(0..self.member_count()),
            self.member_count(),
        );
        let leader = self.directory.last_of(self.shard).map(|(_, leader)| leader);
        let mut nodes = [position]
            .into_iter()
            .chain(leader)
            .chain((drawn..drawn + count).map(|number| self.member(number)));
        nodes
            .find(|node| self.directory.keeps(self.slot, *node).is_none())
            .unwrap_or(position)
    }

    /// Whether the node must say that it leads before it is asked anything on a new connection: a
    /// belief may be a guess, and what a follower answers is no fault of a system that was to be
    /// asked at its leader.
    pub(super) fn must_lead(&self, named: Option<&Arc<str>>) -> bool {
        named.is_none() && !self.equals && matches!(self.route, Route::Leader)
    }

    /// Chooses the node for next time: the one that the node names, or the next in turn if the one that
    /// is believed to lead does not act like a leader.
    pub(super) fn feedback(&self, position: usize, feedback: RouteFeedback<'_>) {
        let RouteFeedback::NotLeader(named) = feedback else {
            return;
        };
        if position != self.belief() || self.stays() {
            return;
        }
        let named = named.and_then(|leader| {
            let found = self.names.iter().position(|name| **name == *leader);
            found.filter(|n| *n != position)
        });
        if !named.is_some_and(|named| self.believe(named)) {
            self.beliefs[self.shard].fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the routing of clients among the nodes `n1`, `n2` and so on.
    fn among(nodes: u8, route: Route, slots: u32, directory: &Arc<Directory>) -> Routing {
        let clientele = Clientele {
            workload: "register",
            route,
            slots,
            seed: 1,
        };
        let names = (1..=nodes).map(|number| Arc::<str>::from(format!("n{number}")));
        Routing::new(names, clientele, Arc::clone(directory))
    }

    #[test]
    fn an_old_leader_gets_its_clients_back_when_the_new_one_is_cut_off() {
        let directory = Directory::default();
        directory.announce(1);
        for (cut, leader) in [(vec![], 1), (vec![0, 1], 1), (vec![1], 0)] {
            directory.cut_off(&cut);
            directory.hear(0, true, |_| false);
            assert_eq!(directory.last().unwrap().1, leader);
        }
    }

    #[test]
    fn the_winner_of_an_election_is_announced_again_when_the_loser_follows() {
        let (directory, winner, loser) = (Directory::default(), 2, 1);
        directory.hear(winner, false, |_| false);
        directory.hear(loser, false, |_| false);
        directory.hear(winner, true, |_| false);
        assert_eq!(directory.last(), Some((2, loser)));
        for _ in 0..2 {
            directory.hear(winner, true, |node| node == loser);
        }
        assert_eq!(directory.last(), Some((3, winner)));
    }

    #[test]
    fn a_third_of_the_clients_stay_with_a_leader_that_is_cut_off() {
        let directory = Arc::<Directory>::default();
        let routing = among(3, Route::Leader, 6, &directory);
        let mut routers = Vec::from_iter((0..6).map(|slot| routing.open(slot, 0)));
        let mut refused_by_n1 = || {
            Vec::from_iter(routers.iter_mut().map(|router| {
                router.feedback(0, RouteFeedback::NotLeader(Some("n2")));
                router.choose(None, false)
            }))
        };
        directory.let_stay(34);
        directory.cut_off(&[0]);
        directory.announce(1);
        assert_eq!(refused_by_n1(), [1, 1, 0, 1, 1, 0]);
        directory.cut_off(&[]);
        assert_eq!(refused_by_n1(), [1; 6]);
    }

    #[test]
    fn spread_clients_ask_each_member_even_if_it_is_cut_off() {
        let directory = Arc::<Directory>::default();
        let routing = among(3, Route::Leader, 3, &directory).among_equals(true);
        let asked = || [0, 1, 2].map(|slot| routing.open(slot, 0).choose(None, false));
        directory.cut_off(&[1]);
        assert_eq!(asked(), [0, 0, 0]);
        let _spread = directory.steering.request(Load::Spread);
        assert_eq!(asked(), [0, 1, 2]);
        directory.roster.absent().insert(2);
        assert_eq!(asked(), [0, 1, 0]);
    }

    #[test]
    fn a_client_asks_its_own_region_and_is_cut_off_with_it() {
        let directory = Arc::<Directory>::default();
        let regions = "{ name = 'eu', round-trip-ms.us = 80 }, { name = 'us', nodes = ['n1'] }";
        let placement = crate::systems::regions::tests::placed(regions).unwrap();
        directory.regions.set(placement).unwrap();
        let routing = among(4, Route::Pinned, 4, &directory);
        let asked = |reads| [0, 1, 2, 3].map(|slot| routing.open(slot, 0).choose(None, reads));
        assert_eq!((asked(true), asked(false)), ([1, 0, 2, 0], [0; 4]));
        assert_eq!(routing.open(0, 0).way(None, 0), Duration::from_millis(40));
        // A partition of one of the three nodes in eu leaves the regions connected.
        directory.cut_regions(|one, other| (one == 1) != (other == 1));
        assert_eq!(asked(false), [0; 4]);
        directory.cut_regions(|one, other| (one == 0) != (other == 0));
        assert_eq!(asked(false), [1, 0, 1, 0]);
    }

    #[test]
    fn announcements_count_up() {
        let directory = Directory::default();
        assert_eq!(directory.last(), None);
        directory.announce(3);
        directory.announce(0);
        assert_eq!(directory.last(), Some((2, 0)));
    }

    #[test]
    fn a_node_must_lead_where_the_leader_is_to_be_asked() {
        let node = Arc::<str>::from("n1");
        let routing = |route| among(1, route, 1, &Arc::default());
        let leader = routing(Route::Leader).open(0, 0);
        assert!(leader.must_lead(None) && !leader.must_lead(Some(&node)));
        assert!(!routing(Route::Random).open(0, 0).must_lead(None));
        let equal = routing(Route::Leader).among_equals(false).open(0, 0);
        assert!(!equal.must_lead(None));
    }

    #[test]
    fn a_client_asks_whom_it_believes_and_learns_from_refusals() {
        let directory = Arc::<Directory>::default();
        let routing = among(3, Route::Pinned, 2, &directory);
        let (mut even, mut odd) = (routing.open(0, 0), routing.open(1, 1));
        assert_eq!((odd.choose(None, false), odd.choose(None, true)), (0, 1));
        assert_eq!(odd.choose(Some(&Arc::from("n3")), true), 2);
        odd.feedback(0, RouteFeedback::NotLeader(Some("n3")));
        assert_eq!(odd.choose(None, false), 2);
        odd.feedback(2, RouteFeedback::NotLeader(None));
        assert_eq!(odd.choose(None, false), 0);
        assert!(!odd.must_lead(None));
        // Only even slots listen.
        directory.announce(1);
        assert_eq!((even.choose(None, false), odd.choose(None, false)), (1, 0));
    }
}
