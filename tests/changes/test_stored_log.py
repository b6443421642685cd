"""Format version 5: a cluster with a change log, and a region replica of it."""

import struct

import pytest

import aurora_engine as au
from aurora_engine import _engine
from aurora_engine import exceptions as ex
from tests.changes.workload import catch_up, contents, rows_of
from tests.compat.releases import FORMAT_5, unpack


def create_sample(folder):
    """The replica lacks every logged commit."""
    with au.open(folder / "source") as db:
        # The longest retention would purge the stored sample's log one day.
        _engine.set_change_log(db, 2**62)
        with db.create_region_replica(folder / "replica", region="eu") as replica:
            replica.follow("/nowhere")
        db.forget_region_replica(db.region_replicas()[0])
        db.sql("create table t (id serial primary key, body text unique, n numeric(5, 2) check (n > 0))")
        db.load("t", [{"id": key, "body": f"row {key}", "n": 1} for key in range(1, 4)])
        with db.transaction(token="paid") as tx:
            tx.sql("update t set body = repeat('long', 200) where id = 1")
            tx.sql("delete from t where id = 2")
        db.sql("alter table t add column at date default '2026-01-31'")
        db.sql("create view v as select id from t")


@pytest.mark.parametrize("is_stored", [True, False])
def test_a_stored_log_is_streamed_and_applied(tmp_path, is_stored):
    if is_stored:
        for name in ("source", "replica"):
            unpack(FORMAT_5, name, tmp_path)
    else:
        create_sample(tmp_path)
    for name in ("source", "replica"):
        newest = max((tmp_path / name).glob("manifest-*"))
        assert struct.unpack_from("<I", newest.read_bytes(), 8) == (8,)
        with au.verify(tmp_path / name, progress=False) as report:
            assert report.ok, report
    with au.open(tmp_path / "source") as source, au.open(tmp_path / "replica") as replica:
        commits = source.change_stream(replica.replication().position, timeout=0)
        kinds = [[change.kind for change in commit] for commit in commits]
        assert kinds == [["create"], ["insert"] * 3, ["update", "delete"], ["alter"]]
        with pytest.raises(ex.ReadOnlyCluster):
            replica.sql("create table mine ()")
        replica.follow(source.path)
        source.sql("insert into t (body) values ('new')")
        catch_up(replica, source)
        assert contents(replica) == contents(source)
        assert len(rows_of(replica, "select * from v")) == 3
