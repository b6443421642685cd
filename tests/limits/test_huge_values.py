"""Huge values and names are refused before they are copied, and errors do not echo them."""

from __future__ import annotations

import mmap
import struct
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.limits.child import GIB, MIB, in_child, peak_below


class Doc(au.Row, key="name"):
    name: bytes
    text: str | None = None
    data: bytes | None = None
    number: int | None = None


def refuses(error: type[Exception], *calls: Callable[[], Any], match: str | None = None) -> None:
    for call in calls:
        with pytest.raises(error, match=match) as caught:
            call()
        assert len(str(caught.value)) <= 4000


@in_child
def test_a_gibibyte_is_refused_without_a_copy() -> None:
    import pyarrow as pa  # The other children start faster without it

    # Untouched zeros take no memory.
    huge = bytes(GIB)
    offsets = pa.py_buffer(struct.pack("<2q", 0, GIB))
    array = pa.Array.from_buffers(pa.large_binary(), 1, [None, offsets, pa.py_buffer(huge)])
    batch = pa.table({"name": [b"b"], "data": array})
    view = memoryview(mmap.mmap(-1, GIB))
    with au.open(memory=True) as db, peak_below(200 * MIB):
        docs = db.create_table("docs", Doc)
        db.insert_many(docs, [Doc(b"a")])
        index = db.create_index(docs, "by_data", "data")
        refuses(
            ex.RowTooLarge,
            lambda: db.insert_many(docs, [Doc(b"b", data=huge)]),
            lambda: db.insert_many(docs, [{"name": b"b", "data": view}]),
            lambda: db.run(lambda tx: tx.insert(docs, Doc(huge))),
            lambda: db.run(lambda tx: tx.upsert(docs, Doc(b"b", data=huge))),
            lambda: db.run(lambda tx: tx.update(docs, b"a", data=huge)),
            lambda: db.load(docs, [Doc(b"b", data=huge)]),
            lambda: db.insert_many(docs, batch),
            lambda: db.load(docs, batch),
            lambda: db.add_column(docs, "more", bytes, default=huge),
            match=f"at most {64 * MIB} bytes, got {GIB}",
        )
        refuses(
            ex.KeyTooLong,
            lambda: db.get(docs, huge),
            lambda: db.get_many(docs, [huge]),
            lambda: db.scan(docs, huge),
            lambda: db.scan(index, prefix=huge),
            lambda: db.run(lambda tx: tx.delete(docs, huge)),
        )
        refuses(ex.ValueOutOfRange, lambda: col("data") == huge, lambda: col("data").is_in([huge]))
        refuses(
            ex.TypeMismatch,
            lambda: db.insert_many(docs, [{"name": b"b", "number": huge}]),
            lambda: db.insert_many(docs, [{"name": b"b", "number": [huge]}]),
            lambda: db.get(docs, (huge, 1)),
        )
        assert list(db.scan(docs)) == [Doc(b"a")]


def test_an_earlier_condition_guards_a_huge_result() -> None:
    text = col("text")
    with au.open(memory=True) as db:
        docs = db.create_table("docs", Doc)
        db.insert_many(docs, [Doc(b"a", "a" * (16 << 10), number=1), Doc(b"b", "b", number=1)])
        is_short = text.str.len_bytes() + col("number") < 10
        for huge in (text.str.replace_all("a", "b" * (64 << 10)), text + text.str.replace(".*", "$0" * (8 << 10))):
            assert db.scan(docs, parallel_query="force").filter(is_short & (huge != "")).count() == 1


