//! The standard trials on stores that schism does not ship.

use std::fs;
use std::path::Path;

use crate::support::place::Place;
use crate::support::program::has;

const SYSTEM: &str = r#"name = "mine"
port = 7000
nodes = 3
image.program = "server"
process.run = "server --id $INDEX --peers $ENDPOINTS FLAGS"
steps.leads = "@get /leader"
client.final-reads = "leader"

[client.http]
base = "http://{address}:{port}"
read = { path = "/kv/{key}", value = "|int", absent = { status = 404 } }
write = { method = "PUT", path = "/kv/{key}", body = "{value}" }
error = [{ status = 421, means = "not-leader" }]
"#;

#[test]
fn reads_at_a_deposed_leader_are_found_without_a_trial() {
    let place = Place::new("standard");
    let store = Path::new(env!("CARGO_MANIFEST_DIR")).join("track-record/power/stores/raft.py");
    fs::copy(store, place.0.join("server")).expect("the store is there");
    for (flags, code, parts) in [
        ("--local-reads", 1, ["VIOLATED", "stale"]),
        ("", 0, ["HELD", "had acknowledged a write"]),
    ] {
        place.file("system.toml", &SYSTEM.replace("FLAGS", flags));
        let said = place.lab_says(code, "run system.toml --only deposed-leader --seed 1");
        has(&said, &parts);
    }
}

const SLOW_STORE: &str = r#"#!/usr/bin/env python3
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
data = {}
class Handler(BaseHTTPRequestHandler):
    def do_PUT(self):
        data[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        time.sleep(3.3)
        self.do_GET()
    def do_GET(self):
        body = data.get(self.path, b"null")
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
ThreadingHTTPServer.request_queue_size = 100
ThreadingHTTPServer(("", 7000), Handler).serve_forever()
"#;

#[test]
fn a_store_whose_writes_outlast_the_timeout_gets_a_longer_one() {
    let place = Place::new("standard-slow");
    place.file("store.py", SLOW_STORE);
    place.file(
        "system.toml",
        "name = 'slow'\nport = 7000\nnodes = 1\nequals = true\nupload = { 'store.py' = 'store.py' }\n\
         process.run = 'python3 store.py'\n[client.http]\nbase = 'http://{address}:{port}'\n\
         read = { path = '/{key}', value = '' }\nwrite = { method = 'PUT', path = '/{key}', body = '{value}' }\n",
    );
    let said = place.lab_run(0, "run system.toml --only contention");
    has(&said, &["takes 2 writes a second", "HELD"]);
}
