"""Progress bars for long calls. By default they are shown only on a terminal."""

from __future__ import annotations

import itertools
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Any

from aurora_engine._util.text import plural, printable

Report = Callable[[str, int, int], None]
"""A callback that receives the phase (``"read"`` or ``"write"``) and the rows and bytes completed."""

LATE_AFTER = 1.0
"""The seconds before a query or a restore shows its bar."""
_REDRAW_S = 0.2


@dataclass
class Totals:
    """The size of an input, as far as it is known."""

    rows: int | None = None
    bytes: int | None = None
    """The size of the files, if their rows cannot be counted in advance."""
    position: Callable[[], int] | None = None
    """Returns the number of bytes read so far."""


def is_shown(shown: bool | None) -> bool:
    """Returns whether to draw a bar. ``None`` draws it only if stderr is a terminal."""
    # A service or a windowed program may have no stderr, or a closed one, or an object that can only write.
    if sys.stderr is None or getattr(sys.stderr, "closed", False):
        return False
    return bool(getattr(sys.stderr, "isatty", bool)()) if shown is None else shown


@contextmanager
def progress(title: str, source: Totals, *, shown: bool | None) -> Iterator[Report]:
    """Yields a callback that updates a progress bar.

    The bar counts rows if their total is known, and otherwise bytes of the input files. ``shown=None`` shows it only if
    stderr is a terminal.
    """
    if not is_shown(shown):
        yield lambda _phase, _rows, _bytes: None
        return
    with closing(_Bar(title, source)) as bar:
        yield bar


@contextmanager
def row_progress(title: str, *, shown: bool | None) -> Iterator[Callable[[int], None]]:
    """Yields a callback that receives the number of rows completed, when the total is unknown."""
    with progress(title, Totals(), shown=shown) as report:
        yield lambda rows: report("read", rows, 0)


@contextmanager
def byte_progress(title: str, *, shown: bool | None) -> Iterator[Callable[[int, int], None]]:
    """Yields a callback that receives the completed and total bytes. The bar appears after a second."""
    if not is_shown(shown):
        yield lambda _done, _total: None
        return
    with closing(LateBar(title, LATE_AFTER, time.monotonic, "B")) as bar:
        yield bar


@contextmanager
def time_progress(title: str, *, shown: bool | None) -> Iterator[None]:
    """Shows how long a call has run whose amount of work is unknown. The line appears after a second."""
    if not is_shown(shown):
        yield
        return
    done = threading.Event()
    drawer = threading.Thread(target=_draw_time, args=(title, done), name="aurora-progress", daemon=True)
    drawer.start()
    try:
        yield
    finally:
        done.set()
        drawer.join()


def _draw_time(title: str, done: threading.Event) -> None:
    began = time.monotonic()
    if LATE_AFTER and done.wait(LATE_AFTER):
        return
    from tqdm import tqdm  # noqa: PLC0415 - imported where a bar is drawn, as it takes 30 ms

    with tqdm(desc=title, bar_format="{desc}", leave=False) as line:
        for mark in itertools.cycle("|/-\\"):
            line.set_description_str(f"{title}: {mark} {tqdm.format_interval(time.monotonic() - began)}")
            if done.wait(_REDRAW_S):
                return


class _Bar:
    """One bar for reading, and one for writing what had to be sorted first."""

    def __init__(self, title: str, source: Totals) -> None:
        self._title, self._source = title, source
        self._phase = "read"
        self._rows = 0
        by_bytes = source.rows is None and source.bytes is not None
        self._bar = self._open(title, source.bytes if by_bytes else source.rows, "B" if by_bytes else " rows")
        self._by_bytes = by_bytes

    @staticmethod
    def _open(title: str, total: int | None, unit: str) -> Any:
        from tqdm import tqdm  # noqa: PLC0415 - imported where a bar is drawn, as it takes 30 ms

        return tqdm(total=total, desc=printable(title), unit=unit, unit_scale=True, dynamic_ncols=True)

    def __call__(self, phase: str, rows: int, size: int) -> None:
        if phase != self._phase:
            self._phase, self._by_bytes = phase, False
            self._bar.close()
            self._bar = self._open(f"{self._title}, sorted", self._rows, " rows")
        elif phase == "read":
            self._rows = rows
        bar, position = self._bar, self._source.position
        if size:
            shown = f"{plural(rows, 'row')}, {size / 1e6:,.0f} MB" if self._by_bytes else f"{size / 1e6:,.0f} MB"
            bar.set_postfix_str(shown, refresh=False)
        done = position() if self._by_bytes and position is not None else rows
        bar.update(done - bar.n)

    def close(self) -> None:
        """Ends the bar."""
        self._bar.close()


def late_bar(title: str, shown: bool | None, *, clock: Callable[[], float] = time.monotonic) -> LateBar | None:
    """Returns a bar for a call that may finish quickly, or ``None`` if no bar should be shown.

    ``shown=None`` shows it after a second, and only if stderr is a terminal.
    """
    if not is_shown(shown):
        return None
    return LateBar(title, 0.0 if shown else LATE_AFTER, clock)


class LateBar:
    """A progress bar that appears only after a delay."""

    def __init__(self, title: str, after: float, clock: Callable[[], float], unit: str | None = None) -> None:
        self._title, self._clock, self._unit = title, clock, unit
        self._due = clock() + after
        self._bar: Any = None

    def __call__(self, done: int, total: int) -> None:
        """Updates the bar. ``total`` is 0 if it is unknown."""
        if self._bar is None:
            # Of bytes it is not known at first how many there are.
            if self._clock() < self._due or (self._unit is not None and not total):
                return
            # Parts are small and of one size; of rows nobody knows how many there are.
            unit = self._unit or (" parts" if total else " rows")
            self._bar = _Bar._open(self._title, total or None, unit)  # noqa: SLF001 - one module
        elif total and self._bar.total is None:
            self._bar.total, self._bar.unit = total, " parts"
        self._bar.update(done - self._bar.n)

    def close(self) -> None:
        """Ends the bar, if it was drawn."""
        if self._bar is not None:
            self._bar.close()
