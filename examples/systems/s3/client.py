"""Registers as objects of S3."""

import functools
import hashlib
import os
import sys
import threading
from typing import Any

import boto3
import schism
from botocore.config import Config
from botocore.exceptions import (
    ClientError,
    ConnectTimeoutError,
    EndpointConnectionError,
)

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


class ConditionalClient(Client):
    """For a server with conditional writes. One without them may ignore the headers."""

    def create(self, key: str, value: str | int) -> bool:
        return self.put_if(key, value, IfNoneMatch="*")

    def cas(self, key: str, old: str | int, new: str | int) -> bool:
        # The ETag of an unencrypted object in one part is the MD5 of its body, so no read is needed.
        return self.put_if(key, new, IfMatch=f'"{hashlib.md5(str(old).encode(), usedforsecurity=False).hexdigest()}"')

    def put_if(self, key: str, value: str | int, **condition: str) -> bool:
        try:
            self.s3.put_object(Bucket="test", Key=key, Body=str(value).encode(), **condition)
        except ClientError as error:
            code = error.response["Error"].get("Code")
            if code in ("PreconditionFailed", "NoSuchKey"):
                return False
            if code == "ConditionalRequestConflict":  # it lost a race, which says nothing of the value
                raise schism.Fail("refused") from error
            raise
        return True


schism.serve(ConditionalClient if "conditional" in sys.argv[1:] else Client, fails=[EndpointConnectionError, ConnectTimeoutError], clients=100)
