"""The command ``failover``."""

from __future__ import annotations

import argparse
import dataclasses

from aurora_engine.api import Cluster
from aurora_engine.cli.common import Commands, add_audit_log, add_command, add_directory, add_output, operating, show
from aurora_engine.exceptions import InvalidOption


def add_commands(commands: Commands) -> None:
    """Adds ``failover``."""
    summary = "make another instance the writer"
    command = add_command(commands, "failover", _failover, summary, "data/shop", "data/shop --to instance-2")
    add_directory(command)
    command.add_argument("--to", metavar="NAME", help="the instance to promote (default: the one with the lowest tier)")
    add_audit_log(command)
    add_output(command, progress=True)


def _failover(options: argparse.Namespace) -> int:
    with operating(options, "failover") as db:
        if options.to == db.instances[0]:
            message = f"{options.to} is the writer already; name another instance, or leave --to out"
            raise InvalidOption(message, option="to", expected="another instance", got=options.to)
        _check_successor(db)
        done = db.failover(options.to)
    text = f"Failed over from {done.source} to {done.target} in {done.gap_s * 1000:.0f} ms."
    show(options, dataclasses.asdict(done), text)
    return 0


def _check_successor(db: Cluster) -> None:
    """Refuses a failover that would only restart the writer, or make this command the writer."""
    (owner, *others), (own_name, _, _) = db.status().instances, db._own_instance()  # noqa: SLF001 - of this process
    if all(other.role == "reader" or other.name == own_name for other in others):
        message = f"{owner.name} is the only instance; start a replica with aurora-engine serve first"
        raise InvalidOption(message, option="to", expected="a second instance", got="none")
