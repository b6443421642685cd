"""The command ``change-encryption-key``."""

from __future__ import annotations

import argparse

from aurora_engine.backup import read_encryption_key
from aurora_engine.cli.common import (
    Commands,
    add_command,
    add_directory,
    add_output,
    encryption_key,
    join_or_open,
    show,
)
from aurora_engine.exceptions import InvalidOption


def add_commands(commands: Commands) -> None:
    """Adds ``change-encryption-key``."""
    command = add_command(
        commands, "change-encryption-key", _change_key, "change the key of an encrypted cluster, even while it runs",
        "data/shop --encryption-key-file shop.key --new-key-file next.key",
    )  # fmt: skip
    add_directory(command)
    command.add_argument("--new-key-file", required=True, metavar="FILE", help="a file that contains the new key")
    add_output(command)


def _change_key(options: argparse.Namespace) -> int:
    old, new = encryption_key(options), read_encryption_key(options.new_key_file)
    changed = old != new
    try:
        db = join_or_open(options.directory, old)
    except InvalidOption as error:
        if (error.option, error.got) != ("encryption_key", "another key"):
            raise
        # An interrupted run may have changed the key already, and this run then completes it.
        db, changed = join_or_open(options.directory, new), False
    with db:
        db.change_encryption_key(new or b"")
    text = f"Changed the key of {options.directory}. Put the new key in the key file of each of its servers."
    unchanged = f"{options.directory} already has the key in {options.new_key_file}."
    show(options, {"changed": changed}, text if changed else unchanged)
    return 0
