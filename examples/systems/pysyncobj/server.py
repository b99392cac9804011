"""A register store on PySyncObj. Reads go through the log too, so that all operations are linearizable."""

import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pysyncobj import SyncObj, SyncObjConf, SyncObjException, replicated


class Store(SyncObj):
    def __init__(self) -> None:
        conf = SyncObjConf(journalFile="journal", fullDumpFile="dump", logCompactionMinEntries=int(os.environ["COMPACT_AFTER"]))
        super().__init__(os.environ["ADDRESS"] + ":7001", os.environ["OTHERS"].split(), conf)
        self.data: dict[str, str] = {}

    @replicated
    def access(self, key: str, value: str) -> str | None:
        if value:
            self.data[key] = value
        return self.data.get(key)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def respond(self) -> tuple[int, object]:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if self.path == "/status":
            return 200, store.getStatus()
        try:
            value = store.access(self.path, body, sync=True, timeout=5)
        except SyncObjException as error:
            return 500, error.errorCode
        return 404 if value is None else 200, {"value": value}

    def do_GET(self) -> None:
        status, answer = self.respond()
        text = json.dumps(answer, default=str).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_PUT = do_GET

    def log_message(self, *_: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 200

    def handle_error(self, *_: object) -> None:
        """Clients hang up when they time out."""


store = Store()
Server((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()
