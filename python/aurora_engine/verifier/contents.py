"""What a storage node has, or several together, and any moment of it.

A record is known by (origin, LSN) and counts once, from however many nodes it comes. So what several nodes have is what
is in any of them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from aurora_engine.exceptions import Damaged, OutsideWindow
from aurora_engine.verifier.backup_manifest import Tables
from aurora_engine.verifier.blob import Blob
from aurora_engine.verifier.commits import Moment, commits_of, moment, newest_commit
from aurora_engine.verifier.cursor import U64_MAX
from aurora_engine.verifier.layer import DELTA, Layer
from aurora_engine.verifier.manifest import Manifest
from aurora_engine.verifier.records import Commit, Record
from aurora_engine.verifier.volume import Volume


@dataclass(frozen=True, slots=True, kw_only=True)
class Contents:
    """Layers, blobs and records of the hot log."""

    name: str
    """The nodes of which it is."""
    manifest: Manifest
    """The cluster's manifest."""
    layers: Sequence[Layer]
    blobs: Mapping[int, Blob]
    """By their ids."""
    recent: Sequence[Record]
    """Records of the hot log."""
    floor: int
    """Below it versions may be gone."""
    floor_commits: Sequence[Commit | None]
    """The newest commits at or below it."""

    @classmethod
    def together(cls, parts: Sequence[Contents]) -> Contents:
        """What is in any of these."""
        return cls(
            name=", ".join(part.name for part in parts),
            manifest=parts[0].manifest,
            layers=[layer for part in parts for layer in part.layers],
            blobs={number: blob for part in parts for number, blob in part.blobs.items()},
            recent=[record for part in parts for record in part.recent],
            floor=max(part.floor for part in parts),
            floor_commits=[commit for part in parts for commit in part.floor_commits],
        )

    def moment(self, at: Any) -> Moment:
        """The moment that ``at`` means, of those that the node can give."""
        recent = [*commits_of(self.recent), *self.floor_commits]

        def newest(history: Any, upto: int, upto_us: int) -> Any:
            return newest_commit(self.layers, recent, history, upto, upto_us)

        found = moment(at, self.manifest, newest, self._complete_upto())
        floor = max([self.floor, *(layer.footer.floor for layer in self.layers)])
        following = found.history.next_after(found.lsn) if found.lsn < floor else None
        if following is not None and following <= floor:
            expected = f"LSN {floor} or above"
            raise OutsideWindow(
                f"{at} is below the garbage collection horizon; use {expected}",
                what=str(at),
                expected=expected,
                got=str(found.lsn),
            )
        return found

    def latest_lsn(self) -> int:
        """The newest commit that it can give; 0 where there is none."""
        try:
            return self.moment(None).lsn
        except (Damaged, OutsideWindow):
            return 0

    def _complete_upto(self) -> int:
        """The highest LSN up to which no record is missing, as far as the log can tell.

        LSNs are dense within an interval of the History. A crash may leave some of the newest records and not all: then
        what is below the first hole counts. Records that the log lacks because they are in a layer already are no hole.
        """
        history = self.manifest.history
        lsns = sorted({record.lsn for record in self.recent if history.contains(record.origin, record.lsn)})
        for before, lsn in pairwise(lsns):
            first = history.next_after(before)
            if first != lsn and not self._in_layers(range(first or 0, lsn)):
                return before
        return U64_MAX

    def _in_layers(self, lsns: range) -> bool:
        missing = {lsn for lsn in lsns if self.manifest.history.floor(lsn) == lsn}
        for layer in self.layers:
            for block in layer.meta.blocks if layer.footer.kind == DELTA else ():
                if block.first_lsn < lsns.stop and block.last_lsn >= lsns.start:
                    missing.difference_update(record.lsn for record in layer.records(block))
        return not missing

    def volume(self, found: Moment) -> Volume:
        """The volume at a moment."""
        return Volume(self.manifest.geometry, found.history, self.layers, self.blobs, self.recent)

    @property
    def recordings(self) -> list[tuple[int | str, Tables]]:
        """A node writes down nothing of what its rows should be."""
        return []
