"""The commands of a distributed cluster: ``node``, ``up`` and ``recover-manifest``."""

from __future__ import annotations

import argparse
import logging
import sys
import threading
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from aurora_engine import audit
from aurora_engine._engine import StorageNode, recover_manifest
from aurora_engine._supervisor.instance import prepare_process
from aurora_engine._util.arguments import REPLICAS_MAX, check_number, check_size, seconds_of
from aurora_engine._util.keys import MEMBER_KEY, warn_of_readable_key
from aurora_engine._util.urls import tls_directory
from aurora_engine.cli.common import (
    Commands,
    add_command,
    add_directory,
    add_log_level,
    add_memory,
    add_output,
    add_server_records,
    add_tls,
    encryption_key,
    show,
)
from aurora_engine.cluster.shared import WRITERS_MAX
from aurora_engine.exceptions import AlreadyOpen, InvalidOption
from aurora_engine.server.certificates import watching_cluster_certificates
from aurora_engine.server.options import PORT
from aurora_engine.server.password import announcement
from aurora_engine.status.survey import survey

if TYPE_CHECKING:
    from aurora_engine._local.cluster import LocalCluster

_log = logging.getLogger("aurora_engine.node")
_SIGNAL_CHECK_S = 5.0
"""A signal interrupts the main thread's wait at once, unless the kernel has given it to another thread."""
_STATUS_S = (1.0, 60.0)
"""The least and the most time between two looks at the status. It doubles while nothing changes."""


def add_commands(commands: Commands) -> None:
    """Adds ``up``, ``node`` and ``recover-manifest``."""
    summary = "run a distributed cluster on this machine: six storage nodes, a writer and replicas, each a process"
    up = add_command(commands, "up", _up, summary, "data/shop", "data/shop --trust --pg-port 5440")
    add_directory(up, "the directory of the cluster's nodes, certificates and logs")
    up.add_argument("--pg-port", type=int, default=PORT, metavar="PORT", help="for PostgreSQL (default: %(default)s)")
    up.add_argument("--mysql-port", type=int, metavar="PORT", help="also serve MySQL clients, on this port")
    up.add_argument("--console-port", type=int, metavar="PORT", help="serve the web console on this port")
    up.add_argument("--replicas", type=int, default=2, metavar="N", help="default: %(default)s")
    up.add_argument("--writers", type=int, default=1, metavar="N", help="up to 4 (default: %(default)s)")
    up.add_argument("--backup", metavar="URL", help="back up continuously to a directory or s3://bucket/prefix")
    up.add_argument("--trust", action="store_true", help="ask for no password")
    up.add_argument("--no-writer", action="store_true", help="run only the storage, for a program that opens the URL")
    up.add_argument(
        "--restart-after", type=float, default=1.0, metavar="SECONDS", help="for a dead node (default: %(default)s)"
    )
    add_memory(up)
    add_server_records(up)
    add_output(up)

    node = add_command(
        commands, "node", _node, "run a storage node of a distributed cluster",
        "/var/lib/aurora --zone az1 --listen 10.0.1.5:7400 --etcd aurora://10.0.0.2:2379/shop --tls certs",
    )  # fmt: skip
    add_directory(node, "the node's directory; an empty one makes a spare")
    node.add_argument("--zone", required=True, help="its Availability Zone")
    node.add_argument("--listen", required=True, metavar="HOST:PORT", help="the address to listen on")
    node.add_argument("--advertise", metavar="HOST:PORT", help="how other machines reach it (default: --listen)")
    node.add_argument("--etcd", required=True, metavar="URL", help="the cluster's URL, aurora://ETCD_HOST:PORT/NAME")
    node.add_argument("--cache-bytes", type=int, metavar="N", help="for queries (default: a quarter of the memory)")
    add_tls(node)
    add_log_level(node)
    add_output(node)

    summary = "rebuild a distributed cluster's manifest from its storage nodes, after etcd has lost its data"
    recover = add_command(
        commands, "recover-manifest", _recover_manifest, summary, "aurora://10.0.0.2:2379/shop --tls certs"
    )
    recover.add_argument("url", help="the cluster's URL, aurora://ETCD_HOST:PORT/NAME")
    add_tls(recover)
    add_output(recover)


def _recover_manifest(options: argparse.Namespace) -> int:
    copy_epoch, epoch, snapshots, absent = recover_manifest(options.url, tls_directory(options.tls))
    lines = [
        f"Rebuilt the manifest from the nodes' copy of epoch {copy_epoch}. Snapshots: {len(snapshots)}.",
        f"Earlier writers are fenced by epoch {epoch}. The cluster can be opened.",
    ]
    if absent:
        lines.append(f"These nodes did not answer, and catch up when they return: {', '.join(absent)}")
    result = {"copy_epoch": copy_epoch, "epoch": epoch, "snapshots": snapshots, "absent": absent}
    show(options, result, "\n".join(lines))
    return 0


