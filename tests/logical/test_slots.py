"""Replication slots: their positions, their lives, and who may read what through them."""

import contextlib
import datetime as dt
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import psycopg2
import pytest

import aurora_engine as au
from tests.distributed.in_process import Storage
from tests.logical.consumers import ServerProcess, Stream, changes, create_slot, slot_column, value
from tests.server.running import Running, serving
from tests.support import PATIENCE_S, eventually


def inserted(number: int) -> str:
    return f"table public.t: INSERT: id[integer]:{number}"


@contextlib.contextmanager
def with_slot(db: au.Cluster) -> Iterator[Running]:
    with serving(db) as running:
        with running.connect() as connection:
            connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
            create_slot(connection)
        yield running


@pytest.fixture
def served() -> Iterator[Running]:
    with au.open(memory=True) as db, with_slot(db) as running:
        yield running


@pytest.fixture
def sql(served: Running) -> Iterator[psycopg.Connection]:
    with served.connect() as connection:
        yield connection


def await_idle(served: Running) -> None:
    with served.connect() as sql:
        eventually(lambda: not slot_column(sql, "active"))


def test_sessions_that_create_slots_at_once_keep_them(served: Running) -> None:
    """PostgreSQL's subscriber does so for its first copy."""

    def churn(session: int) -> None:
        with served.connect() as sql:
            for number in range(40):
                name = f"slot_{session}_{number}"
                sql.execute("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", [name])
                sql.execute("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", [name])
                sql.execute("SELECT pg_drop_replication_slot(%s)", [name])

    with ThreadPoolExecutor() as pool:
        list(pool.map(churn, range(4)))
    with served.connect() as sql:
        assert sql.execute("SELECT slot_name FROM pg_replication_slots").fetchall() == [("feed",)]


def test_peek_get_advance_and_copy(sql: psycopg.Connection) -> None:
    ends = []
    for number in range(4):
        sql.execute("INSERT INTO t VALUES (%s)", [number])
        ends.append(value(sql, "SELECT pg_current_wal_lsn()::text"))
    assert changes(sql, verb="peek") == [inserted(number) for number in range(4)]
    sql.execute("SELECT pg_copy_logical_replication_slot('feed', 'copy')")
    assert value(sql, "SELECT end_lsn::text FROM pg_replication_slot_advance('feed', %s)", ends[0]) == ends[0]
    assert value(sql, "SELECT count(*) FROM pg_logical_slot_get_changes('feed', NULL, 1)") == 3
    assert value(sql, "SELECT max(lsn)::text FROM pg_logical_slot_get_changes('feed', %s, NULL)", ends[2]) == ends[2]
    assert (changes(sql), changes(sql), len(changes(sql, "copy"))) == ([inserted(3)], [], 4)
    assert slot_column(sql, "confirmed_flush_lsn::text") == ends[3]


def test_the_python_api_has_slots(served: Running) -> None:
    served.db.sql("INSERT INTO t VALUES (1)")
    query = "SELECT data FROM pg_logical_slot_get_changes('feed', NULL, NULL)"
    assert list(served.db.sql(query))[1] == (inserted(1),)


def test_a_stream_resumes_after_what_was_confirmed_or_is_asked_for(served: Running, sql: psycopg.Connection) -> None:
    for number in range(3):
        sql.execute("INSERT INTO t VALUES (%s)", [number])
    with Stream(served.url()) as stream:
        first, second = stream.start().commit()[0], stream.commit()[0]
        with pytest.raises(psycopg.errors.ObjectInUse, match="is active for PID"):
            changes(sql)
        assert slot_column(sql, "active_pid") == stream.connection.get_backend_pid()
        stream.confirm_durably(first, sql)
    for lsn, expected in [(0, 1), (second, 2), (0, 1)]:
        await_idle(served)
        with Stream(served.url()) as stream:
            assert stream.start(lsn=lsn).commit()[1] == [inserted(expected)]
    await_idle(served)
    with Stream(served.url()) as stream, pytest.raises(psycopg2.Error, match="not in this cluster's history"):
        stream.start(lsn=2 * second).read()


