//! One store as an image, from a Compose file and on an inventory.

use std::process::Command;

use crate::defaults::STORE;
use crate::support::place::Place;
use crate::support::program::{has, output};

const COMPOSE: &str = r#"
x-store: &store
  image: images:1
  command: ["${BUG}"]
  healthcheck: { test: [CMD, python3, -c, "import socket; socket.create_connection(('localhost', 7000))"], interval: 1s, retries: 60 }
services:
  first: { <<: *store, volumes: ["./mine:/data"], networks: { own: { ipv4_address: 172.29.0.9 } } }
  job:
    image: images:1
    networks: [own]
    entrypoint: python3 -c "import socket; assert socket.create_connection(('first', 7000)).getpeername()[0] == '172.29.0.9'"
    depends_on: { first: { condition: service_healthy } }
  second: { <<: *store, networks: [own], depends_on: { job: { condition: service_completed_successfully } } }
networks: { own: { ipam: { config: [{ subnet: 172.29.0.0/24 }] } } }
"#;

/// A place with the layout `images`, whose server is this program.
pub(crate) fn with_image(store: &str) -> Place {
    let place = Place::new("images");
    place.file("store.py", store);
    output(
        0,
        Command::new("bash")
            .args(["-c", include_str!("images.sh")])
            .current_dir(&place.0),
    );
    place
}

pub(crate) fn system(keys: &str) -> String {
    format!(
        "name = 'store'\nport = 7000\nexplore.survives = ['power-loss']\nexplore.recovery = '5s'\n{keys}\n[client.http]{}",
        STORE.1.split_once("[client.http]").expect("it has one").1
    )
}

fn schism(place: &Place, words: &str) -> Command {
    let mut command = place.lab_command(words);
    command.env("SCHISM_IMAGES", place.0.join("cache"));
    command
}

#[test]
fn a_missing_fsync_is_found_wherever_the_store_runs() {
    let place = with_image(STORE.0);
    std::fs::create_dir(place.0.join("mine")).unwrap();
    place.file("mine/wal", "not a log\n");
    place.file("compose.yaml", COMPOSE);
    let leads = "steps.leads = '[ $INDEX = 1 ]'\nclient.final-reads = 'leader'\nexplore.failover = 'manual'";
    place.file(
        "compose.toml",
        &system(&format!(
            "deploy = true\nhosts = {{ compose = 'compose.yaml', on = 'lab' }}\n{leads}"
        )),
    );
    for (bug, code, part) in [("none", 0, "HELD"), ("does-not-sync", 1, "lost")] {
        let flags = "--only power-loss --follow-up 0s";
        place.file(
            "image.toml",
            &system(&format!(
                "nodes = 1\nequals = true\nprocess = {{ image = 'images:1', command = '{bug}' }}"
            )),
        );
        place.file("hosts", &system(&format!("equals = true\nupload.'store.py' = 'store.py'\nprocess.run = 'python3 store.py {bug}'")));
        let check = |command: &mut Command| has(&output(code, command), &[part]);
        for file in ["image.toml", "compose.toml"] {
            check(schism(&place, &format!("run {file} {flags}")).env("BUG", bug));
        }
        let script = format!(
            "{{ echo \"inventory = '$SCHISM_LAB_INVENTORY'\"; cat hosts; }} >hosts.toml; \"$0\" run hosts.toml {flags}"
        );
        let mut shell = schism(&place, "lab exec --nodes 1 -- sh -c");
        check(shell.args([&script, env!("CARGO_BIN_EXE_schism")]));
    }
    assert_eq!(
        std::fs::read(place.0.join("mine/wal")).unwrap(),
        b"not a log\n"
    );
}

#[test]
fn a_missing_fsync_in_a_shared_directory_is_no_pass() {
    let place = with_image(STORE.0);
    let service = |name: &str| {
        format!(
            "{name}: {{ image: 'images:1', volumes: ['both:/both'], working_dir: /both/{name}, command: does-not-sync }}"
        )
    };
    let services = [service("first"), service("second")].join(", ");
    place.file(
        "compose.yaml",
        &format!("services: {{ {services} }}\nvolumes: {{ both: {{}} }}"),
    );
    let keys = "deploy = true\nhosts = { compose = 'compose.yaml', on = 'lab' }\nsteps.leads = '[ $INDEX = 1 ]'\n\
                client.final-reads = 'leader'\nexplore.failover = 'manual'";
    place.file("a.toml", &system(keys));
    let said = output(
        2,
        &mut schism(&place, "run a.toml --only power-loss --follow-up 0s"),
    );
    has(&said, &["/both,"]);
}

#[test]
fn an_upgrade_is_two_tags() {
    let place = with_image(STORE.0);
    place.file("a.toml", &system("nodes = 1\nequals = true\noptions.tag = '1.1'\nprocess.image = 'images:{tag}'\nexplore.upgrade-from.tag = '1'"));
    for (tag, code, part) in [("1.1", 0, "HELD"), ("2", 1, "lost")] {
        has(
            &output(
                code,
                &mut schism(
                    &place,
                    &format!("run a.toml --only full-upgrade --follow-up 0s --options tag={tag}"),
                ),
            ),
            &[part],
        );
    }
}
