"""SQL sessions wait where PostgreSQL's do, also when they hold many locks or an old snapshot."""

import contextlib
import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import aurora_engine as au
from tests.deadlines import extended
from tests.server.running import Running, serving
from tests.support import PATIENCE_S
from tests.transactions.interleavings import DEADLOCK, NOT_SERIALIZABLE, SCHEMA, WAITS, Sessions


@pytest.fixture(scope="module", params=["embedded", "shared"])
def served(request, tmp_path_factory) -> Iterator[Running]:
    """The small budgets let a few thousand rows overflow the conflict index, the write buffer and the lock bitmaps."""
    options = {"shared": request.param == "shared", "conflict_bytes": 16 << 10, "transaction_spill_bytes": 64 << 10}
    with au.open(tmp_path_factory.mktemp("locks") / "db", **options) as db, serving(db) as running:
        yield running


@pytest.fixture
def sessions(served) -> Iterator[Sessions]:
    with contextlib.closing(Sessions(served.connect, 4)) as opened:
        opened.monitor.execute(f"{SCHEMA}; DROP TABLE IF EXISTS big; CREATE TABLE big (id int PRIMARY KEY, v int)")
        yield opened
        opened.end_all()


def fill(rows: int, key: str = "g") -> str:
    return f"INSERT INTO big SELECT {key}, 0 FROM generate_series(1, {rows}) g"


def test_a_child_blocks_the_delete_of_its_parent_but_no_update(sessions):
    sessions.step(0, "BEGIN; INSERT INTO child VALUES (2, 1)")
    assert sessions.step(1, "UPDATE parent SET v = 1, code = 10 WHERE id = 1") == {1: "UPDATE 1"}
    assert sessions.step(1, "BEGIN; DELETE FROM parent WHERE id = 1") == {1: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: "23503"}


def test_a_view_keeps_the_strength_of_its_lock(sessions):
    sessions.step(0, "BEGIN; UPDATE parent SET v = 1")
    sessions.step(1, "BEGIN; CREATE VIEW kept AS SELECT id FROM parent p WHERE id = 1 FOR KEY SHARE OF p")
    assert sessions.step(1, "TABLE kept") == {1: [[b"1"]]}
    assert b"FOR KEY SHARE OF p" in sessions.step(1, "SELECT pg_get_viewdef('kept')")[1][0][0]


@pytest.mark.parametrize("end", ["ROLLBACK TO s", "SELECT 1 / 0"])
def test_a_savepoint_releases_only_later_locks(sessions, end):
    sessions.monitor.execute(fill(1500))
    sessions.step(0, "BEGIN; SELECT FROM big WHERE id = 1 FOR SHARE; SAVEPOINT s; DELETE FROM big")
    assert sessions.step(1, "UPDATE big SET v = 1 WHERE id = 1400") == {1: WAITS}
    assert sessions.step(0, end)[1] == "UPDATE 1"
    assert sessions.step(1, "SELECT id FROM big WHERE id = 1 FOR SHARE") == {1: [[b"1"]]}
    assert sessions.step(1, "DELETE FROM big WHERE id = 1") == {1: WAITS}


def test_a_table_can_be_altered_after_its_writer_has_rolled_back_to_a_savepoint(sessions):
    sessions.step(0, "BEGIN; UPDATE parent SET v = 1; SAVEPOINT s; INSERT INTO big VALUES (1, 1); ROLLBACK TO s")
    assert sessions.step(1, "ALTER TABLE big ADD COLUMN w int") == {1: "ALTER TABLE"}
    assert sessions.step(0, "INSERT INTO big VALUES (1, 1, 1); COMMIT") == {0: "COMMIT"}


@pytest.mark.parametrize("lock", ["UPDATE parent SET v = v + 1 WHERE id = 1", "SELECT pg_advisory_xact_lock(1)"])
def test_waiters_are_served_in_order(sessions, lock):
    order = [2, 0, 3, 1]
    for session in order:
        sessions.step(session, f"BEGIN; {lock}")
    for at, session in enumerate(order):
        assert list(sessions.running) == order[at + 1 :]
        assert sessions.step(session, "COMMIT")[session] == "COMMIT"


