"""The HTML views of tables, scans and status are escaped and bounded, and run no long query."""

import xml.etree.ElementTree as ET

import pyarrow as pa

import aurora_engine as au
from aurora_engine import col

MARKUP = "<script>&"


def create(db, name, columns):
    frame = pa.table(columns)
    table = db.create_table(name, frame, key="id")
    db.load(table, frame)
    return table


def shown(source):
    """The cells of each table row, and all text. The HTML must be well formed."""
    root = ET.fromstring(source._repr_html_())
    assert root.find(".//script") is None
    return [["".join(cell.itertext()) for cell in row] for row in root.iter("tr")], "".join(root.itertext())


def test_a_table_shows_its_columns_indexes_and_first_rows(db):
    table = create(db, MARKUP, {"id": range(100), MARKUP: [MARKUP, None] * 50})
    db.create_index(table, "by_markup", MARKUP)
    rows, text = shown(table)
    assert rows[:4] == [["id", MARKUP], ["int64", "text | None"], ["0", MARKUP], ["1", "None"]]
    assert len(rows) == 12
    assert f"The first 10 rows.Key: id. Index by_markup: {MARKUP}." in text
    db.close()
    rows, text = shown(table)
    assert len(rows) == 2
    assert "closed" in text


def test_wide_tables_and_long_values_are_cut(db):
    table = create(db, "wide", {"id": [1], "text": ["x" * 10**6], **{f"c{n}": [n] for n in range(200)}})
    assert len(table._repr_html_()) < 5_000
    assert len(repr(db.scan(table).with_columns(one=col("id")))) < 200


def test_a_scan_runs_only_if_that_is_cheap(db):
    table = create(db, "large", {"id": range(60_000), "n": [1] * 60_000})
    total = {"total": col("n").sum()}
    assert shown(db.scan(table).select(twice=col("id") * 2))[0][2:4] == [["0"], ["2"]]
    assert shown(db.aio.scan(table).filter(col("id") < 5).agg(**total))[0][2:] == [["5"]]
    with db.transaction() as tx:
        # Running either of the first two would fail with a division by zero.
        for scan in (
            db.scan(table).filter(col("n") // (col("n") - 1) > 0),
            db.scan(table).agg(total=(col("n") // (col("n") - 1)).sum()),
            db.scan(table).join(table, on="id", how="semi"),
            tx.scan(table),
        ):
            rows, text = shown(scan)
            assert len(rows) == 2
            assert "The query was not run." in text


def test_the_repr_of_a_scan_lists_its_steps(db):
    scan = db.scan(create(db, "t", {"id": [1], "n": [2]})).filter(col("n") > 1).group_by("n").agg(rows=au.count())
    steps = "filter (n > 1); group by n; columns n, rows; sort rows desc; limit 3"
    assert repr(scan.sort(au.desc("rows")).limit(3)) == f'<Scan of table "t": {steps}>'


def test_the_status_shows_instances_and_nodes(tmp_path):
    with au.open(tmp_path / MARKUP) as db:
        rows, text = shown(db.status())
    assert ["state", "open"] in rows
    assert sum("healthy" in row for row in rows) == 6
    assert sum("writer" in row for row in rows) == 1
    assert MARKUP in text
