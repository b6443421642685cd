"""`tests/soak/workloads/graph.py`: each anomaly has its name, and what may happen is none."""

from __future__ import annotations

import pytest

from tests.soak.workloads.graph import Anomaly, History, Seen

Reads = dict[int, list[int]]


def seen(began: int, ended: int | None, reads: Reads, appends: dict[int, int], isolation: str = "snapshot") -> Seen:
    return Seen(began, ended, isolation, list(reads.items()), list(appends.items()))


def skew(isolation: str) -> list[Seen]:
    return [seen(1, 10, {1: []}, {2: 20}, isolation), seen(2, 11, {2: []}, {1: 10}, isolation)]


@pytest.mark.parametrize(
    ("transactions", "lists"),
    [
        ([], {}),
        ([seen(1, 2, {}, {1: 10}), seen(3, 4, {1: [10]}, {1: 11})], {1: [10, 11]}),
        (skew("snapshot"), {1: [10], 2: [20]}),
        # At READ COMMITTED two reads may see two states.
        ([seen(1, 10, {1: [], 2: [20]}, {}, "read committed"), seen(2, 9, {}, {1: 10, 2: 20})], {1: [10], 2: [20]}),
        # Nobody was told what became of it.
        ([seen(1, None, {}, {1: 10})], {}),
        ([seen(1, None, {}, {1: 10})], {1: [10]}),
    ],
)
def test_histories_that_can_be(transactions: list[Seen], lists: Reads) -> None:
    History(transactions, lists).check()


@pytest.mark.parametrize(
    ("name", "transactions", "lists"),
    [
        ("G0", [seen(1, 10, {}, {1: 10, 2: 20}), seen(2, 11, {}, {1: 11, 2: 21})], {1: [10, 11], 2: [21, 20]}),
        ("G1c", [seen(1, 10, {2: [20]}, {1: 10}), seen(2, 11, {1: [10]}, {2: 20})], {1: [10], 2: [20]}),
        ("G1c in real time", [seen(1, 2, {1: [10]}, {}), seen(3, 4, {}, {1: 10})], {1: [10]}),
        ("G-single", [seen(1, 10, {1: []}, {1: 10}), seen(2, 11, {1: []}, {1: 11})], {1: [10, 11]}),
        ("G-single", [seen(1, 10, {1: [], 2: [20]}, {}), seen(2, 9, {}, {1: 10, 2: 20})], {1: [10], 2: [20]}),
        ("G-single", [seen(1, 2, {}, {1: 10}), seen(3, 4, {1: []}, {})], {1: [10]}),
        ("G2", skew("serializable"), {1: [10], 2: [20]}),
        ("lost", [seen(1, 2, {}, {1: 10})], {}),
        ("duplicate", [seen(1, 2, {}, {1: 10})], {1: [10, 10]}),
        ("G1a", [], {1: [10]}),
        ("G1a", [seen(1, 2, {1: [7]}, {})], {}),
    ],
)
def test_each_anomaly_has_its_name(name: str, transactions: list[Seen], lists: Reads) -> None:
    with pytest.raises(Anomaly, match=f"^{name}: "):
        History(transactions, lists).check()