@in_child
def test_a_string_function_refuses_a_huge_result() -> None:
    text = col("text")
    huge = [
        text.str.replace_all("a", "b" * (64 << 10)),
        text.str.replace_all("a", "b" * (64 << 10), literal=True),
        text.str.replace("(?P<all>.*)", "${all}" * (64 << 10)),
    ]
    with au.open(memory=True) as db:
        docs = db.create_table("docs", Doc)
        db.insert_many(docs, [Doc(b"a", "a" * (16 << 10))])

        def is_refused(value: au.Expr) -> None:
            refuses(
                ex.ValueOutOfRange,
                db.scan(docs).select(value=value).to_dicts,
                db.scan(docs, parallel_query="force").agg(most=value.max()).to_dicts,
                lambda: list(db.scan(docs).filter(value == "")),
                lambda: db.run(lambda tx: tx.update(docs, b"a", text=value)),
                match=f"at most {128 * MIB} bytes",
            )

        with peak_below(100 * MIB):
            for value in huge:
                is_refused(value)
        big = text.str.replace(".*", "$0" * 1024)
        for _ in range(6):
            big = big + big
        with peak_below(GIB):
            refuses(ex.ValueOutOfRange, db.scan(docs).select(value=big).to_dicts)

        longest = text.str.replace_all("a", "b" * (8 << 10))
        assert db.scan(docs).select(n=longest.str.len_bytes()).to_dicts() == [{"n": 128 * MIB}]
        refuses(ex.ValueOutOfRange, db.scan(docs).select(n=(longest + "b").str.len_bytes()).to_dicts)
        # Only the matches that there are count.
        assert db.scan(docs).filter(text.str.replace_all("x", "b" * MIB) == text).count() == 1
        with peak_below(100 * MIB):
            pattern = "_a" * (2 * MIB) + "_"
            refuses(ex.TypeMismatch, lambda: db.scan(docs).filter(text.str.contains(pattern)), match="more than")
            refuses(ex.TypeMismatch, lambda: db.scan(docs).filter(text.str.like(pattern)), match="more than")
            db.insert_many(docs, [Doc(b"b", pattern)])
            refuses(ex.ValueOutOfRange, db.scan(docs).filter(text.str.like(text)).count, match="pattern")


@in_child
def test_a_huge_string_in_json_is_refused_before_it_is_encoded() -> None:
    huge = "x" * (100 * MIB)
    with au.open(memory=True) as db, peak_below(80 * MIB):
        docs = db.add_column(db.create_table("docs", Doc), "doc", au.Json | None)
        refuses(ex.RowTooLarge, lambda: db.insert_many(docs, [{"name": b"a", "doc": {"body": [1, huge]}}]))


@in_child
def test_any_number_of_partitions_can_be_asked_for() -> None:
    with au.open(memory=True) as db:
        docs = db.create_table("docs", Doc)
        db.insert_many(docs, [Doc(b"%d" % n, "x" * 1000) for n in range(100)])
        assert len(db.scan(docs).partitions(10**15)) == len(db.scan(docs).partitions(1000)) > 1


def test_errors_shorten_a_huge_name() -> None:
    name = "n" * MIB
    with au.open(memory=True) as db:
        docs = db.create_table("docs", Doc)
        refuses(
            au.UsageError,
            lambda: db.create_table(name, Doc),
            lambda: db.rename_table(docs, name),
            lambda: db.add_column(docs, name, int | None),
            lambda: db.rename_column(docs, "text", name),
            lambda: db.create_index(docs, name, "number"),
            lambda: db.add_check(docs, name, col("number") > 0),
            lambda: db.snapshot(name),
            lambda: db.add_replica(name),
            lambda: db.scan(docs).select(**{name: col("text")}),
            match=r"1 to \d+ bytes",
        )
        refuses(
            au.UsageError,
            lambda: db.table(name),
            lambda: db.drop_index(docs, name),
            lambda: db.delete_snapshot(name),
            lambda: db.failover(name),
            lambda: db.add_node(name, "new"),
            lambda: db.faults.az_down(name),
            lambda: db.scan(docs).filter(col(name) > 0),
            lambda: db.insert_many(docs, [{"name": b"a", name: 1}]),
            match=r"nnn\[\d+ more characters\]nnn",
        )
        with pytest.raises(ex.UnknownTable, match=r"does not exist$") as caught:
            db.table("a b" * MIB)
        assert len(str(caught.value)) < 4000
        assert caught.value.table == "a b" * MIB


def test_the_longest_names_survive_a_reopening_and_longer_ones_are_refused(cluster_dir: Path) -> None:
    name = "n" * 255
    nodes = [(zone + name[1:], f"{zone}{n}") for zone in "abc" for n in (1, 2)]
    for options in ({"region": name + "n"}, {"nodes": [(zone + "n", path) for zone, path in nodes]}):
        with pytest.raises(ex.AuroraError, match="at most 255 bytes"):
            au.open(cluster_dir, **options)
    with au.open(cluster_dir, nodes=nodes, region=name) as db:
        db.endpoints.create(name)
        with pytest.raises(ex.InvalidOption, match="at most 255 bytes"):
            db.endpoints.create(name + "n")
    with au.open(cluster_dir) as db:
        assert set(db.faults.zones) == {zone for zone, _ in nodes}
        assert list(db.endpoints) == [name]
