//! The program as its users run it: real nodes, real faults, over SSH, in a lab of its own
//! whose hosts are named by an inventory, as any others would be.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use checkers::Verdict;
use schism::hosts::lab::{Lab, LabSpec};
use schism::hosts::{Node, remote};
use schism::report::verdict::{ClaimVerdict, RunVerdict, Status};
use schism::store;

use crate::harness::{self, enter};
use crate::support::place::Place;
use crate::support::program::{ended, has, output, printed, unwrapped};

const SCHISM: &str = env!("CARGO_BIN_EXE_schism");

type Test = (&'static str, fn(&Stage<'_>));

const TESTS: &[Test] = harness::by_name![
    a_fenced_mode_survives_a_cut_off_leader,
    an_asynchronous_mode_loses_what_it_acknowledged,
    every_kind_of_fault_is_proven_and_undone,
    a_node_fails_at_a_step_of_its_protocol,
    every_workload_is_spoken_over_the_network,
    a_host_that_is_down,
    a_wrong_host_key,
    an_unreadable_key,
    a_port_that_is_taken,
    a_node_program_for_another_machine,
    a_killed_node_that_does_not_come_back,
    a_full_disk_on_the_control_host,
    an_interrupted_run_is_healed_and_judged,
    a_killed_run_leaves_its_history_and_can_be_healed,
    hosts_end_faults_themselves_when_schism_is_killed,
    hosts_undo_commands_themselves_when_schism_is_killed,
    a_closed_terminal_and_other_signals_heal_the_hosts,
    a_running_system_is_closed_to_others_and_has_no_rights,
    a_second_run_leaves_the_first_alone,
    a_deployed_system_of_the_users_own_is_closed_and_can_be_healed,
    no_partition_locks_schism_out,
    a_campaign_is_resumed_by_the_same_line,
    a_partition_that_others_healed_is_not_proven,
];

pub(crate) fn tests() -> Vec<harness::Test> {
    let staged = |&(name, test): &Test| {
        harness::Test::new(name, move || {
            let lab = enter(&LabSpec {
                nodes: 5,
                ..LabSpec::default()
            });
            let place = Place::new("e2e");
            test(&Stage {
                lab: &lab,
                place: place.0.clone(),
            });
        })
    };
    TESTS.iter().map(staged).collect()
}

/// What a test works with: the lab's hosts, and a directory of its own.
struct Stage<'a> {
    lab: &'a Lab,
    place: PathBuf,
}

/// A run that has ended, and what it left.
struct Ended {
    output: Output,
    directory: PathBuf,
}

impl Ended {
    fn code(&self) -> Option<i32> {
        self.output.status.code()
    }

    fn words(&self) -> String {
        printed(&self.output)
    }

    fn verdict(&self) -> RunVerdict {
        let text = fs::read(self.directory.join(store::VERDICT));
        let text = text.unwrap_or_else(|error| panic!("{error}: {}", self.words()));
        serde_json::from_slice(&text).expect("the verdict fits its own schema")
    }

    /// The error is one clear sentence with the right exit code, and the recorded history is kept.
    fn assert_not_valid(&self, parts: &[&str]) {
        assert_eq!(self.code(), Some(3), "{}", self.words());
        let verdict = self.verdict();
        assert_eq!(verdict.status, Status::NotValid);
        assert!(verdict.claims.is_empty(), "no claim is checked");
        let why = verdict.why.expect("it says why");
        has(&why, parts);
        let history = store::read_history(&self.directory.join(store::HISTORY));
        assert!(
            history.is_ok_and(|read| !read.truncated),
            "the history can be read"
        );
    }
}