def test_each_change_of_a_large_commit_has_its_own_lsn(served: Running, sql: psycopg.Connection) -> None:
    sql.execute("INSERT INTO t VALUES (0)")
    sql.execute("INSERT INTO t SELECT generate_series(1, 5000)")
    sql.execute("DELETE FROM t")
    query = "SELECT lsn - '0/0' FROM pg_logical_slot_peek_changes('feed', NULL, NULL) WHERE data NOT LIKE 'BEGIN%'"
    lsns = [int(lsn) for (lsn,) in sql.execute(query)]
    assert (len(lsns), lsns) == (10_005, sorted(set(lsns)))
    # A consumer that stops within a commit gets all of it again.
    with Stream(served.url()) as stream:
        stream.start().commit()
        stream.commit()
        stream.confirm_durably(lsns[4000], sql)
    await_idle(served)
    assert len(changes(sql)) == 10_001


def test_a_commit_is_sent_in_less_memory_than_it_has(tmp_path: Path) -> None:
    rows, width = 60_000, 4_000
    with ServerProcess(tmp_path, f"--cache-bytes={16 << 20}") as server, server.connect() as sql:
        sql.execute("CREATE TABLE wide (id int PRIMARY KEY, text text)")
        create_slot(sql)
        sql.execute(f"INSERT INTO wide SELECT n, repeat(md5(n::text), {width // 32}) FROM generate_series(1, {rows}) n")
        server.process.terminate()
        server.process.wait(PATIENCE_S)
    with ServerProcess(tmp_path, f"--cache-bytes={16 << 20}") as server, Stream(server.url) as stream:
        before = server.peak_bytes()
        lines = iter(lambda: stream.read()[1], "COMMIT")
        stream.start()
        assert sum(len(line) > width for line in lines) == rows
        assert server.peak_bytes() - before < rows * width / 2


