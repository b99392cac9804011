"""A replicated store of registers with a chosen defect, and a ledger of what it really did.

    store.py serve ADDRESS PORT DEFECT VICTIM ELECTS PEER...
    store.py proxy ADDRESS PORT BACKEND_PORT

Without a defect it is linearizable whoever leads: every read and write goes to a majority (ABD),
and all hosts of a lab share a clock.
"""

import contextlib
import itertools
import json
import os
import queue
import socket
import socketserver
import sys
import threading
import time

PEER_PORT = 7100
LEDGER = "/var/log/ledger"


def ledger(*words):
    with open(LEDGER, "a") as file:
        print(*words, file=file)


def spawn(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


def exchange(address, port, request, timeout):
    with socket.create_connection((address, port), timeout) as link:
        link.sendall(request)
        return link.makefile("rb").read()


def listen(address, port, respond):
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            line = self.rfile.readline()
            while self.rfile.readline().strip():
                pass
            if line:
                self.wfile.write(respond(line))

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True
        request_queue_size = 256

        def handle_error(self, *_):
            print("request failed:", repr(sys.exc_info()[1]), flush=True)

    Server((address, port), Handler).serve_forever()


def http(status, body):
    return f"HTTP/1.0 {status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


class Store:
    def __init__(self, defect, victim, elects, peers):
        self.me = int(os.environ["INDEX"])
        self.defect, self.is_victim = defect, victim == self.me
        # Winning an election would make its false claim true.
        self.elects = elects and (defect, self.me) != ("second-leader", 1)
        self.peers = dict(enumerate(peers, 1))
        self.address = self.peers.pop(self.me)
        self.lock = threading.RLock()
        self.data = {}  # key: [timestamp, value]
        self.pending = {}  # acknowledged, and on this node only
        self.term = [1, 1]  # epoch, leader
        self.heard = dict.fromkeys(self.peers, time.monotonic() + 1)
        self.deposed_at = None
        with open("journal", "a+") as journal:
            journal.seek(0)
            for line in journal:
                self.term, data = json.loads(line)
                self.data.update(data)

    def leads(self):
        return self.term[1] == self.me

    def save(self, data):
        self.data.update(data)
        with open("journal", "a") as journal:
            journal.write(json.dumps([self.term, data]) + "\n")

    def follow(self, term, at_once=False):
        """Adopts a newer term. False while this node clings to the old one."""
        with self.lock:
            if term <= self.term:
                return True
            if self.defect == "loses-later" and self.pending and not at_once:
                self.deposed_at = self.deposed_at or time.monotonic()
                if time.monotonic() < self.deposed_at + 5:
                    return False
            if self.pending:
                ledger("dropped", len(self.pending))
            if self.defect == "never-recovers":
                ledger("defect", "takes no more writes")
            if self.defect == "stays-down" and self.is_victim:
                ledger("defect", "serves no more clients")
            if self.defect == "second-leader" and self.me == 1 != term[1]:
                ledger("defect", "still says that it leads")
            self.term, self.pending, self.deposed_at = term, {}, None
            if not self.leads():  # The new leader gets a whole timeout to be heard.
                self.heard[term[1]] = time.monotonic()
            self.save({})
            return True

    def merge(self, data):
        """Whether this node has all of it afterwards."""
        with self.lock:
            new = {key: entry for key, entry in data.items() if entry > self.data.get(key, [])}
            is_deaf = self.defect.startswith("diverges") and self.is_victim
            skipped = [key for key in new if is_deaf and key.endswith("7")]
            for key in skipped:
                ledger("skipped", key)
                del new[key]
            for key in new:
                ledger("stored", key)
            if new:
                self.save(new)
            is_due = self.defect == "crashes" and self.is_victim and len(self.data) > 6
            if is_due and not os.path.exists("crashed"):
                open("crashed", "w").close()
                ledger("defect", "aborts")
                print("panic: on purpose", flush=True)
                os.abort()
            return not skipped

    def from_peer(self, line):
        sender, term, data, key = json.loads(line)
        self.heard[sender] = time.monotonic()
        with self.lock:
            took = self.follow(term) and term == self.term and self.merge(data)
            return json.dumps([took, self.data.get(key, [])]).encode()

    def send(self, peer, message, replies):
        try:
            replies.put(json.loads(exchange(peer, PEER_PORT, message, 0.8)))
        except (OSError, ValueError):
            replies.put([False, []])

    def broadcast(self, data, key=None):
        replies = queue.SimpleQueue()
        with self.lock:
            message = json.dumps([self.me, self.term, data, key]).encode() + b"\n\n"
        for peer in self.peers.values():
            spawn(self.send, peer, message, replies)
        return replies

    def majority(self, data, key=None):
        """Stores data on two of the three nodes; returns the other's entry for the key."""
        replies = self.broadcast(data, key)
        missing = 1 if self.merge(data) else 2
        for _ in self.peers:
            took, entry = replies.get()
            missing -= took
            if not missing:
                return entry
        raise TimeoutError

    def gossip(self):
        while True:
            time.sleep(0.2)
            now = time.monotonic()
            with self.lock:
                due = {key: entry for key, entry in self.pending.items() if entry[0] < now - 0.3}
                self.broadcast({**self.data, **due})
                for key in self.pending.keys() & self.data.keys():
                    del self.pending[key]
                is_silent = now - self.heard.get(self.term[1], now) > 0.5 + 0.2 * self.me
                if self.elects and is_silent and now - max(self.heard.values()) < 0.4:
                    self.follow([self.term[0] + 1, self.me])

    def read(self, key):
        entry = max(self.majority({}, key), self.data.get(key, []))
        if entry:
            self.majority({key: entry})
        return entry

    def write(self, key, value):
        entry = [time.monotonic(), value]
        if self.defect == "never-recovers" and self.term[0] > 1:
            raise TimeoutError
        if self.defect.startswith("loses") and "r0" not in key:
            with self.lock:
                ledger("acknowledged", key)
                self.pending[key] = entry
        else:
            self.majority({key: entry})
        if self.defect == "diverges-unacknowledged" and key.endswith("7"):
            raise TimeoutError

    def from_client(self, line):
        _, verb, *words = line.decode().split()[1].split("/")
        entry = []
        try:
            if self.defect == "stays-down" and self.is_victim and self.term[0] > 1:
                raise TimeoutError
            if verb == "role":
                claims = self.leads() or (self.defect, self.me) == ("second-leader", 1)
                entry = ["leader" if claims else "follower"]
            elif verb == "state":
                entry = [sum(value for _, value in {**self.data, **self.pending}.values())]
            elif verb == "pending":
                entry = [len(self.pending)]
            elif verb == "promote":
                self.follow([self.term[0] + 1, self.me])
            elif verb == "rejoin":
                self.follow([2, int(words[0])], at_once=True)
            elif verb == "local":
                entry = self.pending.get(words[0]) or self.data.get(words[0])
            elif verb == "quorum":
                entry = self.read(words[0])
            elif not self.leads():
                return http(421, "{}")
            elif verb == "read":
                entry = self.pending.get(words[0]) or self.read(words[0])
            else:
                self.write(words[0], int(words[1]))
        except TimeoutError:
            return http(503, '{"error": "no majority"}')
        return http(200, json.dumps({"v": entry[-1]} if entry else {}))


def proxy(address, port, backend):
    """Answers every tenth request, and all while the store is down, with an error page."""
    count = itertools.count(1)

    def respond(line):
        try:
            if next(count) % 10:
                return exchange(address, backend, line + b"\r\n", 2)
        except OSError:
            pass
        return http(200, "<html>maintenance</html>")

    listen(address, port, respond)


def report(address, port):
    """Sends heartbeats to a coordinator."""
    while True:
        with contextlib.suppress(OSError):
            exchange(address, int(port), b"alive\n\n", 0.5)
        time.sleep(0.3)


def main(role, address, port, *rest):
    if role == "proxy":
        proxy(address, int(port), int(rest[0]))
    store = Store(rest[0], int(rest[1]), rest[2] == "true", rest[3:])
    spawn(listen, store.address, PEER_PORT, store.from_peer)
    spawn(store.gossip)
    if "COORDINATOR_ENDPOINTS" in os.environ:
        spawn(report, *os.environ["COORDINATOR_ENDPOINTS"].split(":"))
    listen(address, int(port), store.from_client)


if __name__ == "__main__":
    main(*sys.argv[1:])
