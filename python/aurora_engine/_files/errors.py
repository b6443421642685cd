"""The errors of reading files. Each names the place, the fault and the remedy."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from aurora_engine._util.wording import argument, either, worded
from aurora_engine.exceptions import AuroraError, StreamFailed

_SHOWN_MAX = 60


def place(path: Path, line: int | None = None, column: str | None = None) -> str:
    """Describes a place in a file. Lines count from 1, as in an editor."""
    return f"{path}{'' if line is None else f', line {line}'}" + ("" if column is None else f', column "{column}"')


def bad_file(path: Path, fault: str, line: int | None = None, column: str | None = None, **more: Any) -> StreamFailed:
    """Returns the error for a fault in a file. ``more`` has further attributes of ``StreamFailed``."""
    message = worded(f"{place(path, line, column)}: ", fault, "; nothing was loaded")
    return StreamFailed(message, path=str(path), line=line, column=column, **more)


def left_out(field: str) -> str:
    """The argument that keeps a file's field out of a load."""
    return argument("columns", f"{{{field!r}: None}}", after_flag=f"{field}=")


def leave_out_or_rename(field: str) -> str:
    """The remedy for a field that matches no column."""
    renamed = either("a column's name in place of None", f"--column {field}=COLUMN")
    return worded("pass ", left_out(field), " to leave it out, or ", renamed)


def shown(text: str) -> str:
    """Quotes a field for a message, shortened if it is long."""
    return repr(text) if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]!r}..."


@contextmanager
def reading(path: Path) -> Iterator[None]:
    """Reports the errors of the operating system and of libraries as ``StreamFailed``."""
    try:
        yield
    except AuroraError:
        raise
    except Exception as error:
        raise StreamFailed(f"{path} could not be read: {error}; nothing was loaded", path=str(path)) from error
