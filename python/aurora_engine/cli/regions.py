"""The commands for the change log, for region replicas, and for following MySQL and PostgreSQL."""

from __future__ import annotations

import argparse
import contextlib
import datetime as dt
import signal
import sys
from dataclasses import asdict
from pathlib import Path

from aurora_engine._util.arguments import invalid_option
from aurora_engine._util.paths import location
from aurora_engine._util.progress import time_progress
from aurora_engine._util.text import plural, printable
from aurora_engine._util.urls import is_url
from aurora_engine.api import Cluster
from aurora_engine.backup import read_encryption_key
from aurora_engine.cli.common import (
    PLACE,
    Commands,
    add_audit_log,
    add_command,
    add_directory,
    add_memory,
    add_output,
    attach_audit_log,
    encryption_key,
    join_or_open,
    operating,
    show,
    shows_progress,
)
from aurora_engine.cluster.change_log import RETENTION_MAX
from aurora_engine.exceptions import InvalidOption, ReplicationStopped
from aurora_engine.replication.postgres import mirror
from aurora_engine.replication.state import lsn_text
from aurora_engine.server.password import announcement, apply_password, generate_missing_password, has_password
from aurora_engine.status import size

_HOUR = dt.timedelta(hours=1)


def add_commands(commands: Commands) -> None:
    """Adds the commands of this module."""
    command = add_command(
        commands, "change-log", _change_log, "show the change log, or switch it on or off",
        "data/shop", "data/shop --on --retention-hours 72", "data/shop --off",
    )  # fmt: skip
    add_directory(command)
    switch = command.add_mutually_exclusive_group()
    switch.add_argument("--on", action="store_true", help="start to log; this also gives MySQL clients a binary log")
    switch.add_argument("--off", action="store_true", help="delete the log; its consumers cannot resume")
    text = "let MySQL's consumers pass the values that MySQL lacks, up to this position; they get null or zero"
    switch.add_argument("--resume-binlog", type=int, metavar="POSITION", help=text)
    command.add_argument("--retention-hours", type=float, metavar="HOURS", help="with --on: how long commits are kept")
    add_output(command, progress=True)

    command = add_command(
        commands, "create-region-replica", _create, "create a read-only copy in another region, which follows",
        "data/shop /mnt/eu/shop --region eu-west-1",
        "data/shop /mnt/eu/shop --region eu-west-1 --source postgresql://admin@db.example.com/aurora",
    )  # fmt: skip
    add_directory(command, f"the source's {PLACE}")
    command.add_argument("place", type=location, help="a new or empty directory, or the URL of empty storage nodes")
    command.add_argument("--region", required=True, help="the replica's region")
    command.add_argument("--source", metavar="URL", help="the source's server, for a replica on another machine")
    add_output(command, progress=True)

    command = add_command(
        commands, "region-replicas", _list, "list a cluster's region replicas, or free the place of one",
        "data/shop", "data/shop --forget ID",
    )  # fmt: skip
    add_directory(command, f"the source's {PLACE}")
    command.add_argument("--forget", metavar="ID", help="free the place of a replica that was promoted or deleted")
    add_output(command, progress=True)

    _add_following(commands)
    _add_switching(commands)


def _add_following(commands: Commands) -> None:
    command = add_command(
        commands, "follow-mysql", _follow_mysql, "make a cluster a read-only replica of a MySQL or MariaDB server",
        "data/shop mysql://mover@db.example.com --dump shop.sql --password-file mover.txt",
    )  # fmt: skip
    add_directory(command, f"the cluster's {PLACE}; with --dump it may be new")
    command.add_argument("url", help="the server, as mysql://user@host:3306")
    add_memory(command)
    start = command.add_mutually_exclusive_group()
    start.add_argument("--dump", metavar="FILE", help="restore this output of mysqldump, and continue from it")
    start.add_argument("--after", metavar="POSITION", help="continue after a GTID set, or after FILE:OFFSET")
    command.add_argument("--password-file", metavar="FILE", help="has the password (default: the variable MYSQL_PWD)")
    tls = command.add_mutually_exclusive_group()
    tls.add_argument("--tls-ca", dest="tls", metavar="FILE", help="the authority that signed the server's certificate")
    tls.add_argument("--no-tls", dest="tls", action="store_const", const=False, help="do not encrypt the connection")
    add_output(command, progress=True)

    command = add_command(
        commands, "follow-postgres", _follow_postgres, "make a cluster a read-only mirror of a PostgreSQL database",
        "data/shop postgresql://mover@db.example.com/shop --password-file mover.txt", "data/shop --check",
    )  # fmt: skip
    add_directory(command, f"the cluster's {PLACE}; it may be new")
    command.add_argument("url", nargs="?", help="the database, as postgresql://user@host:5432/database")
    add_memory(command)
    command.add_argument("--database", metavar="NAME", help="its name here (default: the source's)")
    command.add_argument("--password-file", metavar="FILE", help="has the password (default: the variable PGPASSWORD)")
    text = "compare all rows of a cluster that follows with the source's, and exit with 1 if any differ"
    command.add_argument("--check", action="store_true", help=text)
    add_output(command, progress=True)


