"""``aurora-engine follow-postgres``: a whole database, with its schema and the changes of that."""

import contextlib
import json
import signal
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from aurora_engine.exceptions import InvalidOption, ReplicationStopped
from aurora_engine.replication.postgres import fencing, mirror
from aurora_engine.replication.postgres.subscription import Subscription
from tests.cli.serving import PROGRAM, serving
from tests.logical.source import (
    POSTGRES_15,
    SETTINGS,
    Source,
    assert_equal,
    query_of,
    texts,
    writing,
)
from tests.sql import postgres
from tests.support import PATIENCE_S, eventually

SHOP = Path(__file__).with_name("shop.sql").read_text()


def run(*arguments: object) -> subprocess.CompletedProcess:
    return subprocess.run(
        [*PROGRAM, *map(str, arguments)], capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )


def assert_mirrors(source: Source, db: au.Cluster) -> None:
    """The rows are equal, and PostgreSQL's own ``pg_dump`` finds the same schema on both sides."""
    assert [one for one in db.compare_with_postgres() if not one.is_equal] == []
    # The comparison makes the follower connect again, and the slot may still be in use.
    eventually(lambda: db.replication().error is None, every_s=0.05)
    for (table,) in source.sql("SELECT oid::regclass::text FROM pg_class WHERE relkind = 'r' AND oid >= 16384"):
        assert texts(query_of(db, source.name), table) == texts(source.sql, table), table
    with db.serve("127.0.0.1", 0, trust=True) as server:
        own, theirs = dumped(f"postgresql://admin@127.0.0.1:{server.port}/{source.name}"), dumped(source.url)
    assert own == theirs, (own - theirs, theirs - own)


def dumped(url: str) -> Counter[str]:
    command = [postgres.programs_or_skip() / "pg_dump", "-s", "--no-publications", "--no-subscriptions", url]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    return Counter(line for line in lines if line and not line.startswith(("--", "\\", "COMMENT ON EXTENSION")))


def assert_untouched(source: Source) -> None:
    eventually(lambda: not source.slots(), every_s=0.05)
    assert source.sql("SELECT pubname FROM pg_publication") == []


def test_a_database_moves_with_all_its_objects(cluster_dir):
    with postgres.running_server(**SETTINGS) as server, au.open(cluster_dir) as db:
        shop = Source(server)
        shop.sql(f"CREATE ROLE shop_owner; CREATE ROLE shop_app LOGIN; {SHOP}")
        assert db.follow_postgres(shop.url) == shop.name
        query = query_of(db, shop.name)
        shop.sql("""
            INSERT INTO customers (email, name) VALUES ('new@example.com', 'New');
            INSERT INTO sales.orders (customer, units) VALUES (21, 4);
            CALL forget(3);
            UPDATE events SET day = '2025-02-02' WHERE note = 'late';
            INSERT INTO "Odd ""Name""\" VALUES ('more', 5);
            DELETE FROM "Odd ""Name""\" WHERE ctid = '(0,1)'
        """)
        assert_mirrors(shop, db)
        with pytest.raises(au.AuroraError, match="read-only"):
            query("DELETE FROM customers")
        eventually(lambda: db.replication().state == "following", every_s=0.05)
        assert db.replication().retained_bytes >= 0
        assert shop.url.split(":")[2].split("@")[0] not in str(db.status())
        db.promote()
        assert (db.replication(), db.subscriptions()) == (None, [])
        assert_untouched(shop)
        shop.sql("REFRESH MATERIALIZED VIEW spent")
        assert texts(query, "spent") == texts(shop.sql, "spent")
        for statement in (
            "WITH new AS (INSERT INTO customers (email, name) VALUES ('x', 'X') RETURNING id, ticket) TABLE new",
            "WITH new AS (INSERT INTO sales.orders (customer, units) VALUES (1, 1) RETURNING id, twice) TABLE new",
            "WITH new AS (INSERT INTO events (day) VALUES ('2025-03-03') RETURNING id) TABLE new",
            'WITH new AS (INSERT INTO "Odd ""Name""" VALUES (\'last\', 1) RETURNING m) TABLE new',
            "SELECT max(id), total(id ### 1), large_count() FROM audit",
        ):
            assert query(statement) == shop.sql(statement), statement


