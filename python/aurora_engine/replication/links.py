"""How a replica reaches its source: through the process that has a directory open, or through a server."""

from __future__ import annotations

import os
import select
import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import parse_qs, urlsplit

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option, path_of
from aurora_engine._util.paths import location
from aurora_engine._util.urls import is_loopback
from aurora_engine.exceptions import AlreadyOpen, InvalidOption, MissingExtra, SqlError

_SCHEMES = ("postgresql://", "postgres://")
_TIMEOUT_S = 10
_OWN_AUTHORITIES = "~/.postgresql/root.crt"
_BYTEA, _BINARY = 17, 1
_CONNECTION_FAILURE = "08006"


class LinkError(Exception):
    """The source cannot be reached now."""


class _Transport(Protocol):
    def fetch(self, request: bytes) -> bytes: ...
    def close(self) -> None: ...


def source_of(source: str | os.PathLike[str]) -> str:
    """Checks a source, and returns the text to store."""
    text = path_of("source", source)
    if "://" not in text:
        return str(Path(location(text)).absolute())
    if not text.startswith(_SCHEMES):
        raise invalid_option("source", "a directory or a postgresql:// URL", f"a {text.partition(':')[0]}:// URL")
    parts = urlsplit(text)
    if parts.password is not None or {"password", "sslpassword"} & parse_qs(parts.query).keys():
        message = "the source's URL would store its password in the cluster; put it in ~/.pgpass or PGPASSWORD"
        raise InvalidOption(message, option="source", expected="a URL without a password", got="a password")
    _psycopg()
    return text


class Link:
    """Fetches parts of a source's change log. Any failure is a ``LinkError``, after which the link must be closed."""

    def __init__(self, source: str) -> None:
        with _any_as_link_error():
            self._transport: _Transport = _Server(source) if "://" in source else _engine.AttachedLog(source)

    def fetch(self, request: bytes) -> bytes:
        """Returns the reply to an encoded request."""
        with _any_as_link_error():
            return self._transport.fetch(request)

    def close(self) -> None:
        """Disconnects."""
        self._transport.close()


@contextmanager
def as_link_error() -> Iterator[None]:
    """Raises a ``LinkError`` where one of the engine's own connections to a source fails."""
    try:
        yield
    except SqlError as error:
        if error.sqlstate == _CONNECTION_FAILURE:
            raise LinkError(str(error)) from error
        raise


@contextmanager
def _any_as_link_error() -> Iterator[None]:
    try:
        yield
    except AlreadyOpen as error:
        raise LinkError("no process has the source open") from error
    except Exception as error:
        raise LinkError(" ".join(str(error).split()) or type(error).__name__) from error


def _psycopg() -> Any:
    try:
        import psycopg  # noqa: PLC0415 - an extra
    except ImportError as error:
        expected = "psycopg: pip install 'psycopg[binary]'"
        raise MissingExtra(f"following a server needs the library {expected}", expected=expected) from error
    return psycopg


def tls_defaults(given: dict[str, str]) -> dict[str, str]:
    """The parameters that verify a server on another machine, unless the user has chosen an ``sslmode``.

    By default libpq falls back to plain text, and gives the superuser's password to whoever asks for it.
    """

    def setting(name: str) -> str:
        return given.get(name) or os.environ.get(f"PG{name.upper()}", "")

    hosts = (setting("hostaddr") or setting("host")).split(",")
    is_local = all(not host or host.startswith(("/", "@")) or is_loopback(host) for host in hosts)
    # A service may name any host.
    if setting("sslmode") or (is_local and (hosts != [""] or not setting("service"))):
        return {}
    system = ssl.get_default_verify_paths().cafile
    if system is None or setting("sslrootcert") or os.path.exists(os.path.expanduser(_OWN_AUTHORITIES)):  # noqa: PTH110, PTH111 - a user may have no home
        return {"sslmode": "verify-full"}
    return {"sslmode": "verify-full", "sslrootcert": system}


class _Server:
    """A connection to ``aurora-engine serve``, as a superuser."""

    def __init__(self, url: str) -> None:
        self._psycopg = _psycopg()
        tls = tls_defaults(self._psycopg.conninfo.conninfo_to_dict(url))
        self._connection = self._psycopg.connect(url, autocommit=True, connect_timeout=_TIMEOUT_S, **tls)

    def fetch(self, request: bytes) -> bytes:
        # psycopg's own calls wait for ever on a link that drops packets.
        server, deadline = self._connection.pgconn, time.monotonic() + _TIMEOUT_S
        server.send_query_params(b"select aurora_read_change_log($1)", [request], [_BYTEA], [_BINARY], _BINARY)
        poll, results = select.poll(), []
        while True:
            while (is_sending := server.flush()) or server.is_busy():
                poll.register(server.socket, select.POLLIN | (select.POLLOUT if is_sending else 0))
                if not poll.poll(max(0.0, deadline - time.monotonic()) * 1000):
                    raise TimeoutError(f"the source has not answered for {_TIMEOUT_S} s")
                server.consume_input()
                deadline = time.monotonic() + _TIMEOUT_S
            if (result := server.get_result()) is None:
                break
            results.append(result)
        for result in results:
            if result.status != self._psycopg.pq.ExecStatus.TUPLES_OK:
                raise ConnectionError(result.get_error_message())
        return bytes(results[0].get_value(0, 0))

    def close(self) -> None:
        self._connection.close()
