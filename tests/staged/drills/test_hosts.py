"""SSH as people have it, hosts without nftables, HTTPS, secrets in a system file, and consent."""

import json
import os
import re
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import lab
from lab import HOSTS, IP, PASSWORD, on, schism, sh

KEY, HOST_KEY = HOSTS["n1"]["key"], HOSTS["n1"]["host_key"]
PARTITIONS = """name = 'cut'
    system = 'raft'
    inventory = 'hosts.ini:db'
    load = { time = '5s', rate = 200 }
    fault = [{ kind = 'partition', target = 'leader', at = '1s', for = '2s' }, { kind = 'partition', target = 'bridge', at = '2s', for = '2s' }]"""


class Store(BaseHTTPRequestHandler):
    def do_GET(self):
        is_allowed = self.headers["Authorization"] == "Bearer canary-token"
        self.respond(401 if not is_allowed else 200 if self.path in self.server.data else 404, self.server.data.get(self.path, b""))

    def do_PUT(self):
        self.server.data[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200, b"")

    def do_DELETE(self):
        self.respond(200, self.server.data.pop(self.path, b""))

    def respond(self, status, body):
        self.wfile.write(b"HTTP/1.0 %d .\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))


def reach(code, host, known=f"10.77.* {HOST_KEY}", config=""):
    """`heal` logs in. A configuration of its own keeps ssh from the user's."""
    Path(".ssh").mkdir(exist_ok=True)
    Path(".ssh/known_hosts").write_text(known + "\n")
    Path("config").write_text(config and f"{config}\nHost *\nUserKnownHostsFile {Path.cwd()}/.ssh/known_hosts\n")
    Path("hosts.toml").write_text(f"[[host]]\nname = 'h'\n{host}\n")
    return schism(code, "heal", "--inventory", "hosts.toml", HOME=os.getcwd(), SCHISM_SSH_CONFIG="config")


def sshd(port):
    """Another server on n2, for the user guest alone. Returns a function that counts words in its log."""
    on("n2", f"""{{ cat /etc/passwd; echo 'guest:*:5000:5000::/tmp:/bin/sh'; }} >/run/passwd{port}
        unshare --mount sh -ec 'mount --bind /run/passwd{port} /etc/passwd
            /usr/sbin/sshd -f /run/sshd/config -p {port} -o AllowUsers=guest -o LogLevel=VERBOSE -E /run/log{port}'""")
    lab.until(lambda: on("n2", f"grep listening /run/log{port}"))
    return lambda words: on("n2", f"cat /run/log{port}").count(words)


def doctor(hosts, config, before=""):
    """Whether it reaches each host."""
    Path(".ssh").mkdir(exist_ok=True)
    Path(".ssh/known_hosts").write_text(f"* {HOST_KEY}\n")
    Path("config").write_text(config + "\n")
    Path("hosts.toml").write_text("".join(f"[[host]]\nname = 'h{n}'\naddress = '{IP['n2']}'\n{host}\n" for n, host in enumerate(hosts)))
    said = sh(f'HOME=$PWD SCHISM_SSH_CONFIG=config {before} "$SCHISM" doctor --inventory hosts.toml --format json || true')
    return [found["status"] != "fail" for found in json.loads(said)["findings"] if found["id"].endswith("-reach")]


class Hosts(lab.Case):
    def test_what_is_left_out_comes_from_ssh(self):
        count, key, config = sshd(2224), f"key = '{KEY}'", "User guest\nPort 2224"
        self.assertEqual(doctor([key, f"{key}\nknown-hosts = 'pinned'\nhost-key = '{HOST_KEY}'"], config), [True, True])
        self.assertEqual(doctor([""], f"{config}\nIdentityFile {KEY}\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null"), [True])
        sh("ssh-keygen -qt ed25519 -N '' -f first")
        self.assertEqual(doctor(["agent = true"], config, f"""ssh-agent sh -c 'ssh-add -q first {KEY}; "$@"' -"""), [True])
        self.assertEqual((count("Accepted publickey for guest"), count("root")), (4, 0))
        # What is written stands, and root remains for a host that does not know the configured user.
        self.assertEqual(doctor([f"{key}\nuser = 'root'", f"{key}\nport = 22"], config), [False, True])
        self.assertEqual(count("Accepted publickey for guest"), 4)

    def test_a_refused_login_is_not_repeated(self):
        count, key, openssh = sshd(2225), f"key = '{KEY}'\nknown-hosts = 'off'", "HostKeyAlias other"
        direct = [f"{key}\nport = 2225"] * 3
        behind = [f"{key}\nport = {port}\njump = '{IP['n2']}:2225'" for port in (22, 23, 24)]
        for attempts, (hosts, config) in enumerate([(direct, ""), (direct, openssh), (behind, ""), (behind, openssh)], 1):
            self.assertEqual(doctor(hosts, config), [False] * 3)
            self.assertEqual(count("Connection from"), attempts)

    def test_patterns_and_revoked_keys(self):
        host = f"address = '{IP['n1']}'\nkey = '{KEY}'"
        reach(0, host)
        self.assertIn("is revoked", reach(3, host, f"{IP['n1']} {HOST_KEY}\n@revoked * {HOST_KEY}"))

    def test_chains_of_jump_hosts(self):
        on("n3", f"echo 'table inet only {{ chain c {{ type filter hook input priority 0; ip saddr != {IP['n2']} tcp dport 2222 drop; }}; }}' | nft -f -\n"
                 "/usr/sbin/sshd -f /run/sshd/config -p 2222")
        config = "".join(f"Host {name}\nHostName {ip}\nUser root\nIdentityFile {KEY}\n" for name, ip in IP.items())
        known = f"* {HOST_KEY}"
        reach(0, "address = 'n3'", known, config + "Port 2222\nProxyJump n1,n2")
        reach(0, f"address = '{IP['n3']}'\nport = 2222\nkey = '{KEY}'\njump = '{IP['n1']},{IP['n2']}'\nknown-hosts = 'pinned'\nhost-key = '{HOST_KEY}'")
        self.assertIn("Host key verification failed", reach(3, "address = 'n1'", "", config))

    def test_certificates_of_users_and_hosts(self):
        sh("for key in authority me; do ssh-keygen -qt ed25519 -N '' -f $key; done; ssh-keygen -s authority -I me -n root me.pub")
        sh(f"echo '{HOST_KEY}' >host.pub; ssh-keygen -s authority -I h -h -n {IP['n1']} host.pub")
        sh(f"tar c authority.pub host-cert.pub | {lab.SSH} n1 tar xoC /run")
        on("n1", "/usr/sbin/sshd -f /run/sshd/config -p 2223 -o TrustedUserCAKeys=/run/authority.pub -c /run/host-cert.pub")
        reach(0, f"address = '{IP['n1']}'\nport = 2223\nkey = 'me'", "@cert-authority * " + Path("authority.pub").read_text(), "#")

    def test_partitions_by_iptables_on_hosts_of_ansible(self):
        for host in HOSTS:
            on(host, """mkdir /run/sbin /run/real; mount --rbind /usr/sbin /run/real; ln -s /run/real/* /run/sbin; rm /run/sbin/nft
                for tool in iptables ip6tables; do for end in '' -save -restore; do ln -sf xtables-nft-multi /run/sbin/$tool$end; done; done
                mount --bind /run/sbin /usr/sbin""")
            self.addCleanup(on, host, "umount /usr/sbin")
        Path("hosts.ini").write_text("[db]\nn[1:3]\n[db:vars]\nansible_user=root\nansible_become_password=canary\n[web]\nnowhere\n")
        Path("cut.toml").write_text(PARTITIONS)
        said = schism(0, "run", "cut.toml", HOME=os.getcwd(), SCHISM_SSH_CONFIG=f"{lab.INVENTORY.parent}/ssh_config")
        self.assertIn("5 of 5 proven", said)
        self.assertEqual([host for host in HOSTS if "schism" in on(host, "iptables-save; ip6tables-save")], [])

    def test_the_agent_and_the_shell_keep_one_contract_for_partitions(self):
        def links():
            tries = f"for to in {' '.join(IP.values())}; do timeout 1 bash -c '</dev/tcp/$0/22' $to && echo y || echo n; done"
            return ["".join(on(host, tries).split()) for host in HOSTS]

        # Only a fault that waits for a log line needs the agent here.
        for more, has_sets in [("", True), (", { kind = 'pause', target = 'that-node', when.log = 'never', for = '1s' }", False)]:
            Path("cut.toml").write_text(f"""name = 'cut'
                system = 'raft'
                inventory = '{lab.INVENTORY}'
                load = {{ time = '22s', rate = 20 }}
                fault = [{{ kind = 'partition', target = ['n1'], at = '1s', for = '20s' }}{more}]""")
            with subprocess.Popen([os.environ["SCHISM"], "run", "cut.toml"]) as run:
                lab.until(lambda: run.poll() is not None or all(re.search("saddr.*counter.*drop", on(host, "nft list ruleset")) for host in HOSTS))
                run.kill()
            self.assertEqual("@dropped" in on("n1", "nft list ruleset"), has_sets)
            self.assertEqual(links(), ["ynn", "nyy", "nyy"])
            # The lease ends it.
            lab.until(lambda: links() == ["yyy"] * 3)
            schism(0, "heal", "--inventory", str(lab.INVENTORY))

    def attach(self, more, faults=""):
        more += "\nprocess.program = '/none'" if faults else ""
        hosts = lab.INVENTORY.read_text().replace("[[host]]", f"[[host]]\nvars = {{ service_name = 'db.test', db_password = '{PASSWORD}' }}")
        Path("own.toml").write_text(f"""name = 'own'
            port = 8443
            {more}
            [client.http]
            base = 'https://{{address}}:{{port}}'
            tls = {{ ca = 'ca.pem', cert = 'app.pem', key = 'app.key' }}
            headers.Authorization = 'Bearer canary-token'
            read = {{ path = '/{{key}}', value = '|int', absent.status = 404 }}
            write = {{ method = 'PUT', path = '/{{key}}', body = '{{value}}' }}
            delete = {{ method = 'DELETE', path = '/{{key}}' }}
            {hosts}""")
        time = "10m" if faults else "6s"
        Path("t.toml").write_text(f"name = 't'\nsystem = 'own.toml'\nfault = [{faults}]\nload = {{ workload = 'register', clients = 2, timeout = '3s', time = '{time}' }}")

    def test_https_secrets_and_names_of_options(self):
        server = ThreadingHTTPServer(("127.0.0.1", 8443), Store)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="ca.pem")
        context.load_cert_chain("both.pem")
        context.verify_mode = ssl.CERT_REQUIRED
        server.socket, server.data = context.wrap_socket(server.socket, server_side=True), {}
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        Path("hosts").write_text("127.0.0.1 db.test\n")
        self.attach("""options = { 'min.insync' = 2, path = '/data', 'x;touch /tmp/ran;y' = 1 }
            logs = ['/tmp/log']
            steps.prepare = 'sleep 1; echo "$MIN_INSYNC $OPTION_PATH $DB_PASSWORD" >/tmp/log'""")
        schism(0, "run", "t.toml", "--yes")
        self.assertEqual(on("n1", "test ! -e /tmp/ran; cat /tmp/log"), f"2 /data {PASSWORD}\n")
        self.assertEqual((Path("runs/latest/nodes/n1/log").read_text(), server.data), ("2 /data ***\n", {}))
        self.assertIn("set SCHISM_SECRET_OWN_", schism(3, "run", "runs/latest/plan.toml", "--yes"))
        self.attach("guard = 'sleep 25'")
        self.assertIn("your guard", schism(3, "run", "t.toml", "--yes"))

    def test_consent_is_exact(self):
        kill = "{ kind = 'kill', target = ['n2'], at = '1s', for = '2s', every = '5s' }"
        self.attach("allow = ['kill', 'pause']\nsteps.start = 'restart-it'", kill)
        self.assertRegex(schism(0, "run", "t.toml", "--plan"), "n2: its process is killed.* 120 times .*restart-it")
        for code, target, at in [(64, "['n1']", "7s"), (64, "'random'", "7s"), (0, "['n2']", "7s"), (0, "['n1']", "8s")]:
            self.attach("allow = ['kill', 'pause']", f"{kill}, {{ kind = 'pause', target = {target}, at = '{at}', for = '1s' }}")
            self.assertEqual("may hit 2 of 3 nodes" in schism(code, "run", "t.toml", "--plan"), code == 64)


lab.main()
