"""The dates and timestamps that ``datetime`` lacks, such as ``infinity``. A change must not fail at one."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_ARE_KEPT = ContextVar("special times are kept", default=False)


class SpecialTime(str):
    """The text of such a value. A write stores the value again."""

    __slots__ = ("_stored",)
    _stored: tuple[bool, int]
    """Whether it is a date, and its number."""


def special_time(text: str, stored: tuple[bool, int]) -> SpecialTime | None:
    """Returns the object for a value that is being read, or ``None`` if the read must fail."""
    if not _ARE_KEPT.get():
        return None
    made = SpecialTime(text)
    made._stored = stored  # noqa: SLF001 - this makes them
    return made


@contextmanager
def keeping_special_times() -> Iterator[None]:
    """Lets the rows that are read in the block have a ``SpecialTime``."""
    token = _ARE_KEPT.set(True)
    try:
        yield
    finally:
        _ARE_KEPT.reset(token)
