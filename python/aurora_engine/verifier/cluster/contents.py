"""The data of one or more storage nodes, readable at any retained commit.

A record is identified by (origin, LSN), and duplicates are applied once. So the data of several nodes can be combined
as a simple union.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from aurora_engine.exceptions import Damaged, OutsideWindow
from aurora_engine.verifier.backup.manifest import Tables
from aurora_engine.verifier.cluster.manifest import Manifest
from aurora_engine.verifier.commits import Moment, commits_of, newest_commit, next_commit, resolve_commit
from aurora_engine.verifier.encoding.cursor import U64_MAX
from aurora_engine.verifier.storage.blob import Blob
from aurora_engine.verifier.storage.layer import DELTA, Layer
from aurora_engine.verifier.storage.records import Commit, Record
from aurora_engine.verifier.storage.volume import Volume


@dataclass(frozen=True, slots=True, kw_only=True)
class Contents:
    """Layers, blobs and WAL records."""

    name: str
    """The names of the nodes."""
    manifest: Manifest
    """The cluster's manifest."""
    layers: Sequence[Layer]
    blobs: Mapping[int, Blob]
    """The blobs, by id."""
    recent: Sequence[Record]
    """The records in the WAL."""
    floor: int
    """The GC horizon. Older page versions may be gone."""
    floor_commits: Sequence[Commit | None]
    """Each node's newest commit at or below its GC horizon."""

    @classmethod
    def union(cls, parts: Sequence[Contents]) -> Contents:
        """Returns the union of several nodes' data."""
        return cls(
            name=", ".join(part.name for part in parts),
            manifest=parts[0].manifest,
            layers=[layer for part in parts for layer in part.layers],
            blobs={number: blob for part in parts for number, blob in part.blobs.items()},
            recent=[record for part in parts for record in part.recent],
            floor=max(part.floor for part in parts),
            floor_commits=[commit for part in parts for commit in part.floor_commits],
        )

    def resolve(self, at: Any) -> Moment:
        """Resolves ``at`` to a commit that this data can serve."""
        recent = [*commits_of(self.recent), *self.floor_commits]

        def newest(history: Any, upto: int, upto_us: int) -> Any:
            return newest_commit(self.layers, recent, history, upto, upto_us)

        found = resolve_commit(at, self.manifest, newest, self._complete_upto())
        floor = max([self.floor, *(layer.footer.floor for layer in self.layers)])
        # A commit below the GC horizon stays readable unless a newer commit at or below the horizon has replaced its
        # pages. `found.history` is truncated at the requested commit, so look for newer commits on the full timelines
        # that contain it.
        timelines = [era.history for era in self.manifest.eras] + [of.history for of in self.manifest.snapshots]
        later = (next_commit(self.layers, recent, of, found.lsn) for of in timelines if of.includes(found.history))
        if at is not None and found.lsn < floor and all(commit and commit.lsn <= floor for commit in later):
            expected = f"LSN {floor} or above"
            raise OutsideWindow(
                f"{at} is below the garbage collection horizon; use {expected}",
                what=str(at),
                expected=expected,
                got=str(found.lsn),
            )
        return found

    def latest_lsn(self) -> int:
        """The LSN of the newest readable commit, or 0 if there is none."""
        try:
            return self.resolve(None).lsn
        except (Damaged, OutsideWindow):
            return 0

    def _complete_upto(self) -> int:
        """The highest LSN up to which the WAL shows no missing record.

        LSNs are consecutive within an interval of the timeline. A crash may leave holes among the newest records, and
        only those below the first hole are used. For example, a WAL with LSNs 7, 8 and 10 is complete up to 8, unless a
        layer already has LSN 9.
        """
        history = self.manifest.history
        lsns = sorted({record.lsn for record in self.recent if history.contains(record.origin, record.lsn)})
        for before, lsn in pairwise(lsns):
            first = history.next_after(before)
            if first != lsn and not self._in_layers(range(first or 0, lsn)):
                return before
        return U64_MAX

    def _in_layers(self, lsns: range) -> bool:
        """Whether the layers have every LSN of the timeline in a range, which may span millions that it skips."""
        history, found = self.manifest.history, set[int]()
        for layer in self.layers:
            for block in layer.meta.blocks if layer.footer.kind == DELTA else ():
                if block.first_lsn < lsns.stop and block.last_lsn >= lsns.start:
                    records = (it for it in layer.records(block) if it.lsn in lsns)
                    found.update(it.lsn for it in records if history.contains(it.origin, it.lsn))
        spans = (range(max(it.first, lsns.start), min(it.last + 1, lsns.stop)) for it in history.intervals)
        return len(found) == sum(map(len, spans))

    def volume(self, found: Moment) -> Volume:
        """The volume as of a commit."""
        return Volume(self.manifest.geometry, found.history, self.layers, self.blobs, self.recent)

    @property
    def recorded_digests(self) -> list[tuple[int | str, Tables]]:
        """Always empty: only backups record row counts and digests."""
        return []
