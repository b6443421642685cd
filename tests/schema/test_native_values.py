"""Lists, durations, enums and IP addresses in rows and loads."""

import enum
from datetime import date, datetime, timedelta
from decimal import Decimal
from ipaddress import IPv4Address, IPv4Network, IPv6Address

import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pydantic
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine.exceptions import InvalidValue, ValueOutOfRange


class State(enum.Enum):
    NEW = "new"
    DONE = "done"


class Level(enum.IntEnum):
    LOW = 1
    HIGH = 2


class Job(au.Row, key="id"):
    id: int
    tags: list[str]
    counts: list[int | None] | None = None
    wait: timedelta = timedelta(minutes=5)
    state: State = State.NEW
    level: Level = Level.LOW
    host: IPv4Address | IPv6Address | None = None


class Lists(au.Row, key="state"):
    state: State
    states: list[State]
    days: list[date]
    times: list[datetime]
    prices: list[Decimal]
    grid: list[list[float]]
    networks: list[IPv4Network]
    documents: list[au.Json]


class Task(pydantic.BaseModel):
    id: int
    tags: list[str]
    state: State


JOB = Job(1, ["a,b", 'c"\\', "", "NULL"], [1, None], timedelta(-400, 5, 7), State.DONE, Level.HIGH, IPv6Address("::1"))


@pytest.fixture
def jobs(db):
    table = db.create_table("jobs", Job)
    db.insert_many(table, [JOB])
    return table


def test_rows_come_back_as_they_were_written(db, jobs):
    long = Job(2, ["x" * 100] * 1000)
    db.insert_many(jobs, [long, {"id": 3, "tags": []}])
    assert [db.get(jobs, key) for key in (1, 2, 3)] == [JOB, long, Job(3, [])]
    assert list(db.scan(jobs)) == [JOB, long, Job(3, [])]
    assert db.get(jobs, 1).level is Level.HIGH
    assert db.get(jobs, 1, columns=["wait"]).wait == JOB.wait
    assert db.get(db.table("jobs", Job, rows="dict"), 1) == au.asdict(JOB)
    assert db.get(db.create_table("jobs", Job, exist_ok=True), 1) == JOB


def test_lists_of_other_types(db):
    table = db.create_table("lists", Lists)
    row = Lists(
        State.NEW, [State.DONE], [date(2024, 2, 29)], [datetime(2024, 1, 2, 3)], [Decimal("1.50")],
        [[0.1, 2.0], [3.0, 4.0]], [IPv4Network("10.0.0.0/8")], [{"a": [1]}, "b"],
    )  # fmt: skip
    db.insert_many(table, [row])
    assert db.get(table, State.NEW) == row


def test_a_model_has_native_values(db):
    table, task = db.create_table("tasks", Task, key="id"), Task(id=1, tags=["a"], state=State.DONE)
    db.insert_many(table, [task])
    assert db.get(table, 1) == task


def test_sql_sees_their_types(db, jobs):
    assert db.sql("SELECT * FROM jobs").types == ["bigint", "text[]", "bigint[]", "interval", "text", "bigint", "inet"]
    db.sql("UPDATE jobs SET counts = counts || 7::bigint, wait = '1 hour' WHERE state = $1", [State.DONE])
    assert db.get(jobs, 1) == au.replace(JOB, counts=[1, None, 7], wait=timedelta(hours=1))


def test_filters_and_updates(db, jobs):
    assert list(db.scan(jobs).filter((col("state") == State.DONE) & (col("host") == JOB.host))) == [JOB]
    db.run(lambda tx: tx.update(jobs, 1, tags=["z"], state=State.NEW))
    assert db.get(jobs, 1) == au.replace(JOB, tags=["z"], state=State.NEW)


def test_a_handle_without_the_class_writes_them_and_reads_text(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, numbers int[], wait interval)")
    table = db.table("t", rows="tuple")
    db.insert_many(table, [(1, [1, 2], timedelta(hours=1)), (2, "{3}", None)])
    assert list(db.scan(table)) == [(1, "{1,2}", "01:00:00"), (2, "{3}", None)]


@pytest.mark.parametrize(
    ("column", "value"),
    [("tags", "a"), ("tags", [1]), ("tags", [None]), ("counts", [1.5]), ("counts", [2**63]), ("wait", 5),
     ("state", "lost"), ("level", 3), ("host", "10.0.0")],
)  # fmt: skip
def test_a_wrong_value_names_its_column(db, jobs, column, value):
    with pytest.raises(InvalidValue) as caught:
        db.insert_many(jobs, [au.replace(JOB, id=2, **{column: value})])
    assert caught.value.column == column
    assert db.get(jobs, 2) is None


