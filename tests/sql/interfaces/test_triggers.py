"""Every interface fires a table's triggers once. ``cases/triggers`` compares SQL's own statements with PostgreSQL."""

import asyncio

import pyarrow as pa
import pymysql
import pytest

import aurora_engine as au
from aurora_engine.exceptions import DuplicateKey, ForeignKeyViolation, RowNotFound
from tests.server.running import serving
from tests.sql.statements import run, state
from tests.support import PATIENCE_S, size

SETUP = [
    "CREATE TABLE log (n serial PRIMARY KEY, line text)",
    "CREATE TABLE parent (id int PRIMARY KEY)",
    "CREATE TABLE t (id int PRIMARY KEY, name text, parent int REFERENCES parent ON DELETE CASCADE)",
    """CREATE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
         IF NEW.name = 'skip' THEN RETURN NULL; END IF;
         IF NEW.name = 'fail' THEN RAISE 'refused'; END IF;
         NEW.name := NEW.name || '!';
         RETURN NEW;
       END $$""",
    """CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
         INSERT INTO log (line) VALUES (concat_ws(' ', TG_OP, OLD.name, NEW.name));
         RETURN NULL;
       END $$""",
    "CREATE TRIGGER shout BEFORE INSERT OR UPDATE OF name ON t FOR EACH ROW EXECUTE FUNCTION shout()",
    "CREATE TRIGGER each_row AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note()",
    "CREATE TRIGGER whole AFTER INSERT OR TRUNCATE ON t EXECUTE FUNCTION note()",
    "INSERT INTO parent VALUES (1)",
]


@pytest.fixture
def db(members):
    run(members[1], *SETUP)
    return members[0]


def fired(db):
    return [line for _, line in sorted(run(db, "DELETE FROM log RETURNING *"))]


def test_writes_of_the_python_api(db):
    with db.transaction() as txn:
        assert txn.insert("t", (1, "a", 1)).name == "a!"
        assert txn.insert("t", (2, "skip", 1)) is None
        with pytest.raises(au.SqlError, match="refused"):
            txn.insert_many("t", [(2, "lost", 1), (3, "fail", 1)])
        with pytest.raises(DuplicateKey):
            txn.insert("t", (1, "again", 1))
        with pytest.raises(ForeignKeyViolation):
            txn.insert("t", (2, "orphan", 9))
        with pytest.raises(RowNotFound):
            txn.update("t", 9, name="none")
    assert fired(db) == ["INSERT a!", "INSERT", "INSERT"]
    with db.transaction() as txn:
        txn.update("t", 1, name="b")
        txn.update_key("t", 1, 5)
        assert txn.upsert_many("t", [(5, "c", 1), (6, "d", 1)]) == 2
        assert txn.delete("t", 6)
        assert txn.delete("parent", 1)
    assert fired(db) == [
        "UPDATE a! b!",
        "UPDATE b! b!",
        "UPDATE b! c!!",
        "INSERT d!",
        "INSERT",
        "DELETE d!",
        "DELETE c!!",
    ]
    db.truncate("t")
    assert fired(db) == ["TRUNCATE"]


def test_writes_from_an_event_loop(db):
    async def write():
        async with db.aio.transaction() as txn:
            await txn.insert("t", (1, "a", 1))
            await txn.delete("parent", 1)

    asyncio.run(write())
    assert fired(db) == ["INSERT a!", "INSERT", "DELETE a!"]


def test_a_load_is_one_statement(db):
    assert db.load("t", pa.table({"id": [2, 1, 3], "name": ["a", "b", "skip"]})) == 2
    assert db.load("t", [(1, "c", 1), (4, "d", 1)], on_conflict="skip") == 1
    with pytest.raises(DuplicateKey):
        db.load("t", [(5, "lost", 1), (1, "c", 1)])
    with pytest.raises(au.AuroraError, match="id"):
        db.load("t", [(5, "lost", 1), ("six", "c", 1)])
    assert fired(db) == ["INSERT a!", "INSERT b!", "INSERT", "INSERT d!", "INSERT"]