def test_one_cycle_passes_through_an_advisory_lock_a_row_and_a_table(sessions):
    sessions.step(0, "SELECT pg_advisory_lock(1)")
    sessions.step(1, "BEGIN; DELETE FROM parent WHERE id = 1")
    sessions.step(2, "BEGIN; LOCK TABLE big")
    sessions.step(0, "UPDATE parent SET v = 1 WHERE id = 1")
    sessions.step(1, "INSERT INTO big VALUES (1, 1)")
    assert sessions.step(2, "SELECT pg_advisory_lock(1)") == {0: WAITS, 1: "INSERT 0 1", 2: DEADLOCK}


def test_a_delete_that_has_waited_leaves_new_rows_alone(sessions):
    sessions.monitor.execute(fill(3))
    sessions.step(0, "BEGIN; DELETE FROM big; INSERT INTO big VALUES (7, 0)")
    assert sessions.step(1, "BEGIN; DELETE FROM big") == {1: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: "DELETE 0"}
    assert sessions.step(0, "INSERT INTO big VALUES (1, 0)") == {0: "INSERT 0 1"}


@pytest.mark.parametrize("change", ["ADD COLUMN w int", "ALTER id TYPE bigint USING id + 0"])
def test_a_cascade_waits_for_a_schema_change_of_the_child(sessions, change):
    sessions.step(0, f"BEGIN; ALTER TABLE part {change}")
    assert sessions.step(1, "BEGIN; DELETE FROM parent WHERE id < 3; COMMIT") == {1: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: "COMMIT"}
    assert sessions.monitor.execute("TABLE part").fetchall() == []


def test_large_updates_of_alternating_rows_do_not_wait(sessions):
    sessions.monitor.execute(fill(3000))
    for session in (0, 1):
        update = f"BEGIN; UPDATE big SET v = v + 1 WHERE id % 2 = {session}"
        assert sessions.step(session, update) == {session: "UPDATE 1500"}
    assert sessions.step(2, "UPDATE big SET v = v + 1 WHERE id = 2999 RETURNING v") == {2: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 2: WAITS}
    assert sessions.step(1, "COMMIT") == {1: "COMMIT", 2: [[b"2"]]}


def test_scattered_keys_beyond_the_bitmaps(sessions):
    for session in (0, 1):
        assert sessions.step(session, "BEGIN; " + fill(6000, f"g * 1000 + {session}")) == {session: "INSERT 0 6000"}
    assert sessions.step(2, "INSERT INTO big VALUES (6000001, 0)") == {2: "INSERT 0 1"}
    assert sessions.step(0, "COMMIT") | sessions.step(1, "COMMIT") == {0: "COMMIT", 1: "23505"}
    assert sessions.step(0, "BEGIN; UPDATE big SET v = 1 WHERE id <= 5900000") == {0: "UPDATE 5900"}
    assert sessions.step(1, "DELETE FROM big WHERE id > 5900000") == {1: "DELETE 101"}
    assert sessions.step(1, "DELETE FROM big WHERE id = 5800000 RETURNING v") == {1: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: [[b"1"]]}


@pytest.mark.parametrize(
    ("level", "change", "outcome"),
    [
        ("REPEATABLE READ", "UPDATE big SET v = 1 WHERE id = 4", "COMMIT"),
        ("REPEATABLE READ", "UPDATE big SET v = 1 WHERE id = 2", NOT_SERIALIZABLE),
        ("SERIALIZABLE", "UPDATE big SET v = 1 WHERE id = 12", "COMMIT"),
        ("SERIALIZABLE", "UPDATE big SET v = 1 WHERE id = 4", NOT_SERIALIZABLE),
        ("SERIALIZABLE", "INSERT INTO big VALUES (5, 0)", NOT_SERIALIZABLE),
    ],
)
@pytest.mark.parametrize("rows", [300, 1500], ids=["evicted", "spilled"])
def test_only_a_real_conflict_fails_an_old_snapshot(sessions, level, change, outcome, rows):
    sessions.monitor.execute(fill(rows, "2 * g"))
    sessions.step(0, f"BEGIN ISOLATION LEVEL {level}; SELECT sum(v) FROM big WHERE id < 10")
    sessions.monitor.execute(f"{change}; UPDATE big SET v = 2 WHERE id > 20")
    assert sessions.step(0, "UPDATE big SET v = 3 WHERE id = 2; COMMIT") == {0: outcome}


