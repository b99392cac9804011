//! `probe`, searches and the measurements, against a store whose behaviour is known.

use crate::support::place::Place;
use crate::support::program::has;

mod search;

const SYSTEM: &str = include_str!("system.toml");

fn store(name: &str, system: &str) -> Place {
    let place = Place::new(name);
    place.file("system.toml", system);
    place.file("store.py", include_str!("store.py"));
    place.file("client.py", include_str!("client.py"));
    place
}

#[test]
fn a_right_client_passes_every_check() {
    // Its followers forward reads.
    let system = format!("client.final-reads = 'leader'\n{SYSTEM}");
    let said = store("conform-right", &system).lab_says(0, "probe system.toml --strict");
    has(
        &said,
        &[
            "a cas that must fail: fail",
            "cas: the right outcome after 3",
            "all 6000 elements",
            "none misclassified",
            "after a restart",
        ],
    );
}

#[test]
fn each_mistake_of_a_client_is_found() {
    let said = store("conform-wrong", &SYSTEM.replace("Right", "Wrong"))
        .lab_says(1, "probe system.toml --strict");
    has(
        &said,
        &[
            "a read that names n2 goes to n1",
            "a follower serves reads that are meant for the leader",
            "share no lock between nodes",
            "load certificates and drivers once",
            "write: exchange 1 of 1 lost its response: the client says ok: it retries",
            "no [[refusal]] allows a fail",
            "cas: exchange 1 of 1 lost its response: the client says fail",
            "it took effect 2 times",
            "the connection stalled: it says ok with",
            "a final read at a paused node is ok",
            "at a partitioned follower has a new write",
            "increment while nodes were paused: the client says fail",
        ],
    );
}

#[test]
fn a_setting_that_the_server_lacks_is_not_valid() {
    let place = store(
        "conform-settings",
        &SYSTEM.replace("bug=$BUG", "bug=forgets"),
    );
    has(
        &place.lab_says(3, "probe system.toml"),
        &["reports bug=forgets, and the trial chose none"],
    );
    place.file(
        "system.toml",
        &SYSTEM.replace("probe.outage", "probe.outrage"),
    );
    has(
        &place.run(64, "probe system.toml"),
        &["unknown field `outrage`"],
    );
}

#[test]
fn a_store_that_refuses_a_right_cas_is_not_linearizable() {
    let place = store("conform-cas", SYSTEM);
    place.file(
        "t.toml",
        "name = 't'\nsystem = 'system.toml'\noptions.bug = 'refuses'\nlab.nodes = 1\n\
        load = { workload = 'register', cas-percent = 50, rate = 100, time = '2s' }",
    );
    has(
        &place.lab_says(1, "run t.toml"),
        &["classed the error \"mismatch\" of a cas as fail"],
    );
}

#[test]
fn a_silent_node_does_not_keep_clients_from_the_others() {
    let place = store(
        "conform-control",
        &format!("equals = true\n{}", SYSTEM.replace("leads =", "# ")),
    );
    let load = "workload = 'mixed', clients = 12, rate = 100, time = '20s', timeout = '2s', clients-ask = 'random'";
    place.file("t.toml", &format!(
        "name = 't'\nsystem = 'system.toml'\nlab.nodes = 3\nload = {{ {load} }}\nfault = [{{ kind = 'pause', target = ['n3'], at = '1s', for = '18s' }}]"
    ));
    place.lab_says(0, "run t.toml");
    let figures = &place.json("runs/latest/verdict.json")["figures"]["availability"];
    assert!(
        figures["writable_during_permille"].as_u64() >= Some(950),
        "{figures}"
    );
    assert!(figures["info"].as_u64() > Some(0), "{figures}");
}

#[test]
fn quotations_stand_only_in_promises() {
    for file in std::fs::read_dir("trials/findings").unwrap().flatten() {
        let text = std::fs::read_to_string(file.path()).unwrap();
        assert!(
            !text
                .lines()
                .any(|line| line.starts_with('#') && line.contains(": \"")),
            "{file:?}"
        );
    }
}

#[test]
fn only_the_step_state_compares_replicas_that_forward_reads() {
    for (state, code, verdict) in [
        ("same", 0, "convergence ✓ held"),
        ("$INDEX", 1, "version-conflict"),
    ] {
        let system = format!("client.forwards = true\n{SYSTEM}state = 'echo 7 {state}'\n");
        let place = store("conform-forwards", &system);
        place.file(
            "t.toml",
            "name = 't'\nsystem = 'system.toml'\nexpect.convergence = 'held'\nlab.nodes = 2\n\
            load = { workload = 'set', rate = 100, time = '2s', recovery = '3s' }",
        );
        has(&place.lab_says(code, "run t.toml"), &[verdict]);
    }
}

#[test]
fn a_refused_cas_that_the_client_acknowledges_accuses_no_server() {
    let place = store("conform-cas", SYSTEM);
    place.file(
        "client.py",
        &include_str!("client.py").replace("[old, new])", "[old, new]) is not None"),
    );
    for (code, command) in [
        (1, "probe system.toml --quick"),
        (3, "run system.toml --only all-killed"),
    ] {
        has(
            &place.lab_says(code, command),
            &["holds 7. It changed nothing."],
        );
    }
}

#[test]
fn probe_names_its_relay_and_a_costly_step() {
    let place = store(
        "conform-relay",
        &SYSTEM.replace("leads = \"", "leads = \"sleep 0.3; "),
    );
    let client = include_str!("client.py").replace(
        "        self.node, self.run = node, run\n",
        "        self.node, self.run = node, run\n        assert node.port == 7000\n",
    );
    place.file("client.py", &client);
    has(
        &place.lab_says(1, "probe system.toml --quick"),
        &["fails only through the relay", "the step leads takes"],
    );
}
