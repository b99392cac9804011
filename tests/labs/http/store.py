#!/usr/bin/env python3
"""Transactions, accounts, logs and queues over HTTP. With FORGETS=true it drops every tenth change."""
import itertools
import json
import os
import threading
import time
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

lists: dict[str, list] = defaultdict(list)
queues: dict[str, dict] = defaultdict(dict)
accounts = {pair.split("=")[0]: int(pair.split("=")[1]) for pair in os.environ.get("ACCOUNTS", "").split()}
transactions: dict[int, dict] = {}
numbers, changes, lock = itertools.count(1), itertools.count(1), threading.Lock()


def keeps() -> bool:
    return os.environ["FORGETS"] != "true" or next(changes) % 10 > 0


def step(items: list, ask: dict) -> dict:
    if "add" in ask and keeps():
        items.append(ask["add"])
    return {"items": items[:], "took": 0.1}


def act(f: str, ask: Any) -> Any:
    """None is a conflict."""
    match f:
        case "batch":
            return [step(lists[one["key"]], one) for one in ask]
        case "begin":
            transactions[number := next(numbers)] = {}
            return number
        case "step":
            items = lists[ask["key"]]
            return step(transactions[ask["id"]].setdefault(ask["key"], (len(items), items[:]))[1], ask)
        case "commit":
            touched = transactions.pop(ask).items()
            if any(len(lists[key]) != length for key, (length, _) in touched):
                return None
            lists.update((key, items) for key, (_, items) in touched)
        case "move":
            if accounts[ask[0]] < ask[2]:
                return None
            accounts[ask[0]] -= ask[2]
            accounts[ask[1]] += ask[2] * keeps()
        case "accounts":
            return [{"name": name, "has": balance} for name, balance in accounts.items()]
        case "send":
            return len(step(lists[ask["key"]], ask)["items"]) - 1
        case "poll":
            return [{"at": at, "text": str(value)} for at, value in enumerate(lists[ask[0]])][ask[1]:][:20]
        case "put" if keeps():
            queues[ask[0]][next(numbers)] = [ask[1], 0]
        case "get":
            for receipt, message in queues[ask].items():
                if message[1] <= time.monotonic():
                    is_first, message[1] = not message[1], time.monotonic() + 5
                    # Some first deliveries get lost on the way, so a drain must wait for them.
                    return None if is_first and receipt % 5 == 0 else {"receipt": receipt, "body": message[0]}
        case "ack":
            queues[ask[0]].pop(ask[1], None)
    return {}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        ask = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        with lock:
            result = act(self.path[1:], ask)
        self.send_response(409 if result is None else 200)
        self.end_headers()
        self.wfile.write(json.dumps(result).encode())


ThreadingHTTPServer(("", 7000), Handler).serve_forever()
