"""MySQL with a replica that takes writes, as it does by default, and with Group Replication."""

import re

import lab
from lab import HOSTS, IP, LOGIN, PASSWORD, SSH, failover, on, schism, until

URL = f"mysql://{LOGIN}@{IP['n1']},{IP['n2']}/app"
PATH = "PATH=$(echo /usr/lib/schism/mysql-*/bin):$PATH; "
SQL = PATH + "mysql --no-defaults -u root -S $(ls /var/lib/*/socket) -N"
USER = f"create database app; create user app identified by '{PASSWORD}'; grant all on app.* to app"


def sql(host, statement):
    return on(host, f"{SQL} <<'END'\n{statement};\nEND").split()


def with_replica():
    lab.wipe()
    options = "--no-defaults --user=root --datadir=/var/lib/db/data --innodb-redo-log-capacity=16M --innodb-buffer-pool-size=32M"
    for host in ("n1", "n2"):
        on(host, PATH + f"""(mysqld {options} --initialize-insecure && exec setsid mysqld {options} --socket=/var/lib/db/socket --mysqlx=OFF \\
            --skip-name-resolve --server-id={host[1]} --gtid-mode=ON --enforce-gtid-consistency) </dev/null >/var/lib/db/log 2>&1 &""")
    until(lambda: sql("n1", "select 1") and sql("n2", "select 1"))
    sql("n1", USER + "; create user copier; grant replication slave on *.* to copier")
    sql("n2", f"change replication source to source_host = '{IP['n1']}', source_user = 'copier', source_auto_position = 1; start replica")
    until(lambda: sql("n2", "show grants for copier")[1] == "REPLICATION")


class MySQL(lab.Case):
    def test_a_writable_replica_is_refused_and_then_loses_nothing_after_the_advice(self):
        crash = failover(
            ("n1", lab.isolate("n1") + "sleep 2; pkill -9 mysqld"),
            ("n2", f"{SQL} -e 'stop replica; reset replica all; set global read_only = 0'"),
        )
        with_replica()
        (way_round,) = re.findall(r"(set global \w+ = ON) on each replica", self.drill(3, URL, "false"))
        self.assertEqual(sql("n2", "select @@gtid_executed"), sql("n1", "select @@gtid_executed"))
        sql("n2", way_round)
        said = self.drill(1, URL, crash, "--keep")
        (table,) = sql("n2", "show tables from app like '%elements'")
        self.assert_counts_the_loss(said, sql("n2", f"select v from app.{table}"))

        with_replica()
        advice = r"install the plugins (\w+) and (\w+)\. To survive a failover, set (\w+ = ON) on the replicas and restart their I/O thread, and set (\w+ = ON) with a (\w+) longer"
        ((of_source, of_replica, on_replica, on_source, timeout),) = re.findall(advice, said)
        sql("n1", f"install plugin {of_source} soname 'semisync_source.so'")
        sql("n2", f"install plugin {of_replica} soname 'semisync_replica.so'; set global {on_replica}; stop replica io_thread; start replica io_thread; {way_round}")
        sql("n1", f"set global {on_source}; set global {timeout} = 3600000")
        until(lambda: sql("n1", "show status like 'Rpl_semi_sync_source_clients'")[1] == "1")
        self.assert_passes(self.drill(0, URL, crash))
        self.assertEqual(sql("n2", "show tables from app"), [])

    def test_a_group_loses_nothing(self):
        for host in HOSTS:
            on(host, lab.shipped_start("mysql", host, replication="group"))
        online = "select count(*) from performance_schema.replication_group_members where member_state = 'ONLINE'"
        until(lambda: sql("n1", online) == ["3"])
        sql("n1", USER.replace("create user", "alter user") + "; grant select on performance_schema.* to app")
        url = f"mysql://{LOGIN}@{IP['n1']}/app"
        self.assertEqual(re.findall(r"(primary|replica) [\d.]+:3306", schism(0, "drill", url, "--plan")), ["primary", "replica", "replica"])
        self.assert_passes(self.drill(0, url, SSH + " n${SCHISM_PRIMARY##*.} pkill -9 mysqld"))
        until(lambda: sql("n2", "show tables from app") == sql("n3", "show tables from app") == [])
        self.assertEqual(sql("n2", online), ["2"])
        self.assertEqual(sql("n2", "select @@gtid_executed"), sql("n3", "select @@gtid_executed"))


lab.main()
