"""A stream as a set: AMQP's confirms have no offset, which the workload `log` needs."""

import uuid
from typing import Any

import pika
import schism


class Client:
    def __init__(self, node: Any, run: dict) -> None:
        self.link = pika.BlockingConnection(pika.ConnectionParameters(node.address, node.port, heartbeat=0, socket_timeout=2))
        self.channel = self.link.channel()
        self.channel.confirm_delivery()
        self.known: set[str] = set()

    def add(self, key: str, value: int | str) -> None:
        if key not in self.known:
            self.channel.queue_declare(key, durable=True, arguments={"x-queue-type": "stream"})
            self.known.add(key)
        self.channel.basic_publish("", key, str(value).encode(), mandatory=True)

    def read_set(self, key: str) -> list[int]:
        """Reads up to a marker of its own, since a consumer cannot see the end."""
        marker = f"end-{uuid.uuid4()}"
        found: set[int] = set()
        self.add(key, marker)
        with self.link.channel() as reader:
            reader.basic_qos(prefetch_count=60000)
            for _, _, body in reader.consume(key, arguments={"x-stream-offset": "first"}, inactivity_timeout=5):
                if body is None:
                    raise TimeoutError("no marker")
                if body.decode() == marker:
                    return sorted(found)
                if body.isdigit():
                    found.add(int(body))
        raise ConnectionError("the consumer was cancelled")

    def close(self) -> None:
        self.link.close()


schism.serve(Client, clients=30)