def test_copy(db):
    with (
        serving(db) as served,
        served.connect() as client,
        client.cursor().copy("COPY t (id, name) FROM STDIN") as copy,
    ):
        copy.write("1\ta\n2\tskip\n3\tb\n")
    assert fired(db) == ["INSERT a!", "INSERT b!", "INSERT"]


def test_mysqls_port(db):
    with (
        db.serve("127.0.0.1", 0, mysql_port=0, trust=True) as server,
        pymysql.connect(
            host="127.0.0.1", port=server.mysql_port, user="admin", database="aurora", autocommit=True
        ) as client,
    ):
        client.query("INSERT INTO t VALUES (1, 'a', 1), (2, 'skip', 1)")
        client.query("INSERT INTO t VALUES (1, 'x', 1) ON DUPLICATE KEY UPDATE name = 'b'")
        assert fired(db) == ["INSERT a!", "INSERT", "UPDATE a! b!", "INSERT"]
        client.query("REPLACE INTO t VALUES (1, 'c', 1)")
        client.query("UPDATE t SET name = name")
        client.query("ALTER TABLE t ADD extra int FIRST")
        client.query("DELETE FROM parent")
        client.query("TRUNCATE t")
    assert fired(db) == ["DELETE b!", "INSERT c!", "INSERT", "UPDATE c! c!!", "DELETE c!!", "TRUNCATE"]


@pytest.mark.parametrize("volatility", ["STABLE", "VOLATILE"])
def test_ignore_skips_a_row_that_the_function_of_a_check_refuses(db, volatility):
    run(
        db,
        f"CREATE FUNCTION known(n int) RETURNS bool {volatility} RETURN n IN (SELECT id FROM parent)",
        "CREATE TABLE checked (id int PRIMARY KEY, n int CHECK (known(n)))",
    )
    with (
        db.serve("127.0.0.1", 0, mysql_port=0, trust=True) as server,
        pymysql.connect(
            host="127.0.0.1", port=server.mysql_port, user="admin", database="aurora", autocommit=True
        ) as client,
    ):
        assert client.query("INSERT IGNORE INTO checked VALUES (1, 1), (2, 9), (3, 1)") == 2
        assert [code for _, code, _ in client.show_warnings()] == [3819]
        assert client.query("UPDATE IGNORE checked SET n = 9") == 0
        with pytest.raises(pymysql.Error, match="3819"):
            client.query("INSERT INTO checked VALUES (2, 9)")
    assert run(db, "SELECT * FROM checked ORDER BY id") == [(1, 1), (3, 1)]


@pytest.mark.parametrize("rows", [[(2, "new"), (1, "b")], pa.table({"id": [2, 1], "name": ["new", "b"]})])
def test_upsert_many_cascades_into_a_table_with_triggers(db, rows):
    run(
        db,
        "CREATE TABLE names (id int PRIMARY KEY, name text UNIQUE)",
        "CREATE TABLE uses (name text REFERENCES names (name) ON UPDATE CASCADE)",
        "CREATE TRIGGER each_row AFTER UPDATE ON uses FOR EACH ROW EXECUTE FUNCTION note()",
        "INSERT INTO names VALUES (1, 'a')",
        "INSERT INTO uses VALUES ('a')",
    )
    with db.transaction() as txn:
        assert txn.upsert_many("names", rows) == 2
    assert fired(db) == ["UPDATE a b"]
    assert run(db, "SELECT * FROM names ORDER BY id") == [(1, "b"), (2, "new")]


def test_a_deferred_trigger_can_fail_the_commit_of_the_python_api(db):
    run(
        db,
        "ALTER TABLE t DISABLE TRIGGER USER",
        "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION shout()",
    )
    inserted = []
    with pytest.raises(au.SqlError, match="refused"), db.transaction() as txn:
        inserted.append(txn.insert("t", (1, "fail", 1)))
    assert len(inserted) == 1
    assert state(db, "INSERT INTO t VALUES (1, 'fail')") == "P0001"
    assert run(db, "TABLE t") == []


