"""Verifies a backup or a closed cluster with a reader that shares no storage code with the engine."""

from __future__ import annotations

import datetime as dt
import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from aurora_engine._engine import bounded, has_rule_versions, index_key_lists
from aurora_engine._util.paths import location
from aurora_engine._util.progress import is_shown
from aurora_engine.backup import key_of
from aurora_engine.exceptions import MissingExtra

if TYPE_CHECKING:
    from aurora_engine._engine import Commit
    from aurora_engine.history import Snapshot
    from aurora_engine.verifier import Report

Told = Callable[[int, int, str], object]


def verify(
    url: str | os.PathLike[str],
    key: bytes | Callable[[], bytes] | None = None,
    *,
    at: Commit | int | dt.datetime | Snapshot | str | None = None,
    cluster: str | None = None,
    tables: Iterable[str] | None = None,
    progress: bool | Told | None = None,
    encryption_key: bytes | Callable[[], bytes] | None = None,
) -> Report:
    """Checks every stored object and rebuilds every table, using only the stored bytes.

    ```python
    report = au.verify("s3://bucket/bank")
    print(report)                       # a summary of objects, tables and problems
    report.raise_for_problems()
    report.table("accounts")            # the rows, as a pyarrow.Table
    ```

    The verifier (``aurora_engine.verifier``) is an independent Python implementation of the documented formats. It
    changes nothing. Corruption does not stop it: ``report.problems`` lists each problem by object and offset.

    Args:
        url: A backup (a path, ``file://`` or ``s3://bucket/prefix``), or the directory of a cluster or of one storage
            node. The cluster, or the storage server, must not be running.
        key: The backup's 32-byte encryption key, or a function that returns it.
        at: The point in time at which to rebuild the tables: a commit, an LSN, a timezone-aware datetime, a snapshot or
            a snapshot name. Defaults to the latest commit.
        cluster: The ID of the cluster whose history to verify, if the backup holds several. The default is the one
            that ``restore`` takes.
        tables: The names of the tables to rebuild. Defaults to all; ``[]`` rebuilds none.
        progress: Whether to show a progress bar, which by default is shown if stderr is a terminal. Or a callback
            ``progress(done, total, description)``.
        encryption_key: The key of an encrypted cluster, or a function that returns it. It also opens the cluster's
            backup, unless that has a ``key`` of its own.

    Raises:
        NotACluster: The location contains no backup, cluster or node.
        AlreadyOpen: The cluster is open.
        OutsideWindow, UnknownSnapshot: The point in time is not available.
        UnknownTable: A requested table does not exist.
        InvalidOption: The key is missing or wrong.
        NewerFormat: A newer version of aurora-engine wrote the data.
        MissingExtra: A library of the ``verify`` extra is not installed.
    """
    try:
        from aurora_engine.verifier.run import Verification  # noqa: PLC0415 - of the extra "verify"
        from aurora_engine.verifier.tables.inverted import Evaluator  # noqa: PLC0415
    except ModuleNotFoundError as error:
        expected = f"{error.name}: pip install crcmod lz4 numpy"
        raise MissingExtra(f"missing library {expected}", expected=expected) from error
    names = None if tables is None else bounded("tables", tables)
    cluster_key = key_of(encryption_key, "encryption_key")
    evaluate = Evaluator(index_key_lists, has_rule_versions)
    with _told(progress) as told:
        return Verification(
            location(url), key, at, names, told, evaluate=evaluate, cluster=cluster, encryption_key=cluster_key
        ).run()


@contextmanager
def _told(progress: bool | Told | None) -> Iterator[Told]:
    if callable(progress):
        yield progress
    elif is_shown(progress):
        bar = _Bar()
        try:
            yield bar
        finally:
            bar.close()
    else:
        yield lambda _done, _total, _what: None


class _Bar:
    """One bar after another: for objects, then for tables."""

    def __init__(self) -> None:
        self._bar: Any = None

    def __call__(self, done: int, total: int, what: str) -> None:
        if self._bar is None:
            from tqdm import tqdm  # noqa: PLC0415 - imported where a bar is drawn, as it takes 30 ms

            self._bar = tqdm(total=total, desc="verify", dynamic_ncols=True)
        self._bar.set_postfix_str(what, refresh=False)
        self._bar.update(done - self._bar.n)
        if done >= total:
            self.close()

    def close(self) -> None:
        """Ends the bar."""
        if self._bar is not None:
            self._bar.close()
            self._bar = None