def test_the_commands_move_a_database_under_load(source, cluster_dir):
    source.sql("CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) SELECT generate_series(1, 3000)")
    change = "INSERT INTO t (n) VALUES ({0}); UPDATE t SET n = n + 1 WHERE id = 1 + {0} % 9".format
    with contextlib.ExitStack() as stack:
        with writing(source, change) as wait_for_more:
            started = run("follow-postgres", cluster_dir, source.url, "--json")
            assert json.loads(started.stdout)["database"] == source.name, started.stderr
            wait_for_more()
            stack.enter_context(serving(cluster_dir, "--trust"))
            checked = run("follow-postgres", cluster_dir, "--check")
            assert (checked.returncode, checked.stdout[:6]) == (0, "Equal:"), checked.stderr
            assert "of WAL retained" in run("status", cluster_dir).stdout
            wait_for_more()
        promoted = run("promote", cluster_dir)
        assert "is writable" in promoted.stdout, promoted.stderr
    assert_untouched(source)
    with au.open(cluster_dir) as db:
        assert texts(query_of(db, source.name), "t") == texts(source.sql, "t")
        assert query_of(db, source.name)("SELECT nextval('t_id_seq')") == source.sql("SELECT nextval('t_id_seq')")


def test_a_promotion_is_refused_while_the_source_takes_writes(source, db, monkeypatch, caplog):
    source.sql("CREATE TABLE t (id int PRIMARY KEY)")
    db.follow_postgres(source.url)
    with monkeypatch.context() as patch:
        # The write must fall into the time in which the promotion watches the source.
        patch.setattr(mirror, "has_writers", lambda _: bool(source.sql("INSERT INTO t VALUES (1)")))
        with pytest.raises(ReplicationStopped, match="still takes writes"):
            db.promote()
    source.sql("INSERT INTO t VALUES (2)")
    assert_equal(source, query_of(db, source.name), "t")
    db.promote()
    assert "the source still accepts writes" in caplog.text
    source.sql("INSERT INTO t VALUES (3)")
    assert texts(query_of(db, source.name), "t") == ["(1)", "(2)"]


def test_a_fence_lets_the_last_write_arrive_and_refuses_all_later_ones(source, db):
    source.sql("""
        CREATE TABLE t (id serial PRIMARY KEY);
        CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF p DEFAULT
    """)
    db.follow_postgres(source.url)
    query = query_of(db, source.name)
    with source.connect() as late, source.connect() as early, ThreadPoolExecutor(1) as pool:
        early.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ WRITE; SELECT 1")
        with late.transaction():
            # A catch-up would wait for a transaction that has written already.
            late.execute("LOCK t IN ROW EXCLUSIVE MODE")
            promotion = pool.submit(db.promote, fence_source=True)
            waits = "SELECT 1 FROM pg_locks WHERE relation = 't'::regclass AND NOT granted"
            eventually(lambda: promotion.done() or bool(source.sql(waits)), every_s=0.05)
            late.execute("INSERT INTO t DEFAULT VALUES")
        promotion.result()
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            early.execute("INSERT INTO t DEFAULT VALUES")
    for statement in ("DELETE FROM t", "INSERT INTO p VALUES (1)", "UPDATE p1 SET id = 2", "TRUNCATE t"):
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction, match="has moved") as raised:
            source.sql(f"SET session_replication_role = replica; {statement}")
    assert_untouched(source)
    query("INSERT INTO t DEFAULT VALUES")
    assert (texts(source.sql, "t"), texts(query, "t")) == (["(1)"], ["(1)", "(2)"])
    source.sql(raised.value.diag.message_hint.partition(": ")[2])
    source.sql("DELETE FROM t")
    assert source.sql("TABLE pg_trigger") == query("SELECT * FROM pg_trigger") == []


def test_a_fence_does_not_wait_for_ever_for_a_transaction_in_another_database(source, db, monkeypatch):
    source.sql("CREATE TABLE t (id int PRIMARY KEY)")
    db.follow_postgres(source.url)
    close_tables = fencing.close_tables
    with source.server.connect() as elsewhere:

        def close_beside_a_writer(subscription: Subscription) -> bool:
            has_closed = close_tables(subscription)
            elsewhere.execute("BEGIN; SELECT pg_current_xact_id()")
            monkeypatch.setattr(fencing, "WRITERS_WAIT", "10ms")
            return has_closed

        monkeypatch.setattr(fencing, "close_tables", close_beside_a_writer)
        with pytest.raises(ReplicationStopped, match=r"not promoted.*lock timeout"):
            db.promote(fence_source=True)
    source.sql("INSERT INTO t VALUES (1)")
    assert_equal(source, query_of(db, source.name), "t")