@pytest.mark.parametrize(("key", "values"), [("id", "{few}, {many}"), ("v", "{many}, {few}")])
def test_upserts_do_not_deadlock_with_a_delete_of_all_rows(served, sessions, key, values):
    sessions.monitor.execute("ALTER TABLE big ADD UNIQUE (v), ADD n int DEFAULT 0")
    upsert = f"INSERT INTO big VALUES ({values}) ON CONFLICT ({key}) DO UPDATE SET n = big.n + 1"

    def work(client: int) -> int:
        rng, removed = random.Random(client), 0
        with served.connect() as connection:
            for turn in range(60):
                with connection.transaction():
                    if client < 2:
                        removed += sum(n for (n,) in connection.execute("DELETE FROM big RETURNING n + 1"))
                    else:
                        connection.execute(upsert.format(few=rng.randrange(3), many=client * 100 + turn))
        return removed

    with ThreadPoolExecutor(6) as pool:
        removed = sum(pool.map(work, range(6)))
    assert removed + sum(n for (n,) in sessions.monitor.execute("SELECT n + 1 FROM big")) == 4 * 60


def test_read_committed_never_fails_to_serialize_beside_schema_changes(served, sessions):
    writes = [
        "INSERT INTO parent (id, code, v) VALUES ({k}, {k}0, 0) ON CONFLICT DO NOTHING",
        "INSERT INTO part (id, code) VALUES ({n}, {k}0)",
        "INSERT INTO part (id, code) SELECT {n} * 100 + id, code FROM parent",
        "UPDATE parent SET v = (SELECT count(*) FROM part) WHERE id >= {k}",
        "UPDATE part SET code = {k}0 WHERE id % 3 = 0",
        "DELETE FROM parent WHERE id >= {k}",
    ]
    changes = [
        "ALTER TABLE {table} ADD COLUMN c{n} int",
        "ALTER TABLE {table} ADD COLUMN c{n} float DEFAULT random()",
        "CREATE INDEX ON {table} (code)",
        "TRUNCATE part",
    ]

    def work(client: int) -> list[str]:
        rng, unexpected = random.Random(client), []
        with served.connect() as connection:
            for turn in range(100 if client else 25):
                fields = {"k": rng.randint(4, 6), "n": client * 1000 + turn, "table": rng.choice(["parent", "part"])}
                statement = rng.choice(writes if client else changes).format(**fields)
                try:
                    with connection.transaction():
                        connection.execute(statement)
                except psycopg.Error as error:
                    if error.sqlstate not in ("23503", DEADLOCK):
                        unexpected.append(f"{statement}: {error.sqlstate} {error}")
        return unexpected

    with ThreadPoolExecutor(4) as pool:
        assert [error for errors in pool.map(work, range(4)) for error in errors] == []
    assert sessions.monitor.execute("SELECT code FROM part EXCEPT SELECT code FROM parent").fetchall() == []


