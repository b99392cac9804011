"""Registers as objects of S3."""

import functools
import os
import threading
from typing import Any

import boto3
import schism
from botocore.config import Config
from botocore.exceptions import ConnectTimeoutError, EndpointConnectionError

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
ONCE = Config(retries={"total_max_attempts": 1}, connect_timeout=2, read_timeout=20, max_pool_connections=100, proxies={})
LOCK = threading.Lock()


@functools.cache
def connect(url: str) -> Any:
    """With the dummy login of the system files."""
    return boto3.client("s3", "us-east-1", endpoint_url=url, aws_access_key_id="GK" + "0" * 24, aws_secret_access_key="0" * 64, config=ONCE)


class Client:
    def __init__(self, node: Any, run: dict) -> None:
        with LOCK:
            self.s3 = connect(f"http://{node.address}:{node.port}")

    def prepare(self) -> None:
        self.s3.create_bucket(Bucket="test")

    def read(self, key: str) -> str | int | None:
        try:
            text = self.s3.get_object(Bucket="test", Key=key)["Body"].read().decode()
        except self.s3.exceptions.NoSuchKey:
            return None
        return int(text) if len(text) < 20 else text

    def write(self, key: str, value: str | int) -> None:
        self.s3.put_object(Bucket="test", Key=key, Body=str(value).encode())

    def delete(self, key: str) -> None:
        self.s3.delete_object(Bucket="test", Key=key)


schism.serve(Client, fails=[EndpointConnectionError, ConnectTimeoutError], clients=100)