def test_a_source_that_subscribes_cannot_be_fenced(source, db):
    source.sql("CREATE TABLE t (id int PRIMARY KEY)")
    db.follow_postgres(source.url)
    nowhere = f"CONNECTION '{source.server.url('missing')}' PUBLICATION p WITH (connect = false)"
    source.sql(f"CREATE SUBSCRIPTION inbound {nowhere}; ALTER SUBSCRIPTION inbound ENABLE")
    try:
        with pytest.raises(ReplicationStopped, match="ALTER SUBSCRIPTION inbound DISABLE"):
            db.promote(fence_source=True)
    finally:
        source.sql("ALTER SUBSCRIPTION inbound DISABLE; ALTER SUBSCRIPTION inbound SET (slot_name = NONE)")
        source.sql("DROP SUBSCRIPTION inbound")
    source.sql("INSERT INTO t VALUES (1)")


def test_a_promotion_that_fails_removes_its_fence(source, db, monkeypatch):
    source.sql("CREATE TABLE t (id int PRIMARY KEY)")
    db.follow_postgres(source.url)
    with pytest.raises(InvalidOption, match="catches up"):
        db.promote(fence_source=True, catch_up=False)
    close_tables = fencing.close_tables

    def close_after_a_new_table(subscription: Subscription) -> bool:
        source.sql("CREATE TABLE keyless (n int)")
        return close_tables(subscription)

    monkeypatch.setattr(fencing, "close_tables", close_after_a_new_table)
    with pytest.raises(ReplicationStopped, match="keyless"):
        db.promote(fence_source=True)
    source.sql("DROP TABLE keyless; INSERT INTO t VALUES (1)")
    assert_mirrors(source, db)


def test_all_obstacles_are_listed_and_nothing_is_changed(source, cluster_dir):
    source.sql("""
        CREATE TABLE keyless (n int); CREATE TABLE fine (id int PRIMARY KEY);
        CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE); CREATE UNLOGGED TABLE cache (id int PRIMARY KEY);
        CREATE TABLE places (id int PRIMARY KEY, at point); CREATE TABLE heir (PRIMARY KEY (id)) INHERITS (fine);
        CREATE RULE never AS ON DELETE TO fine DO INSTEAD NOTHING; SELECT lo_create(0)
    """)
    refused = run("follow-postgres", cluster_dir, source.url)
    for fault in (
        "ALTER TABLE public.keyless REPLICA IDENTITY FULL",
        "table public.deferred has no replica identity",
        "table public.cache is unlogged",
        "table public.places: type point",
        "inheriting table public.heir",
        "rule never of public.fine",
        "large object",
    ):
        assert fault in refused.stderr
    assert (refused.returncode, cluster_dir.exists()) == (2, False)
    assert_untouched(source)


@pytest.mark.parametrize("database", [None, "aurora"])
def test_a_failed_start_is_undone_on_both_sides(source, db, database):
    source.sql("CREATE TABLE t (id serial PRIMARY KEY, day date); INSERT INTO t (day) VALUES ('20000-01-01')")
    with pytest.raises(au.AuroraError, match="20000-01-01"):
        db.follow_postgres(source.url, database=database)
    assert_untouched(source)
    assert (db.replication(), db.subscriptions(), db.tables()) == (None, [], [])
    source.sql("UPDATE t SET day = NULL")
    name = db.follow_postgres(source.url, database=database)
    assert texts(query_of(db, name), "t") == ["(1,)"]


@pytest.mark.crash
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_start_is_undone(source, cluster_dir, number):
    source.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    with source.connect() as blocker:
        # A new slot waits for this transaction.
        blocker.execute("BEGIN; SELECT txid_current()")
        with subprocess.Popen([*PROGRAM, "follow-postgres", cluster_dir, source.url]) as process:
            eventually(source.slots, every_s=0.05)
            process.send_signal(number)
    if number == signal.SIGTERM:
        assert_untouched(source)
    assert run("follow-postgres", cluster_dir, source.url).returncode == 0
    assert (len(source.slots()), len(source.sql("SELECT 1 FROM pg_publication"))) == (1, 1)