@extended("lock claim")
def test_packed_locks_savepoints_and_lock_groups_survive_a_hand_over(tmp_path):
    options = {"shared": True, "lease": PATIENCE_S}
    with (
        au.open(tmp_path / "db", **options) as owner,
        au.open(tmp_path / "db", **options) as db,
        serving(db) as served,
        contextlib.closing(Sessions(served.connect)) as sessions,
    ):
        sessions.monitor.execute("CREATE TABLE big (id int PRIMARY KEY, v int); " + fill(3000))
        sessions.step(0, "BEGIN; DELETE FROM big WHERE id <= 1500; SAVEPOINT s; DELETE FROM big")
        sessions.step(1, "SELECT pg_advisory_lock(1)")
        owner.close()
        assert sessions.step(1, "DELETE FROM big WHERE id = 1500") == {1: WAITS}
        assert sessions.step(2, "DELETE FROM big WHERE id = 3000") == {1: WAITS, 2: WAITS}
        assert sessions.step(0, "SELECT pg_advisory_lock(1)") == {0: DEADLOCK, 1: WAITS, 2: "DELETE 1"}
        assert sessions.step(0, "ROLLBACK TO s; COMMIT") == {0: "COMMIT", 1: "DELETE 0"}


PARTITIONED = """
    DROP TABLE big; CREATE TABLE big (id int PRIMARY KEY, v int) PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF big FOR VALUES FROM (0) TO (10); CREATE TABLE high PARTITION OF big DEFAULT
"""


@pytest.mark.parametrize("layout", ["", PARTITIONED], ids=["plain", "partitioned"])
def test_a_delete_follows_a_moved_row_and_spares_new_ones(sessions, layout):
    sessions.monitor.execute(f"{layout}; {fill(3)}; INSERT INTO big VALUES (4, 1)")
    sessions.step(0, "BEGIN; UPDATE big SET id = 11 WHERE id = 1; UPDATE big SET id = 21 WHERE id = 11")
    sessions.step(0, "SAVEPOINT s; UPDATE big SET id = 12 WHERE id = 2; ROLLBACK TO s; DELETE FROM big WHERE id = 2")
    sessions.step(0, "INSERT INTO big VALUES (12, 0); UPDATE big SET id = 14, v = 0 WHERE id = 4")
    assert sessions.step(1, "DELETE FROM big WHERE v = 0") == {1: WAITS}
    assert sessions.step(0, "COMMIT")[1] == "DELETE 2"
    assert sessions.monitor.execute("SELECT id FROM big ORDER BY id").fetchall() == [(12,), (14,)]


def test_a_waiting_statement_fails_if_too_many_keys_have_changed_hands(cluster_dir):
    with au.open(cluster_dir) as db, serving(db) as running, contextlib.closing(Sessions(running.connect)) as sessions:
        sessions.monitor.execute(f"CREATE TABLE big (id int PRIMARY KEY, v int); {fill(66_001)}")
        # One row stays, so that the insert does not build a new table.
        sessions.connections[0].execute("BEGIN; DELETE FROM big WHERE id <= 66000")
        sessions.connections[0].execute("INSERT INTO big SELECT generate_series(1, 66000), 7")
        assert sessions.step(1, "SELECT FROM big WHERE id = 66000 FOR UPDATE") == {1: WAITS}
        assert sessions.step(2, "UPDATE big SET v = 1 WHERE id = 65999") == {1: WAITS, 2: WAITS}
        assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: NOT_SERIALIZABLE, 2: NOT_SERIALIZABLE}


def test_a_change_fails_instead_of_repeating_volatile_calls_for_a_moved_row(sessions):
    sessions.monitor.execute(f"{fill(2)}; CREATE SEQUENCE calls OWNED BY big.v")
    sessions.step(0, "BEGIN; UPDATE big SET id = 3 WHERE id = 1")
    assert sessions.step(1, "DELETE FROM big WHERE nextval('calls') > v") == {1: WAITS}
    assert sessions.step(0, "COMMIT")[1] == NOT_SERIALIZABLE
    assert sessions.monitor.execute("SELECT count(*), nextval('calls') FROM big").fetchall() == [(2, 3)]


