//! One conversation with each client library. The key of an operation tells the client what to do.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use crate::support::place::Place;
use crate::support::program::{has, output};

struct Client(Child);

impl Client {
    fn start(place: &Place, command: &str) -> Self {
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).current_dir(&place.0);
        shell
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut client = Self(shell.spawn().expect("it starts"));
        let nodes = ["n1", "closed", "follower"]
            .map(|name| json!({"name": name, "address": "127.0.0.1", "port": 1, "vars": {}}));
        client.send(
            &json!({"type": "hello", "protocol": 1, "nodes": nodes, "options": {"acks": "all"}}),
        );
        assert_eq!(client.answer()["type"], "ready");
        client
    }

    fn send(&mut self, message: &Value) {
        writeln!(self.0.stdin.as_mut().expect("it is piped"), "{message}").expect("it reads");
    }

    fn invoke(&mut self, client: u32, f: &str, key: &str, node: &str) {
        let value = &json!({"cas": [1, 2], "create": 1})[f];
        self.send(&json!({"type": "invoke", "id": client, "client": client, "f": f, "key": key, "value": value, "node": node, "timeout_ms": 250}));
    }

    /// Null if it has ended.
    fn answer(&mut self) -> Value {
        let line = BufReader::new(self.0.stdout.as_mut().expect("it is piped"))
            .lines()
            .next();
        line.map_or(Value::Null, |line| {
            line.expect("it is text").parse().expect("it is JSON")
        })
    }
}

/// Puts the client in place of the one that `init` writes.
fn conforms(language: &str, (file, source): (&str, &str), build: &str, command: &str) {
    let outer = Place::new(language);
    outer.run(0, &format!("init db --client {language}"));
    let place = Place(outer.0.join("db"));
    place.file(file, source);
    output(0, &mut place.shell(build));
    let mut client = Client::start(&place, command);
    // It holds up neither other clients nor the end.
    client.invoke(1, "read", "hang", "n1");
    for (f, key, node, kind, field, part) in [
        ("read", "option", "n1", "ok", "value", "all"),
        ("read", "timeout", "n1", "ok", "value", "250"),
        ("read", "refuse", "n1", "fail", "error", "full"),
        ("read", "follow", "n1", "fail", "leader", "n2"),
        ("read", "uses", "n1", "ok", "value", "5"),
        ("read", "error", "n1", "info", "error", "reset"),
        ("read", "uses", "n1", "ok", "value", "1"),
        ("read", "panic", "n1", "info", "raw", "response"),
        ("read", "uses", "n1", "ok", "value", "1"),
        (
            "read",
            "uses",
            "closed",
            "fail",
            "error",
            "\"could not connect",
        ),
        ("read", "uses", "follower", "fail", "leader", "n2"),
        ("read", "null", "n1", "ok", "value", "null"),
        ("cas", "true", "n1", "ok", "raw", "response"),
        ("cas", "false", "n1", "fail", "error", "\"mismatch"),
        ("create", "false", "n1", "fail", "error", "\"mismatch"),
    ] {
        client.invoke(2, f, key, node);
        let answer = client.answer();
        assert!(
            answer["id"] == 2 && answer["type"] == kind,
            "{key} at {node}: {answer}"
        );
        has(&answer[field].to_string(), &[part]);
    }
    assert!(client.0.wait().expect("it ends").success());
    for result in ["0", "1", "null"] {
        let mut client = Client::start(&place, command);
        client.invoke(1, "cas", result, "n1");
        assert_eq!(client.answer(), Value::Null, "{result}");
        let said = client.0.wait_with_output().expect("it ends").stderr;
        has(
            &String::from_utf8_lossy(&said).to_lowercase(),
            &["must return true or false"],
        );
    }
}

/// `plan` starts a client, which gets ready only if it has found its driver.
fn finds_driver(language: &str, drivers: &str, (file, import): (&str, &str)) {
    let place = Place::new("driver");
    place.run(0, &format!("init db --client {language}"));
    place.file(file, &format!("{import}\n{}", place.read(file)));
    let system = place.read("db/system.toml");
    let (_, client) = system.split_once("\n[client]").expect("it has one");
    let system = format!("name = 'db'\nport = 7000\nprocess.run = 'server'\n[client]{client}\n");
    for (drivers, code) in [("", 3), (drivers, 0)] {
        place.file("db/system.toml", &format!("{system}{drivers}"));
        place.lab_run(code, "plan db/system.toml");
    }
}

#[test]
fn python_conforms() {
    conforms(
        "python",
        ("client.py", include_str!("client.py")),
        "",
        "python3 client.py",
    );
}

#[test]
fn a_client_in_python_imports_its_drivers() {
    finds_driver(
        "python",
        "drivers.wheels = ['pysyncobj==0.3.17']",
        ("db/client.py", "import pysyncobj"),
    );
}

#[test]
fn javascript_conforms() {
    conforms(
        "javascript",
        ("client.mjs", include_str!("client.mjs")),
        "",
        "node client.mjs",
    );
}

#[test]
fn an_es_module_imports_its_drivers() {
    let imports = "import Redis from 'ioredis';\nimport postgres from 'postgres';";
    finds_driver(
        "javascript",
        "drivers.npm = ['ioredis@5.4.1', 'postgres@3.4.5']",
        ("db/client.mjs", imports),
    );
}

#[test]
fn go_conforms() {
    conforms(
        "go",
        ("client.go", include_str!("client.go.txt")),
        "go build -o client client.go schism.go",
        "./client",
    );
}

#[test]
fn rust_conforms() {
    let target = concat!(env!("CARGO_TARGET_TMPDIR"), "/libraries");
    let build = format!("cargo build --target-dir '{target}'; cp '{target}/debug/client' .");
    conforms(
        "rust",
        ("client.rs", include_str!("client.rs")),
        &build,
        "./client",
    );
}

#[test]
fn java_conforms() {
    conforms(
        "java",
        ("Client.java", include_str!("Client.java")),
        "javac -Xlint:all -Werror Client.java Schism.java",
        "java Client",
    );
}
