"""The command ``wait-for-node``, which paces a rolling restart of storage nodes.

A node cannot know what it has missed, so the command asks the writer. Under load every node is always a little behind.
The goal is therefore a fixed LSN: the VDL at a time when the node was already running.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Generator
from contextlib import closing
from typing import Any

from aurora_engine._util.arguments import seconds_of
from aurora_engine._util.text import for_commands, printable
from aurora_engine._util.urls import tls_directory
from aurora_engine.api import Cluster
from aurora_engine.api.open import open as open_cluster
from aurora_engine.cli.common import (
    Commands,
    add_command,
    add_encryption_key,
    add_output,
    add_tls,
    encryption_key,
    show,
)
from aurora_engine.exceptions import AuroraError, InvalidOption
from aurora_engine.status.survey import survey

_POLL_S = 0.25
# The command reads no rows, and may share a container's memory with the node.
_CACHE_BYTES = 16 << 20


def add_commands(commands: Commands) -> None:
    """Adds ``wait-for-node``."""
    summary = "wait until a storage node has caught up, so that the next one can be restarted"
    command = add_command(commands, "wait-for-node", _wait, summary, "aurora://10.0.0.2:2379/shop 10.0.1.5:7400")
    command.add_argument("url", help="the cluster's URL, aurora://ETCD_HOST:PORT/NAME")
    command.add_argument("address", help="the node's HOST:PORT, as status shows it")
    command.add_argument("--timeout", type=float, metavar="SECONDS", help="exit with 1 after this (default: never)")
    add_tls(command)
    add_encryption_key(command)
    add_output(command)


def _wait(options: argparse.Namespace) -> int:
    deadline = None if options.timeout is None else time.monotonic() + seconds_of("timeout", options.timeout)
    name, shown = printable(options.address), None
    with closing(
        _reasons_to_wait(options.url, tls_directory(options.tls), options.address, encryption_key(options))
    ) as reasons:
        for reason in map(printable, reasons):
            if deadline is not None and time.monotonic() >= deadline:
                show(options, {"ready": False, "reason": reason}, f"{name} is not ready: {reason}")
                return 1
            if reason != shown:
                print(f"Waiting for {name}: {reason}", file=sys.stderr)
                shown = reason
            time.sleep(_POLL_S)
    show(options, {"ready": True, "reason": None}, f"{name} is ready.")
    return 0


def _reasons_to_wait(url: str, tls: str, address: str, key: bytes | None) -> Generator[str, None, None]:
    """Checks the node at each step, and yields why it is not ready. Ends once it is ready."""
    while True:
        try:
            view = survey(url, tls)
            server = next((one for one in view["nodes"] if one["address"] == address), None)
            if server is None:
                yield "no node is registered at this address"
            elif reason := _obstacle(view, server):
                yield reason
            elif server["state"] == "spare":
                return
            else:
                with open_cluster(
                    url, tls=tls, read_only=True, cache_bytes=_CACHE_BYTES, disk_cache_bytes=0, encryption_key=key
                ) as db:
                    if (yield from _catching_up(db, server["node"], address)):
                        return
                yield "the writer does not reach it"
        except InvalidOption:
            raise
        except (AuroraError, TimeoutError) as error:
            # etcd or the writer may be restarting too.
            yield for_commands(str(error))


def _obstacle(view: dict[str, Any], server: dict[str, Any]) -> str | None:
    """Why a server is not ready, as far as a survey shows it."""
    if server["state"] == "spare":
        # A node that returns with an empty disk at a new address is a spare, until it replaces its former self.
        members = [one for one in view["nodes"] if one["zone"] == server["zone"] and one["node"] is not None]
        missing = [one["address"] for one in members if one["state"] in ("unreachable", "failed")]
        return f"it is a spare, and may have to replace {missing[0]}" if missing else None
    if server["state"] != "up":
        return f"its state is {server['state']}" + (f" ({server['detail']})" if server["detail"] else "")
    return None if view["writer"] else "no writer is running to confirm that it has caught up"


def _catching_up(db: Cluster, node_id: int, address: str) -> Generator[str, None, bool]:
    """Yields while the node is behind. Returns true once it has caught up, and false if the writer loses it."""
    goal = db.status().points.vdl
    while True:
        node = next((one for one in db.status().nodes if (one.id, one.path) == (node_id, address)), None)
        if node is None or node.state not in ("healthy", "repairing"):
            return False
        if node.state == "healthy" and node.complete_to >= goal:
            return True
        yield f"it is catching up to LSN {goal}"