impl Stage<'_> {
    fn inventory(&self) -> String {
        fs::read_to_string(self.lab.inventory_file()).expect("the lab has an inventory")
    }

    fn nodes(&self) -> Vec<Node> {
        harness::nodes(self.lab)
    }

    fn trial(&self, rest: &str) -> PathBuf {
        self.trial_on(&self.inventory(), rest)
    }

    /// A trial on the hosts of that inventory. The first word of a key in `rest` is a table.
    fn trial_on(&self, inventory: &str, rest: &str) -> PathBuf {
        fs::write(self.place.join("hosts.toml"), inventory).expect("a file can be written");
        let file = self.place.join("trial.toml");
        let text = format!("name = \"trial\"\ninventory = \"hosts.toml\"\n{rest}");
        fs::write(&file, text).expect("a file can be written");
        file
    }

    fn command(&self, trial: &Path, more: &[&str]) -> Command {
        // A test that runs under nohup must not hand that on.
        let mut command = Command::new("env");
        command.args(["--default-signal=HUP", SCHISM]);
        command.env("SCHISM_VERBOSE", "1");
        command
            .arg("run")
            .arg(trial)
            .arg("--runs")
            .arg(self.place.join("runs"));
        command
            .args(more)
            .env_clear()
            .env("PATH", std::env::var("PATH").unwrap_or_default());
        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    fn run(&self, rest: &str) -> Ended {
        self.run_file(&self.trial(rest), &[])
    }

    fn run_file(&self, trial: &Path, more: &[&str]) -> Ended {
        let child = self.command(trial, more).spawn();
        self.end(child.expect("the program starts"))
    }

    fn latest(&self) -> PathBuf {
        let link = self.place.join("runs/latest");
        fs::canonicalize(&link).unwrap_or(link)
    }

    fn end(&self, child: Child) -> Ended {
        let output = child.wait_with_output().expect("the program ends");
        Ended {
            output,
            directory: self.latest(),
        }
    }

    /// Starts a run and waits until this order was given.
    fn start_until(&self, trial: &Path, order: &str) -> Child {
        let child = self.command(trial, &[]).spawn();
        self.await_order(order);
        child.expect("the program starts")
    }

    /// Starts a run in which the last host of the lab takes no part, and waits until its load has begun.
    fn start_without_last_host(&self, rest: &str) -> (PathBuf, Child) {
        let inventory = self.inventory();
        let (of_run, _) = inventory
            .rsplit_once("[[host]]")
            .expect("the lab has several hosts");
        let trial = self.trial_on(of_run, rest);
        let child = self.command(&trial, &[]).spawn();
        await_that("the load has begun", || {
            let read = store::read_history(&self.latest().join(store::HISTORY));
            read.is_ok_and(|read| read.ops.len() > 100)
        });
        (trial, child.expect("the program starts"))
    }

    /// Waits until the running program has recorded that it ordered `f`.
    fn await_order(&self, f: &str) {
        let found = || {
            let read = store::read_history(&self.latest().join(store::HISTORY));
            read.is_ok_and(|read| read.ops.iter().filter(|op| op.f == f).count() >= 2)
        };
        await_that(&format!("{f} is ordered and done"), found);
    }
}

