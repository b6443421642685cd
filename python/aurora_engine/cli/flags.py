"""Words the library's errors, which name Python's arguments, with a command's flags."""

from __future__ import annotations

import argparse
import re

from aurora_engine._util.wording import Wording
from aurora_engine.exceptions import AuroraError, BackupFailed

_FILES = {"key": "key_file", "backup_key": "backup_key_file"}
"""The arguments that a flag reads from a file."""
_IN_ENGINE_REMEDIES = re.compile(r"(?<= )(backup|backup_key|cluster|key|name|writers)=(?: or --\1)?(?=[ ,;:]|$)")
"""The compiled module's messages are plain text. Those of a backup, and of too many writers, name these arguments."""


def in_flags(error: Exception, command: argparse.ArgumentParser) -> str:
    """Returns an error's message, with the command's flag for each argument that has one."""
    if not isinstance(error, AuroraError):
        return str(error)
    flags, option = _flags_of(command), error.details.get("option")
    message: str = error.args[0]
    if isinstance(message, Wording):
        message = message.with_flags(flags)
    elif isinstance(error, BackupFailed) or option == "writers":
        # Other errors may quote the user's rows, which must stay as they are.
        message = _IN_ENGINE_REMEDIES.sub(lambda found: flags.get(found[1], found[0]), message)
    subject, colon, fault = message.partition(": ")
    return flags[option] + colon + fault if option in flags and subject in (option, f"option {option}") else message


def _flags_of(command: argparse.ArgumentParser) -> dict[str, str]:
    flags: dict[str, str] = {}
    for action in command._actions:  # noqa: SLF001 - it has no public name
        for flag in action.option_strings:
            if flag.startswith("--"):
                flags.setdefault(action.dest, flag)
    return flags | {name: flags[dest] for name, dest in _FILES.items() if dest in flags}
