"""A client for kvd.py."""
import json
import socket

import schism


class Client:
    def __init__(self, node, run):
        self.link = socket.create_connection((node.address, node.port), 1)
        self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.answers = self.link.makefile()

    def ask(self, f, **request):
        self.link.sendall(json.dumps({"f": f, **request}).encode() + b"\n")
        answer = self.answers.readline()
        if not answer:
            raise ConnectionError("connection lost")
        schism.attach(answer)
        answer = json.loads(answer)
        if "leader" in answer:
            raise schism.NotLeader()
        return answer["value"]

    def read(self, key):
        return self.ask("read", key=key)

    def write(self, key, value):
        self.ask("write", key=key, value=value)

    def cas(self, key, old, new):
        return self.ask("cas", key=key, old=old, new=new)

    def close(self):
        self.link.close()


schism.serve(Client)