fn await_that(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(
            begun.elapsed() < Duration::from_secs(90),
            "not within 90 s: {what}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Runs a shell text on a node, as a person at that host would.
fn on_node(node: &Node, script: &str) -> Result<String, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let command = remote::Command::shell(script).timeout(Duration::from_secs(10));
    let done = runtime
        .expect("a runtime")
        .block_on(node.remote.run(&command));
    done.map(|output| output.stdout)
        .map_err(|error| error.to_string())
}

const SEMI_SYNC: &str = "[leader-follower]\nack = \"semi-sync\"\nk = 2\n";
const ASYNC: &str = "[leader-follower]\nack = \"async\"\nleader-reads = \"local\"\n";
const CUT_OFF: &str = "[[fault]]\nkind = \"partition\"\ntarget = \"leader\"\nat = \"500ms\"\n\
                       for = \"1500ms\"\npromote-after = \"600ms\"\n";

fn a_fenced_mode_survives_a_cut_off_leader(stage: &Stage<'_>) {
    let expect = "[expect]\nlinearizable = \"held\"\nno-lost-writes = \"held\"\n\
                  no-stale-reads = \"held\"\n";
    let ended = stage.run(&format!(
        "{SEMI_SYNC}[load]\ntime = \"3s\"\n{CUT_OFF}{expect}"
    ));
    assert_eq!(ended.code(), Some(0), "{}", ended.words());
    let verdict = ended.verdict();
    assert_eq!(
        (verdict.status, verdict.recovery.equal),
        (Status::Held, Some(true))
    );
    assert!(
        verdict.faults.iter().all(|fault| fault.done_ms.is_some()),
        "{:?}",
        verdict.faults
    );
    assert!(
        verdict
            .figure("loss", "acknowledged")
            .is_some_and(|acked| acked > 50)
    );
    for node in ["n1", "n5"] {
        assert!(
            ended
                .directory
                .join("nodes")
                .join(node)
                .join("log")
                .exists()
        );
    }
    // The same history, judged again with no host in sight, gets the same verdict.
    let again = Command::new(SCHISM)
        .args(["check", "--format", "json"])
        .arg(&ended.directory)
        .output()
        .expect("the program starts");
    let again: RunVerdict = serde_json::from_slice(&again.stdout).expect("a verdict");
    assert_eq!(
        (again.claims, again.figures),
        (verdict.claims, verdict.figures)
    );
    truncated_histories_are_judged_as_far_as_they_go(stage, &ended.directory);
}

fn truncated_histories_are_judged_as_far_as_they_go(stage: &Stage<'_>, run: &Path) {
    let whole = fs::read(run.join(store::HISTORY)).expect("the run has a history");
    let torn = stage.place.join("torn.jsonl.zst");
    fs::write(&torn, &whole[..whole.len() * 2 / 3]).expect("a file can be written");
    // Without final reads lost writes cannot be found.
    let words = output(2, Command::new(SCHISM).arg("check").arg(&torn));
    // Where the sentence wraps depends on the phase and the line of the cut.
    has(&unwrapped(&words), &["the file is truncated: the"]);
}

fn an_asynchronous_mode_loses_what_it_acknowledged(stage: &Stage<'_>) {
    let trial = format!("{ASYNC}[load]\ntime = \"3s\"\n{CUT_OFF}");
    let ended = stage.run(&trial);
    assert_eq!(ended.code(), Some(1), "{}", ended.words());
    let verdict = ended.verdict();
    assert!(
        verdict.figure("loss", "lost").is_some_and(|lost| lost > 0),
        "{}",
        ended.words()
    );
    assert!(
        verdict
            .figure("stale", "stale_reads")
            .is_some_and(|stale| stale > 0)
    );
    assert!(ended.directory.join("findings/F1.txt").exists());
    let picture = fs::read_to_string(ended.directory.join("findings/F1.dot"));
    assert!(picture.is_ok_and(|text| text.starts_with("digraph")));
    // What a mode must show can be demanded: then finding it is the success.
    let demanded = format!("{trial}[expect]\nno-lost-writes = \"violated\"\n");
    let ended = stage.run(&demanded);
    assert_eq!(ended.code(), Some(0), "{}", ended.words());
}

/// On hosts the node strikes itself; the history has the proof, and who led when.
fn a_node_fails_at_a_step_of_its_protocol(stage: &Stage<'_>) {
    let mut trial = "system = \"raft\"\n[load]\ntime = \"5s\"\nclients = 8\n".to_owned();
    for (at, kind, step) in [(500, "kill", "after-append"), (2500, "pause", "after-ack")] {
        trial += &format!(
            "[[fault]]\nkind = \"{kind}\"\ntarget = \"leader\"\nstep = \"{step}\"\n\
             at = \"{at}ms\"\nfor = \"800ms\"\n"
        );
    }
    let ended = stage.run(&(trial + "[expect]\nleader-terms = \"held\"\n"));
    assert_eq!(ended.code(), Some(0), "{}", ended.words());
    let verdict = ended.verdict();
    for (fault, step) in [("kill", "after-append"), ("pause", "after-ack")] {
        let mut met = verdict.faults.iter().filter(|met| met.fault == fault);
        let done = &met.next().expect("it came").done;
        assert_eq!(done["step"], step, "{done}");
        assert_eq!(done["proven"], true, "{done}");
        assert_eq!(done["nodes"].as_array().map(Vec::len), Some(1), "{done}");
    }
    let never = "system = \"raft\"\n[load]\ntime = \"2s\"\n[[fault]]\nkind = \"kill\"\n\
                 target = \"all\"\nstep = \"after-snapshot\"\nat = \"500ms\"\nfor = \"500ms\"\n";
    stage
        .run(never)
        .assert_not_valid(&["no node came to after-snapshot within 500 ms"]);
}

/// A moment of each on Raft: what is asked is understood, answered and judged.
fn every_workload_is_spoken_over_the_network(stage: &Stage<'_>) {
    // The reference nodes have no change streams, and no load generator.
    for about in workloads::WORKLOADS
        .iter()
        .filter(|about| !matches!(about.name, "watch" | "lease" | "command"))
    {
        let trial = format!(
            "system = \"raft\"\n[load]\nworkload = \"{}\"\ntime = \"1s\"\nrate = 300\n\
             clients = 6\n",
            about.name
        );
        let ended = stage.run(&trial);
        assert_eq!(ended.code(), Some(0), "{}: {}", about.name, ended.words());
        let verdict = ended.verdict();
        assert_eq!(verdict.status, Status::Held, "{}", ended.words());
        for f in about
            .operations
            .iter()
            // Two are asked for only if the load says so, and a scan is a step of a transaction.
            .filter(|f| !["decrement", "cas", "scan"].contains(f))
        {
            let ok = verdict.coverage.get(*f).map_or(0, |outcomes| outcomes.ok);
            assert!(ok > 0, "{}: no {f} succeeded", about.name);
        }
    }
}

fn every_kind_of_fault_is_proven_and_undone(stage: &Stage<'_>) {
    let faults = [
        ("pause", "follower"),
        ("partition", "one-way"),
        ("partition", "halves"),
        ("partition", "bridge"),
        ("kill", "random"),
        ("kill", "all"),
    ];
    let mut trial = format!("{SEMI_SYNC}[load]\ntime = \"12s\"\nclients = 8\n");
    for (position, (kind, target)) in faults.iter().enumerate() {
        let at = 200 + 1400 * position;
        trial += &format!(
            "[[fault]]\nkind = \"{kind}\"\ntarget = \"{target}\"\nat = \"{at}ms\"\nfor = \"500ms\"\n"
        );
    }
    trial += "[[fault]]\nkind = \"clock\"\ntarget = \"leader\"\nat = \"8600ms\"\nfor = \"500ms\"\n\
              by-ms = -2000\nrate-percent = -75\n\
              [[fault]]\nkind = \"loss\"\ntarget = \"all\"\npercent = 20\nat = \"9200ms\"\nfor = \"500ms\"\n\
              [[fault]]\nkind = \"command\"\ntarget = [\"n2\"]\nat = \"10s\"\nfor = \"300ms\"\n\
              run = \"mkdir /run/$NODE\"\nproof = \"[ -d /run/n2 ]\"\nundo = \"rmdir /run/$NODE\"\n\
              [[fault]]\nkind = \"throttle\"\ntarget = \"leader\"\nkbit-per-s = 500\nat = \"10800ms\"\n\
              for = \"500ms\"\n";
    let ended = stage.run(&trial);
    assert_eq!(ended.code(), Some(0), "{}", ended.words());
    let verdict = ended.verdict();
    let done = |name: &str| {
        let of_name = verdict.faults.iter().filter(|fault| fault.fault == name);
        of_name.filter(|fault| fault.done["proven"] == true).count()
    };
    // The last heal is the one after the load.
    assert_eq!(
        (done("partition"), done("pause"), done("kill")),
        (3, 1, 2),
        "{}",
        ended.words()
    );
    assert_eq!((done("resume"), done("start")), (1, 2));
    assert_eq!((done("clock"), done("reset-clock")), (1, 1));
    assert_eq!((done("loss"), done("no-loss")), (1, 1));
    assert_eq!((done("command"), done("undo-command")), (1, 1));
    assert_eq!((done("throttle"), done("no-throttle")), (1, 1));
    let one_way = &verdict.faults.iter().find(|f| f.done["one-way"] == true);
    assert!(one_way.is_some(), "{:?}", verdict.faults);
}

fn a_host_that_is_down(stage: &Stage<'_>) {
    let inventory = stage.inventory().replace("10.77.0.3\"", "10.77.0.77\"");
    let ended = stage.run_file(&stage.trial_on(&inventory, SEMI_SYNC), &[]);
    ended.assert_not_valid(&["failed to reach n3 (root@10.77.0.77:22)"]);
}

fn a_wrong_host_key(stage: &Stage<'_>) {
    let other = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f";
    let hosts = stage.inventory();
    let key = hosts
        .lines()
        .find(|line| line.starts_with("host_key"))
        .expect("keys are pinned");
    let inventory = hosts.replacen(key, &format!("host_key = \"{other}\""), 1);
    let ended = stage.run_file(&stage.trial_on(&inventory, SEMI_SYNC), &[]);
    ended.assert_not_valid(&["reach n1", "host key"]);
}

fn an_unreadable_key(stage: &Stage<'_>) {
    let hosts = stage.inventory();
    let key = hosts
        .lines()
        .find(|line| line.starts_with("key"))
        .expect("a key is named");
    let inventory = hosts.replace(key, "key = \"missing-key\"");
    let ended = stage.run_file(&stage.trial_on(&inventory, SEMI_SYNC), &[]);
    ended.assert_not_valid(&["missing-key"]);
}

fn a_port_that_is_taken(stage: &Stage<'_>) {
    let nodes = stage.nodes();
    let squat = "setsid perl -MIO::Socket::INET -e 'my $s = IO::Socket::INET->new(LocalPort => 7400, \
                 Listen => 1, ReuseAddr => 1) or die; sleep 100' </dev/null >/dev/null 2>&1 & echo $!";
    let pid = on_node(&nodes[1], squat).expect("perl listens");
    let ended = stage.run(SEMI_SYNC);
    on_node(&nodes[1], &format!("kill {}", pid.trim())).expect("and goes");
    ended.assert_not_valid(&["listen on port 7400 on n2", "another program"]);
}

fn a_node_program_for_another_machine(stage: &Stage<'_>) {
    let ours = Path::new(SCHISM).with_file_name("schism-node");
    let mut program = fs::read(ours).expect("the node program is built beside ours");
    program[18..20].copy_from_slice(&22_u16.to_le_bytes());
    let foreign = stage.place.join("schism-node-s390x");
    fs::write(&foreign, program).expect("a file can be written");
    let foreign = foreign.to_string_lossy();
    let ended = stage.run_file(&stage.trial(SEMI_SYNC), &["--node-binary", &foreign]);
    ended.assert_not_valid(&["built for another machine than n1"]);
}

fn a_killed_node_that_does_not_come_back(stage: &Stage<'_>) {
    let kill = "[[fault]]\nkind = \"kill\"\ntarget = \"follower\"\nat = \"500ms\"\nfor = \"2s\"\n";
    let trial = stage.trial(&format!("{SEMI_SYNC}[load]\ntime = \"4s\"\n{kill}"));
    let child = stage.start_until(&trial, "kill");
    for node in stage.nodes() {
        on_node(&node, "rm /var/lib/schism/node/config.json").expect("the file goes");
    }
    let ended = stage.end(child);
    ended.assert_not_valid(&["start the node on n", "config.json"]);
    let read = store::read_history(&ended.directory.join(store::HISTORY)).expect("it reads");
    assert!(read.ops.len() > 100, "what was recorded before is kept");
}

fn a_full_disk_on_the_control_host(stage: &Stage<'_>) {
    let runs = stage.place.join("runs");
    fs::create_dir_all(&runs).expect("a directory can be made");
    let mount = |args: &[&str]| Command::new(args[0]).args(&args[1..]).arg(&runs).status();
    let mounted = mount(&["mount", "-t", "tmpfs", "-o", "size=32k", "small"]);
    assert!(
        mounted.is_ok_and(|status| status.success()),
        "a small disk can be mounted here"
    );
    let ended = stage.run(&format!("{SEMI_SYNC}[load]\ntime = \"3s\"\n"));
    let left = store::read_history(&ended.directory.join(store::HISTORY));
    let unmounted = mount(&["umount"]);
    assert!(unmounted.is_ok_and(|status| status.success()));
    assert_eq!(ended.code(), Some(3), "{}", ended.words());
    assert!(
        ended.words().contains("No space left on device"),
        "{}",
        ended.words()
    );
    assert!(
        left.is_ok_and(|read| !read.ops.is_empty()),
        "what was recorded before is kept"
    );
}

fn an_interrupted_run_is_healed_and_judged(stage: &Stage<'_>) {
    let trial = stage.trial(&long_cut());
    let child = stage.start_until(&trial, "partition");
    signal(&child, "INT");
    let ended = stage.end(child);
    assert_eq!(ended.code(), Some(130), "{}", ended.words());
    let verdict = ended.verdict();
    let why = "the run was interrupted while schism waited for the load and its faults to end";
    assert_eq!(verdict.why.as_deref(), Some(why));
    let held = |claim: &ClaimVerdict| claim.verdict == Verdict::Held;
    assert!(!verdict.claims.iter().any(held), "{:?}", verdict.claims);
    assert!(verdict.faults.iter().any(|fault| fault.fault == "heal"));
    assert_no_table(stage);
}

fn a_killed_run_leaves_its_history_and_can_be_healed(stage: &Stage<'_>) {
    let trial = stage.trial(&long_cut());
    let child = stage.start_until(&trial, "partition");
    signal(&child, "KILL");
    let ended = stage.end(child);
    let read = store::read_history(&ended.directory.join(store::HISTORY)).expect("it reads");
    assert!(read.ops.iter().any(|op| op.f == "partition"));
    // On hosts that are not ours nothing vanishes by itself; healing needs no memory.
    let cut = |node| on_node(node, "nft list table inet schism").is_ok();
    assert!(
        stage.nodes().iter().any(cut),
        "the partition is still there"
    );
    // The next run has another program, and yet finds the processes of this one.
    let mut program = fs::read(Path::new(SCHISM).with_file_name("schism-node")).expect("it reads");
    program.push(0);
    let next = stage.place.join("next-node");
    fs::write(&next, program).expect("a file can be written");
    let short = stage.trial(&format!("{SEMI_SYNC}[load]\ntime = \"500ms\"\n"));
    let ended = stage.run_file(&short, &["--node-binary", &next.to_string_lossy()]);
    assert_eq!(ended.code(), Some(0), "{}", ended.words());
    assert_untouched(stage);
}

/// Packets that are lost, a partition and a pause, in a load that goes on. They last so long that a busy machine has all
/// of them at once.
const SHORT_FAULTS: &str = "[load]\ntime = \"60s\"\n\
    [[fault]]\nkind = \"loss\"\ntarget = \"all\"\npercent = 5\nat = \"199ms\"\nfor = \"12s\"\n\
    [[fault]]\nkind = \"partition\"\ntarget = \"leader\"\nat = \"200ms\"\nfor = \"12s\"\n\
    [[fault]]\nkind = \"pause\"\ntarget = \"follower\"\nat = \"201ms\"\nfor = \"12s\"\n";

fn hosts_end_faults_themselves_when_schism_is_killed(stage: &Stage<'_>) {
    let trial = stage.trial(&format!("{SEMI_SYNC}{SHORT_FAULTS}"));
    let child = stage.start_until(&trial, "pause");
    let nodes = stage.nodes();
    let holds = |script: &'static str| nodes.iter().any(|node| on_node(node, script).is_ok());
    let cut = "nft list table inet schism | grep -q expires";
    let loses = "nft list table inet schism_loss | grep -q expires";
    let stopped = "grep -q '^State:[[:space:]]*T' /proc/$(cat /var/lib/schism/node/pid)/status";
    let all = || holds(cut) && holds(loses) && holds(stopped);
    await_that("all faults are there", all);
    signal(&child, "KILL");
    let killed = stage.end(child);
    assert!(all(), "all outlive schism");
    await_that("the hosts are open", || !holds(cut) && !holds(loses));
    await_that("all processes go on", || !holds(stopped));

    let (_, said) = ended(Command::new(SCHISM).arg("check").arg(&killed.directory));
    assert!(said.contains("linearizable"), "it is checked: {said}");

    for _ in 0..2 {
        heal(&trial);
        assert_untouched(stage);
    }
}

fn hosts_undo_commands_themselves_when_schism_is_killed(stage: &Stage<'_>) {
    let faults = "[load]\ntime = \"60s\"\n\
        [[fault]]\nkind = \"slow\"\ntarget = \"all\"\nup-to-ms = 20\nat = \"200ms\"\nfor = \"12s\"\n\
        [[fault]]\nkind = \"reset\"\ntarget = \"random\"\nat = \"201ms\"\nfor = \"12s\"\n";
    let trial = stage.trial(&format!("{SEMI_SYNC}{faults}"));
    let child = stage.start_until(&trial, "reset");
    let nodes = stage.nodes();
    let holds = |script: &'static str| nodes.iter().any(|node| on_node(node, script).is_ok());
    let slow = "nft list table netdev schism_slow && ip link show dev schism-slow";
    let resets = "nft list table inet schism_reset";
    signal(&child, "KILL");
    stage.end(child);
    assert!(holds(slow) && holds(resets), "both outlive schism");
    await_that("the hosts have undone both", || {
        !holds(slow) && !holds(resets)
    });
    heal(&trial);
    assert_untouched(stage);
}

fn heal(trial: &Path) {
    output(0, Command::new(SCHISM).arg("heal").arg(trial));
}

fn a_closed_terminal_and_other_signals_heal_the_hosts(stage: &Stage<'_>) {
    let trial = stage.trial(&long_cut());
    for name in ["HUP", "QUIT", "TERM"] {
        let child = stage.start_until(&trial, "partition");
        signal(&child, name);
        let ended = stage.end(child);
        assert_eq!(ended.code(), Some(130), "{name}: {}", ended.words());
        assert_untouched(stage);
        fs::remove_dir_all(stage.place.join("runs")).expect("the runs go");
    }
    // A second signal ends it at once, with the command that heals the hosts.
    let mut child = stage.start_until(&trial, "partition");
    while child.try_wait().expect("it can be waited for").is_none() {
        signal(&child, "INT");
        std::thread::sleep(Duration::from_millis(100));
    }
    let said = stage.end(child).words();
    let command = format!("heal {}", trial.display());
    assert!(said.contains(&command), "{said}");
    heal(&trial);
    assert_untouched(stage);
}

fn a_running_system_is_closed_to_others_and_has_no_rights(stage: &Stage<'_>) {
    let (_, child) = stage.start_without_last_host(&format!("{SEMI_SYNC}[load]\ntime = \"60s\"\n"));
    let nodes = stage.nodes();
    let reaches = |from: usize, port| {
        let script = format!(
            "timeout 1 bash -c 'exec 3<>/dev/tcp/{}/{port}'",
            nodes[0].address
        );
        on_node(&nodes[from], &script).is_ok()
    };
    await_that("the nodes reach each other", || reaches(1, 7400));
    await_that("others reach all else", || reaches(4, 22));
    assert!(!reaches(4, 7400) && !reaches(4, 7401), "and nothing more");
    let owner = on_node(
        &nodes[0],
        "stat -c %u /proc/$(cat /var/lib/schism/node/pid)",
    );
    assert_eq!(owner.as_deref(), Ok("61000\n"));
    let open =
        "find /var/lib/schism -perm /022 ! -type l; stat -c %U:%a /var/lib/schism/bin/* | sort -u";
    assert_eq!(on_node(&nodes[0], open).as_deref(), Ok("root:755\n"));
    signal(&child, "INT");
    let ended = stage.end(child);
    assert_eq!(ended.code(), Some(130), "{}", ended.words());
}

/// A system of the user's own, whose step wipe ends what runs there.
const SLEEPER: &str = "name = 'sleeper'\nport = 7009\ndeploy = true\n\
    client.redis = { read = ['GET', '{key}'], write = ['SET', '{key}', '{value}'] }\n\
    [steps]\nwipe = 'kill -9 $(cat /var/lib/schism/node/pid); true'\nstart = 'true'\n";

fn a_second_run_leaves_the_first_alone(stage: &Stage<'_>) {
    let trial = stage.trial(&long_cut());
    let child = stage.start_until(&trial, "partition");
    let first = stage.latest();
    let refused = ["begin a run on n1", "the run trial", "schism heal"];
    stage.run_file(&trial, &[]).assert_not_valid(&refused);
    fs::write(stage.place.join("own.toml"), SLEEPER).expect("a file can be written");
    stage
        .run("system = \"own.toml\"\n[load]\nworkload = \"register\"\n")
        .assert_not_valid(&refused);
    for node in stage.nodes() {
        let runs = on_node(&node, "kill -0 $(cat /var/lib/schism/node/pid)");
        assert!(runs.is_ok(), "{}: {runs:?}", node.name);
    }
    signal(&child, "INT");
    let output = child.wait_with_output().expect("the program ends");
    assert_eq!(output.status.code(), Some(130));
    let verdict = fs::read_to_string(first.join(store::VERDICT)).expect("there is a verdict");
    assert!(!verdict.contains("not-valid"), "{verdict}");
}

fn a_deployed_system_of_the_users_own_is_closed_and_can_be_healed(stage: &Stage<'_>) {
    let kv = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kv/kv.toml");
    let load = "[load]\nworkload = \"register\"\ntime = \"60s\"\nrate = 200\n";
    let (trial, child) = stage.start_without_last_host(&format!("system = {kv:?}\n{load}"));
    let nodes = stage.nodes();
    let reach = format!(
        "timeout 1 bash -c 'exec 3<>/dev/tcp/{}/7000'",
        nodes[0].address
    );
    assert!(on_node(&nodes[1], &reach).is_ok(), "nodes reach it");
    assert!(on_node(&nodes[4], &reach).is_err(), "others do not");
    signal(&child, "KILL");
    stage.end(child);
    heal(&trial);
    for node in &nodes {
        let left = on_node(node, "pgrep -f [k]vd.py; true").expect("the host answers");
        assert_eq!(left, "", "{} still runs it", node.name);
    }
    assert_untouched(stage);
}

fn no_partition_locks_schism_out(stage: &Stage<'_>) {
    let inventory = stage.inventory();
    let (first, others) = inventory
        .split_once("\n[[host]]")
        .expect("the lab has several hosts");
    let through_first = others.replace("host_key", "jump = \"root@10.77.0.1\"\nhost_key");
    let inventory = format!("{first}\n[[host]]{through_first}").replace("pinned", "off");
    let inventory: String = (inventory.lines())
        .filter(|line| !line.starts_with("host_key"))
        .fold(String::new(), |text, line| text + line + "\n");
    let trial = stage.trial_on(&inventory, &format!("{SEMI_SYNC}{SHORT_FAULTS}"));
    let ended = stage.run_file(&trial, &[]);
    ended.assert_not_valid(&["partition", "n1", "lock it out"]);
    assert_untouched(stage);
    let doctor = Command::new(SCHISM)
        .args(["doctor", "--inventory"])
        .arg(stage.place.join("hosts.toml"))
        .output()
        .expect("the program starts");
    let said = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(said.contains("warn  n1-gateway"), "{said}");
}

fn a_partition_that_others_healed_is_not_proven(stage: &Stage<'_>) {
    // The partition must outlast a login at every host.
    let cut_off = CUT_OFF.replace("1500ms", "7s");
    let trial = stage.trial(&format!("{SEMI_SYNC}[load]\ntime = \"8s\"\n{cut_off}"));
    let child = stage.start_until(&trial, "partition");
    for node in stage.nodes() {
        // Some hosts have no rules: a partition of one side needs none on them.
        drop(on_node(&node, "nft delete table inet schism"));
    }
    let ended = stage.end(child);
    ended.assert_not_valid(&["the partition ended too early"]);
}

/// Two machines share a directory; one of them is killed.
fn a_campaign_is_resumed_by_the_same_line(stage: &Stage<'_>) {
    let trial = stage.trial(&format!("{SEMI_SYNC}[load]\ntime = \"1500ms\"\n"));
    let into = stage.place.join("shared");
    let shared = into.to_string_lossy();
    let part = |part| {
        let flags = ["--seeds", "1..4", "--into", &shared, "--part", part];
        let mut command = stage.command(&trial, &flags);
        command.args(["--progress", "none"]);
        command
    };
    let merged = |code| output(code, Command::new(SCHISM).args(["merge", &shared]));
    let mut killed = part("1/2").spawn().expect("the program starts");
    await_that("the second run of the part has begun", || {
        into.join("trial-s3/history.jsonl.zst").exists()
    });
    killed.kill().expect("it runs");
    killed.wait().expect("it ends");
    output(0, &mut part("2/2"));
    let text = merged(3);
    assert!(
        text.contains("runs are missing: 1 of 4, in part 1 of 2; again: "),
        "{text}"
    );
    assert!(text.contains("--seeds 1..4 --into "), "{text}");
    let first = into.join("trial-s1/verdict.json");
    let written = |file: &Path| fs::metadata(file).and_then(|about| about.modified()).ok();
    let before = written(&first);
    assert!(before.is_some());
    output(0, &mut part("1/2"));
    assert_eq!(
        written(&first),
        before,
        "a run that has ended is not run again"
    );
    assert!(merged(0).contains("4 runs, 4 as expected"));
    output(0, &mut part("1/2"));
    // Another trial of the same name is not mixed with it, and nothing of it is removed.
    let other = stage.trial(&format!("{ASYNC}[load]\ntime = \"500ms\"\n"));
    let refused = stage.run_file(&other, &["--into", &shared]);
    assert_eq!(refused.code(), Some(3));
    assert!(
        refused.words().contains("choose another directory"),
        "{}",
        refused.words()
    );
    assert_eq!(written(&first), before);
    // What failed does not pass when the line is repeated.
    let unmet =
        format!("{SEMI_SYNC}[load]\ntime = \"500ms\"\n[expect]\nlinearizable = \"violated\"\n");
    let unmet = stage.trial(&unmet);
    let place = stage.place.join("unmet");
    for _ in 0..2 {
        let ended = stage.run_file(
            &unmet,
            &["--seeds", "1..2", "--into", &place.to_string_lossy()],
        );
        assert_eq!(ended.code(), Some(1), "{}", ended.words());
    }
}

fn long_cut() -> String {
    let cut = CUT_OFF.replace("1500ms", "50s");
    let cut = cut.replace("promote-after = \"600ms\"\n", "");
    format!("{SEMI_SYNC}[load]\ntime = \"60s\"\n{cut}")
}

fn signal(child: &Child, name: &str) {
    output(
        0,
        Command::new("kill").args([format!("-{name}"), child.id().to_string()]),
    );
}

/// Neither a rule nor a process of schism is on any host.
fn assert_untouched(stage: &Stage<'_>) {
    assert_no_table(stage);
    for node in stage.nodes() {
        let ours = "ls -l /proc/[0-9]*/exe /proc/[0-9]*/cwd 2>/dev/null | grep '> /var/lib/schism'";
        let left = on_node(&node, &format!("{ours}; true")).expect("the host answers");
        assert_eq!(left, "", "{} still runs it", node.name);
    }
}

fn assert_no_table(stage: &Stage<'_>) {
    for node in stage.nodes() {
        let tables = on_node(&node, "nft list tables").expect("nft answers");
        assert!(
            !tables.contains("schism"),
            "{} still has {tables}",
            node.name
        );
    }
}
