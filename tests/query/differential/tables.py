"""Random tables, and changes to them. What they should hold is worked out here, without the engine.

hypothesis draws a recipe of a few values and a seed: thousands of rows are more than it can draw, or a report show.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from hypothesis import strategies as st

import aurora_engine as au

from .values import TYPES, UUID, kind_of, near, values

FORMS = ["plain", "sealed", "patched", "mixed"]
"""Inserted; loaded; loaded and changed a little; loaded and changed so much in one place that a leaf splits."""

PAGE_BYTES = 32 * 1024
# Beyond 16,384 rows, several threads read in the order of the key; beyond 64 leaves, there is a second extent.
MANY_ROWS = 17_000
PADDING_BYTES = 150


@dataclass(frozen=True)
class Column:
    """The recipe of a column. Together these decide how it is packed, and what zone maps can skip."""

    type: pa.DataType
    common: list[Any]
    rare: list[Any]
    """Each is in one row, so that one leaf is unlike the others."""
    spread: int
    """How far values stray from the common ones; with 0 they fit a dictionary."""
    null_share: float
    clustered: bool

    def array(self, count: int, rng: random.Random) -> pa.Array:
        strays = rng.choices(self.common, k=min(count, 1_000)) if self.spread else []
        pool = self.common + [near(value, self.type, self.spread, rng) for value in strays]
        picks = [None if rng.random() < self.null_share else at for at in rng.choices(range(len(pool)), k=count)]
        for number in range(min(count, len(self.rare))):
            picks[rng.randrange(count)] = len(pool) + number
        array = pa.array(pool + self.rare, self.type).take(pa.array(picks, pa.int32()))
        return array.sort() if self.clustered else array


@st.composite
def columns(draw: st.DrawFn) -> Column:
    data_type = draw(TYPES)
    rare = values(data_type)
    if data_type == pa.string():
        rare |= st.just("ä" * 9_000 + "b")  # It lies on overflow pages.
    return Column(
        type=data_type,
        common=draw(st.lists(values(data_type), min_size=1, max_size=6)),
        rare=draw(st.lists(rare, max_size=2)),
        spread=draw(st.sampled_from([0, 0, 0, 5, 200, 60_000, 2**32])),
        null_share=draw(st.sampled_from([0, 0, 0, 0.001, 0.1, 0.1, 0.5, 0.9, 1])),
        clustered=draw(st.booleans()),
    )


@dataclass(frozen=True)
class Table:
    """The recipe of a table with the key ``id`` and the columns ``c0``, ``c1`` and so on."""

    form: str
    columns: list[Column]
    count: int
    first_id: int
    descending: bool
    padding: int
    """The bytes of a column that only fills leaves."""
    seed: int

    @cached_property
    def first_rows(self) -> pa.Table:
        """The rows before any change. Every other key is free."""
        return self._rows([2 * rank for rank in range(self.count)], random.Random(self.seed))

    @cached_property
    def changes(self) -> tuple[pa.Table, list[int]]:
        """Rows that are inserted or replaced, and keys that are deleted after that."""
        if self.form == "sealed" or not self.count:
            return self.first_rows.slice(0, 0), []
        rng = random.Random(self.seed + 1)
        leaf = leaf_rows_max(self.columns, self.padding)
        if self.form == "plain":
            places = rng.sample(range(2 * self.count), min(self.count, rng.choice([0, 3, 40])))
        else:
            places = rng.sample(range(2 * (self.count - leaf)), 2 * (self.count // leaf) - 2)
        if self.form == "mixed":
            places = sorted({*places, *range(2 * leaf)})
        deleted = [self.first_id + place for place in places if place % 2 == 0 and rng.random() < 0.3]
        if self.form != "plain":
            # Writes may split their leaves. This is the only change to its own, which is thus sure to be patched.
            deleted.append(self.first_id + 2 * (self.count - 1))
        return self._rows([place for place in places if self.first_id + place not in deleted], rng), deleted

    @cached_property
    def rows(self) -> pa.Table:
        """The rows after the changes, in the order of the key."""
        written, deleted = self.changes
        gone = pa.array(written["id"].to_pylist() + deleted, pa.int64())
        kept = self.first_rows.filter(pc.invert(pc.is_in(self.first_rows["id"], gone)))
        return self._in_key_order(pa.concat_tables([kept, written]))

    def create(self, db: au.Cluster) -> au.Table[Any]:
        """Makes the table ``t`` with the first rows."""
        fields = [field.with_type(pa.uuid()) if field.type == UUID else field for field in self.first_rows.schema]
        table = db.create_table("t", pa.schema(fields), key=au.desc("id") if self.descending else "id")
        if self.form == "plain":
            db.insert_many(table, self.first_rows)
        else:
            db.load(table, self.first_rows, show_progress=False)
        return table

    def change(self, db: au.Cluster, table: au.Table[Any]) -> None:
        written, deleted = self.changes
        with db.transaction() as tx:
            tx.upsert_many(table, written)
            for key in deleted:
                tx.delete(table, key)

    def _rows(self, places: list[int], rng: random.Random) -> pa.Table:
        fields = [pa.field(f"c{n}", of.type, nullable=of.null_share > 0) for n, of in enumerate(self.columns)]
        schema = pa.schema([pa.field("id", pa.int64(), nullable=False), *fields, ("padding", pa.string())])
        ids = [self.first_id + place for place in places]
        arrays = [column.array(len(ids), rng) for column in self.columns]
        return self._in_key_order(pa.table([ids, *arrays, pa.repeat("." * self.padding, len(ids))], schema=schema))

    def _in_key_order(self, rows: pa.Table) -> pa.Table:
        return rows.sort_by([("id", "descending" if self.descending else "ascending")])


def leaf_rows_max(of: list[Column], padding: int) -> int:
    """No leaf has room for more rows."""
    widths = [column.type.bit_width // 8 for column in of if kind_of(column.type) not in {"text", "bytes"}]
    return PAGE_BYTES // (8 + sum(widths) + padding)


@st.composite
def tables(draw: st.DrawFn, form: str) -> Table:
    drawn = draw(st.lists(columns(), min_size=2, max_size=6))
    padding = draw(st.sampled_from([PADDING_BYTES, PADDING_BYTES, 0]))
    leaf = leaf_rows_max(drawn, padding)
    # A root is never sealed, so only plain tables can be small.
    counts = [30, 0, 1, 2, 65, 130, leaf, 3 * leaf] if form == "plain" else [2 * leaf + n for n in (0, 1, 63, 300, 999)]
    count = draw(st.sampled_from([*counts, MANY_ROWS]))
    first_id = draw(st.sampled_from([0, -100, -(2**63), 2**63 - 2 * count]))
    return Table(form, drawn, count, first_id, draw(st.booleans()), padding, seed=draw(st.integers(0, 2**16)))
