"""The errors of reading files. Each names the place, the fault and the remedy."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from aurora_engine.exceptions import AuroraError, StreamFailed

_SHOWN_MAX = 60


def place(path: Path, line: int | None = None, column: str | None = None) -> str:
    """Describes a place in a file. Lines count from 1, as in an editor."""
    return f"{path}{'' if line is None else f', line {line}'}" + ("" if column is None else f', column "{column}"')


def bad_file(path: Path, fault: str, line: int | None = None, column: str | None = None, **more: Any) -> StreamFailed:
    """Returns the error for a fault in a file. ``more`` has further attributes of ``StreamFailed``."""
    message = f"{place(path, line, column)}: {fault}; nothing was loaded"
    return StreamFailed(message, path=str(path), line=line, column=column, **more)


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
