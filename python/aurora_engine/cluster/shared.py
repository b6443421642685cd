"""Shared mode: validates its options, and hands the cluster over when the process exits."""

from __future__ import annotations

import atexit
import datetime as dt
import functools
import sys
import weakref
from typing import Literal, Protocol

from aurora_engine._util.arguments import check_flag, check_name, check_number, invalid_option, seconds_of
from aurora_engine._util.process_kind import ProcessKind, process_kind
from aurora_engine.exceptions import InvalidOption

TIER_MAX = 15
"""The promotion tier with the lowest priority."""
WRITERS_MAX = 4
"""The most named writers of a cluster."""

Role = Literal["worker", "writer", "replica"]
SharedOptions = tuple[str, str | None, int | None, int | None, float | None, bool, bool, ProcessKind]


class _Closeable(Protocol):
    def close(self) -> None: ...


_OPEN: weakref.WeakSet[_Closeable] = weakref.WeakSet()


def shared_options(
    *,
    shared: bool,
    role: Role | None,
    name: str | None,
    tier: int | None,
    writers: int | None,
    lease: dt.timedelta | float | None,
    direct_commits: bool,
    share_queries: bool,
    is_distributed: bool,
) -> SharedOptions | None:
    """Converts the options for the binding. Returns ``None`` for an exclusive open."""
    given = {"role": role, "name": name, "tier": tier, "writers": writers, "lease": lease}
    for option, flag in (("direct_commits", direct_commits), ("share_queries", share_queries)):
        check_flag(option, flag)
        if flag and not (shared and is_distributed):
            remedy = "also pass shared=True" if is_distributed else "leave it out"
            message = f"option {option} applies to an instance of a distributed cluster; {remedy}"
            raise InvalidOption(message, option=option, expected="an aurora:// URL and shared=True", got=flag)
    if not shared:
        for option, value in given.items():
            if value is not None:
                message = f"option {option} applies to a shared cluster; also pass shared=True"
                raise InvalidOption(message, option=option, expected="shared=True", got="shared=False")
        return None
    kind = process_kind(may_rank_last=tier is None and role != "writer")
    if role is None:
        role = "worker" if name is None and tier is None and writers is None else "writer"
    if role not in ("worker", "writer", "replica"):
        raise invalid_option("role", '"worker", "writer" or "replica"', repr(role))
    if role == "worker" and (name is not None or tier is not None):
        message = 'a worker has no name and no tier; pass role="writer" or role="replica"'
        raise InvalidOption(message, option="role", expected='"writer" or "replica"', got='"worker"')
    check_name("name", name)
    if tier is not None:
        check_number("tier", tier, 0, TIER_MAX)
    if writers is not None:
        check_number("writers", writers, 1, WRITERS_MAX)
    lease_s = None if lease is None else seconds_of("lease", lease)
    return role, name, tier, writers, lease_s, direct_commits, share_queries, kind


def close_at_exit(cluster: _Closeable) -> None:
    """Closes a shared cluster when the process exits. Otherwise the other processes would see its owner crash."""
    _OPEN.add(cluster)
    _install_exit_handlers()


@functools.cache
def _install_exit_handlers() -> None:
    from multiprocessing import util  # noqa: PLC0415 - only shared mode pays for the import

    def finalize(_: object) -> None:
        # The lowest priority runs last, after a parent has joined its children.
        util.Finalize(None, _close_all, exitpriority=-sys.maxsize)

    atexit.register(_close_all)
    # A forked child of `multiprocessing` skips `atexit`. It runs only the finalizers that were made after its start.
    finalize(None)
    util.register_after_fork(_OPEN, finalize)


def _close_all() -> None:
    for cluster in list(_OPEN):
        cluster.close()
