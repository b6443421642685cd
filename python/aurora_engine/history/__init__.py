"""Time travel: snapshots and backtrack records, row changes between two points in time, and ``restore_rows``."""

from aurora_engine.history.diff import Change, Changes, Kind, changes_between, differences, restoration
from aurora_engine.history.records import Backtrack, BacktrackWindow, Moment, Snapshot, backtrack_of, plain, window_of

__all__ = [
    "Backtrack", "BacktrackWindow", "Change", "Changes", "Kind", "Moment", "Snapshot", "backtrack_of",
    "changes_between", "differences", "plain", "restoration", "window_of",
]  # fmt: skip
