import pq
import psycopg2.errors

import schism


class Client:
    def __init__(self, node: schism.Node, run: dict) -> None:
        self.queue = pq.PQ(psycopg2.connect(host=node.address, user="postgres", connect_timeout=2))["jobs"]

    def add(self, key: str, value: int) -> None:
        self.queue.put({"key": key, "value": value})

    def read_set(self, key: str) -> list:
        with self.queue as cursor:
            cursor.execute("select value from done where key = %s", [key])
            return [row[0] for row in cursor]


schism.serve(Client, not_leader=[psycopg2.errors.ReadOnlySqlTransaction])
