"""Sets the password of the first user, ``admin``."""

from __future__ import annotations

import logging
import os
import secrets
import stat
from pathlib import Path

from aurora_engine import _engine
from aurora_engine._util.encodings import Undecodable, text_lines
from aurora_engine.exceptions import InvalidOption

VARIABLE = "AURORA_PASSWORD"
"""The environment variable that holds the password."""
FILE_VARIABLE = "AURORA_PASSWORD_FILE"
"""The environment variable that names a file with the password."""
_FILE_BYTES_MAX = 4096
_log = logging.getLogger("aurora_engine.server")


def apply_password(cluster: _engine.Cluster, password: str | None) -> None:
    """Sets the password to the given one, or to that of the environment. A server does so before its first login.

    An instance that only reads leaves the environment's password to the writer, and a cluster that follows another
    keeps the password that it has.
    """
    if password is not None:
        _set(cluster, password)
    elif (configured := configured_password()) and _is_writer(cluster):
        if _follows(cluster):
            variable = VARIABLE if os.environ.get(VARIABLE) else FILE_VARIABLE
            _log.warning("%s has no effect while the cluster is read-only", variable)
        else:
            _set(cluster, configured)


def generate_missing_password(cluster: _engine.Cluster, *, trust: bool) -> str | None:
    """Sets and returns a password if ``admin`` needs one. Call it last, so that no failure keeps it from the user."""
    if (generated := missing_password(cluster, trust=trust)) is not None:
        _set(cluster, generated)
    return generated


def missing_password(cluster: _engine.Cluster, *, trust: bool, log_file: str | None = None) -> str | None:
    """Returns a new password if ``admin`` needs one, and does not set it."""
    if trust or has_password(cluster):
        return None
    if not _is_writer(cluster) or _follows(cluster):
        _log.warning(
            "admin has no password and cannot log in; set one on the cluster's source or writer with ALTER ROLE"
        )
        return None
    if log_file is not None and _is_standard_output(log_file):
        message = (
            f"admin has no password, and a generated one would be printed into the log file {log_file}; "
            f"set {VARIABLE} or {FILE_VARIABLE}, or send standard output elsewhere"
        )
        raise InvalidOption(message, option="log_file", expected="a file other than standard output", got=log_file)
    # Hexadecimal digits need no quoting in a URL or a shell.
    return secrets.token_hex(16)


def configured_password() -> str | None:
    """Returns the password that the environment gives, if any. The line break that ends a file is not part of it."""
    direct, path = os.environ.get(VARIABLE), os.environ.get(FILE_VARIABLE)
    if not path:
        return direct or None
    if direct:
        message = f"both {VARIABLE} and {FILE_VARIABLE} are set; unset one"
        raise InvalidOption(message, option="password", expected="one variable", got="both")
    expected = "a file that has the password as its only line"
    try:
        with Path(path).open("rb") as file:
            content = file.read(_FILE_BYTES_MAX + 1)
        password = "".join(text_lines([content])).rstrip("\r\n") if len(content) <= _FILE_BYTES_MAX else ""
    except Undecodable as error:
        message = f"{path}, {error}; save the password file as UTF-8"
        raise InvalidOption(message, option="password", expected=expected, got=path) from None
    except OSError as error:
        message = f"cannot read {path}: {error.strerror}; set {FILE_VARIABLE} to {expected}"
        raise InvalidOption(message, option="password", expected=expected, got=path) from error
    if not password or "\r" in password or "\n" in password:
        message = f"{path} is empty, too long or has several lines; set {FILE_VARIABLE} to {expected}"
        raise InvalidOption(message, option="password", expected=expected, got=path)
    return password


def has_password(cluster: _engine.Cluster) -> bool:
    """Returns whether ``admin`` has a password."""
    return cluster.sql("SELECT 1 FROM pg_authid WHERE rolname = 'admin' AND rolpassword IS NULL").to_list() == []


def announcement(password: str) -> str:
    """Returns the line that shows a generated password."""
    return f"The password of admin is {password}. It is not shown again; set {VARIABLE} to replace it."


def _is_standard_output(path: str) -> bool:
    try:
        output = os.fstat(1)
        return stat.S_ISREG(output.st_mode) and os.path.samestat(output, Path(path).stat())
    except OSError:
        return False


def _is_writer(cluster: _engine.Cluster) -> bool:
    _, is_writer, _ = cluster._own_instance()  # noqa: SLF001 - made for the server
    return is_writer


def _follows(cluster: _engine.Cluster) -> bool:
    return cluster.sql("SELECT pg_is_in_recovery()").to_list() == [(True,)]


def _set(cluster: _engine.Cluster, password: str) -> None:
    if not isinstance(password, str) or not password or any(c == "\0" or "\ud800" <= c <= "\udfff" for c in password):
        expected = "valid text that is not empty and has no NUL character"
        raise InvalidOption(f"the password must be {expected}", option="password", expected=expected, got="other")
    quoted = password.replace("'", "''")
    cluster.sql(f"ALTER ROLE admin PASSWORD '{quoted}'")