CHANGES = {
    "a column with a default": "ALTER TABLE t ADD d text[] NOT NULL DEFAULT '{a,b}', ALTER d SET DEFAULT '{}'",
    "a column with a volatile default": "ALTER TABLE t ADD r float8 DEFAULT random()",
    "a serial column": "ALTER TABLE t ADD s serial",
    "a dropped column": "ALTER TABLE t DROP note CASCADE",
    "a renamed column": "ALTER TABLE t RENAME note TO remark",
    "a column that is replaced": "ALTER TABLE t DROP note CASCADE; ALTER TABLE t ADD note text",
    "a rewrite that keeps the type": "ALTER TABLE t ALTER n TYPE int USING n * 2",
    "a column that comes and goes": "ALTER TABLE t ADD x int; UPDATE t SET x = 1, n = 8; ALTER TABLE t DROP x",
    "a new label": "ALTER TYPE mood ADD VALUE 'new' BEFORE 'ok'; COMMIT; UPDATE t SET feels = 'new' WHERE id = 1",
    "a renamed label": "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'",
    "a lifted constraint": "ALTER TABLE t DROP CONSTRAINT t_n_check; UPDATE t SET n = -1",
    "a new constraint": "UPDATE t SET n = id; ALTER TABLE t ADD UNIQUE (n)",
    "a renamed NOT NULL": "ALTER TABLE t RENAME CONSTRAINT t_id_not_null TO has_id; "
    "ALTER TABLE p RENAME CONSTRAINT p_id_not_null TO has_key; ALTER TABLE t ADD CONSTRAINT t_id_not_null NOT NULL n",
    "a new NOT NULL that is not valid": "UPDATE t SET feels = NULL WHERE id = 1; "
    "ALTER TABLE t ADD CONSTRAINT felt NOT NULL feels NOT VALID",
    "a new table": "CREATE TABLE u (id serial PRIMARY KEY, t int REFERENCES t); INSERT INTO u (t) VALUES (1)",
    "a new table without a key": "CREATE TABLE u AS SELECT 1 n; ALTER TABLE u REPLICA IDENTITY FULL",
    "a new partition": "CREATE TABLE p2 PARTITION OF p FOR VALUES IN (2); INSERT INTO p VALUES (2)",
    "a detached partition": "ALTER TABLE p DETACH PARTITION p1",
    "a dropped table": "DROP TABLE child",
    "exchanged tables": "ALTER TABLE child RENAME TO old; CREATE TABLE child (id int PRIMARY KEY); "
    "INSERT INTO old VALUES (2, 2)",
    "a new view and function": "CREATE OR REPLACE VIEW v AS SELECT id, note, 1 one FROM t; "
    "CREATE FUNCTION f() RETURNS int RETURN 1",
    "a truncation": "TRUNCATE t RESTART IDENTITY CASCADE",
}
KEEP_ROWS = {"a column with a default", "a dropped column", "a new label", "a lifted constraint", "a new constraint"}


@pytest.mark.parametrize("change", CHANGES)
def test_a_schema_change_is_followed(source, db, change, caplog):
    source.sql("""
        CREATE TYPE mood AS ENUM ('sad', 'ok');
        CREATE TABLE t (id serial PRIMARY KEY, n int CHECK (n > 0), note text, feels mood DEFAULT 'ok');
        CREATE TABLE child (id int PRIMARY KEY, t int REFERENCES t); CREATE VIEW v AS SELECT id, note FROM t;
        CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
        CREATE INDEX ON p ((id + 1));
        INSERT INTO t (n, note) VALUES (1, 'a'), (1, 'b'); INSERT INTO child VALUES (1, 1); INSERT INTO p VALUES (1)
    """)
    db.follow_postgres(source.url)
    caplog.set_level("INFO", "aurora_engine")
    source.sql("INSERT INTO t (n) VALUES (100)")
    source.sql(CHANGES[change])
    source.sql("INSERT INTO t (n) VALUES (200)")
    assert_mirrors(source, db)
    if change in KEEP_ROWS:
        assert "was copied" not in caplog.text
    source.sql("INSERT INTO t (n) VALUES (300); UPDATE t SET n = n + 1000, feels = DEFAULT")
    assert all(one.is_equal for one in db.compare_with_postgres())