def test_a_schema_change_and_a_reader_with_one_snapshot_do_not_wait_for_each_other(sessions):
    sessions.monitor.execute(fill(1))
    assert sessions.step(0, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE big") == {0: [[b"1", b"0"]]}
    assert sessions.step(1, "BEGIN; TRUNCATE big") == {1: "TRUNCATE TABLE"}
    assert sessions.step(2, "BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE big") == {2: [[b"1", b"0"]]}
    assert sessions.step(1, "COMMIT") == {1: "COMMIT"}
    assert sessions.step(0, "TABLE big") == {0: [[b"1", b"0"]]}
    assert sessions.step(1, "BEGIN; LOCK big NOWAIT") == {1: "55P03"}


def test_a_writer_with_a_snapshot_from_before_a_trigger_does_not_skip_it(sessions):
    sessions.step(0, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE big")
    sessions.step(
        1, "CREATE TRIGGER t BEFORE UPDATE ON big FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()"
    )
    assert sessions.step(0, fill(1)) == {0: NOT_SERIALIZABLE}


def test_a_statement_goes_on_after_its_second_partition_was_altered(sessions):
    sessions.monitor.execute(PARTITIONED)
    sessions.step(0, "BEGIN; TRUNCATE high; ALTER TABLE high ALTER v SET NOT NULL")
    assert sessions.step(1, f"BEGIN; {fill(20)}") == {1: WAITS}
    assert sessions.step(0, "COMMIT")[1] == "INSERT 0 20"
    assert sessions.step(1, "COMMIT; SELECT count(*) FROM big") == {1: [[b"20"]]}


def test_a_copy_and_a_change_of_a_partition_both_complete(served, sessions):
    sessions.monitor.execute(PARTITIONED)
    with served.connect() as loader, loader.cursor().copy("COPY big FROM STDIN") as copy:
        copy.write_row((1, 0))
        assert sessions.step(0, "ALTER TABLE high ALTER v SET NOT NULL") == {0: WAITS}
        copy.write_row((11, 0))
    assert sessions.step(1, "SELECT count(*) FROM big") == {0: "ALTER TABLE", 1: [[b"2"]]}


def test_dropping_an_index_of_a_parent_does_not_lock_its_children(sessions):
    sessions.monitor.execute("CREATE INDEX unneeded ON parent (v)")
    sessions.step(0, "BEGIN; LOCK child IN ROW EXCLUSIVE MODE")
    assert sessions.step(1, "DROP INDEX unneeded") == {1: "DROP INDEX"}


@pytest.mark.parametrize(
    "change",
    [
        "TRUNCATE part",
        "ALTER TABLE part ADD COLUMN w float DEFAULT random()",
        "ALTER TABLE part ALTER id TYPE text",
        "INSERT INTO part VALUES (2, 10); ALTER TABLE part ALTER id TYPE bigint USING id + 1",
    ],
)
def test_a_new_copy_of_a_child_does_not_lock_its_parent(sessions, change):
    sessions.step(1, "BEGIN; UPDATE parent SET v = 1; INSERT INTO child VALUES (2, 1)")
    assert sessions.step(0, f"BEGIN; {change}; INSERT INTO part VALUES (7, 20)") == {0: "INSERT 0 1"}
    assert sessions.step(2, "INSERT INTO parent VALUES (4, 40, 0)") == {2: "INSERT 0 1"}
    assert sessions.step(1, "DELETE FROM parent WHERE id IN (2, 4); COMMIT") == {1: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: "COMMIT"}
    assert sessions.monitor.execute("SELECT id FROM part WHERE code = 20").fetchall() == []
    assert sessions.step(0, "INSERT INTO part VALUES (8, 20)") == {0: "23503"}


def test_a_rewrite_of_a_foreign_key_column_checks_the_locked_parent(sessions):
    sessions.step(1, "BEGIN; UPDATE parent SET v = 1")
    assert sessions.step(0, "ALTER TABLE part ALTER code TYPE int USING code + 1") == {0: WAITS}
    assert sessions.step(1, "COMMIT") == {0: "23503", 1: "COMMIT"}


@pytest.fixture(
    params=[
        "ALTER TABLE big ADD FOREIGN KEY (v) REFERENCES parent",
        "ALTER TABLE big ADD FOREIGN KEY (v) REFERENCES parent NOT VALID",
        "ALTER TABLE big DROP v, ADD v int REFERENCES parent",
        "DROP TABLE big; CREATE TABLE big (id int, v int REFERENCES parent)",
    ]
)
def new_key(request, sessions) -> Iterator[str]:
    yield request.param
    sessions.end_all()
    sessions.monitor.execute("DROP TABLE big")


def test_a_new_foreign_key_blocks_the_parent_but_not_its_other_children(sessions, new_key):
    sessions.step(1, "BEGIN; INSERT INTO child VALUES (2, 1)")
    assert sessions.step(0, f"BEGIN; {new_key}; INSERT INTO big VALUES (1, 2)") == {0: "INSERT 0 1"}
    assert sessions.step(2, "INSERT INTO part SELECT g, 10 FROM generate_series(2, 2001) g") == {2: "INSERT 0 2000"}
    assert sessions.step(2, "BEGIN; DELETE FROM parent WHERE id = 2") == {2: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 2: "23503"}
    assert sessions.step(1, "INSERT INTO child VALUES (3, 1); COMMIT") == {1: "COMMIT"}


@pytest.mark.parametrize(
    ("change", "outcome"), [("DELETE FROM parent WHERE id = 1", "23503"), ("ALTER TABLE parent DROP v", "ALTER TABLE")]
)
def test_the_author_of_a_new_foreign_key_waits_to_change_the_parent(sessions, change, outcome):
    sessions.step(0, "BEGIN; ALTER TABLE big ADD FOREIGN KEY (v) REFERENCES parent")
    sessions.step(0, "SAVEPOINT s; ALTER TABLE parent ADD w int; ROLLBACK TO s")
    assert sessions.step(1, "BEGIN; INSERT INTO child VALUES (2, 1)") == {1: "INSERT 0 1"}
    assert sessions.step(0, change) == {0: WAITS}
    assert sessions.step(1, "COMMIT") == {0: outcome, 1: "COMMIT"}


@pytest.mark.parametrize("begin", ["", "BEGIN;"])
@pytest.mark.parametrize("removal", ["TRUNCATE part", "DELETE FROM part"])
def test_a_change_that_waited_for_its_table_reads_the_others_afterwards(sessions, begin, removal):
    sessions.step(0, f"BEGIN; {removal}; LOCK parent IN SHARE MODE")
    update = "UPDATE parent SET v = (SELECT count(*) FROM part) WHERE id = 1 RETURNING v"
    assert sessions.step(1, f"{begin}{update}") == {1: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: [[b"0"]]}


def test_a_cascade_waits_for_a_child_whose_key_is_changing(sessions):
    sessions.step(0, "BEGIN; UPDATE part SET id = -1")
    assert sessions.step(1, "BEGIN; DELETE FROM parent WHERE id = 2; COMMIT") == {1: WAITS}
    assert sessions.step(0, "COMMIT") == {0: "COMMIT", 1: "COMMIT"}
    assert sessions.monitor.execute("TABLE part").fetchall() == []


def test_no_row_is_lost_or_misplaced_while_partitions_are_attached(served, sessions):
    sessions.monitor.execute(
        "DROP TABLE IF EXISTS m; CREATE TABLE m (a int) PARTITION BY LIST (a); CREATE TABLE m0 PARTITION OF m DEFAULT"
    )

    def insert(client: int) -> None:
        with served.connect() as connection:
            for _ in range(40):
                connection.execute("INSERT INTO m VALUES (%s), (0)", [client])

    with ThreadPoolExecutor(3) as pool:
        inserts = [pool.submit(insert, client) for client in (1, 2, 3)]
        for key in range(1, 12):
            sessions.monitor.execute(f"CREATE TABLE m{key} (a int)")
            # The default partition may have a row with this key already.
            with contextlib.suppress(psycopg.errors.CheckViolation):
                sessions.monitor.execute(f"ALTER TABLE m ATTACH PARTITION m{key} FOR VALUES IN ({key})")
        for done in inserts:
            done.result()
    counts = [sessions.monitor.execute(f"SELECT count(*) FROM m WHERE a = {key}").fetchone()[0] for key in range(4)]
    assert counts == [120, 40, 40, 40]
