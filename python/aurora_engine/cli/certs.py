"""The command ``certs``, which makes and rotates the certificates of a distributed cluster.

A rotation has three steps, and every member reloads after each. Members that are one step apart accept each other.

| After | ``ca.pem`` trusts | ``member.pem`` is signed by | The folder ``next`` |
|---|---|---|---|
| ``trust`` | Both authorities | The old one | Has the new files |
| ``switch`` | Both | The new one | Has them still |
| ``finish`` | The new one | The new one | Is gone |

A step that was interrupted can be repeated.
"""

from __future__ import annotations

import argparse
import os
import shutil
import stat
from contextlib import suppress
from pathlib import Path

from aurora_engine._engine import describe_certificates, make_certificates
from aurora_engine._util.arguments import check_number
from aurora_engine._util.keys import MEMBER_KEY
from aurora_engine._util.paths import location
from aurora_engine.cli.common import Commands, add_command, add_output, show
from aurora_engine.exceptions import InvalidOption

_AUTHORITY, _CERTIFICATE, _NEXT = "ca.pem", "member.pem", "next"
_DAYS_MAX = 36_500
_DISTRIBUTE = f"Copy {_AUTHORITY}, {_CERTIFICATE} and {MEMBER_KEY} to every member, and send it SIGHUP."
_ETCD = "If etcd uses these files, restart its members one at a time."
_DONE = {
    "trust": f"{_AUTHORITY} now has the old and a new authority. {_DISTRIBUTE} {_ETCD} Then run --rotate switch.",
    "switch": f"{_CERTIFICATE} is now the new certificate. {_DISTRIBUTE} Then run --rotate finish.",
    "finish": f"{_AUTHORITY} now has only the new authority. {_DISTRIBUTE} {_ETCD}",
}


def add_commands(commands: Commands) -> None:
    """Adds ``certs``."""
    certs = add_command(
        commands, "certs", _certs, "make or rotate the certificates of a distributed cluster",
        "certs", "certs --host etcd1.internal --host 10.0.0.2", "certs --rotate trust --days 365",
    )  # fmt: skip
    certs.add_argument("directory", type=location, help="the directory for ca.pem, member.pem and member.key")
    certs.add_argument("--host", action="append", default=[], help="a name or address of etcd, for etcd's own checks")
    certs.add_argument("--days", type=int, metavar="N", help="the new certificates expire after this (default: never)")
    certs.add_argument("--rotate", choices=list(_DONE), help="take this step of a rotation; run them in this order")
    add_output(certs)


def _certs(options: argparse.Namespace) -> int:
    directory, step = Path(options.directory), options.rotate
    if options.days is not None:
        check_number("days", options.days, 1, _DAYS_MAX)
    if step in ("switch", "finish") and (options.host or options.days):
        raise _out_of_order(step, "--days and --host describe the new certificate", "pass them with --rotate trust")
    if step is None:
        make_certificates(options.directory, options.host, options.days)
    elif step == "trust":
        _trust(directory, options.host, options.days)
    elif step == "switch":
        _switch(directory)
    else:
        _finish(directory)
    made = f"Made the certificates in {options.directory}. Copy the directory to every member, and keep it secret."
    show(options, {"tls": options.directory}, _DONE.get(step, made))
    return 0


def _trust(directory: Path, hosts: list[str], days: int | None) -> None:
    old = describe_certificates((directory / _CERTIFICATE).read_bytes()) if _is_filled(directory) else []
    if not old:
        raise _out_of_order("trust", f"{directory} has no certificates to rotate", "pass the cluster's directory")
    if _has_begun(directory):
        remedy = f"go on with --rotate {'finish' if _has_switched(directory) else 'switch'}"
        raise _out_of_order("trust", f"a rotation of {directory} has begun already", remedy)
    # No member can know of files that an interrupted step has left here.
    for name in (_AUTHORITY, _CERTIFICATE, MEMBER_KEY):
        (directory / _NEXT / name).unlink(missing_ok=True)
    make_certificates(str(directory / _NEXT), list(dict.fromkeys(old[0][1] + hosts)), days)
    both = [(folder / _AUTHORITY).read_bytes().rstrip() + b"\n" for folder in (directory, directory / _NEXT)]
    _replace(directory / _AUTHORITY, b"".join(both))


def _switch(directory: Path) -> None:
    if not _has_begun(directory):
        raise _out_of_order("switch", f"no rotation of {directory} has begun", "run --rotate trust first")
    for name in (MEMBER_KEY, _CERTIFICATE):
        _replace(directory / name, (directory / _NEXT / name).read_bytes())


def _finish(directory: Path) -> None:
    if not _has_begun(directory):
        raise _out_of_order("finish", f"no rotation of {directory} has begun", "run --rotate trust first")
    if not _has_switched(directory):
        raise _out_of_order("finish", "the members still use the old certificate", "run --rotate switch first")
    _replace(directory / _AUTHORITY, (directory / _NEXT / _AUTHORITY).read_bytes())
    shutil.rmtree(directory / _NEXT)


def _is_filled(directory: Path) -> bool:
    return all((directory / name).is_file() for name in (_AUTHORITY, _CERTIFICATE, MEMBER_KEY))


def _has_begun(directory: Path) -> bool:
    new = directory / _NEXT
    return _is_filled(new) and (new / _AUTHORITY).read_bytes().strip() in (directory / _AUTHORITY).read_bytes()


def _has_switched(directory: Path) -> bool:
    return (directory / _CERTIFICATE).read_bytes() == (directory / _NEXT / _CERTIFICATE).read_bytes()


def _out_of_order(step: str, fault: str, remedy: str) -> InvalidOption:
    return InvalidOption(f"{fault}; {remedy}", option="rotate", expected="trust, switch and finish in turn", got=step)


def _replace(path: Path, content: bytes) -> None:
    """Replaces a file atomically and durably. It keeps its owner and mode, so that the same users can read it."""
    old, temporary = path.stat(), path.with_name(f"{path.name}.tmp")
    with open(temporary, "wb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        with suppress(PermissionError):
            os.fchown(file.fileno(), old.st_uid, old.st_gid)
        os.fchmod(file.fileno(), stat.S_IMODE(old.st_mode))
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(path)
    folder = os.open(path.parent, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)
