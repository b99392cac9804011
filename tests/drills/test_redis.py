"""Redis with TLS and a user: with replicas, with Sentinel, and as a cluster."""

import hashlib
import os
import subprocess
from pathlib import Path

import lab
from lab import CLIENT, HOSTS, IP, LOGIN, PASSWORD, TLS, failover, on, schism, until

CLI = f"REDISCLI_AUTH=admin redis-cli --tls --cacert {TLS}/ca.pem --cert {TLS}/both.pem --key {TLS}/both.pem"
URL = f"rediss://{LOGIN}@db.test?{CLIENT}"
CRASH = [("n1", lab.isolate("n1") + "sleep 2; pkill -9 redis-server"), ("n2", f"{CLI} replicaof no one")]
SERVER = f"""requirepass admin
    masterauth admin
    repl-diskless-sync-delay 0
    user app on allkeys +@all #{hashlib.sha256(PASSWORD.encode()).hexdigest()}
    user guest on allkeys +@read +info +@transaction nopass
"""


def start(host, settings, port=6379, mode=""):
    on(host, f"""mkdir /var/lib/db/{port}; cd /var/lib/db/{port}; echo 'port 0
        tls-port {port}
        tls-cert-file {TLS}/both.pem
        tls-key-file {TLS}/both.pem
        tls-ca-cert-file {TLS}/ca.pem
        tls-replication yes
        protected-mode no
        daemonize yes
        {settings}' >conf; redis-server ./conf {mode} </dev/null >/dev/null""")
    until(lambda: "PONG" in on(host, f"{CLI} -p {port} ping"))


def keys(host, port=6379):
    return on(host, f"{CLI} -p {port} keys '*'").split()


def elements(host):
    return on(host, f"{CLI} sunion {' '.join(keys(host))}").split()


def with_replicas():
    for host in HOSTS:
        start(host, SERVER + ("" if host == "n1" else f"replicaof {IP['n1']} 6379"))
    until(lambda: on("n1", f"printf 'set x 1\ndel x\nwait 2 1000\n' | {CLI}").split()[-1] == "2")


class Redis(lab.Case):
    def test_a_failover_loses_what_redis_cli_counts(self):
        with_replicas()
        said = self.drill(1, URL, failover(*CRASH), "--keep")
        self.assert_counts_the_loss(said, elements("n2"))
        self.assertIn("wait=2", said)
        schism(0, "clean", REDISCLI_AUTH=PASSWORD)
        self.assertEqual(keys("n2"), [])

    def test_bad_input_and_then_a_planned_failover(self):
        with_replicas()
        self.assert_refuses_bad_logins(URL, "WRONGPASS")
        self.assertIn("NOPERM", self.drill(3, URL.replace("//app", "//guest"), "true"))
        self.assertIn("READONLY", self.drill(3, URL.replace("db.test", IP["n2"]), "true"))
        self.assertIn("did you mean `wait`", self.drill(64, URL + "&wiat=1", "true"))
        with subprocess.Popen([os.environ["SCHISM"], "drill", URL, "--yes"], stderr=subprocess.DEVNULL) as run:
            until(lambda: keys("n1"))
            run.kill()
        schism(0, "clean", SCHISM_PASSWORD=PASSWORD)
        self.assert_passes(self.drill(0, URL, failover(("n1", f"{CLI} failover to {IP['n2']} 6379"))))
        self.assertEqual(keys("n2"), [])

    def test_schism_partitions_the_primary_of_sentinel(self):
        with_replicas()
        for host in HOSTS:
            start(host, f"""sentinel monitor cache {IP['n1']} 6379 2
                sentinel auth-pass cache admin
                sentinel down-after-milliseconds cache 1500
                sentinel failover-timeout cache 2000""", 26379, "--sentinel")
        for host in HOSTS:
            until(lambda host=host: "slaves=2,sentinels=3" in on(host, f"{CLI} -p 26379 info sentinel"))
        url = URL.replace("db.test", "db.test:26379")
        said = self.drill(1, url, None, "--inventory", str(lab.INVENTORY), "--time", "20s", "--keep")
        self.assert_counts_the_loss(said, elements("n2"))

    def test_a_cluster_redirects(self):
        """n1 has all slots, n2 is its replica, and n3 has none."""
        for host in HOSTS:
            start(host, SERVER + "cluster-enabled yes\ntls-cluster yes\ncluster-allow-replica-migration no")
            on(host, f"{CLI} cluster meet {IP['n1']} 6379")
        ids = {host: on(host, f"{CLI} cluster myid").strip() for host in HOSTS}
        on("n1", f"{CLI} cluster addslotsrange 0 16383")
        until(lambda: "OK" in on("n2", f"{CLI} cluster replicate {ids['n1']}"))
        until(lambda: all("state:ok" in on(host, f"{CLI} cluster info") and "slave" in on(host, f"{CLI} cluster nodes") for host in HOSTS))
        until(lambda: "connected" in on("n2", f"{CLI} role"))
        url = URL.replace("db.test", IP["n3"])
        restart = f"cd /var/lib/db/6379; {CLI} shutdown; sleep 0.5; redis-server ./conf </dev/null >/dev/null"
        self.assertIn("no failover or restart was observed", self.drill(3, url, failover(("n3", restart)), "--timeout", "3s", "--time", "2s"))
        self.assert_passes(self.drill(0, url, failover(("n2", f"{CLI} cluster failover"))))
        self.assertEqual(keys("n2"), [])

        # While its slot migrates, a new key is at n3, which only ASK says.
        slot = on("n2", f"{CLI} cluster keyslot tag").strip()
        on("n3", f"{CLI} cluster setslot {slot} importing {ids['n2']}")
        on("n2", f"{CLI} cluster setslot {slot} migrating {ids['n3']}")
        Path("own.toml").write_text(f"""name = 'own'
            port = 6379
            host = [{{ name = 'a', via = 'local', address = 'db.test' }}]
            [client.redis]
            tls = {{ ca = 'ca.pem', cert = 'app.pem', key = 'app.key' }}
            hello = [['AUTH', 'app', '{PASSWORD}']]
            """ + "read = ['GET', '{{tag}}{key}']\nwrite = ['SET', '{{tag}}{key}', '{value}']\ndelete = ['DEL', '{{tag}}{key}']")
        self.assertIn("holds 7", schism(0, "probe", "own.toml"))
        self.assertRegex(on("n3", f"{CLI} info commandstats"), "cmdstat_set:calls=[1-9]")


lab.main()
