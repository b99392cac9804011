"""A replica set of three, whose primary is n1."""

import lab
from lab import CLIENT, HOSTS, IP, LOGIN, PASSWORD, TLS, failover, on, schism, until
from pymongo import MongoClient

URL = f"mongodb://{LOGIN}@db.test/app?{CLIENT}"
CRASH = ("n1", lab.isolate("n1") + "sleep 2; pkill -9 mongod")


def start(auth):
    for host in HOSTS:
        on(host, f"""cd /var/lib/db; echo sharedkey >key; chmod 600 key; pkill -9 mongod && sleep 1 || true
            setsid /usr/lib/schism/mongodb-*/bin/mongod --replSet orders --bind_ip_all --dbpath . --nounixsocket {auth} \\
                --wiredTigerCacheSizeGB 0.25 --tlsMode requireTLS --tlsCertificateKeyFile {TLS}/both.pem --tlsCAFile {TLS}/ca.pem </dev/null >log 2>&1 &""")


class MongoDB(lab.Case):
    def connect(self, hosts, **options):
        return self.enterContext(MongoClient(hosts, tls=True, tlsCAFile="ca.pem", tlsCertificateKeyFile="both.pem", **options))

    def setUp(self):
        super().setUp()
        start("")
        first = self.connect(IP["n1"], directConnection=True)
        members = [{"_id": at, "host": ip, "priority": 1 if at else 5} for at, ip in enumerate(IP.values())]
        until(lambda: first.admin.command("replSetInitiate", {"_id": "orders", "members": members, "settings": {"electionTimeoutMillis": 3000}}))
        until(lambda: first.admin.command("hello")["isWritablePrimary"])
        for user, role in [("app", "readWrite"), ("guest", "read")]:
            first.app.command("createUser", user, pwd=PASSWORD, roles=[role, {"role": "clusterMonitor", "db": "admin"}], writeConcern={"w": 3, "j": True})
        start("--keyFile key")
        until(lambda: first.admin.command("hello")["isWritablePrimary"])
        self.database = self.connect(list(IP.values()), username="app", password=PASSWORD, authSource="app").app

    def test_w_1_loses_what_the_driver_counts(self):
        said = self.drill(1, URL + "&w=1", failover(CRASH), "--keep")
        (name,) = [name for name in self.database.list_collection_names() if name.endswith("sets")]
        self.assert_counts_the_loss(said, self.database[name].distinct("v"))
        self.assertIn("w=majority", said)
        schism(0, "clean", SCHISM_PASSWORD=PASSWORD)
        self.assertEqual(self.database.list_collection_names(), [])

    def test_bad_input_and_then_a_majority(self):
        self.assert_refuses_bad_logins(URL, "Authentication failed")
        self.assertIn("not authorized", self.drill(3, URL.replace("//app", "//guest"), "true"))
        self.assertIn("replicaSet=other", self.drill(3, URL + "&replicaSet=other", "true"))
        self.assertIn("no server takes writes", self.drill(3, URL.replace("db.test", IP["n2"]), "true", "--no-discovery"))
        schism(0, "probe", URL)
        self.assert_passes(self.drill(0, URL + "&w=majority", failover(CRASH)))
        self.assertEqual(self.database.list_collection_names(), [])


lab.main()
