"""What all drills share: hosts, certificates, and schism with a canary for a password."""

import contextlib
import ctypes
import json
import os
import re
import select
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import tomllib
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import quote

INVENTORY = Path(os.environ["SCHISM_LAB_INVENTORY"])
HOSTS = {host["name"]: host for host in tomllib.loads(INVENTORY.read_text())["host"]}
IP = {name: host["address"] for name, host in HOSTS.items()}
SSH = f"ssh -F {INVENTORY.parent}/ssh_config"
LAYERS = os.environ["LAYERS"].split(":")
LIBRARIES = ":".join(str(place) for layer in LAYERS for place in Path(layer).glob("usr/lib/*-linux-gnu"))
PASSWORD = "canary p@ss/1"
LOGIN = "app:" + quote(PASSWORD, safe="")
TLS = "/var/lib/tls"
CLIENT = "sslrootcert=ca.pem&sslcert=app.pem&sslkey=app.key"


def sh(script, **more):
    done = subprocess.run(script, shell=True, text=True, capture_output=True, timeout=240, check=False, **more)
    assert done.returncode == 0, f"{script}\n{more}\n{done.stdout}{done.stderr}"
    return done.stdout


def on(host, script):
    return sh(f"{SSH} {host} 'sh -ec \"$(cat)\"'", input=script)


def until(condition):
    """It may raise until it holds."""
    deadline, last = time.monotonic() + 180, None
    while time.monotonic() < deadline:
        try:
            if last := condition():
                return last
        except Exception as error:  # noqa: BLE001
            last = error
        time.sleep(0.2)
    raise AssertionError(f"it never held: {last}")


def failover(*steps):
    """A command that runs each (host, script), which are kept in files since they have the password."""
    for number, (_, script) in enumerate(steps):
        Path(f"step{number}").write_text(script)
    return " && ".join(f"{SSH} {host} sh -e <step{number}" for number, (host, _) in enumerate(steps))


def isolate(host):
    """A script for that host, after which only the control node and a proxy on n3 reach it."""
    peers = ", ".join(ip for name, ip in IP.items() if name != host)
    rule = f"ip daddr {{ {peers} }} tcp dport != 61000-61999 drop"
    return f"echo 'table inet cut {{ chain c {{ type filter hook output priority 0; {rule}; }}; }}' | nft -f -\n"


PROXY = "echo 61000 61999 >/proc/sys/net/ipv4/ip_local_port_range\n"  # on n3, so that `isolate` spares it


def program(path):
    """One of the hosts' programs, to be run here with LIBRARIES. A layer omits what the machine has."""
    return next(str(found) for layer in [*LAYERS, "/"] for found in Path(layer).glob(path))


def postgresql_bin():
    """Where the hosts have the distribution's version."""
    return on("n1", "ls -v /usr/lib/postgresql/*/bin/postgres").split()[-1].removesuffix("/postgres")


def point(host):
    """A command that moves the name db.test."""
    return f"printf '127.0.0.1 localhost\\n{IP[host]} db.test other.test\\n' >hosts"


def shipped_start(name, host, **options):
    system = tomllib.loads((Path(__file__).parents[3] / "fixtures/databases" / name / "system.toml").read_text())
    chosen = {key: str(value[0] if isinstance(value, list) else value) for key, value in system["options"].items()}
    variables = {"address": IP[host], "addresses": " ".join(IP.values()), "index": host[1], "node": host, "count": 3, "port": system["port"]}
    variables = {**chosen, **variables, **options}
    lines = [f"{key.upper().replace('-', '_')}='{str(value).lower()}'\n" for key, value in variables.items()]
    start = system["steps"]["start"]
    return "set +e\n" + "".join(lines) + (start if isinstance(start, str) else start["run"])


def wipe():
    for host in HOSTS:
        on(host, "pkill -9 -x 'patroni|postgres|haproxy|pgbouncer|pgpool|nutcracker|redis-server|mysqld|mariadbd|mongo[ds]|etcd|java' && sleep 0.5 || true\n"
                 "echo 32768 60999 >/proc/sys/net/ipv4/ip_local_port_range\n"
                 "nft flush ruleset; rm -rf /var/lib/db /var/lib/schism-*; mkdir -m 777 /var/lib/db")


