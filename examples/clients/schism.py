"""Clients for schism in Python: one file, no dependencies. Write a class and call serve():

    class Client:
        def __init__(self, node, run):      # connect to one node: node.name, node.address, node.port
            ...
        def read(self, key):                # the value, or None
        def write(self, key, value):
        def cas(self, key, old, new):       # True if the key held `old` and now holds `new`, else False

    schism.serve(Client)

Every operation of a workload is a method; `schism list workloads` names them, with `-` in place of `_`.
What a client does not have is never asked for. With `delete(key)` a run removes its keys in the end.
`final_read(key)` and the like return what the node itself holds, if `read` also asks others.
With `leads()`, a read that is meant for the leader is refused at any other node.

An exception says what became of an operation. An error of __init__ and Fail mean that it did not happen
and never will. NotLeader means the same, because another node leads. After any other exception nobody
knows whether it happened: if in doubt, let it pass. Never try an operation twice.
"""
import json
import os
import queue
import sys
import threading

OPERATIONS = (
    "read write cas create add remove read-set increment decrement enqueue dequeue drain send poll publish watch "
    "generate txn scan insert acquire release guarded-write guarded-read transfer delete describe prepare finish"
).split()


class Fail(Exception):
    """The operation certainly did not happen, and never will."""


class NotLeader(Fail):
    """The same, because this node does not lead; with the name of the one that does, if known."""


class Node:
    """A node: name, address, port, vars."""

    def __init__(self, fields):
        self.__dict__.update(fields)


def tls_context(run: dict) -> object:
    """An ssl.SSLContext for a cluster that is attached by URL, or None without TLS."""
    tls = run.get("access", {}).get("tls", {"mode": "disable"})
    if tls["mode"] != "disable" and "context" not in tls:
        import ssl  # it takes long to load

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = tls["mode"] == "verify-full"
        if not tls["mode"].startswith("verify"):
            context.verify_mode = ssl.CERT_NONE
        elif "ca" in tls:
            context.load_verify_locations(tls["ca"])
        else:
            context.load_default_certs()
        if "cert" in tls:
            context.load_cert_chain(tls["cert"], tls.get("key"))
        tls["context"] = context
    return tls.get("context")


def serve(client, fails=(), not_leader=(), clients=5):
    """Answers until standard input ends. The exceptions in `fails` mean the same as Fail, and those in
    `not_leader` the same as NotLeader. A process serves so many clients at once, each in a thread."""
    out, sys.stdout = sys.stdout, sys.stderr  # print() writes to the log
    run = json.loads(sys.stdin.readline())
    nodes = {fields["name"]: Node(fields) for fields in run["nodes"]}
    lock, orders = threading.Lock(), {}

    def say(answer):
        with lock:
            out.write(json.dumps(answer) + "\n")
            out.flush()

    def drain(link, key):
        taken = []
        try:
            for element in iter(lambda: link.dequeue(key), None):
                taken.append(element)
        except Exception as error:
            if taken:  # it had an effect, so it must not count as failed
                raise RuntimeError("drained %d elements, then: %r" % (len(taken), error)) from error
            raise
        return taken

    def act(links, ask):
        f, name, key, value = ask["f"], ask["node"], ask["key"], ask["value"]
        if name not in links:
            try:
                links[name] = client(nodes.get(name), run)
            except Exception as error:
                raise Fail("could not connect: %s" % error) from error
        arguments = [] if key is None else [key]
        if f in ("cas", "insert"):
            arguments += value
        elif value is not None:
            arguments.append(value)
        if f == "drain" and not hasattr(client, "drain"):
            return drain(links[name], key)
        method = f.replace("-", "_")
        if ask.get("final") and hasattr(client, "final_" + method):
            method = "final_" + method
        must_lead = ask.get("must_lead") and hasattr(client, "leads")
        if must_lead and not links[name].leads():
            raise NotLeader()
        result = getattr(links[name], method)(*arguments)
        if must_lead and not links[name].leads():  # it was demoted meanwhile
            raise NotLeader()
        if f in ("cas", "create"):
            if result is False:
                raise Fail("mismatch")
            if result is not True:
                sys.stderr.write("%s() must return True or False, not %r\n" % (f, result))
                sys.stderr.flush()
                os._exit(1)
        return result

    def work(asks):
        links = {}  # a connection to each node
        for ask in iter(asks.get, None):
            answer = {"id": ask["id"]}
            try:
                answer.update(type="ok", value=act(links, ask))
            except (NotLeader, *not_leader) as error:
                named = isinstance(error, NotLeader) and error.args
                answer.update(type="fail", error="not the leader", leader=error.args[0] if named else None)
                if ask["f"] == "prepare":
                    answer = {"id": ask["id"], "type": "fail", "error": str(error.__cause__ or error)}
                if "access" in run:  # behind a proxy or a DNS name, a new connection may lead to the new primary
                    close(links.pop(ask["node"], None))
            except (Fail, *fails) as error:
                answer.update(type="fail", error=str(error) or type(error).__name__)
            except Exception as error:
                answer.update(type="info", error="%s: %s" % (type(error).__name__, error))
                close(links.pop(ask["node"], None))  # who knows in which state it is
            say(answer)
        for link in links.values():
            close(link)

    def close(link):
        try:
            getattr(link, "close", lambda: None)()
        except Exception as error:
            print("a connection could not be closed:", error)

    speaks = [f for f in OPERATIONS if hasattr(client, f.replace("-", "_"))]
    if "dequeue" in speaks and "drain" not in speaks:
        speaks.append("drain")
    local = [f for f in speaks if hasattr(client, "final_" + f.replace("-", "_"))]
    say({"type": "ready", "protocol": 1, "speaks": speaks, "local": local, "clients": clients})
    for line in sys.stdin:
        ask = json.loads(line)
        if ask["type"] == "close":
            orders.pop(ask["client"], queue.SimpleQueue()).put(None)
        elif ask["type"] == "invoke":
            if ask["client"] not in orders:
                orders[ask["client"]] = queue.SimpleQueue()
                threading.Thread(target=work, args=(orders[ask["client"]],), daemon=True).start()
            orders[ask["client"]].put(ask)
