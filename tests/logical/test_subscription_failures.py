"""Subscriptions across restarts, failovers, clones and backtracks."""

import signal

import pytest

import aurora_engine as au
from tests.cli.serving import connect, serving
from tests.distributed.in_process import Storage
from tests.logical.source import (
    Query,
    assert_equal,
    catch_up,
    create_both,
    query_of,
    stopped,
    subscribe,
    subscription_to,
    texts,
    writing,
)
from tests.support import PATIENCE_S, eventually

# A row that is applied twice shows in the first, which has no key.
TABLES = ("CREATE TABLE history (n int)", "CREATE TABLE total (id int PRIMARY KEY, n bigint)")


def change(n: int) -> str:
    count = "INSERT INTO total VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = total.n + 1"
    return f"INSERT INTO history VALUES ({n}); {count}"


def query_at(url: str) -> Query:
    def query(text: str) -> list[tuple]:
        with connect(url) as connection:
            cursor = connection.execute(text)
            return cursor.fetchall() if cursor.description else []

    return query


def test_each_change_is_applied_once_across_a_restart_of_each_side(source, cluster_dir):
    with au.open(cluster_dir) as db:
        create_both(source, db, *TABLES)
    with writing(source, change) as wait_for_more:
        with au.open(cluster_dir) as db:
            subscribe(source, db)
            for number in (signal.SIGINT, signal.SIGQUIT):
                wait_for_more()
                catch_up(source, query_of(db))
                source.server.stop(number)
                eventually(lambda: db.subscriptions()[0].state == "disconnected", every_s=0.05)
                source.server.start()
            wait_for_more()
        wait_for_more()
    with au.open(cluster_dir) as db:
        assert_equal(source, query_of(db), "history", "total")


@pytest.mark.crash
def test_a_server_follows_across_the_death_of_its_writer(source, cluster_dir):
    with serving(cluster_dir, "--trust", "--replicas", "1", "--http-port", "0") as served:
        writer, _ = served.instances("writer", "replica")
        query = query_at(served.url)
        for statement in TABLES:
            source.sql(statement)
            query(statement)
        source.sql("CREATE PUBLICATION p FOR ALL TABLES")
        with writing(source, change) as wait_for_more:
            query(subscription_to(source))
            catch_up(source, query)
            wait_for_more()
            served.kill(writer)
            eventually(lambda: served.instances("writer", "replica")[0]["pid"] != writer["pid"], every_s=0.1)
            wait_for_more()
        assert_equal(source, query, "history", "total")
        assert_equal(source, query_at(served.reader_url), "history", "total")
        query("DROP SUBSCRIPTION s")
        assert source.slots() == []


@pytest.mark.parametrize("is_mirror", [False, True], ids=["subscription", "mirror"])
def test_the_owner_follows_for_a_member_that_has_left_and_so_does_the_next_owner(source, cluster_dir, is_mirror):
    with au.open(cluster_dir, shared=True) as owner, au.open(cluster_dir, shared=True) as heir:
        source.sql(f"{'; '.join(TABLES)}; ALTER TABLE history REPLICA IDENTITY FULL; {change(1)}")
        with au.open(cluster_dir, shared=True) as member:
            if is_mirror:
                member.follow_postgres(source.url, database="aurora")
            else:
                for statement in TABLES:
                    member.sql(statement)
                subscribe(source, member)
        source.sql(change(2))
        assert_equal(source, query_of(heir), "history", "total")
        owner.close()
        source.sql(change(3))
        assert_equal(source, query_of(heir), "history", "total")


def test_a_distributed_cluster_follows_across_a_change_of_its_writer(source, tmp_path):
    with Storage(tmp_path) as storage:
        where = {"path": storage.url_for(""), "tls": storage.tls, "shared": True, "lease": PATIENCE_S}
        with au.open(**where) as db:
            create_both(source, db, *TABLES)
            source.sql(change(1))
            subscribe(source, db)
            source.sql(change(2))
            catch_up(source, query_of(db))
        source.sql(change(3))
        with au.open(**where) as db, au.open(**where) as member:
            assert_equal(source, query_of(member), "history", "total")


