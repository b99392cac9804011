"""Does what the key says."""
import json
import time

import schism


class Client:
    def __init__(self, node: schism.Node, run: dict) -> None:
        if node.name != "n1":
            raise schism.NotLeader("n2") if node.name == "follower" else OSError("refused")
        self.acks, self.uses = run["options"]["acks"], 0
        print("connected")

    def read(self, key: str, *_: int) -> object:
        self.uses += 1
        schism.attach("response")
        errors = {"refuse": schism.Fail("full"), "follow": schism.NotLeader("n2"), "error": OSError("reset"), "panic": AssertionError()}
        if key in errors:
            raise errors[key]
        if key == "hang":
            time.sleep(3600)
        return {"option": self.acks, "timeout": schism.timeout() * 1000, "uses": self.uses}.get(key) or json.loads(key)

    cas = create = read

    def close(self) -> None:
        raise OSError("closed already")


schism.serve(Client)
