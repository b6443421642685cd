"""JSON Lines files load with exact numbers, defaults for missing keys, and errors that name the line."""

import datetime as dt
import gzip
from decimal import Decimal
from typing import Annotated

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine._files import decoding


class Event(au.Row, key="id"):
    id: int
    amount: Annotated[Decimal, au.precision(30, 2)] | None = None
    day: dt.date | None = None
    body: au.Json | None = None
    source: str | None = "web"


@pytest.fixture
def db():
    with au.open(memory=True) as cluster:
        cluster.create_table("events", Event)
        yield cluster


@pytest.mark.parametrize("block_bytes", [7, 1 << 20])
def test_objects_become_rows(db, write, monkeypatch, block_bytes):
    monkeypatch.setattr(decoding, "BLOCK_BYTES", block_bytes)
    text = (
        '\ufeff{"id": 1, "amount": 12345678901234567890.12, "day": "2024-02-29", "body": {"a": [1, null, "é"]}}\r\n\n'
        '{"Source": "a\u2028b", "ID": 2, "body": "text"}\n'
        '{"id": 3, "source": null, "body": null}\n{"id": 4, "body": true}'
    )
    assert db.load("events", write(gzip.compress(text.encode()), "a.ndjson.gz")) == 4
    assert list(db.scan(db.table("events", Event))) == [
        Event(1, Decimal("12345678901234567890.12"), dt.date(2024, 2, 29), {"a": [1, None, "é"]}),
        Event(2, body="text", source="a\u2028b"),
        Event(3, source=None),
        Event(4, body=True),
    ]


@pytest.mark.parametrize(
    ("line", "error", "message"),
    [
        ('{"id": 2,}', ex.StreamFailed, "invalid JSON at character"),
        ('[{"id": 2}]', ex.StreamFailed, "expected an object"),
        ('{"id": 2, "id": 3}', ex.StreamFailed, "appears twice"),
        ('{"id": 2, "amount": 0.125}', ex.StreamFailed, 'column "amount".*decimal places'),
        ('{"id": 2, "source": "\\ud83d"}', ex.StreamFailed, 'column "source".*surrogate'),
        pytest.param('{"id": 2, "body": ' + "[" * 100_000, ex.StreamFailed, "nested too deeply", id="deep"),
        ('{"id": 2, "other": 1}', ex.UnknownColumn, '"other" does not exist'),
        ("{}", ex.NullViolation, 'column "id"'),
    ],
)
def test_a_bad_line_is_named(db, write, line, error, message):
    with pytest.raises(error, match=f"a.jsonl, line 3.*{message}"):
        db.load("events", write('{"id": 1}\n\n' + line, "a.jsonl"))
    assert db.scan(db.table("events")).count() == 0


def test_a_new_table_keeps_the_types_of_json(db, write):
    text = (
        '{"id": 1, "zip": "12345", "ok": true, "day": "2024-01-31", "mixed": 1, "none": null, "word": "true"}\n'
        '{"id": 2, "zip": "", "price": 0.10, "mixed": "1", "tags": ["a"]}\n'
    )
    db.load("made", write(text, "a.jsonl"), key="id")
    table = db.table("made", rows="tuple")
    assert [kind for _, kind, _ in table.schema.columns] == [
        "int64", "text", "bool", "date", "json", "text", "text", "decimal(18, 2)", "json",
    ]  # fmt: skip
    assert list(db.scan(table)) == [
        (1, "12345", True, dt.date(2024, 1, 31), 1, None, "true", None, None),
        (2, "", None, None, "1", None, None, Decimal("0.1"), ["a"]),
    ]


def test_an_empty_file_cannot_create_a_table(db, write):
    with pytest.raises(ex.SchemaError, match="the source is empty"):
        db.load("new", write("", "new.jsonl"), key="id")
    assert "new" not in db.tables()