@pytest.mark.parametrize("timing", ["NOT DEFERRABLE", "INITIALLY DEFERRED"])
def test_a_trigger_notifies_whoever_has_written(db, timing):
    run(
        db,
        "CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS "
        "$$ BEGIN PERFORM pg_notify('c', OLD.name); RETURN NULL; END $$",
        f"CREATE CONSTRAINT TRIGGER tell AFTER DELETE ON t {timing} FOR EACH ROW EXECUTE FUNCTION tell()",
        "INSERT INTO parent VALUES (2), (3)",
        "INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2), (3, 'c', 3)",
    )
    with serving(db) as served, served.connect() as listener, served.connect() as client:
        listener.execute("LISTEN c")
        with db.transaction() as txn:
            txn.delete("parent", 1)
        db.sql("DELETE FROM parent WHERE id = 2")
        client.execute("DELETE FROM parent")
        assert [each.payload for each in listener.notifies(timeout=PATIENCE_S, stop_after=3)] == ["a!", "b!", "c!"]


def test_a_region_replica_gets_triggers_and_fires_none(tmp_path):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        run(
            db,
            *SETUP,
            "ALTER TABLE t ENABLE ALWAYS TRIGGER each_row",
            "INSERT INTO t VALUES (1, 'a', 1), (2, 'b', NULL)",
        )
        run(
            db,
            "DELETE FROM parent",
            "ALTER TABLE t ADD CONSTRAINT c CHECK (id > 0) NOT VALID",
            "ALTER TABLE t VALIDATE CONSTRAINT c",
        )
        replica.wait_for_replication(db.change_log().position, timeout=PATIENCE_S)
        for query in [
            "* FROM t",
            "* FROM log",
            "pg_get_triggerdef(oid) FROM pg_trigger",
            "convalidated FROM pg_constraint WHERE conrelid <> 0",
        ]:
            assert run(replica, f"SELECT {query}") == run(db, f"SELECT {query}") != []


def test_triggers_survive_a_restart_and_a_copy_of_their_database(tmp_path):
    with au.open(tmp_path) as db:
        run(db, *SETUP, "CREATE DATABASE copied TEMPLATE aurora")
    with au.open(tmp_path) as db, db.sql_session(database="copied") as copied:
        assert run(db, "INSERT INTO t VALUES (1, 'a') RETURNING name") == [("a!",)]
        run(db, "DROP FUNCTION shout CASCADE")
        assert run(copied, "INSERT INTO t VALUES (1, 'b') RETURNING name") == [("b!",)]


def test_queued_events_and_transition_tables_outgrow_the_memory_of_a_query():
    rows = size(quick=2000, full=100_000)
    with au.open(memory=True) as db, db.sql_session() as session:
        run(
            session,
            "CREATE TABLE t (id int PRIMARY KEY, pad text)",
            "CREATE SEQUENCE calls",
            "CREATE TABLE sums (total bigint)",
            """CREATE FUNCTION count_row() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                 ASSERT NEW.pad = OLD.pad || 'y'; PERFORM nextval('calls'); RETURN NULL;
               END $$""",
            """CREATE FUNCTION add_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                 INSERT INTO sums SELECT sum(length(n.pad) - length(o.pad)) FROM o JOIN n USING (id); RETURN NULL;
               END $$""",
            "CREATE CONSTRAINT TRIGGER late AFTER UPDATE ON t INITIALLY DEFERRED "
            "FOR EACH ROW EXECUTE FUNCTION count_row()",
            "CREATE TRIGGER whole AFTER UPDATE ON t REFERENCING OLD TABLE o NEW TABLE n EXECUTE FUNCTION add_up()",
            f"INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, {rows}) i",
            "SET aurora_query_memory = '1MB'",
            "UPDATE t SET pad = pad || 'y'",
        )
        assert run(session, "SELECT total, currval('calls') FROM sums") == [(rows, rows)]