def _add_switching(commands: Commands) -> None:
    command = add_command(
        commands, "promote", _promote, "apply the rest of the source's log, and make a replica writable",
        "/mnt/eu/shop", "/mnt/eu/shop --no-catch-up", "data/shop --fence-source",
    )  # fmt: skip
    add_directory(command, f"the replica's {PLACE}")
    text = "--no-catch-up promotes without the source, and loses the commits that have not arrived"
    command.add_argument("--catch-up", action=argparse.BooleanOptionalAction, default=True, help=text)
    text = "first make the tables of a mirror's source refuse all writes from now on, so that none can be lost"
    command.add_argument("--fence-source", action="store_true", help=text)
    text = "promote a replica of MySQL even if a row spells its foreign key differently from its parent"
    command.add_argument("--allow-inexact-keys", action="store_true", help=text)
    add_audit_log(command)
    add_output(command, progress=True)

    command = add_command(
        commands, "switch-over", _switch_over, "exchange the roles of a cluster and its region replica, losing nothing",
        "data/shop /mnt/eu/shop",
    )  # fmt: skip
    add_directory(command, "the source's directory")
    command.add_argument("replica", type=location, help="the replica's directory")
    command.add_argument(
        "--source", metavar="URL", help="the postgresql:// URL of the replica's server, to follow it at"
    )
    command.add_argument("--replica-key-file", metavar="FILE", help="the replica's encryption key, if it differs")
    command.add_argument("--timeout", type=float, default=60, help="seconds for the replica to catch up (default: 60)")
    add_audit_log(command)
    add_output(command, progress=True)


def _change_log(options: argparse.Namespace) -> int:
    hours = options.retention_hours
    if hours is not None and not options.on:
        message = "--retention-hours applies only when the log is switched on; add --on"
        raise InvalidOption(message, option="--retention-hours", expected="--on", got=hours)
    if hours is not None and not 0 < hours <= RETENTION_MAX / _HOUR:
        raise invalid_option("--retention-hours", f"more than 0 and at most {RETENTION_MAX // _HOUR}", hours)
    with operating(options, "change log") as db:
        if options.on:
            db.enable_change_log(None if hours is None else hours * _HOUR)
        elif options.off:
            db.disable_change_log()
        elif options.resume_binlog is not None:
            db.resume_binlog(options.resume_binlog)
        log = db.change_log()
    if log is None:
        show(options, None, "The change log is off.")
    else:
        kept = f"{log.retention / _HOUR:g} {'hour' if log.retention == _HOUR else 'hours'}"
        positions = f"Its latest position is {log.position}, and consumers can resume from position {log.earliest}."
        show(options, asdict(log), f"The change log keeps commits for {kept}. {positions}")
    return 0


def _create(options: argparse.Namespace) -> int:
    with (
        operating(options, "create") as db,
        db.create_region_replica(options.place, region=options.region, source=options.source) as replica,
    ):
        status = replica._replica_status()  # noqa: SLF001
    text = f"Created a replica of {status.source}. It follows while it is open: aurora-engine serve {options.place}"
    show(options, {"source": status.source, "position": status.position}, text)
    return 0


def _list(options: argparse.Namespace) -> int:
    with operating(options, "region replicas") as db:
        if options.forget is not None:
            db.forget_region_replica(options.forget)
        replicas = db.region_replicas()
    text = "\n".join(printable(f"{one.cluster}  {one.region}  {one.place}") for one in replicas)
    show(options, list(map(asdict, replicas)), text or "The cluster has no region replicas.")
    return 0