def test_a_clone_leaves_the_slot_to_its_original(source, cluster_dir, tmp_path):
    with au.open(cluster_dir) as db:
        create_both(source, db, *TABLES)
        subscribe(source, db)
        source.sql(change(1))
        catch_up(source, query_of(db))
        db.clone(tmp_path / "clone").close()
    source.sql(change(2))
    with au.open(tmp_path / "clone") as clone:
        assert (clone.subscriptions()[0].state, clone.subscriptions()[0].problem) == ("disabled", None)
        assert clone.sql("SELECT subenabled FROM pg_subscription").to_list() == [(False,)]
        with pytest.raises(au.SqlError, match="copied or backtracked"):
            clone.sql("ALTER SUBSCRIPTION s ENABLE")
        clone.sql("DROP SUBSCRIPTION s")
        assert texts(query_of(clone), "history") == ["(1)"]
    with au.open(cluster_dir) as db:
        assert_equal(source, query_of(db), "history", "total")


def test_a_restored_backup_follows_only_once_it_claims_the_slot(source, cluster_dir, tmp_path):
    with au.open(cluster_dir, backup=tmp_path / "backup") as db:
        create_both(source, db, *TABLES)
        subscribe(source, db)
        source.sql(change(1))
        catch_up(source, query_of(db))
    source.sql(change(2))
    with au.restore(tmp_path / "backup", tmp_path / "restored") as restored:
        assert restored.subscriptions()[0].state == "disabled"
        with restored.sql_session() as session:
            session.sql(f"ALTER SUBSCRIPTION s SET (slot_name = {source.name})")
            session.sql("ALTER SUBSCRIPTION s ENABLE")
        assert_equal(source, query_of(restored), "history", "total")


def test_after_a_backtrack_it_does_not_skip_the_commits_that_were_undone(source, cluster_dir):
    with au.open(cluster_dir) as db:
        create_both(source, db, *TABLES)
        subscribe(source, db)
        catch_up(source, query_of(db))
        db.snapshot("before")
        source.sql(change(1))
        confirmed = f"SELECT confirmed_flush_lsn >= '{source.flushed()}' FROM pg_replication_slots"
        eventually(lambda: source.sql(confirmed) == [(True,)], every_s=0.05)
        db.backtrack("before")
        assert db.subscriptions()[0].state == "disabled"
        db.sql(f"ALTER SUBSCRIPTION s SET (slot_name = {source.name})")
        db.sql("ALTER SUBSCRIPTION s ENABLE")
        assert "beyond this cluster's position" in stopped(query_of(db))
        db.sql("DROP SUBSCRIPTION s")
        assert source.slots() == []


def test_another_slot_neither_repeats_nor_skips_commits(source, db):
    create_both(source, db, *TABLES)
    subscribe(source, db)
    catch_up(source, query_of(db))
    source.sql(f"SELECT pg_create_logical_replication_slot('{source.name}_early', 'pgoutput')")
    source.sql(change(1))
    catch_up(source, query_of(db))
    db.sql(f"ALTER SUBSCRIPTION s SET (slot_name = {source.name}_early)")
    source.sql(change(2))
    assert_equal(source, query_of(db), "history", "total")
    db.sql("ALTER SUBSCRIPTION s DISABLE")
    source.sql(change(3))
    source.sql(f"SELECT pg_create_logical_replication_slot('{source.name}_late', 'pgoutput')")
    db.sql(f"ALTER SUBSCRIPTION s SET (slot_name = {source.name}_late)")
    db.sql("ALTER SUBSCRIPTION s ENABLE")
    assert "beyond this cluster's position" in stopped(query_of(db))


def test_the_copy_waits_for_a_slot_that_is_created_by_hand(source, db):
    create_both(source, db, *TABLES)
    source.sql(change(1))
    subscribe(source, db, "create_slot = false")
    assert "does not exist" in stopped(query_of(db))
    source.sql(change(2))
    source.sql(f"SELECT pg_create_logical_replication_slot('{source.name}', 'pgoutput')")
    eventually(lambda: db.subscriptions()[0].error is None, every_s=0.05)
    source.sql(change(3))
    assert_equal(source, query_of(db), "history", "total")


def test_a_dropped_publication_stops_it(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    source.sql(f"ALTER DATABASE {source.name} SET client_min_messages = error")
    subscribe(source, db)
    catch_up(source, query_of(db))
    source.sql("DROP PUBLICATION p")
    source.sql("INSERT INTO t VALUES (1)")
    assert 'skipped loading publication "p"' in stopped(query_of(db))
