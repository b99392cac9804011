//! The store as systems are deployed: two shards behind a proxy, which shares its host with a coordinator.

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::assert_says;
use super::case::{Case, DEFECTS, Mistake};

const FAULTS: [&str; 6] = [
    "kind = 'partition', target = 'leader'",
    "kind = 'kill', target = 'leader'",
    "kind = 'pause', target = 'leader'",
    "kind = 'partition', target = 'leader', from = 'coordinator'",
    "kind = 'kill', target = 'proxy'",
    "kind = 'pause', target = 'coordinator'",
];

#[derive(Clone, Debug)]
pub(crate) struct Deployed {
    pub(crate) seed: u64,
    /// That of the proxy, or of one shard.
    pub(crate) defect: &'static str,
    shard: u64,
    placement: &'static str,
    fault: &'static str,
}

impl Deployed {
    /// Every other seed has no defect.
    pub(crate) fn draw(seed: u64) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let defects = [&DEFECTS[..], &["proxy-drops"; 2]].concat();
        let defect = if seed.is_multiple_of(2) {
            "none"
        } else {
            defects.choose(rng).unwrap()
        };
        // Only a tag leaves the write after healing its name, by which the store spares it.
        let placement = if defect.starts_with("loses") || rng.random() {
            "tags"
        } else {
            "names"
        };
        // A shard's defect needs a failover, and `leader` is that of any shard.
        let faults = if defect == "none" {
            &FAULTS[..]
        } else {
            &FAULTS[..3]
        };
        Self {
            seed,
            defect,
            shard: rng.random_range(0..2),
            placement,
            fault: faults.choose(rng).unwrap(),
        }
    }

    pub(crate) fn system(&self) -> String {
        let Self {
            defect,
            shard,
            placement,
            ..
        } = self;
        // The steps and the client are those of one group.
        let group = Case::new("none", Mistake::None, "kill").system();
        let steps = group.lines().filter(|line| {
            ["ready", "leads", "settled", "state"]
                .iter()
                .any(|step| line.starts_with(step))
        });
        let steps = Vec::from_iter(steps).join("\n");
        let client = &group[group.find("[client.http]").unwrap()..];
        format!(
            r#"
name = "store"
upload = {{ "store.py" = "store.py", "parts.py" = "parts.py" }}
client.through = "proxy"

[role.coordinator]
on = ["n7"]
port = 7200
process.run = "python3 parts.py coordinator"

[role.db]
port = 7000
other-ports = [7100]
process.run = """
shard=$(((INDEX - 1) / 3)) defect=none
[ $shard != {shard} ] || defect={defect}
peers=$(echo $ADDRESSES | cut -d ' ' -f $((3 * shard + 1))-$((3 * shard + 3)))
INDEX=$((INDEX - 3 * shard)) exec python3 store.py serve $ADDRESS $PORT $defect 3 true $peers
"""

[role.db.steps]
shard = "echo $(((INDEX - 1) / 3))"
shard-of = "python3 parts.py shard-of {placement} $KEYS"
{steps}

[role.proxy]
on = "coordinator"
port = 7300
process.run = "python3 parts.py proxy {defect} {placement}"

{client}"#
        )
    }

    pub(crate) fn trial(&self) -> String {
        let Self { seed, fault, .. } = self;
        format!(
            "name = 'oracle'\nsystem = 'system.toml'\nseed = {seed}\nfault = [{{ {fault}, at = '1s', for = '2500ms' }}]\n\
             [load]\nworkload = 'register'\nclients = 8\nrate = 50\ntime = '7s'\ntimeout = '2s'\n\
             keys = 4\nwrites-per-key = 1\nread-percent = 20\nrecovery = '8s'\n"
        )
    }

    fn new(defect: &'static str, placement: &'static str, fault: &'static str) -> Self {
        Self {
            seed: 1,
            defect,
            shard: 1,
            placement,
            fault,
        }
    }

    #[track_caller]
    fn assert(&self, code: i32, parts: &[&str]) {
        assert_says(&self.system(), &self.trial(), code, parts);
    }
}

