"""How a cluster reaches a MySQL or MariaDB server that it follows. The stored source is a URL without a password."""

from __future__ import annotations

import os
import secrets
import ssl
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlencode, urlsplit

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option, path_of
from aurora_engine._util.encodings import Undecodable, text_lines
from aurora_engine._util.urls import is_loopback
from aurora_engine.exceptions import InvalidOption, ReplicationStopped, SqlError
from aurora_engine.replication import state
from aurora_engine.replication.links import LinkError, as_link_error

SCHEME = "mysql://"
_PORT = 3306
_BATCH_ROWS = 1000
_NO_TLS, _SYSTEM_TLS = "off", "system"


def source_of(
    url: str, password_file: str | os.PathLike[str] | None, *, tls: bool | str | os.PathLike[str] | None
) -> str:
    """Checks how to reach a source, and returns the text to store."""
    expected = "a URL like mysql://user@host:3306"
    try:
        parts = urlsplit(url) if isinstance(url, str) and url.startswith(SCHEME) else None
        is_valid = parts and parts.port != 0 and parts.path in ("", "/") and not parts.query and not parts.fragment
    except ValueError:
        parts, is_valid = None, False
    if parts and parts.password is not None:
        message = "the source's URL would store its password in the cluster; use password_file or MYSQL_PWD"
        raise InvalidOption(message, option="url", expected="a URL without a password", got="a password")
    if not (is_valid and parts and parts.username and parts.hostname):
        # It is not shown, as it may have a password.
        raise invalid_option("url", expected, "something else")
    if tls is None:
        tls = not is_loopback(parts.hostname)
    options = {"tls": _SYSTEM_TLS if tls is True else _NO_TLS if tls is False else _file("tls", tls)}
    if password_file is not None:
        options["password_file"] = _file("password_file", password_file)
    return f"{SCHEME}{parts.netloc}?{urlencode(options, safe='/')}"


def _file(option: str, path: str | os.PathLike[str]) -> str:
    found = Path(path_of(option, path)).absolute()
    if not found.is_file():
        raise invalid_option(option, "a file", repr(str(found)))
    return str(found)


def _authorities(tls: str) -> bytes | None:
    if tls == _SYSTEM_TLS:
        trusted = ssl.create_default_context().get_ca_certs(binary_form=True)
        return "".join(map(ssl.DER_cert_to_PEM_cert, trusted)).encode()
    return None if tls == _NO_TLS else Path(tls).read_bytes()


def _login(source: str) -> tuple[str, int, str, str, bytes | None, int]:
    parts = urlsplit(source)
    options, password = dict(parse_qsl(parts.query)), os.environ.get("MYSQL_PWD", "")
    try:
        if "password_file" in options:
            with Path(options["password_file"]).open("rb") as file:
                password = "".join(text_lines(file)).rstrip("\r\n")
        authorities = _authorities(options["tls"])
    except Undecodable as error:
        raise LinkError(f"{options['password_file']}, {error}; save the password file as UTF-8") from error
    except OSError as error:
        raise LinkError(str(error)) from error
    # A source ends the older of two connections with one id.
    server_id = 2**31 + secrets.randbelow(2**31)
    return parts.hostname or "", parts.port or _PORT, unquote(parts.username or ""), password, authorities, server_id


def check_login(cluster: _engine.Cluster, source: str, position: str) -> None:
    """Connects to a source once, and applies nothing."""
    try:
        MySqlApplier(cluster, {state.SOURCE: source, state.BINLOG_POSITION: position}, waits=False)
    except LinkError as error:
        raise ReplicationStopped(f"the source cannot be reached: {error}", position=None) from error
    except SqlError as error:
        raise ReplicationStopped(str(error), position=None) from error


def query(source: str, text: str) -> Iterator[list[str]]:
    """Runs a query of one column at a source, and yields its values in batches."""
    rows = _engine.MySqlQuery(_login(source), text)
    while values := rows.fetch(_BATCH_ROWS):
        yield values


class MySqlApplier:
    """Applies the stored source's log from the stored position. After an error, make a new one."""

    def __init__(self, cluster: _engine.Cluster, stored: state.State, *, waits: bool = True) -> None:
        source, position = stored[state.SOURCE], stored[state.BINLOG_POSITION]
        with as_link_error():
            self._applier = _engine.MySqlApplier(cluster, _login(source), position, waits, [(state.SOURCE, source)])

    def apply(self, most: int) -> int | None:
        """Applies up to ``most`` transactions, and returns their number. Unless it waits, ``None`` ends the log."""
        with as_link_error():
            return self._applier.apply(most)
