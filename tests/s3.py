"""S3 for tests: moto behind a proxy that injects faults, and a metadata service. All of it is on loopback."""

from __future__ import annotations

import contextlib
import http.client
import itertools
import json
import os
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Self

import pytest


@dataclass
class Request:
    """A request as it arrived. The names of the headers are in lower case."""

    method: str
    path: str
    headers: dict[str, str]
    body: bytes = field(repr=False)

    @property
    def key_id(self) -> str:
        """The access key that signed it."""
        return self.headers.get("authorization", "").partition("Credential=")[2].partition("/")[0]


@dataclass
class Response:
    """An answer, and how it is delivered."""

    status: int
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    seconds: float = 0
    """The body trickles out over this time."""
    cut_after: int | None = None
    """The connection breaks after this many bytes of the body."""


def s3_error(status: int, code: str, message: str = "") -> Response:
    """An error in the format of S3."""
    return Response(status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode())


class _Handler(BaseHTTPRequestHandler):
    server: Server

    def _handle(self) -> None:
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = self.rfile.read(int(headers.get("content-length", 0)))
        request = Request(self.command, self.path, headers, body)
        self.server.requests.append(request)
        response = self.server.answer(request)
        self.send_response_only(response.status)
        for name, value in ({"content-length": str(len(response.body))} | response.headers).items():
            self.send_header(name, value)
        self.end_headers()
        rest = b"" if self.command == "HEAD" else response.body[: response.cut_after]
        steps = max(1, min(len(rest), int(response.seconds * 20)))
        for step in range(steps):
            time.sleep(response.seconds / steps)
            self.wfile.write(rest[len(rest) * step // steps : len(rest) * (step + 1) // steps])

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = _handle  # noqa: N815 - the names of http.server

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            super().handle()


class Server(ThreadingHTTPServer):
    """An HTTP server that records its requests. It serves within a ``with`` block."""

    request_queue_size = 64

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.endpoint = f"{'http' if tls is None else 'https'}://127.0.0.1:{self.server_port}"
        self.requests: list[Request] = []

    def answer(self, request: Request) -> Response:
        raise NotImplementedError

    def __enter__(self) -> Self:
        self._thread = threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self._thread.join()
        self.server_close()


class MetadataService(Server):
    """The instance metadata service of a machine without a role, or with one whose access key is ``key_id``."""

    key_id: str | None = None

    def answer(self, request: Request) -> Response:
        if request.path.endswith("/api/token"):
            return Response(200, b"token")
        if self.key_id is None:
            return Response(404)
        if request.path.endswith("/security-credentials/"):
            return Response(200, b"role")
        keys = {"AccessKeyId": self.key_id, "SecretAccessKey": "secret", "Token": "token"}
        return Response(200, json.dumps(keys | {"Expiration": "2100-01-01T00:00:00Z"}).encode())


def isolate_from_aws(patch: pytest.MonkeyPatch, metadata: MetadataService) -> None:
    """Replaces the AWS configuration with dummy keys, no profiles, and endpoints on loopback."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        patch.delenv(name)
    for name, value in {
        "AWS_METADATA_ENDPOINT": metadata.endpoint,
        "AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.endpoint,
        # It answers 404, so a URL without an endpoint holds no backup.
        "AWS_ENDPOINT_URL": metadata.endpoint,
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_ACCESS_KEY_ID": "key",
        "AWS_SECRET_ACCESS_KEY": "secret",
    }.items():
        patch.setenv(name, value)


@contextlib.contextmanager
def moto_server() -> Iterator[int]:
    """Runs an S3 server in this process, and gives its port."""
    from moto.server import ThreadedMotoServer

    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    try:
        yield server.get_host_and_port()[1]
    finally:
        server.stop()


class S3(Server):
    """A new bucket of moto, and the proxy through which ``url()`` reaches it."""

    _numbers = itertools.count()

    def __init__(self, moto: int, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(tls)
        self._moto = moto
        self.bucket = f"bucket-{next(self._numbers)}"
        self.fault: Callable[[Request], Response | None] = lambda _: None
        """Sees each request first. It may change the request, or answer in place of the store."""
        assert self.forward(Request("PUT", f"/{self.bucket}", {}, b"")).status == 200

    def url(self, prefix: str = "backup") -> str:
        """The URL of a backup in the bucket."""
        return f"s3://{self.bucket}/{prefix}?endpoint={self.endpoint}"

    @cached_property
    def client(self) -> Any:
        """A boto3 client that bypasses the proxy."""
        import boto3

        session = boto3.Session("key", "secret", region_name="us-east-1")
        return session.client("s3", endpoint_url=f"http://127.0.0.1:{self._moto}")

    def listing(self) -> list[str]:
        """The keys of all objects in the bucket."""
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=self.bucket)
        return [item["Key"] for page in pages for item in page.get("Contents", ())]

    def answer(self, request: Request) -> Response:
        return self.fault(request) or self.forward(request)

    def forward(self, request: Request) -> Response:
        """The store's own answer."""
        # A client that uses this server as its HTTP proxy sends the whole URL.
        path = request.path if request.path.startswith("/") else "/" + request.path.split("/", 3)[3]
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._moto)) as store:
            store.request(request.method, path, request.body, request.headers)
            response = store.getresponse()
            headers = {name.lower(): value for name, value in response.getheaders()}
            headers.pop("transfer-encoding", None)
            return Response(response.status, response.read(), headers)

    def server_close(self) -> None:
        super().server_close()
        if "client" in self.__dict__:
            self.client.close()
