"""Views: everything as it was at one LSN, one commit, one time."""

from __future__ import annotations

import datetime as dt

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.readings import Reading


def put(db: au.Cluster, table: au.Table[Reading], value: int) -> au.Commit:
    with db.transaction() as tx:
        tx.upsert(table, Reading(1, value))
    assert tx.committed is not None
    return tx.committed


def value_at(db: au.Cluster, table: au.Table[Reading], at: au.Commit | int | dt.datetime) -> int:
    with db.view(at=at) as view:
        row = view.get(table, 1)
    assert row is not None
    return row.value


def test_a_view_sees_one_moment(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    commits = [put(db, readings, value) for value in range(5)]
    for value, commit in enumerate(commits):
        assert value_at(db, readings, commit) == value
        assert value_at(db, readings, commit.lsn) == value
        assert value_at(db, readings, commit.time) == value
    between = commits[1].time + (commits[2].time - commits[1].time) / 2
    assert value_at(db, readings, between) in (1, 2)
    with db.view() as view:
        put(db, readings, 99)
        assert view.get_many(readings, [1, 2]) == [Reading(1, 4), None]
        assert list(view.range(readings)) == [Reading(1, 4)]
        assert list(view.scan(readings)) == [Reading(1, 4)]
        assert view.lsn == commits[-1].lsn


def test_a_view_after_a_commit_includes_it(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    commit = put(db, readings, 7)
    with db.reader.view(after=commit) as view:
        assert view.lsn >= commit.lsn
        assert view.get(readings, 1) == Reading(1, 7)
    with db.view(after=commit.lsn) as view:
        assert view.lsn >= commit.lsn


def test_times_and_places_that_are_not(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    put(db, readings, 1)
    now = dt.datetime.now(dt.UTC)
    with pytest.raises(ex.OutsideWindow, match="is outside the window"):
        db.view(at=now - dt.timedelta(days=10_000))
    with pytest.raises(ex.InvalidOption, match="an aware datetime"):
        db.view(at=now.replace(tzinfo=None))
    with pytest.raises(ex.InvalidOption, match="a Commit, an LSN or an aware datetime"):
        db.view(at="noon")  # type: ignore[arg-type]
    with pytest.raises(ex.InvalidOption, match="a Commit or an LSN"):
        db.view(after=now)  # type: ignore[arg-type]
    with pytest.raises(ex.InvalidOption, match="at or after"):
        db.view(at=1, after=1)


def test_a_closed_view_says_so(db: au.Cluster) -> None:
    readings = db.create_table("readings", Reading)
    view = db.view()
    view.close()
    view.close()
    with pytest.raises(ex.TransactionClosed):
        view.get(readings, 1)


def test_lsns_that_are_not_here(db: au.Cluster) -> None:
    with pytest.raises(ex.OutsideWindow) as caught:
        db.view(at=db.vdl + 1_000_000)
    assert caught.value.what == "LSN"


class Entry(au.Row, key="id", indexes=[au.index("by_value", "value")]):
    id: int
    value: int
    text: str = ""


def test_what_changes_nothing_stands_for_what_it_saw(db: au.Cluster) -> None:
    """It stood for a place within the commit before it: a view there lacked index entries, going back lost a row."""
    entries = db.create_table("entries", Entry)
    for n in range(3):
        db.insert_many(entries, [Entry(n, n)])
    with db.transaction() as tx:
        assert not tx.delete(entries, 99)
    with db.transaction(read_only=True) as reader:
        pass
    for mark in (tx.committed, reader.committed):
        assert mark is not None
        with db.view(at=mark) as view:
            assert len(list(view.range(entries))) == len(list(view.range(entries.index("by_value")))) == 3
        db.backtrack(to=mark)
        assert db.scan(entries).count() == 3


def test_a_moment_within_a_commit_is_the_one_before_it(db: au.Cluster) -> None:
    """Half of a transaction was shown at LSNs between those of its changes."""
    entries = db.create_table("entries", Entry)
    db.insert_many(entries, [Entry(n, 100, "x" * 3000) for n in range(200)])
    before = db.vdl
    with db.transaction() as tx:
        tx.update(entries, 1, value=au.col("value") - 100)
        tx.update(entries, 199, value=au.col("value") + 100)
    assert tx.committed is not None
    assert tx.committed.lsn > before + 1
    for lsn in range(before, tx.committed.lsn + 1):
        assert db.scan(entries, at=lsn).agg(all=au.col("value").sum()).to_dicts() == [{"all": 20_000}]
        with db.view(at=lsn) as view:
            row = view.get(entries, 1)
            assert row is not None
            assert row.value == (0 if lsn == tx.committed.lsn else 100)
