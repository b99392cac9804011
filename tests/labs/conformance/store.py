"""A store whose first node has all data. The others forward to it."""
import json
import os
import socket
import socketserver
import threading

ADDRESS, (FIRST, *OTHERS), PORT = os.environ["ADDRESS"], os.environ["ADDRESSES"].split(), int(os.environ["PORT"])
BUG = os.environ["BUG"]
JOURNAL = os.open("journal", os.O_CREAT | os.O_RDWR | os.O_APPEND)
data, lock = {}, threading.Lock()


def apply(f, key, value):
    if f == "cas":
        if data.get(key) != value[0]:
            return False
        data[key] = value[1]
    elif f == "write":
        data[key] = value
    elif f == "increment":
        data[key] = data.get(key, 0) + value
    elif f == "add":
        data.setdefault(key, []).append(value)
    return data.get(key) if f == "read" else True


def connect(address, timeout=None):
    link = socket.create_connection((address, PORT), timeout).makefile("rwb")
    link.readline()
    return link


def respond(line):
    f, key, value = json.loads(line)
    if f == "cas" and BUG == "refuses":
        return False
    if entries and BUG == "sulks":
        raise ConnectionError("it sulks")
    with lock:
        if f != "read":
            os.write(JOURNAL, line)
        result = apply(f, key, value)
    try:
        for address in OTHERS if f == "increment" else ():
            connect(address, 1).close()
    except OSError:
        return "unavailable"
    return result


class Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        self.wfile.write(b"hello\n")
        first = ADDRESS != FIRST and connect(FIRST)
        for line in self.rfile:
            if first:
                first.write(line)
                first.flush()
            self.wfile.write(next(first) if first else json.dumps(respond(line)).encode() + b"\n")


entries = [json.loads(entry) for entry in os.fdopen(os.dup(JOURNAL))]
if BUG != "forgets":
    for entry in entries:
        apply(*entry)
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 200
socketserver.ThreadingTCPServer((ADDRESS, PORT), Handler).serve_forever()
