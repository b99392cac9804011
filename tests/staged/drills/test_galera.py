"""Three members of Galera, which all take writes."""

import re
from pathlib import Path

import lab
from lab import HOSTS, LOGIN, PASSWORD, SSH, on, schism, sh, until

URL = f"mysql://{LOGIN}@db.test/app"
CONF = "/var/lib/schism-mariadb/conf"


def sql(host, statement):
    return on(host, f"mysql --defaults-file={CONF} -N <<'END'\n{statement};\nEND").split()


def are_synced(hosts):
    return all(sql(host, "show status like 'wsrep_local_state_comment'")[1] == "Synced" for host in hosts)


def on_all(script):
    """A command that runs it on all hosts at once."""
    for host in HOSTS:
        Path(host).write_text(script(host))
    return "".join(f"{SSH} {host} sh <{host} & " for host in HOSTS) + "wait"


class Galera(lab.Case):
    def setUp(self):
        super().setUp()
        for host in HOSTS:
            on(host, lab.shipped_start("galera", host, flush_log=0))
            until(lambda host=host: are_synced([host]))
        sql("n1", f"create database app; create user app identified by '{PASSWORD}'; grant all on app.* to app")

    def test_a_killed_member_loses_nothing(self):
        plan = schism(0, "drill", URL, "--plan")
        self.assertEqual(len(set(re.findall(r"[\w.]+:3306", plan))), 3, plan)
        self.assert_passes(self.drill(0, URL, SSH + " n${SCHISM_PRIMARY##*.} pkill -9 mysqld"))
        alive = [host for host in HOSTS if on(host, "pgrep mysqld || true")]
        self.assertEqual([sql(host, "show tables from app") for host in alive], [[], []])
        self.assertTrue(are_synced(alive))

    def test_a_crash_of_all_loses_what_mysql_counts_and_nothing_after_the_advice(self):
        # Without the cache of write sets, which Galera does not sync, only InnoDB has the writes.
        crash = on_all(lambda host: "pkill -9 mysqld; sleep 2; rm /var/lib/schism-mariadb/data/galera.cache\n" + lab.shipped_start("galera", host))
        for host in HOSTS:
            sql(host, "set global innodb_flush_log_at_timeout = 600")
        said = self.drill(1, URL, crash, "--keep")
        until(lambda: are_synced(HOSTS))
        (table,) = sql("n1", "show tables from app like '%elements'")
        # The key s0 has the writes that show the recovery.
        self.assert_counts_the_loss(said, sql("n1", f"select v from app.{table} where k not like '%s0'"))
        self.assertRegex(said, "prevention To survive a crash, set innodb_flush_log_at_trx_commit = 1. (?!To survive)")
        schism(0, "clean", MYSQL_PWD=PASSWORD)
        sh("rm -r runs")
        for host in HOSTS:
            sql(host, "set global innodb_flush_log_at_trx_commit = 1, innodb_flush_log_at_timeout = 600")
        self.assert_passes(self.drill(0, URL, crash))
        until(lambda: are_synced(HOSTS))
        self.assertEqual([sql(host, "show tables from app") for host in HOSTS], [[], [], []])


lab.main()