def _give_password(db: Cluster) -> None:
    """No password can be set once the cluster is read-only."""
    if db.replication() is None and not has_password(db):
        apply_password(db, None)
        if password := generate_missing_password(db, trust=False):
            print(announcement(password), file=sys.stderr)


def _follow_postgres(options: argparse.Namespace) -> int:
    if options.check:
        return _compare(options)
    if options.url is None:
        raise invalid_option("url", "a URL like postgresql://user@host:5432/database", "none")
    # A start that is terminated must drop its slot too.
    earlier = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        return _start_mirror(options)
    finally:
        signal.signal(signal.SIGTERM, earlier)


def _start_mirror(options: argparse.Namespace) -> int:
    login, place = mirror.login_of(options.url, options.password_file), options.directory
    # A source that cannot be followed must not even leave a new directory behind.
    is_new = not is_url(place) and not (Path(place).is_dir() and any(Path(place).iterdir()))
    found = mirror.survey(login, options.database) if is_new else None
    with join_or_open(place, encryption_key(options), create=True, memory_bytes=options.memory_bytes) as db:
        if found is None and db.replication() is None:
            found = mirror.survey(login, options.database)
        _give_password(db)
        database = db._follow_postgres(login, options.database, found, progress=shows_progress(options))  # noqa: SLF001
        status = db._replica_status()  # noqa: SLF001
    text = (
        f"The database {database} follows {status.source} while the cluster is open: aurora-engine serve {place}\n"
        f"The source keeps its WAL until it is applied, now {size(status.retained_bytes or 0)}. "
        "Watch that with 'aurora-engine status', and end it with 'aurora-engine promote'."
    )
    result = {"source": status.source, "database": database, "position": status.wal_position}
    show(options, result | {"retained_bytes": status.retained_bytes}, text)
    return 0


def _compare(options: argparse.Namespace) -> int:
    with join_or_open(options.directory, encryption_key(options), memory_bytes=options.memory_bytes) as db:
        tables = db.compare_with_postgres(progress=shows_progress(options))
    lines = [
        f"{one.table} differs: {'missing' if one.rows is None else plural(one.rows, 'row')} here, "
        f"{plural(one.source_rows, 'row')} at the source"
        for one in tables
        if not one.is_equal
    ]
    rows = plural(sum(one.source_rows for one in tables), "row")
    show(options, list(map(asdict, tables)), "\n".join(lines) or f"Equal: {rows} in {plural(len(tables), 'table')}.")
    return 1 if lines else 0


def _follow_mysql(options: argparse.Namespace) -> int:
    with (
        time_progress("follow", shown=shows_progress(options)),
        join_or_open(
            options.directory,
            encryption_key(options),
            create=options.dump is not None,
            memory_bytes=options.memory_bytes,
        ) as db,
    ):
        _give_password(db)
        db.follow_mysql(
            options.url, dump=options.dump, after=options.after, password_file=options.password_file, tls=options.tls
        )
        status = db._replica_status()  # noqa: SLF001
    text = f"It follows {options.url} while it is open: aurora-engine serve {options.directory}"
    show(options, {"source": status.source, "position": status.binlog_position}, text)
    return 0


def _promote(options: argparse.Namespace) -> int:
    with operating(options, "promote") as db:
        status = db._replica_status()  # noqa: SLF001
        end = status.binlog_position
        # A promotion returns no position of MySQL's log.
        if options.catch_up and status.source is not None and end is not None:
            with contextlib.suppress(ReplicationStopped):
                end = db.catch_up_with_mysql()
        flags = {name: getattr(options, name) for name in ("allow_inexact_keys", "catch_up", "fence_source")}
        position = db.promote(**flags) or end
    if status.wal_position is not None and isinstance(position, int):
        position = lsn_text(position)
    applied = "" if position is None else f" It has its source's commits up to position {position}."
    show(options, {"position": position}, f"{options.directory} is writable.{applied}")
    return 0


def _switch_over(options: argparse.Namespace) -> int:
    key = read_encryption_key(options.replica_key_file) or encryption_key(options)
    with operating(options, "switch over") as db, join_or_open(options.replica, key) as replica:
        attach_audit_log(options, replica)
        db.switch_over(replica, timeout=options.timeout, source=options.source)
    text = f"{options.replica} is writable, and {options.directory} follows it."
    show(options, {"writable": options.replica, "replica": options.directory}, text)
    return 0
