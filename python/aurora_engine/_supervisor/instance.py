"""The start of a serving process: its signals, its log, and its place in the cluster."""

from __future__ import annotations

import datetime as dt
import logging
import os
import resource
import signal
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Literal, TypeVar

from aurora_engine._supervisor.events import log_events
from aurora_engine._supervisor.hangup import handle_hangups, request_reload
from aurora_engine._util.paths import file_path
from aurora_engine._util.process_kind import opening_as
from aurora_engine._util.text import for_commands, printable, printable_lines
from aurora_engine._util.urls import is_url
from aurora_engine.api import Cluster
from aurora_engine.api.open import open as open_cluster
from aurora_engine.backup import read_encryption_key
from aurora_engine.exceptions import (
    AlreadyOpen,
    AuroraError,
    ClusterUnreachable,
    InvalidOption,
    OutcomeUnknown,
    QuorumLost,
    Retryable,
)

T = TypeVar("T")

NAME = "instance"
"""The stem of the default names."""
EXIT_WITH_PARENT = "AURORA_EXIT_WITH_PARENT"
"""If this variable is set, the process stops when its standard input ends, and reloads at each byte from there."""
_RETRY_S = 0.2
_NOTICE_S = 10.0
_HAND_OVER_POLL_S, _HAND_OVER_POLLS = 0.02, 500
_STILL_OPENING = "still opening the cluster; after a crash, it waits for absent nodes (see --recovery-wait)"
_log = logging.getLogger("aurora_engine.server")


@dataclass(frozen=True, slots=True)
class InstanceOptions:
    """How an instance opens the cluster. Without a role, it is the writer while it owns the cluster, else a replica.

    A ``worker`` only passes writes on to the writer.
    """

    directory: str
    name: str | None
    role: Literal["writer", "replica", "worker"] | None
    tier: int | None
    writers: int | None
    cache_bytes: int | None
    backup: str | None
    backup_key_file: str | None
    encryption_key_file: str | None = None
    lease: float | None = None
    listen: str | None = None
    create: bool = True
    direct_commits: bool = False
    share_queries: bool = False
    takeover: bool = False
    audit_log: str | None = None
    statement_stats: bool = True
    recovery_wait: float | None = None
    memory_bytes: int | None = None


class _Formatter(logging.Formatter):
    """Keeps each message on one line, and control characters from the terminal."""

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 - an override
        return printable(super().formatMessage(record).rstrip())

    def format(self, record: logging.LogRecord) -> str:
        # A traceback follows the message.
        return printable_lines(super().format(record))


def prepare_process(log_level: str, log_file: str | None = None) -> None:
    """Sets up the log, lets SIGTERM act as Ctrl-C and SIGHUP reload, and allows as many open files as possible."""
    handle_hangups(log_file)
    handler = logging.StreamHandler()
    handler.setFormatter(_Formatter("%(asctime)s [%(process)d] %(levelname)s: %(message)s"))
    logging.basicConfig(level=log_level.upper(), handlers=[handler])
    logging.captureWarnings(capture=True)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with suppress(ValueError, OSError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    if os.environ.pop(EXIT_WITH_PARENT, None):
        threading.Thread(target=_follow_parent, name="aurora-parent", daemon=True).start()


def _follow_parent() -> None:
    while os.read(0, 1):
        request_reload()
    os.kill(os.getpid(), signal.SIGTERM)


def open_instance(options: InstanceOptions) -> Cluster:
    """Joins or creates the cluster."""
    if options.role == "worker":
        return despite_outages(options.directory, partial(open_worker, options))
    began = dt.datetime.now(dt.UTC)
    notice = threading.Timer(_NOTICE_S, _log.warning, [_STILL_OPENING])
    if is_url(options.directory):
        notice.start()
    try:
        with opening_as("background" if options.role == "replica" else "server"):
            db, name = despite_outages(options.directory, partial(_join, options))
    finally:
        notice.cancel()
    if is_url(options.directory):
        log_events(db, lambda _: True)
    else:
        # A directory keeps all events, so the log gets only the new ones about lost and repaired copies.
        log_events(db, lambda event: event.time >= began and event.kind.startswith(("node", "corruption", "member")))
    if options.role is None:
        _await_hand_over(db, name)
    return db


def _await_hand_over(db: Cluster, name: str) -> None:
    """Lets a script or an application that came first hand over, so that the first clients find a writer."""
    try:
        for _ in range(_HAND_OVER_POLLS):
            if not (owner := db.status().instances[0]).is_worker:
                return
            time.sleep(_HAND_OVER_POLL_S)
        _log.warning(
            "%s is a replica until %s can hand over; a load or an index build may be running", name, owner.name
        )
    except AuroraError as error:
        _log.warning("%s stays a replica: %s", name, error)


def open_worker(options: InstanceOptions) -> Cluster:
    """Joins the cluster as a command does. A replica needs that for its console's actions, and to relay writes."""
    with opening_as("interactive"):
        return open_cluster(
            options.directory, create=False, shared=True, memory_bytes=options.memory_bytes,
            audit_log=options.audit_log, encryption_key=read_encryption_key(options.encryption_key_file),
            cache_bytes=options.cache_bytes, statement_stats=options.statement_stats,
        )  # fmt: skip


def despite_outages(directory: str, attempt: Callable[[], T]) -> T:
    """Repeats a step of a server's start while a distributed cluster cannot take it. Members start in any order."""
    logged, begun = None, time.monotonic()
    while True:
        try:
            return attempt()
        except (AlreadyOpen, ClusterUnreachable, QuorumLost, OutcomeUnknown, Retryable) as error:
            if not is_url(directory):
                raise
            level = logging.INFO if time.monotonic() - begun < _NOTICE_S else logging.WARNING
            if logged != (logged := (level, str(error))):
                _log.log(level, "waiting: %s", for_commands(str(error)))
            time.sleep(_RETRY_S)


def _join(options: InstanceOptions) -> tuple[Cluster, str]:
    key = file_path(options.backup_key_file).read_bytes() if options.backup_key_file else None
    number = 1
    while True:
        name = f"{NAME}-{number}" if options.name is None else options.name
        try:
            return open_cluster(
                options.directory, create=options.create, shared=True, role=options.role or "replica", name=name,
                tier=options.tier, writers=options.writers, cache_bytes=options.cache_bytes, backup=options.backup,
                backup_key=key, lease=options.lease, listen=options.listen, direct_commits=options.direct_commits,
                share_queries=options.share_queries, takeover=options.takeover, memory_bytes=options.memory_bytes,
                recovery_wait=options.recovery_wait,
                encryption_key=read_encryption_key(options.encryption_key_file),
                audit_log=options.audit_log, statement_stats=options.statement_stats,
            ), name  # fmt: skip
        except InvalidOption as error:
            if error.option != "name" or options.name is not None:
                raise
            number += 1
