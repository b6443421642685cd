"""What a backtrack would undo.

``Cluster.preview_backtrack`` holds every changed row in memory, and takes as long as the tables need. The console runs
within a server, so it only counts, keeps a few examples, and stops comparing at a deadline.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from typing import Any

from aurora_engine import _engine
from aurora_engine._util.urls import is_url
from aurora_engine.cluster import ClusterCore
from aurora_engine.console.catalog import Catalog, catalog_of, shown
from aurora_engine.exceptions import OutsideWindow

COMPARE_S = 20.0
COPY_BYTES_MAX = 64 << 20
_NO_PREVIEW = {"tables": (), "objects": (), "more_objects": 0}
_TABLE_S_MIN = 0.5
_OBJECTS_MAX = 200


def preview(db: ClusterCore, lsn: int, moment: int | str) -> dict[str, Any]:
    """Compares the present with the commit at ``lsn``, which a clone finds by ``moment``."""
    with ExitStack() as stack:
        now = stack.enter_context(closing(db.view(at=db.vdl)))
        try:
            then = stack.enter_context(closing(db.view(at=lsn)))
        except OutsideWindow:
            if reason := _why_not_cloned(db):
                return {"from_lsn": now.lsn, **_NO_PREVIEW, "unavailable": reason}
            # Only a clone can read an abandoned timeline, or a snapshot from before the window.
            past = stack.enter_context(closing(db.clone(memory=True, at=moment)))
            then = stack.enter_context(closing(past.view(at=past.vdl)))
        present, former = catalog_of(now), catalog_of(then)
        objects = list(_object_changes(present, former))
        return {
            "from_lsn": now.lsn,
            "tables": list(_table_changes(sorted(present.tables | former.tables), now, then)),
            "objects": objects[:_OBJECTS_MAX],
            "more_objects": max(len(objects) - _OBJECTS_MAX, 0),
            "unavailable": None,
        }


def may_differ(db: ClusterCore, earlier: int, later: int) -> bool:
    """Returns false if the commits between two LSNs have changed no row and no object, as the engine's own do not."""
    try:
        with closing(db.view(at=later)) as now, closing(db.view(at=earlier)) as then:
            present = catalog_of(now)
            return present != catalog_of(then) or any(_table_changes(sorted(present.tables), now, then))
    except OutsideWindow:
        # Another backtrack has left that timeline.
        return True


def _why_not_cloned(db: ClusterCore) -> str | None:
    """The clone of a distributed cluster is a full copy in the writer's memory."""
    status, (_, _, is_owner) = db.status(), db._own_instance()  # noqa: SLF001 - made for the server
    if not is_url(status.path):
        return None
    if not is_owner:
        return "only the writer's console can read that point in time"
    return "reading that point in time would copy the whole cluster" if status.used_bytes > COPY_BYTES_MAX else None


def _object_changes(present: Catalog, former: Catalog) -> Iterator[dict[str, str]]:
    in_both = present.objects.keys() & former.objects.keys()
    for key in sorted(present.objects.keys() | former.objects.keys()):
        now, then = present.objects.get(key), former.objects.get(key)
        owner = present.owners.get(key) or former.owners.get(key)
        if now != then and (owner is None or owner in in_both):
            effect = "removed" if then is None else "restored" if now is None else "reverted"
            yield {"kind": key[0], "name": key[1], "effect": effect}


def _table_changes(names: list[str], now: _engine.View, then: _engine.View) -> Iterator[dict[str, Any]]:
    end = time.monotonic() + COMPARE_S
    for done, name in enumerate(names):
        # A large table may take half of the time that is left, so that the tables after it are compared too.
        left_s = end - time.monotonic()
        share_s = left_s if done == len(names) - 1 else min(max(left_s / 2, _TABLE_S_MIN), left_s)
        found = now._compare(then, name, max(int(share_s * 1000), 0))  # noqa: SLF001 - made for this
        if found["examples"] or not found["complete"]:
            examples = [{"now": a and dict(a), "then": b and dict(b)} for a, b in found["examples"]]
            yield {"name": shown(*_engine.full_name(name)), **found, "examples": examples}
