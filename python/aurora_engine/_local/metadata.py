"""Stands in for etcd on one machine: keys with revisions and leases, behind the part of etcd's JSON API that we use.

Keys without a lease are kept in one file, which is synced before a change is answered. The compare-and-swap is
atomic because one process owns the directory, and one lock covers each request.
"""

from __future__ import annotations

import base64
import itertools
import json
import os
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, NamedTuple

Json = dict[str, Any]
_REQUEST_BYTES_MAX = 16 << 20
_IDLE_S = 30


class _Entry(NamedTuple):
    value: str
    revision: int
    lease: int


class Store:
    """The keys. Keys and values stay in Base64, as they are on the wire."""

    def __init__(self, file: Path) -> None:
        self._file, self._lock = file, threading.Lock()
        kept = json.loads(file.read_text(encoding="utf-8")) if file.exists() else {}
        self._entries = {key: _Entry(value, revision, 0) for key, (value, revision) in kept.items()}
        self._revision = max((entry.revision for entry in self._entries.values()), default=0)
        self._lease_ids = itertools.count(1)
        self._leases: dict[int, tuple[int, float]] = {}
        """The seconds of each lease, and when it ends."""

    def call(self, method: str, request: Json) -> Json:
        """Handles one request. An unknown method or a malformed request raises ``LookupError`` or ``ValueError``."""
        handlers = {
            "kv/range": self._range,
            "kv/txn": self._swap,
            "lease/grant": self._grant,
            "lease/keepalive": self._keep_alive,
            "lease/revoke": self._revoke,
        }
        with self._lock:
            now = time.monotonic()
            self._leases = {number: lease for number, lease in self._leases.items() if lease[1] > now}
            self._entries = {key: it for key, it in self._entries.items() if not it.lease or it.lease in self._leases}
            return handlers[method](request)

    def _range(self, request: Json) -> Json:
        first = base64.b64decode(request["key"])
        end = base64.b64decode(request["range_end"]) if "range_end" in request else first + b"\0"
        found = ((key, it) for key, it in self._entries.items() if first <= base64.b64decode(key) < end)
        return {"kvs": [{"key": key, "value": it.value, "mod_revision": str(it.revision)} for key, it in found]}

    def _swap(self, request: Json) -> Json:
        (compare,), (success,) = request["compare"], request["success"]
        known = self._entries.get(compare["key"])
        if int(compare["mod_revision"]) != (known.revision if known else 0):
            return {}
        self._revision += 1
        if "request_delete_range" in success:
            key, entry = success["request_delete_range"]["key"], known
            entries = {other: it for other, it in self._entries.items() if other != key}
        else:
            put = success["request_put"]
            entry = _Entry(put["value"], self._revision, int(put["lease"]))
            entries = {**self._entries, put["key"]: entry}
        if entry is not None and not entry.lease:
            self._write(entries)
        self._entries = entries
        return {"succeeded": True, "header": {"revision": str(self._revision)}}

    def _write(self, entries: dict[str, _Entry]) -> None:
        temporary = self._file.with_suffix(".tmp")
        with temporary.open("w", encoding="utf-8") as file:
            json.dump({key: (it.value, it.revision) for key, it in entries.items() if not it.lease}, file)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(self._file)
        directory = os.open(self._file.parent, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)

    def _grant(self, request: Json) -> Json:
        number, seconds = next(self._lease_ids), int(request["TTL"])
        self._leases[number] = seconds, time.monotonic() + seconds
        return {"ID": str(number)}

    def _keep_alive(self, request: Json) -> Json:
        number = int(request["ID"])
        if number not in self._leases:
            return {"result": {}}
        seconds, _ = self._leases[number]
        self._leases[number] = seconds, time.monotonic() + seconds
        return {"result": {"TTL": str(seconds)}}

    def _revoke(self, request: Json) -> Json:
        self._leases.pop(int(request["ID"]), None)
        return {}


class _Server(ThreadingHTTPServer):
    store: Store
    request_queue_size = 64

    def handle_error(self, *_args: object) -> None:
        """A peer without the cluster's certificate, or one that was killed, needs no traceback."""


class _Handler(BaseHTTPRequestHandler):
    server: _Server
    protocol_version = "HTTP/1.1"
    timeout = _IDLE_S
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        try:
            size = int(self.headers.get("Content-Length", ""))
            request = json.loads(self.rfile.read(size) if 0 <= size <= _REQUEST_BYTES_MAX else "")
            status, answer = HTTPStatus.OK, self.server.store.call(self.path.removeprefix("/v3/"), request)
        except (LookupError, ValueError, TypeError, OSError) as error:
            status, answer, self.close_connection = HTTPStatus.BAD_REQUEST, {"error": repr(error)}, True
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_args: object) -> None:
        """Requests are not logged."""


@contextmanager
def serving(store: Store, tls: Path) -> Iterator[int]:
    """Serves a store to the members of a cluster on a free loopback port, which it yields."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tls / "member.pem", tls / "member.key")
    context.load_verify_locations(tls / "ca.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    with _Server(("127.0.0.1", 0), _Handler) as server:
        server.store = store
        # The handshake happens in the connection's thread, so that a silent peer delays nobody.
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.1,), name="aurora-metadata", daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
