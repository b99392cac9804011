"""PostgreSQL on n1, a standby on n2, and HAProxy on n3."""

import os
import subprocess
from pathlib import Path

import lab
from lab import CLIENT, IP, LOGIN, PASSWORD, TLS, failover, on, point, schism, sh, until

AS = "cd /var/lib/db; PATH=/usr/lib/postgresql/15/bin:$PATH; as() { setpriv --reuid=postgres --regid=postgres --clear-groups \"$@\"; }\n"
START = "as setsid pg_ctl -D data -l log -w start </dev/null >/dev/null\n"
PROMOTE = ("n2", AS + "as pg_ctl -D data promote")
CRASH = [("n1", lab.isolate("n1") + "sleep 2; pkill -9 postgres"), PROMOTE]
SWITCH = [("n1", AS + "as pg_ctl -D data stop"), PROMOTE]
URL = f"postgresql://{LOGIN}@db.test/app?sslmode=verify-full&{CLIENT}"
TABLES = "select relname from pg_class where relname like 'schism%'"


def sql(host, statement, database="app"):
    return on(host, AS + f"psql -h /tmp -U postgres -qAt -v ON_ERROR_STOP=1 {database} <<'END'\n{statement};\nEND").split()


class PostgreSQL(lab.Case):
    def setUp(self):
        super().setUp()
        on("n1", AS + f"""as initdb -D data -A trust -N --wal-segsize=1 >/dev/null
            install -o postgres -m 600 {TLS}/both.pem data
            printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = '/tmp'" ssl=on ssl_cert_file=\\'both.pem\\' \\
                ssl_key_file=\\'both.pem\\' ssl_ca_file=\\'{TLS}/ca.pem\\' >>data/postgresql.conf
            printf '%s\n' 'local all all trust' 'host replication all samenet trust' \\
                'hostssl all all samenet scram-sha-256 clientcert=verify-ca' >data/pg_hba.conf
            {START}""")
        users = f"create user app password '{PASSWORD}' in role pg_monitor; create user guest password '{PASSWORD}'"
        sql("n1", users + "; create database app owner app", "postgres")
        on("n2", AS + f"as pg_basebackup -h {IP['n1']} -D data -R -N -c fast\n" + START)
        until(lambda: sql("n1", "select state from pg_stat_replication") == ["streaming"])

    def behind_haproxy(self):
        on("n3", f"""echo 'listen db
            bind :5432
            timeout connect 500ms
            default-server check inter 200ms fall 1
            server n1 {IP['n1']}:5432
            server n2 {IP['n2']}:5432 backup' >/var/lib/db/haproxy
            echo 61000 61999 >/proc/sys/net/ipv4/ip_local_port_range
            haproxy -D -n 200 -f /var/lib/db/haproxy </dev/null >/dev/null 2>&1""")
        self.addCleanup(on, "n3", "echo 32768 60999 >/proc/sys/net/ipv4/ip_local_port_range")
        sh(point("n3"))

    def test_an_asynchronous_standby_loses_what_psql_counts(self):
        self.behind_haproxy()
        said = self.drill(1, URL, f"PGPASSWORD='{PASSWORD}'; " + failover(*CRASH), "--keep")
        (table,) = [name for name in sql("n2", TABLES) if name.endswith("elements")]
        self.assert_counts_the_loss(said, sql("n2", f"select v from {table}"))
        self.assertRegex(said, "synchronous_standby_names = '' .*set synchronous_standby_names")
        self.assertIn("RPO", schism(1, "check", "runs/latest"))
        self.assertIn("RPO", schism(0, "show", "latest"))
        schism(1, "ci", "latest")
        schism(0, "pack", "latest", "--out", "packed.tar.gz")
        sh("mkdir made && tar xf packed.tar.gz -C made")
        schism(0, "clean", PGPASSWORD=PASSWORD)
        self.assertEqual(sql("n2", TABLES), [])

    def test_a_synchronous_standby_loses_nothing(self):
        self.behind_haproxy()
        sql("n1", "alter system set synchronous_standby_names = '*'; select pg_reload_conf()")
        variables = {"PGPASSWORD": PASSWORD, "PGSSLROOTCERT": "ca.pem", "PGSSLCERT": "app.pem", "PGSSLKEY": "app.key"}
        self.assert_passes(self.drill(0, "postgresql://app@db.test/app?sslmode=verify-full", failover(*CRASH), **variables))
        self.assertEqual(sql("n2", TABLES), [])

    def test_a_name_moves_away_from_a_primary_that_stays_up(self):
        """Old connections still find every write there."""
        command = f"{failover(PROMOTE)} && {point('n2')}"
        self.assertIn("acknowledged writes were lost", self.drill(1, URL, command, "--no-discovery"))

    def test_a_switchover_by_hand_to_a_discovered_standby(self):
        self.assertIn(f"attached: db.test, {IP['n2']}", schism(0, "drill", URL, "--plan"))
        wait = "timeout 90 sh -c 'until [ -e runs/latest/left.txt ]; do sleep 0.1; done' && sleep 4 && "
        with subprocess.Popen(wait + failover(*SWITCH), shell=True, stdout=subprocess.DEVNULL):
            said = self.drill(0, URL, None)
        self.assertIn("Cause the failover now", said)
        self.assert_passes(said)

    def test_bad_input_leaves_nothing(self):
        self.assertIn("--yes", schism(64, "drill", URL))
        self.assert_refuses_bad_logins(URL, "password authentication failed")
        for url, command, words in [
            (URL.split("&sslcert")[0], "true", "requires a valid client certificate"),
            (URL.replace("//app", "//guest"), "true", "permission denied for schema public"),
            (URL.replace("db.test", IP["n2"]), "true", "in a read-only transaction"),
            (URL, "echo no such cluster >&2; false", "exit status: 1: no such cluster"),
            (URL, "sleep 987", "did not end within 1s"),
            (URL, "true", "no failover or restart was observed"),
        ]:
            self.assertIn(words, self.drill(3, url, command, "--timeout", "1s", "--time", "2s"))
            self.assertEqual(sql("n1", TABLES), [])
        self.assertNotIn("sleep 987", sh("ps -eo args"))
        sh("rm -r runs")
        with subprocess.Popen([os.environ["SCHISM"], "drill", URL, "--yes"], stderr=subprocess.DEVNULL) as run:
            until(Path("runs/latest/left.txt").exists)
            run.kill()
        self.assertNotEqual(sql("n1", TABLES), [])
        schism(0, "clean", SCHISM_PASSWORD=PASSWORD)
        self.assertEqual(sql("n1", TABLES), [])

    def test_other_commands_take_the_url(self):
        self.assertIn("holds 7", schism(0, "probe", URL))
        self.assertIn("serializable", schism(0, "levels", URL, "--yes", "--seeds", "1..1"))
        schism(0, "init", "made", "--from", URL)
        Path("pgpass").write_text(f"other:*:*:*:x\ndb.test:5432:*:app:{PASSWORD}\n")
        schism(0, "probe", "made/system.toml", PGPASSFILE="pgpass")
        self.assertIn("cause the failover", schism(0, "run", "made/trial.toml", "--plan"))
        self.assertEqual(sql("n1", TABLES), [])
        sql("n1", "set role app; create table kv (k text primary key, v bigint)")
        for password in ("{env.PW}", f"'{PASSWORD}'"):
            Path("own.toml").write_text(f"""name = 'own'
                port = 5432
                host = [{{ name = 'standby', via = 'local', address = '{IP["n2"]}' }}, {{ name = 'a', via = 'local', address = 'db.test' }}]
                [client.sql]
                connect = "host={{address}} port={{port}} user=app password={password} sslmode=verify-full {CLIENT.replace("&", " ")}"
                read = 'select v from kv where k = {{key}}'
                write = 'insert into kv values ({{key}}, {{value}}) on conflict (k) do update set v = excluded.v'
                delete = 'delete from kv where k = {{key}}'""")
            self.assertIn("a holds 7", schism(0, "probe", "own.toml", PW=PASSWORD))


lab.main()