def test_a_stored_value_that_the_enum_lacks_is_an_error(db, jobs):
    db.sql("UPDATE jobs SET state = 'lost'")
    with pytest.raises(ValueOutOfRange, match="without the class"):
        db.get(jobs, 1)


def test_an_added_column_has_its_sql_type(db, jobs):
    db.add_column(jobs, "notes", list[str], default=["it's"])
    db.set_default("jobs", "notes", ["b"])
    db.sql("INSERT INTO jobs (id, tags) VALUES (2, '{}')")
    assert db.sql("SELECT notes FROM jobs ORDER BY id").to_list() == [(["it's"],), (["b"],)]


COLUMNS = {"id": [2, 3], "tags": [["a", "b"], []], "wait": [timedelta(1), timedelta(0, 2)], "counts": [None, None]}


@pytest.fixture(params=[pa.table, pl.DataFrame, pd.DataFrame, "parquet"])
def source(request, tmp_path):
    if callable(request.param):
        return request.param(COLUMNS)
    pq.write_table(pa.table(COLUMNS), tmp_path / "part-0")
    return tmp_path / "part-0"


def test_a_load_fills_native_columns(db, jobs, source):
    db.load(jobs, source)
    assert db.get(jobs, 2) == Job(2, ["a", "b"], wait=timedelta(1))


def test_a_load_makes_a_table_with_lists_durations_and_nulls(db, source):
    db.load("made", source, key="id")
    result = db.sql("SELECT * FROM made ORDER BY id")
    assert result.types == ["bigint", "jsonb", "interval", "text"]
    assert result.to_list() == list(zip(*COLUMNS.values(), strict=True))


@pytest.mark.parametrize("frame", [pa.table, pl.DataFrame, pd.DataFrame])
def test_create_table_takes_such_a_frame(db, frame):
    db.load(db.create_table("made", frame(COLUMNS), key="id"), frame(COLUMNS))
    assert db.sql("SELECT * FROM made ORDER BY id").to_list() == list(zip(*COLUMNS.values(), strict=True))


@pytest.mark.parametrize(("column", "text"), [("host", "junk"), ("counts", "[1.5]"), ("state", "lost"), ("level", "3")])
def test_a_load_checks_the_text_of_native_columns(db, jobs, tmp_path, column, text):
    (tmp_path / "jobs.csv").write_text(f"id,tags,{column}\n2,{{a}},{text}\n")
    with pytest.raises(InvalidValue, match="line 2"):
        db.load(jobs, tmp_path / "jobs.csv")
    assert list(db.scan(jobs)) == [JOB]


def test_addresses_are_not_ordered_by_their_text(db, jobs):
    db.run(lambda tx: tx.update(jobs, JOB.id, host=IPv4Address("9.5.0.0")))
    assert db.scan(jobs).filter(col("host").is_between(IPv4Address("9.0.0.0"), IPv4Address("10.0.0.0"))).count() == 1


@pytest.mark.parametrize("frame", [pd.DataFrame, pl.DataFrame, dict])
def test_a_frame_may_hold_enums_and_addresses(db, jobs, frame):
    data = frame({"id": [2, 3], "tags": [["a"], []], "state": [State.DONE] * 2, "host": [None, JOB.host]})
    db.load(jobs, data)
    assert db.get(jobs, 3) == Job(3, [], state=State.DONE, host=JOB.host)
    db.load("loaded", data, key="id")
    db.create_table("created", data, key="id")
    assert db.sql("TABLE loaded").types[2:] == db.sql("TABLE created").types[2:] == ["text", "inet"]


@pytest.mark.parametrize("frame", [pd.DataFrame, pl.DataFrame, pa.table, lambda data: pa.table(data).to_reader()])
def test_many_rows_are_written_from_lists_and_durations(db, jobs, frame):
    db.upsert_many(jobs, frame({"id": [1], "tags": [JOB.tags], "wait": [JOB.wait]}))
    assert db.get(jobs, 1) == Job(1, JOB.tags, wait=JOB.wait)


def test_text_files_have_lists_as_json_or_python_writes_them(db, jobs, tmp_path):
    frame = pd.DataFrame({"id": [2], "tags": [JOB.tags], "counts": [JOB.counts]})
    frame.to_csv(tmp_path / "a.csv", index=False)
    frame.assign(id=3).to_json(tmp_path / "a.jsonl", orient="records", lines=True)
    db.load(jobs, [tmp_path / "a.csv", tmp_path / "a.jsonl"])
    assert db.get_many(jobs, [2, 3]) == [Job(key, JOB.tags, JOB.counts) for key in (2, 3)]
    (tmp_path / "numpy.csv").write_text("id,tags\n4,['a' 'b']\n")
    with pytest.raises(au.AuroraError, match="line 2"):
        db.load(jobs, tmp_path / "numpy.csv")