def schism(code, *arguments, **variables):
    """Runs it, and looks for the canary in what it prints and on the command lines of its children."""
    environment = {**os.environ, "COLUMNS": "80", **variables}
    with tempfile.TemporaryFile("w+") as output:
        run = subprocess.Popen([os.environ["SCHISM"], *arguments], env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        leaks = set()
        while run.poll() is None:
            lines = sh("ps -ww -eo args").splitlines()
            leaks.update(line for line in lines if "canary" in line and not line.startswith(os.environ["SCHISM"]))
            time.sleep(0.2)
        output.seek(0)
        said = output.read()
    if os.environ.get("SCHISM_SHOW"):
        print(f"$ schism {arguments[0]}\n{said}", flush=True)
    assert (run.returncode, leaks) == (code, set()) and "canary" not in said, f"exit {run.returncode} {leaks}\n{said}"
    return " ".join(said.split())


@contextlib.contextmanager
def spoiling(words, port):
    """An endpoint before db.test that garbles these words in requests, so that the server rejects them."""
    spoiled = set()

    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(("db.test", port), 1) as server:
                while data := (ready := select.select([self.request, server], [], [])[0][0]).recv(1 << 16):
                    for word in (word for word in words if ready is self.request and word.encode() in data):
                        data = data.replace(word.encode(), word[:-1].encode() + b"Q")
                        spoiled.add(word)
                    (self.request if ready is server else server).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
        relay.daemon_threads = True
        threading.Thread(target=relay.serve_forever, args=(0.05,), daemon=True).start()
        yield f"127.0.0.1:{relay.server_address[1]}"
        relay.shutdown()
    assert spoiled, f"nothing asked for {words}"


@contextlib.contextmanager
def writing(write: Callable[[], object]) -> Iterator[None]:
    """Another client, which writes about once a second."""
    done = threading.Event()

    def repeat() -> None:
        while not done.wait(1):
            write()

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
        writer.result()


def history():
    Path("history.jsonl").unlink(missing_ok=True)
    schism(0, "convert", "runs/latest/history.jsonl.zst", "history.jsonl")
    return [json.loads(line) for line in Path("history.jsonl").read_text().splitlines()]


class Case(unittest.TestCase):
    def setUp(self):
        wipe()
        sh("rm -rf runs made; " + point("n1"))

    def tearDown(self):
        files = [file for top in ("runs", "made") for file in Path(top).rglob("*") if file.is_file()]
        self.assertEqual([file for file in files if b"canary" in file.read_bytes()], [])

    def drill(self, code, url, command, *more, **variables):
        command = ["--failover", command] if command else []
        time = [] if "--time" in more else ["--time", "6s"]
        return schism(code, "drill", url, "--yes", "--progress", "none", *time, *command, *more, **variables)

    def acknowledged(self):
        events = history()
        self.assertNotIn("canary", str(events))
        return {event["value"] for event in events if (event["f"], event["type"]) == ("add", "ok")}

    def assert_counts_the_loss(self, said, left):
        """`left` is what the database's own client finds."""
        acknowledged = self.acknowledged()
        lost = len(acknowledged - set(map(int, left)))
        self.assertTrue(0 < lost < len(acknowledged), said)
        self.assertIn(f"RPO {lost:,} of {len(acknowledged):,} acknowledged writes lost", said)

    def assert_passes(self, said):
        self.assertRegex(said, r"HELD.* RPO 0 of [\d,]+ acknowledged")

    def assert_was_lucky(self, said: str, setting: str) -> None:
        self.assertRegex(said, rf"UNDECIDED.* can lose commits: .*{setting}.* RPO 0 of [\d,]+ acknowledged.* prevention .* --max-rpo")

    def assert_refuses(self, url: str, words: str, risk: str, *more: str) -> None:
        """The drill neither runs its command nor writes, until the URL accepts the risk."""
        self.assertRegex(self.drill(3, url, "touch failed-over", *more), f"{words}.* accept={risk} to the URL")
        self.assertFalse(Path("failed-over").exists() or Path("runs/latest/left.txt").exists())
        schism(0, "drill", f"{url}{'&' if '?' in url else '?'}accept={risk}", "--plan", "--failover", "true", *more)

    def assert_each_query_may_fail(self, url, port, optional, checks=None):
        """`url` has {} for its host. Both map a word of a query to what is unknown without it."""
        for word, what in {**optional, **(checks or {})}.items():
            with spoiling([word], port) as endpoint:
                own = url.format(endpoint)
                if word not in optional:
                    self.assertRegex(schism(3, "drill", own, "--plan", "--no-discovery"), f"could not run.* accept={what} to the URL at the risk that")
                    own += f"&accept={what}"
                self.assertIn(f"unknown: {what}" if what else "primary", schism(0, "drill", own, "--plan", "--no-discovery"), word)

    def assert_refuses_bad_logins(self, url, wrong_password):
        for bad, words in [
            (url.replace("canary", "canaryx"), wrong_password),
            (url.replace("ca.pem", "stranger.pem"), "verify failed"),
            (re.sub(r"@[\w.]+", "@other.test", url), "(?i)mismatch|verify failed"),
        ]:
            self.assertRegex(self.drill(3, bad, "false"), words)


def main():
    assert ctypes.CDLL(None).unshare(0x20000) == 0, "it has mounts of its own"
    sh("mount --make-rprivate / && touch hosts && mount --bind hosts /etc/hosts")
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {0}.key -out {0}.pem -subj /{1}={0}"
    signed = " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE"
    # Python's default context refuses an authority without this extension.
    signs = " -addext keyUsage=critical,keyCertSign"
    names = ",".join(["DNS:db.test", "DNS:one.db.test", *(f"IP:{ip}" for ip in IP.values())])
    sh(" && ".join([new.format("ca", "CN") + signs, new.format("stranger", "CN") + signs, new.format("app", "O") + signed]))
    sh(new.format("server", "O") + f"{signed} -addext subjectAltName={names} && cat server.key server.pem >both.pem")
    for host in HOSTS:
        sh(f"tar c *.pem *.key | {SSH} {host} 'mkdir -p {TLS}; tar xoC {TLS}; chmod 644 {TLS}/*'")
    try:
        result = unittest.main(argv=["drills", "-k", f"*.test_{sys.argv[1]}"], exit=False).result
        assert result.wasSuccessful() and result.testsRun > 0
    finally:
        wipe()
