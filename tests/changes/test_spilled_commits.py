"""A spilled commit is one commit for the change stream, the binary log and a region replica."""

import itertools

import pytest
from pymysqlreplication.event import XidEvent
from pymysqlreplication.row_event import DeleteRowsEvent, RowsEvent

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.binlog.peers import read_events
from tests.changes.workload import Workload, catch_up, contents, rows_of
from tests.mysql.servers import serving
from tests.spilling import AFTER, BEFORE, SPILLING, begin_change, change, fill, pairs
from tests.support import eventually, size


@pytest.fixture(params=["exclusive", "shared"])
def source(tmp_path, request):
    with au.open(tmp_path / "us", region="us", shared=request.param == "shared", **SPILLING) as db:
        fill(db)
        db.enable_change_log()
        yield db


def replica_of(source, directory, **options):
    source.create_region_replica(directory, region="eu").close()
    return au.open(directory, **options)


def test_the_change_stream_has_both_images_of_each_row(source):
    source.sql("CREATE TABLE other (id int PRIMARY KEY)")
    position = source.change_log().position
    with begin_change(source) as session:
        session.sql("INSERT INTO other VALUES (1)")
        session.sql("COMMIT")
    (commit,) = source.change_stream(position, timeout=0)
    assert commit.is_load
    tables = {"pairs": dict(BEFORE), "other": {}}
    for row in commit:
        if row.before:
            assert tables[row.table].pop(row.before["id"]) == row.before["v"]
        if row.after:
            tables[row.table][row.after["id"]] = row.after.get("v")
    assert tables == {"pairs": dict(AFTER), "other": {1: None}}


def test_the_binary_log_has_one_transaction(source):
    change(source)
    with serving(source) as server:
        events = read_events(server)
    assert sum(isinstance(event, XidEvent) for event in events) == 1
    rows = dict(BEFORE)
    for event in events:
        for row in event.rows if isinstance(event, RowsEvent) else ():
            values = row.get("after_values") or row["values"]
            if isinstance(event, DeleteRowsEvent):
                del rows[values["id"]]
            else:
                rows[values["id"]] = values["v"]
    assert rows == dict(AFTER)


def test_a_region_replica_applies_it_atomically(source, tmp_path):
    def has_arrived():
        with replica.view() as view:
            rows = pairs(view)
        assert rows in (BEFORE, AFTER)
        return rows == AFTER

    with replica_of(source, tmp_path / "eu", **SPILLING) as replica:
        change(source)
        assert eventually(has_arrived)


def test_a_region_replica_applies_a_backfill_of_many_megabytes(source, tmp_path):
    with replica_of(source, tmp_path / "eu", **SPILLING) as replica, begin_change(source) as session:
        session.sql("ALTER TABLE pairs ADD COLUMN body text")
        session.sql(f"UPDATE pairs SET body = lpad(id::text, {(10 << 20) // len(AFTER)}, 'x')")
        session.sql("ALTER TABLE pairs ALTER body SET NOT NULL")
        session.sql("CREATE INDEX ON pairs (v, id)")
        session.sql("COMMIT")
        catch_up(replica, source)
        assert pairs(replica) == AFTER
        assert rows_of(replica, "SELECT * FROM pairs") == rows_of(source, "SELECT * FROM pairs")


def test_a_region_replica_follows_a_random_workload_in_which_everything_spills(tmp_path):
    tiny = {"transaction_spill_bytes": 256}
    with au.open(tmp_path / "us", region="us", **tiny) as db, replica_of(db, tmp_path / "eu", **tiny) as replica:
        workload = Workload(1)
        for _ in range(size(quick=40, full=200)):
            workload.step(db)
        catch_up(replica, db)
        assert contents(replica) == contents(db)


def test_the_images_of_a_failed_commit_are_purged_before_the_retention_ends(tmp_path):
    def stored_chunks():
        clone = tmp_path / f"clone-{next(numbers)}"
        db.clone(clone).close()
        with au.verify(clone, progress=False) as report:
            return report.tables["aurora.internal.log.attachments"].rows

    numbers = itertools.count()
    with au.open(tmp_path / "db", **SPILLING) as db:
        db.sql("CREATE TABLE wide (id int PRIMARY KEY, body text)")
        db.sql("CREATE TABLE codes (id int PRIMARY KEY, code int)")
        db.enable_change_log()
        with db.transaction() as tx:
            tx.sql("INSERT INTO wide SELECT n, repeat('x', 1000) FROM generate_series(1, 3000) n")
            tx.insert_many(db.table("codes"), [(1, 7), (2, 7)])
            db.create_index("codes", "by_code", "code", unique=True)
            before = db.vdl
            with pytest.raises(ex.DuplicateKey):
                tx.commit()
        assert db.vdl - before > 100
        assert eventually(lambda: stored_chunks() == 0, every_s=1)