def test_an_exported_snapshot_has_all_that_the_stream_lacks(served: Running, sql: psycopg.Connection) -> None:
    sql.execute("INSERT INTO t VALUES (1)")
    with Stream(served.url()) as stream, served.connect() as late:
        late.execute("BEGIN; INSERT INTO t VALUES (2)")
        snapshot = stream.command("CREATE_REPLICATION_SLOT other LOGICAL test_decoding EXPORT_SNAPSHOT")[2]
        late.execute("COMMIT")
        sql.execute(f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{snapshot}'")
        assert sql.execute("TABLE t").fetchall() == [(1,)]
        assert stream.start("other").commit()[1] == [inserted(2)]


def assert_frees_its_log(db: au.Cluster) -> None:
    db.sql("CREATE TABLE later (id int PRIMARY KEY)")
    position = db.change_log().position
    db.sql("INSERT INTO later VALUES (1)")
    eventually(lambda: db.change_log().earliest >= position, every_s=0.1)


def test_the_slot_of_a_dropped_database_keeps_no_log(db: au.Cluster) -> None:
    db.sql("CREATE DATABASE other")
    with serving(db) as served, served.connect("other") as connection:
        create_slot(connection)
    db.sql("DROP DATABASE other")
    assert_frees_its_log(db)


@pytest.mark.crash
def test_a_temporary_slot_keeps_no_log_after_a_crash(tmp_path: Path) -> None:
    with ServerProcess(tmp_path) as server, contextlib.closing(server.connect()) as connection:
        connection.execute("SELECT pg_create_logical_replication_slot('brief', 'test_decoding', temporary => true)")
        server.__exit__()
    with au.open(tmp_path / "data") as db:
        assert_frees_its_log(db)


def test_a_temporary_slot_ends_with_its_session(served: Running, sql: psycopg.Connection) -> None:
    with served.connect() as own:
        own.execute("SELECT pg_create_logical_replication_slot('brief', 'test_decoding', temporary => true)")
        sql.execute("INSERT INTO t VALUES (1)")
        with pytest.raises(psycopg.errors.ObjectInUse):
            changes(sql, "brief")
        assert (changes(own, "brief"), changes(own, "brief")) == ([inserted(1)], [])
    eventually(lambda: value(sql, "SELECT count(*) FROM pg_replication_slots") == 1)
    create_slot(sql, "brief")


@pytest.mark.parametrize(
    ("command", "state"),
    [
        ("CREATE_REPLICATION_SLOT feed LOGICAL pgoutput", "42710"),
        ('CREATE_REPLICATION_SLOT "Feed" LOGICAL pgoutput', "42602"),
        ("CREATE_REPLICATION_SLOT other LOGICAL decoderbufs", "0A000"),
        ("CREATE_REPLICATION_SLOT other PHYSICAL", "0A000"),
        ("CREATE_REPLICATION_SLOT other LOGICAL pgoutput (SNAPSHOT 'use')", "55000"),
        ("CREATE_REPLICATION_SLOT other LOGICAL pgoutput (SNAPSHOT 'use", "42601"),
        ("START_REPLICATION SLOT feed LOGICAL here", "42601"),
        ("START_REPLICATION SLOT other LOGICAL 0/0", "42704"),
        ("START_REPLICATION 0/0", "0A000"),
        ("DROP_REPLICATION_SLOT other WAIT", "42704"),
        ("BASE_BACKUP", "0A000"),
    ],
)
def test_bad_commands(served: Running, command: str, state: str) -> None:
    with Stream(served.url()) as stream:
        with pytest.raises(psycopg2.Error) as caught:
            stream.command(command)
        assert caught.value.pgcode == state
        assert stream.command("SELECT string_agg(slot_name, ' ') FROM pg_replication_slots") == ("feed",)


def test_only_a_role_with_the_attribute_uses_slots(served: Running, sql: psycopg.Connection) -> None:
    sql.execute("CREATE ROLE app LOGIN CREATEROLE; INSERT INTO t VALUES (1)")
    url = served.url().replace("admin@", "app@")
    with pytest.raises(psycopg2.OperationalError, match="permission denied"):
        Stream(url)
    with served.connect(user="app") as app:
        for text in (
            "SELECT pg_create_logical_replication_slot('other', 'pgoutput')",
            "SELECT pg_copy_logical_replication_slot('feed', 'other')",
            "SELECT pg_logical_slot_peek_changes('feed', NULL, NULL)",
            "SELECT pg_replication_slot_advance('feed', pg_current_wal_lsn())",
            "SELECT pg_drop_replication_slot('feed')",
            "CREATE ROLE other REPLICATION",
            "ALTER ROLE app REPLICATION",
            "SET aurora_slot_keep_size = -1",
        ):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                app.execute(text)
    sql.execute("ALTER ROLE app REPLICATION")
    with Stream(url) as stream:
        assert stream.start().commit()[1] == [inserted(1)]
        sql.execute("ALTER ROLE app NOREPLICATION")
        with pytest.raises(psycopg2.Error, match="permission denied"):
            stream.read()


def test_a_slot_shows_only_the_tables_of_its_database(served: Running, sql: psycopg.Connection) -> None:
    sql.execute("CREATE DATABASE other")
    with served.connect("other") as other:
        create_slot(other, "theirs")
        other.execute(
            "CREATE TABLE t (id int); INSERT INTO t VALUES (2); SELECT pg_logical_emit_message(true, 'a', 'b')"
        )
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="not created in this database"):
            changes(other)
    sql.execute("CREATE ROLE r PASSWORD 'secret'; CREATE SEQUENCE s; SELECT nextval('s'); NOTIFY channel, 'secret'")
    sql.execute("CREATE TEMP TABLE own AS SELECT 1; CREATE MATERIALIZED VIEW m AS SELECT 1; INSERT INTO t VALUES (1)")
    assert changes(sql) == [inserted(1)]
    # Another database takes its name.
    sql.execute("ALTER DATABASE other RENAME TO renamed")
    sql.execute("CREATE DATABASE other")
    with served.connect("other") as other, served.connect("renamed") as renamed:
        other.execute("CREATE TABLE t (id int); INSERT INTO t VALUES (3)")
        renamed.execute("INSERT INTO t VALUES (4)")
        assert changes(renamed, "theirs")[::2] == [inserted(2), inserted(4)]
    sql.execute("DROP DATABASE renamed WITH (FORCE)")
    assert sql.execute("SELECT slot_name FROM pg_replication_slots").fetchall() == [("feed",)]