#[test]
fn a_loss_on_one_shard_is_found_through_the_proxy() {
    Deployed::new(
        "loses",
        "tags",
        "kind = 'partition', target = 'leader', shard = 2",
    )
    .assert(
        1,
        &[
            "lost-write of",
            "shard 1: n1 n2 n3; shard 2: n4 n5 n6; coordinator, proxy: n7",
        ],
    );
}

#[test]
fn availability_is_that_of_the_worst_shard() {
    Deployed::new("none", "tags", "kind = 'kill', target = 'all', shard = 2")
        .assert(0, &["on shard 2, the worst"]);
}

#[test]
fn replicas_are_compared_within_their_shard_although_only_a_step_knows_the_keys() {
    let fault = "kind = 'partition', target = 'leader', from = 'coordinator'";
    Deployed::new("diverges", "names", fault)
        .assert(1, &["n6 differs from n4, n5", "cut-from-role"]);
}

#[test]
fn a_final_read_that_bypasses_the_proxy_is_no_stale_read() {
    let case = Deployed::new("diverges", "names", FAULTS[3]);
    let system = case
        .system()
        .replace("\nread = ", "\n# ")
        .replace("final-read = ", "read = ");
    let trial = case
        .trial()
        .replace("read-percent = 20", "read-percent = 0");
    let said = super::run(&system, &trial).said;
    assert!(said.contains("divergence of"), "{said}");
    assert!(!said.contains("stale-read of"), "{said}");
}

#[test]
fn a_kill_of_one_role_spares_the_other_on_its_host() {
    Deployed::new("none", "names", "kind = 'kill', target = 'coordinator'")
        .assert(0, &["HELD", "coordinator was down on n7"]);
}

#[test]
fn a_step_shard_of_must_name_a_known_shard() {
    let case = Deployed::new("none", "tags", FAULTS[1]);
    let system = case
        .system()
        .replace("python3 parts.py shard-of tags $KEYS", "echo east");
    assert_says(
        &system,
        &case.trial(),
        3,
        &["the step shard-of prints \"east\", and the step shard prints only \"0\", \"1\""],
    );
}

/// One group, whose server has an agent that restarts it.
fn supervised(more: &str) -> String {
    let group = Case::new("none", Mistake::None, "kill").system();
    format!(
        r#"
name = "store"
port = 7000
upload."store.py" = "store.py"
process.server = {{ pid-file = "pid", may-restart = true }}
process.agent.run = """
{more}
while :; do
  grep -qs State:.[RSDT] /proc/$(cat pid)/status || {{ setsid python3 store.py serve $ADDRESS $PORT none 3 true $ADDRESSES & echo $! >pid; }}
  sleep 0.5
done
"""
[steps]
{}"#,
        &group[group.find("ready =").unwrap()..]
    )
}

#[test]
fn a_kill_that_a_supervisor_undoes_is_reported_and_is_no_crash() {
    let trial = Case::new("none", Mistake::None, "kill").trial();
    assert_says(
        &supervised(""),
        &trial,
        0,
        &[
            "HELD",
            "a supervisor restarted server of n1 after",
            "so that fault ended early",
        ],
    );
}

#[test]
fn a_kill_of_the_agent_leaves_its_server_and_a_kill_of_all_does_not() {
    let trial = Case::new("none", Mistake::None, "kill").trial();
    // The server is no child that may restart here: its end would be a crash.
    let strict = supervised("").replace(", may-restart = true", "");
    assert_says(
        &strict,
        &format!("{trial}process = 'agent'"),
        0,
        &["HELD", "agent was down on n1"],
    );
    assert_says(
        &supervised(""),
        &format!("{trial}process = 'all'"),
        0,
        &["HELD", "answered in"],
    );
}

#[test]
fn an_isolated_node_that_still_talks_to_a_stranger_is_named() {
    // The lab has a fourth host, which is no node.
    let talks = "bash -c 'exec 3<>/dev/tcp/10.77.0.4/22; sleep 600' &";
    let trial = Case::new("none", Mistake::None, "partition").trial();
    assert_says(
        &supervised(talks),
        &trial,
        0,
        &["n1 was not isolated: it stayed connected to 10.77.0.4:22"],
    );
}
