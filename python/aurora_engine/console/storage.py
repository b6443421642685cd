"""The state of the storage nodes, and the number of healthy copies, as a person would judge them.

A commit is durable before its last two copies arrive. So under load, ``Status.copies`` varies between four and six from
one instant to the next. Here a copy counts as healthy unless it lacks a commit that has been durable for a while.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

from aurora_engine.status import NodeStatus, Status

COPIES, WRITE_QUORUM, READ_QUORUM = 6, 4, 3
_ANSWERING = ("healthy", "behind", "repairing")


def node_state(node: NodeStatus, settled_lsn: int, *, is_taken_down: bool) -> str:
    """Returns the node's ``health``, or ``behind`` if it lacks records up to ``settled_lsn``."""
    if node.health != "healthy":
        return node.health
    # The writer of a distributed cluster takes ten seconds to give a silent node up.
    if is_taken_down:
        return "unreachable"
    return "behind" if node.groups and node.complete_to < settled_lsn else "healthy"


def healthy_copies(status: Status, states: Collection[str]) -> dict[int, int]:
    """Maps a number of healthy copies to the number of protection groups with that many."""
    least = COPIES - sum(state != "healthy" for state in states)
    if least == COPIES and status.background.repairs_pending:
        least = 0
    # With more nodes, a node that is down has copies of only some groups.
    most = sum(state in _ANSWERING for state in states) if len(states) == COPIES else COPIES
    groups: Counter[int] = Counter()
    for copies, count in status.copies.items():
        groups[min(max(copies, least), most)] += count
    return dict(groups)
