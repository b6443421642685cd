"""Rewrites the library's messages, which name Python's arguments, so that they name a command's flags."""

from __future__ import annotations

import argparse
import re

_FILES = {"key": "key_file", "backup_key": "backup_key_file"}
"""The arguments that a flag reads from a file."""
_ARGUMENT = re.compile(r"^(?:option )?(\w+)(?=: )|(?<= )(\w+)=(?=[ ,;:]|$)")
_WITH_VALUE = re.compile(r"""(?<= )(\w+)=(?:\[("[^"]*")\]|("[^"]*"|'[^']*'|\d+))""")
_AS_FLOAT = re.compile(r'types=\{"(.*)": float\}')
_WIDEN = re.compile(r'db\.alter_column\((".*"), (".*"), Annotated\[Decimal, au\.precision(\(\d+, \d+\))\]\)')
_NO_COLUMN = re.compile(r"columns=\{'(.*)': None\}")
_LEFT_OUT = re.compile(r"columns=\{'(.*)': None\} to leave it out, or a column's name in place of None")


def in_flags(message: str, command: argparse.ArgumentParser) -> str:
    """Replaces ``option name:`` and ``name=`` wherever the command has a flag for that argument."""
    flags: dict[str, str] = {}
    for action in command._actions:  # noqa: SLF001 - it has no public name
        for flag in action.option_strings:
            if flag.startswith("--"):
                flags.setdefault(action.dest, flag)
    flags |= {name: flags[dest] for name, dest in _FILES.items() if dest in flags}
    message = _ARGUMENT.sub(lambda found: flags.get(found[1] or found[2], found[0]), message)
    message = _WITH_VALUE.sub(lambda it: f"{flags[it[1]]} {it[2] or it[3]}" if it[1] in flags else it[0], message)
    message = _AS_FLOAT.sub(r"--type \1=float64", _WIDEN.sub(r"ALTER TABLE \1 ALTER \2 TYPE numeric\3", message))
    message = _LEFT_OUT.sub(r"--column \1= to leave it out, or --column \1=COLUMN", message)
    return _NO_COLUMN.sub(r"--column \1=", message)