def test_a_new_table_without_a_replica_identity_is_reported_and_not_published(source, db):
    source.sql("CREATE TABLE t (id int PRIMARY KEY)")
    db.follow_postgres(source.url)
    source.sql("CREATE TABLE keyless AS SELECT 1 n; INSERT INTO t VALUES (1)")
    eventually(lambda: (now := db.replication()).problem and "keyless has no replica" in now.error, every_s=0.1)
    source.sql("UPDATE keyless SET n = 2")
    assert [(one.table, one.rows) for one in db.compare_with_postgres() if not one.is_equal] == [
        ("public.keyless", None)
    ]
    with pytest.raises(ReplicationStopped, match="keyless"):
        db.promote()
    source.sql("ALTER TABLE keyless ADD PRIMARY KEY (n)")
    db.promote()
    assert texts(query_of(db, source.name), "keyless") == ["(2)"]


def test_the_check_finds_a_value_that_differs(source, db):
    source.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
    db.follow_postgres(source.url)
    [(publication,)] = source.sql("SELECT pubname FROM pg_publication")
    source.sql(f"ALTER PUBLICATION {publication} SET (publish = 'insert')")
    source.sql("UPDATE t SET n = 2")
    assert db.compare_with_postgres() == [au.TableComparison("public.t", 1, 1, is_equal=False)]


def test_the_check_ignores_the_formats_that_the_database_prescribes(source, db):
    source.sql(f"""
        ALTER DATABASE {source.name} SET bytea_output = 'escape';
        ALTER DATABASE {source.name} SET DateStyle = 'SQL, DMY';
        CREATE TABLE t (id int PRIMARY KEY, data bytea, day date); INSERT INTO t VALUES (1, 'ab', '2025-02-03')
    """)
    db.follow_postgres(source.url)
    assert db.compare_with_postgres() == [au.TableComparison("public.t", 1, 1, is_equal=True)]


def test_a_clone_is_promoted_without_the_slot_and_passes_its_stored_numbers(source, cluster_dir, tmp_path):
    source.sql("CREATE TABLE t (id serial PRIMARY KEY)")
    with au.open(cluster_dir) as db:
        db.follow_postgres(source.url)
        source.sql("INSERT INTO t VALUES (41)")
        db.compare_with_postgres()
        with db.clone(tmp_path / "clone") as clone:
            assert "copied or backtracked" in clone.replication().error
            clone.promote()
            assert query_of(clone, source.name)("SELECT nextval('t_id_seq')") == [(42,)]
        source.sql("INSERT INTO t VALUES (50)")
        assert_mirrors(source, db)


def test_a_promotion_names_the_slot_that_a_backtrack_has_left(source, cluster_dir, caplog):
    source.sql("CREATE TABLE t (id int PRIMARY KEY)")
    with au.open(cluster_dir) as db:
        db.sql("CREATE TABLE own (id int PRIMARY KEY)")
        db.snapshot("before")
        db.follow_postgres(source.url)
        db.backtrack("before")
        db.promote()
        assert db.replication() is None
    [slot] = source.slots()
    assert f"pg_drop_replication_slot('{slot}')" in caplog.text


@pytest.mark.skipif(not POSTGRES_15.exists(), reason="PostgreSQL 15 is not installed")
def test_an_owner_of_the_tables_can_follow_postgresql_15_and_promote_without_it(cluster_dir, caplog):
    with postgres.running_server(POSTGRES_15, **SETTINGS) as server, au.open(cluster_dir) as db:
        own = Source(server)
        own.sql(f"CREATE ROLE mover LOGIN PASSWORD 'word'; ALTER DATABASE {own.name} OWNER TO mover")
        own.sql("SET ROLE mover; CREATE TABLE t (id serial PRIMARY KEY, m int GENERATED ALWAYS AS (id * 2) STORED)")
        url = f"{server.url(own.name, 'mover')}?password=word"
        with pytest.raises(ReplicationStopped, match="REPLICATION"):
            db.follow_postgres(url)
        own.sql("ALTER ROLE mover REPLICATION; INSERT INTO t DEFAULT VALUES")
        db.follow_postgres(url)
        own.sql("INSERT INTO t DEFAULT VALUES; ALTER TABLE t ADD n int DEFAULT 5; INSERT INTO t DEFAULT VALUES")
        assert all(one.is_equal for one in db.compare_with_postgres())
        server.stop()
        with pytest.raises(ReplicationStopped, match="no-catch-up"):
            db.promote()
        db.promote(catch_up=False)
        assert "pg_drop_replication_slot" in caplog.text
        assert query_of(db, own.name)("SELECT nextval('t_id_seq')") == [(4,)]