def test_a_consumer_that_is_behind_gets_the_publications_of_that_time(sql: psycopg.Connection) -> None:
    sql.execute("CREATE PUBLICATION p FOR TABLE t")
    create_slot(sql, "binary", "pgoutput")
    steps = ["SET (publish = 'update')", "SET (publish = 'insert')", "DROP TABLE t", "ADD TABLES IN SCHEMA public"]
    for number, step in enumerate([*steps, "RENAME TO q"]):
        sql.execute(f"ALTER PUBLICATION p {step}")
        sql.execute("INSERT INTO t VALUES (%s)", [number])
    sql.execute("DROP PUBLICATION q")
    options = "'proto_version', '1', 'publication_names', 'p'"
    query = f"SELECT data FROM pg_logical_slot_get_binary_changes('binary', NULL, 1, {options})"
    got = [[data[-1:] for (data,) in sql.execute(query) if data[:1] == b"I"] for _ in range(3)]
    assert got == [[b"1"], [b"3"], []]


def test_a_backtrack_ends_only_the_slots_whose_consumers_are_past_it(served: Running) -> None:
    with served.connect() as sql:
        for name in ("ahead", "unconfirmed", "dropped"):
            create_slot(sql, name)
        sql.execute("INSERT INTO t VALUES (1)")
        assert changes(sql) == [inserted(1)]
    with served.db.view() as view:
        point = view.lsn
    with served.connect() as sql:
        sql.execute("INSERT INTO t VALUES (2); SELECT 1")
        sql.execute("SELECT pg_drop_replication_slot('dropped')")
        changes(sql, "ahead")
        with Stream(served.url()) as stream:
            stream.start("unconfirmed").commit()
            undone = stream.commit()[0]
        eventually(lambda: not slot_column(sql, "active", "unconfirmed"))
    served.db.backtrack(point)
    with served.connect() as sql:
        sql.execute("INSERT INTO t VALUES (3)")
        assert changes(sql) == [inserted(3)]
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="a backtrack has undone"):
            changes(sql, "ahead")
        with Stream(served.url()) as stream, pytest.raises(psycopg2.Error, match="a backtrack has undone"):
            stream.start("unconfirmed", undone).read()
        assert sql.execute("SELECT slot_name, invalidation_reason FROM pg_replication_slots").fetchall() == [
            ("ahead", "backtrack"),
            ("feed", None),
            ("unconfirmed", "backtrack"),
        ]


def test_a_forgotten_slot_is_invalidated_after_a_warning(served: Running, sql: psycopg.Connection) -> None:
    def write(megabytes: float) -> None:
        for _ in range(int(10 * megabytes)):
            sql.execute("INSERT INTO wide SELECT repeat('x', 1000) FROM generate_series(1, 100)")

    sql.execute("CREATE TABLE wide (text text); SET aurora_slot_keep_size = '4MB'")
    create_slot(sql, "forgotten")
    write(2.5)
    eventually(lambda: "slot is behind" in repr(served.db.events()), every_s=0.2)
    assert slot_column(sql, "wal_status", "forgotten") == "extended"
    assert len(changes(sql, verb="peek")) == 2500
    write(3)
    sql.execute("SELECT pg_replication_slot_advance('feed', pg_current_wal_lsn())")
    sql.execute("INSERT INTO t VALUES (1)")
    eventually(lambda: slot_column(sql, "wal_status", "forgotten") == "lost", every_s=0.2)
    with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="behind by more than its limit"):
        changes(sql, "forgotten")
    assert changes(sql) == [inserted(1)]


