//! The user's files and the secrets of containers stay out of a run, and its disks still start.

use std::fs;

use super::{leaks, schism};
use crate::defaults::STORE;
use crate::images::{system, with_image};
use crate::support::place::Place;
use crate::support::program::has;

const FLAGS: &str = "--only power-loss --follow-up 0s";
const COMPOSE: &str = "deploy = true\nhosts = { compose = 'compose.yaml', on = 'lab' }\nsteps.leads = '[ $INDEX = 1 ]'\n\
                       client.final-reads = 'leader'\nexplore.failover = 'manual'";
/// It runs before the server, and logs all that the container was given.
const TELLS: &str = "import os, sys\nfrom pathlib import Path\nprint(sys.argv, os.environ)\n\
                     for file in [*Path('/run/secrets').glob('signing'), *Path('/app').rglob('*')]:\n    \
                     print(file.is_file() and file.read_text())";
/// It runs before the server, and fails if a file is not as its first run left it.
const REARRANGES: &str = "from pathlib import Path\nimport sys\ngiven = Path(sys.argv[1])\n\
                          if not Path('wal').exists():\n    \
                          Path('copy').write_text((given / 'copied').read_text())\n    \
                          (given / 'moved').rename('moved')\n    \
                          (given / 'changed').write_text((given / 'changed').read_text() + 'more')\n\
                          assert not (given / 'moved').exists()\n\
                          for file in [Path('copy'), Path('moved'), given / 'copied', given / 'changed']:\n    \
                          assert 'nary' in file.read_text()";

fn image() -> Place {
    with_image(&format!("{}# canary in the image\n", STORE.0))
}

#[track_caller]
fn assert_clean_disks_start(place: &Place) -> String {
    assert!(place.0.join("runs/latest/disks").exists());
    assert_eq!(leaks(&place.0.join("runs")), [""; 0]);
    let said = schism(place, 1, "run runs/latest --from-disks");
    has(&said, &["The disks show it again: they lack"]);
    said
}

#[test]
fn the_secrets_of_a_compose_file_are_in_no_output() {
    let place = image();
    place.file("compose.yaml", include_str!("compose.yaml"));
    place.file("system.toml", &system(COMPOSE));
    place.file("start.py", TELLS);
    place.file("store.env", "DB_PASSWORD=canary-env-file-23\r\n");
    place.file("signing", "canary of any form\n");
    fs::write(place.0.join("binary"), b"\xff\0canary").unwrap();
    place.file("settings.yaml", "token: canary-config-24\n");
    fs::create_dir(place.0.join("keys")).unwrap();
    place.file("keys/replica.key", "canary-mounted-25\n");

    let said = schism(&place, 1, &format!("run system.toml {FLAGS}"));
    has(&said, &["the disks were not kept", "secrets.signing"]);
    schism(&place, 0, "pack --out runs/a.tgz");
    assert_eq!(leaks(&place.0.join("runs")), [""; 0]);
    // The server wrote none of them to its disk.
    schism(&place, 1, &format!("run system.toml {FLAGS} --keep-disks"));
    assert_clean_disks_start(&place);
}

#[test]
fn the_secrets_of_an_image_in_a_role_are_in_no_output() {
    let place = image();
    let role = "equals = true\nnodes = 1\nclient.role = 'db'\n\
                role.db.upload = { 'start.py' = '/app/start.py', 'role.key' = '/app/role.key' }\n\
                process = { image = 'images:1', entrypoint = ['sh', '-c', 'python3 /app/start.py && exec enter does-not-sync'], \
                env.API_TOKEN = 'canary-process-20' }";
    place.file("system.toml", &system(role));
    place.file("start.py", TELLS);
    place.file("role.key", "canary-role-21\n");
    schism(&place, 1, &format!("run system.toml {FLAGS} --keep-disks"));
    schism(&place, 0, "pack --out runs/a.tgz");
    assert_clean_disks_start(&place);
}

/// Nothing says that these files are secret.
fn assert_files_stay_out(place: &Place, keys: &str) {
    place.file("system.toml", &system(keys));
    fs::create_dir(place.0.join("conf")).expect("it is new");
    place.file("conf/start.py", REARRANGES);
    for name in ["copied", "moved", "changed"] {
        place.file(&format!("conf/{name}"), &format!("a canary is {name}\n"));
    }
    schism(place, 1, &format!("run system.toml {FLAGS}"));
    has(&assert_clean_disks_start(place), &["conf/changed"]);
}

#[test]
fn mounts_stay_out_of_the_disks() {
    let place = image();
    let second = "{ image: 'images:1', command: does-not-sync }";
    let first = "{ image: 'images:1', volumes: ['./conf:/app/conf'], \
                 entrypoint: [sh, -c, 'python3 /app/conf/start.py /app/conf && exec enter does-not-sync'] }";
    place.file(
        "compose.yaml",
        &format!("services: {{ first: {first}, second: {second} }}"),
    );
    assert_files_stay_out(&place, COMPOSE);
}

#[test]
fn uploads_stay_out_of_the_disks() {
    let place = Place::new("uploads");
    place.file("store.py", &format!("{}# a canary\n", STORE.0));
    let keys = "equals = true\nnodes = 1\nupload = { 'store.py' = 'store.py', conf = 'conf' }\n\
                process.run = 'python3 conf/start.py conf && exec python3 store.py does-not-sync'";
    assert_files_stay_out(&place, keys);
}
