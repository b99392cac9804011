//! Real programs under the tracer.

mod databases;
pub(super) mod ext4;
mod limits;
mod model;
#[cfg(target_arch = "x86_64")]
mod pages;
mod times;
mod traps;

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Lines, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use serde::de::DeserializeOwned;
use tempfile::TempDir;

use crate::hosts::agent::files::{
    Call, Forgotten, Hit, Order, Scope, Side, Survival, Trap, Watched,
};
use crate::hosts::agent::host::{sys, tracer};

const LIMIT: Duration = Duration::from_secs(60);

/// Runs each line of its input, and prints `ok` or the error's number.
const PYTHON: &str = "
import mmap, sys
from os import *
def put(name, data, flags=O_APPEND, at=0, then=int):
    file = open(name, O_CREAT | O_RDWR | flags)
    lseek(file, at, 0); write(file, data); then(file); close(file)
for line in sys.stdin:
    try: exec(line); print('ok')
    except OSError as error: print(error.errno)
";

const PYTHON_LOOP: &str = "exec /usr/bin/python3 -BSuc \"$PYTHON\"";

/// How many crashes or seeds a test tries.
fn rounds(usual: u64) -> u64 {
    std::env::var("SCHISM_CRASHES").map_or(usual, |count| count.parse().unwrap())
}

fn shell(place: &Path, script: &str) -> String {
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(place)
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

struct Host {
    tracer: tracer::Handle,
    place: TempDir,
}

struct Program {
    id: i32,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
}

impl Host {
    fn new() -> Self {
        let host = Self {
            tracer: tracer::spawn(),
            place: TempDir::new_in("/tmp").unwrap(),
        };
        fs::create_dir(host.data()).unwrap();
        fs::write(host.place.path().join("calls.py"), include_str!("calls.py")).unwrap();
        let ignored = vec![host.data().join("declared").display().to_string()];
        host.order(Order::Watch(Scope {
            ignored,
            volatile: vec![host.place.path().join("run").display().to_string()],
            nodes: Vec::new(),
        }));
        host
    }

    fn data(&self) -> PathBuf {
        self.place.path().join("data")
    }

    fn read(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.data().join(name)).ok()
    }

    fn ask<T: DeserializeOwned>(&self, order: Order) -> T {
        serde_json::from_str(&self.tracer.ask(order).unwrap().unwrap()).unwrap()
    }

    fn order(&self, order: Order) {
        self.ask(order)
    }

    /// Its Python can import `calls`.
    fn command(&self, program: &str) -> Command {
        let mut numbers = BTreeMap::from([
            ("io_setup", libc::SYS_io_setup),
            ("io_getevents", libc::SYS_io_getevents),
        ]);
        numbers.extend(super::calls::table().map(|row| (row.0, row.1)));
        let mut command = Command::new(program);
        command
            .env("PYTHON", PYTHON)
            .env("PYTHONPATH", self.place.path())
            .env("NUMBERS", serde_json::json!(numbers).to_string());
        command
    }

    /// The tracer reaps it.
    fn launch(&self, script: &str, is_step: bool) -> Program {
        let mut command = self.command("sh");
        command
            .args(["-c", &format!("read _; {script}")])
            .current_dir(self.data());
        sys::filter_calls(&mut command, super::filter().unwrap());
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut program = Program::of(&mut child);
        self.order(Order::Follow {
            process: program.id,
            is_step,
        });
        program.send("");
        program
    }

    fn python(&self) -> Program {
        self.launch(PYTHON_LOOP, false)
    }

    fn arm(&self, side: Side, call: Call) {
        self.order(Order::Arm(Trap {
            at_any: vec![(side, call)],
            ..Trap::default()
        }));
    }

    fn hit(&self) -> Hit {
        self.ask::<Option<Hit>>(Order::Await(LIMIT)).unwrap()
    }

    fn cut(&self, survival: Survival) -> Forgotten {
        self.ask(Order::Cut(survival))
    }

    fn watched(&self) -> Watched {
        self.ask(Order::Report)
    }

    fn points(&self) -> Vec<String> {
        Vec::from_iter(
            self.watched()
                .points
                .iter()
                .map(|visited| visited.site.point.to_string()),
        )
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        drop(self.tracer.ask(Order::Cut(Survival::Names)));
    }
}

impl Program {
    fn of(child: &mut Child) -> Self {
        Self {
            id: child.id().cast_signed(),
            input: child.stdin.take().unwrap(),
            output: BufReader::new(child.stdout.take().unwrap()).lines(),
        }
    }

    fn send(&mut self, line: &str) {
        self.input
            .write_all(format!("{line}\n").as_bytes())
            .unwrap();
    }

    fn line(&mut self) -> Option<String> {
        self.output.next().map(Result::unwrap)
    }

    fn run(&mut self, line: &str) {
        self.send(line);
        assert_eq!(self.line().unwrap(), "ok", "{line}");
    }
}
