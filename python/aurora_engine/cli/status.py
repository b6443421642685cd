"""The command ``status``."""

from __future__ import annotations

import argparse
import itertools
import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any

from aurora_engine._util.arguments import seconds_of
from aurora_engine._util.text import printable
from aurora_engine._util.urls import is_url, tls_directory
from aurora_engine.api import Cluster
from aurora_engine.cli.common import (
    Commands,
    add_command,
    add_directory,
    add_output,
    add_tls,
    encryption_key,
    is_directory,
    opener,
    show,
)
from aurora_engine.exceptions import AuroraError, MissingExtra, QuorumLost
from aurora_engine.status.server import background_problems, live_status, problems_of, view_of
from aurora_engine.status.survey import survey


def add_commands(commands: Commands) -> None:
    """Adds ``status``."""
    summary = "show a cluster's status, even while another process has it open"
    command = add_command(commands, "status", _status, summary, "data/shop", "data/shop --watch", "data/shop --check")
    add_directory(command, "the cluster's directory, or the URL of a distributed cluster")
    add_tls(command)
    mode = command.add_mutually_exclusive_group()
    mode.add_argument("--watch", action="store_true", help="refresh the status until Ctrl-C")
    mode.add_argument(
        "--check",
        action="store_true",
        help="exit with 1 if commits, the backup or replication fail, or data may be lost",
    )
    command.add_argument("--interval", type=float, default=1.0, help="seconds between refreshes with --watch")
    command.add_argument("--count", type=int, metavar="N", help="stop --watch after N updates")
    command.add_argument("--events", type=int, default=10, help="the number of recent events to list")
    add_output(command)


def _status(options: argparse.Namespace) -> int:
    if is_url(options.directory):
        return _survey(options)
    if options.watch:
        return _watch(options)
    try:
        view = _view_of_directory(options.directory, opener(options))
    except QuorumLost as error:
        if not options.check:
            raise
        view = {"text": "The cluster cannot be opened.", "events": [], "problems": [str(error)]}
    events = view["events"][-options.events :] if options.events else ()
    show(options, view, "\n".join([view["text"], *map(_line, events)]))
    return _verdict(options, view)


def _view_of_directory(directory: str, open_cluster: Callable[..., Cluster]) -> dict[str, Any]:
    view = live_status(directory, open_cluster)
    if view is None:
        # Nobody has it open, or a shared cluster is between two owners. A read-only open changes nothing either way.
        with open_cluster(directory, read_only=True) as db:
            view = json.loads(json.dumps(view_of(db), default=str))
            kept = db._kept_replicas()  # noqa: SLF001 - made for this
            is_open = db._is_member  # noqa: SLF001
            if not is_open:
                # That this open is read-only says nothing about the cluster.
                view["problems"] = problems_of(db._quorum_fault(), view["discarded"])  # noqa: SLF001
                view["problems"] += background_problems(db.status())
        if not is_open:
            view["kept_replicas"] = [dict(zip(("name", "tier", "instance_class"), one, strict=True)) for one in kept]
            named = ", ".join(f"{name} (tier {tier}, {size})" for name, tier, size in kept)
            waiting = f" Replicas that start when it is opened: {named}." if kept else ""
            view["text"] = f"The cluster is not open.{waiting} Status from a read-only open:\n{view['text']}"
    return view


def _survey(options: argparse.Namespace) -> int:
    looks = itertools.islice(itertools.count(), options.count if options.watch else 1)
    verdict = 0
    for look in looks:
        time.sleep(seconds_of("interval", options.interval) if look else 0)
        view = survey(options.directory, tls_directory(options.tls))
        if options.check and view["writer"] and not view["problems"]:
            view["problems"] += _problems_of_writer(options)
        show(options, view, view["text"])
        verdict = _verdict(options, view)
    return verdict


def _problems_of_writer(options: argparse.Namespace) -> list[str]:
    """Asks the writer of a distributed cluster, because only it knows the state of the backup and the replication."""
    try:
        with opener(options)(options.directory, read_only=True) as db:
            return background_problems(db.status())
    except AuroraError as error:
        print(f"The backup and the replication were not checked: {printable(str(error))}", file=sys.stderr)
        return []


def _verdict(options: argparse.Namespace, view: dict[str, Any]) -> int:
    """Reports the problems that fail ``--check``, and returns the exit status."""
    problems = view.get("problems", []) if options.check else []
    for problem in problems:
        print(f"Check failed: {printable(problem)}", file=sys.stderr)
    return 1 if problems else 0


def _watch(options: argparse.Namespace) -> int:
    try:
        from rich.console import Console  # noqa: PLC0415 - an extra

        from aurora_engine.watch import watch  # noqa: PLC0415
    except ImportError as error:
        expected = "rich: pip install rich"
        raise MissingExtra(f"--watch needs the library {expected}", expected=expected) from error
    if not is_directory(options.directory):
        raise NotADirectoryError(f"{os.fspath(options.directory)} is not a directory; pass a cluster's directory")
    try:
        watch(
            options.directory,
            every_s=options.interval,
            looks=options.count,
            console=Console(),
            encryption_key=encryption_key(options),
        )
    except KeyboardInterrupt:
        return 0
    return 0


def _line(event: dict[str, Any]) -> str:
    took = "" if event["took_s"] is None else f" in {event['took_s'] * 1000:.1f} ms"
    detail = "" if event["detail"] is None else f": {event['detail']}"
    return printable(f"  {event['time']}  {event['what']} {event['who']}{took}{detail}")
