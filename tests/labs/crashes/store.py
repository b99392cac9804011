#!/usr/bin/env python3
"""One node with a log and a snapshot. Its argument names a bug."""

import json
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

bug, lock = sys.argv[1], threading.Lock()
if bug == "hides-files":
    os.chdir("/dev/shm")
data = json.loads(Path("snapshot").read_text()) if Path("snapshot").exists() else {}
log = os.open("wal", os.O_RDWR | os.O_CREAT | os.O_APPEND)
whole = Path("wal").read_text().split("\n")[:-1]
data.update(json.loads(line) for line in whole)
os.ftruncate(log, sum(len(line) + 1 for line in whole))
os.fsync(log)


def compact():
    if bug == "truncates-first":
        os.ftruncate(log, 0)
    name = "snapshot" if bug == "writes-in-place" else "snapshot.tmp"
    with open(name, "w") as file:
        file.write(json.dumps(data))
        file.flush()
        os.fsync(file)
    os.rename(name, "snapshot")
    os.ftruncate(log, 0)


def store(key, value):
    try:
        if value is not None or bug != "forgets-deletes":
            os.write(log, (json.dumps([key, value]) + "\n").encode())
        if bug != "does-not-sync":
            os.fsync(log)
        data[key] = value
        if os.fstat(log).st_size > 2000:
            compact()
    except OSError:
        if bug != "ignores-errors":
            os._exit(1)
        data[key] = value


class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with lock:
            if self.command != "GET":
                store(self.path, json.loads(body or "null"))
            body = json.dumps(data.get(self.path)).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 100
ThreadingHTTPServer(("", 7000), Handler).serve_forever()