def test_the_log_of_slots_gets_a_retention_for_other_consumers(served: Running, sql: psycopg.Connection) -> None:
    assert served.db.change_log().retention == dt.timedelta()
    assert served.db.enable_change_log().retention == dt.timedelta(days=1)
    served.db.disable_change_log()
    assert slot_column(sql, "wal_status") == "lost"


def test_the_first_slot_leaves_no_gap_in_a_sequence() -> None:
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE numbered (id serial PRIMARY KEY)")
        db.sql("INSERT INTO numbered DEFAULT VALUES")
        db.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
        assert db.sql("INSERT INTO numbered DEFAULT VALUES RETURNING id").to_dicts() == [{"id": 2}]


def test_a_replica_that_is_behind_reports_its_own_lsn(tmp_path: Path) -> None:
    with au.open(tmp_path / "data", replicas=1) as db:

        def end() -> str:
            return db.sql("SELECT pg_current_wal_lsn()::text").to_list()[0][0]

        def has_replayed(lsn: str) -> bool | None:
            with db.instance(db.instances[1]).view() as view:
                return view.sql(f"SELECT pg_last_wal_replay_lsn() >= '{lsn}'").to_list()[0][0]

        db.sql("CREATE TABLE t (id int PRIMARY KEY)")
        db.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
        eventually(lambda: has_replayed(end()))
        with db.faults.replica_failure():
            db.sql("INSERT INTO t VALUES (1)")
            assert not has_replayed(end())
        eventually(lambda: has_replayed(end()))


def test_a_clone_has_no_slots(served: Running) -> None:
    with served.db.clone(memory=True) as clone, serving(clone) as other, other.connect() as sql:
        assert value(sql, "SELECT count(*) FROM pg_replication_slots") == 0
        create_slot(sql)


@pytest.mark.parametrize("force", [False, True])
def test_a_slot_survives_a_failover(served: Running, force: bool) -> None:
    served.db.add_replica()
    served.db.sql("INSERT INTO t VALUES (1)")
    with Stream(served.url()) as stream:
        with served.connect() as sql:
            stream.confirm_durably(stream.start().commit()[0], sql)
        served.db.failover(force=force)
        served.db.sql("INSERT INTO t VALUES (2)")
    await_idle(served)
    with Stream(served.url()) as stream:
        assert stream.start().commit()[1] == [inserted(2)]


@pytest.mark.parametrize("is_distributed", [False, True])
def test_the_members_of_a_cluster_share_their_slots(tmp_path: Path, is_distributed: bool) -> None:
    with Storage(tmp_path) as storage:
        where = {"path": storage.url_for(""), "tls": storage.tls} if is_distributed else {"path": tmp_path / "data"}
        with (
            au.open(**where, shared=True, lease=PATIENCE_S) as owner,
            au.open(**where, shared=True) as member,
            with_slot(member) as served,
        ):
            with Stream(served.url()) as stream, served.connect() as sql:
                owner.sql("INSERT INTO t VALUES (1)")
                stream.confirm_durably(stream.start().commit()[0], sql)
                with pytest.raises(au.SqlError, match="is active for PID"):
                    owner.sql("SELECT pg_drop_replication_slot('feed')")
            await_idle(served)
            owner.close()
            with served.connect() as sql:
                sql.execute("INSERT INTO t VALUES (2)")
                assert changes(sql) == [inserted(2)]