def _node(options: argparse.Namespace) -> int:
    prepare_process(options.log_level, options.log_file)
    where = {"zone": options.zone, "listen": options.listen, "advertise": options.advertise, "url": options.etcd}
    check_size("cache_bytes", options.cache_bytes)
    tls = tls_directory(options.tls)
    warn_of_readable_key(Path(tls, MEMBER_KEY))
    key = encryption_key(options)
    try:
        with (
            closing(
                StorageNode(options.directory, **where, tls=tls, cache_bytes=options.cache_bytes, encryption_key=key)
            ) as node,
            watching_cluster_certificates(tls),
        ):
            text = f"Storage node in {options.zone} at {node.address}. Press Ctrl-C to stop."
            show(options, {"address": node.address, "zone": options.zone}, text)
            # Only the main thread handles signals, and it could not while it waits in Rust.
            reporter = threading.Thread(target=_log_until_failure, args=(node,), name="aurora-log", daemon=True)
            reporter.start()
            while reporter.is_alive():
                reporter.join(_SIGNAL_CHECK_S)
    except AlreadyOpen as error:
        message = f"{error.path} is already open in process {error.pid}; give each node a directory of its own"
        raise AlreadyOpen(message, path=error.path, pid=error.pid) from None
    except KeyboardInterrupt:
        _log.info("stopped")
        return 0
    _log.error("a thread of the node has failed; start the node again")
    return 1


def _log_until_failure(node: StorageNode) -> None:
    while not node.failed:
        for is_warning, line in node.events():
            _log.log(logging.WARNING if is_warning else logging.INFO, "%s", line)


def _up(options: argparse.Namespace) -> int:
    from aurora_engine._local.cluster import LocalCluster  # noqa: PLC0415 - importing HTTP takes 20 ms

    prepare_process("warning")
    delay_s = seconds_of("restart_after", options.restart_after)
    check_number("replicas", options.replicas, 0, REPLICAS_MAX)
    check_number("writers", options.writers, 1, WRITERS_MAX)
    if options.no_writer and options.console_port is not None:
        message = "the console needs an instance to log in to; leave out --no-writer or --console-port"
        raise InvalidOption(message, option="console_port", expected="a writer", got="--no-writer")
    serve = ["--trust"] if options.trust else []
    for flag in ("pg_port", "mysql_port", "console_port", "replicas", "writers", "backup", "memory_bytes"):
        if (value := getattr(options, flag)) is not None:
            serve += [f"--{flag.replace('_', '-')}", str(value)]
    if options.audit_log is not None:
        if options.no_writer:
            message = "--no-writer runs no instance that could write an audit log; pass audit_log= to au.open instead"
            raise InvalidOption(message, option="audit_log", expected="a writer", got="--no-writer")
        audit.check(options.audit_log, options.directory)
        serve += ["--audit-log", str(audit.absolute_path(options.audit_log))]
    if not options.statement_stats:
        serve.append("--no-statement-stats")
    # A faulty file must fail the command before it creates the directory.
    encryption_key(options)
    with (
        suppress(KeyboardInterrupt),
        LocalCluster(Path(options.directory), None if options.no_writer else serve, options.encryption_key_file) as up,
    ):
        _announce(options, up)
        _supervise(up, delay_s, shows_status=not options.json)
    return 0


def _supervise(up: LocalCluster, delay_s: float, *, shows_status: bool) -> None:
    """Restarts the members that die, and follows the status. Asking for that wakes every process, so it backs off."""
    least_s, most_s = _STATUS_S
    shown, signs, looked, pause_s = "", None, 0.0, least_s
    while True:
        up.restart_dead(delay_s)
        if signs != (signs := up.signs_of_change()):
            pause_s = least_s
        if time.monotonic() >= looked + pause_s:
            up.refresh()
            before, shown = shown, _show_status(up, shown) if shows_status else shown
            looked, pause_s = time.monotonic(), min(2 * pause_s, most_s) if shown == before else least_s
        up.wait_for_death(least_s)


def _announce(options: argparse.Namespace, up: LocalCluster) -> None:
    lines = [f"The cluster in {options.directory} is up. Press Ctrl-C to stop."]
    shared = "" if options.no_writer else ", shared=True"
    key = "" if options.encryption_key_file is None else ", encryption_key=KEY"
    lines.append(f'  open     au.open("{up.url}", tls="{up.tls}"{shared}{key})')
    lines += [f"  connect  {up.served[key]}" for key in ("url", "mysql_url") if key in up.served]
    lines += [f"  read     {up.served[key]}" for key in ("reader_url", "mysql_reader_url") if key in up.served]
    lines += [f"  console  {up.served[key]}" for key in ("console_url",) if key in up.served]
    if password := up.served.get("password"):
        lines.append(announcement(password))
    show(options, {**up.describe(), "password": password}, "\n".join(lines))


def _show_status(up: LocalCluster, shown: str) -> str:
    """Prints the status if it has changed. On a terminal it replaces the last one."""
    pids = ", ".join(f"{member.name} {member.pid or 'dead'}" for member in up.members)
    text = f"{survey(up.url, str(up.tls))['text']}\nprocesses: {pids}"
    if text != shown and sys.stdout.isatty():
        # Lines are cut at the edge instead of wrapping, so that their number is known.
        erase = f"\x1b[{shown.count(chr(10)) + 1}F\x1b[J" if shown else ""
        print(f"{erase}\x1b[?7l{text}\x1b[?7h", flush=True)
    elif text != shown:
        print(text, flush=True)
    return text
