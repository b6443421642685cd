"""The statements on subscriptions, their catalog, and how they log in."""

import os
import shutil
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import aurora_engine as au
from tests.logical.source import (
    SETTINGS,
    Source,
    assert_equal,
    catch_up,
    create_both,
    query_of,
    stopped,
    subscribe,
    subscription_to,
    texts,
)
from tests.server.certificates import self_signed
from tests.server.running import serving
from tests.sql import postgres
from tests.support import PATIENCE_S, eventually

OFFLINE = (
    "CREATE SUBSCRIPTION {} CONNECTION 'host=127.0.0.1 port=1 password=secret' PUBLICATION p WITH (connect = false{})"
)
STATEMENTS = [
    OFFLINE.format("s", ""),
    OFFLINE.format("s", ""),
    OFFLINE.format("x", ", enabled"),
    OFFLINE.format("x", ", copy_data = true"),
    OFFLINE.format("x", ", nonsense = 1"),
    OFFLINE.format("x", ", binary = maybe"),
    OFFLINE.format("x", ", binary, binary"),
    OFFLINE.format("x", ", origin = far"),
    OFFLINE.format("x", ", streaming = sometimes"),
    OFFLINE.format("x", ", synchronous_commit = 'rarely'"),
    OFFLINE.format("x", ", slot_name = 'Upper'"),
    OFFLINE.format("other", ", slot_name = none, binary, streaming = off, origin = none, disable_on_error"),
    "CREATE SUBSCRIPTION x CONNECTION 'nonsense' PUBLICATION p WITH (connect = false)",
    "CREATE SUBSCRIPTION x CONNECTION 'colour=red' PUBLICATION p WITH (connect = false)",
    "CREATE SUBSCRIPTION x CONNECTION 'host=127.0.0.1 port=1' PUBLICATION p, p",
    "CREATE SUBSCRIPTION x CONNECTION 'host=127.0.0.1 port=1' PUBLICATION p WITH (slot_name = none)",
    "CREATE SUBSCRIPTION x CONNECTION 'host=127.0.0.1 port=1' PUBLICATION p",
    "BEGIN",
    "CREATE SUBSCRIPTION x CONNECTION 'host=127.0.0.1 port=1' PUBLICATION p",
    "ROLLBACK",
    "BEGIN",
    OFFLINE.format("x", ""),
    OFFLINE.format("y", ""),
    "ALTER SUBSCRIPTION y SET (binary)",
    "ROLLBACK",
    "ALTER SUBSCRIPTION missing ENABLE",
    "ALTER SUBSCRIPTION other ENABLE",
    "ALTER SUBSCRIPTION s REFRESH PUBLICATION",
    "ALTER SUBSCRIPTION s ADD PUBLICATION q, r WITH (refresh = false)",
    "ALTER SUBSCRIPTION s ADD PUBLICATION q WITH (refresh = false)",
    "ALTER SUBSCRIPTION s DROP PUBLICATION z WITH (refresh = false)",
    "ALTER SUBSCRIPTION s DROP PUBLICATION p, q, r WITH (refresh = false)",
    "ALTER SUBSCRIPTION s DROP PUBLICATION q WITH (refresh = false)",
    "ALTER SUBSCRIPTION s SET (create_slot = false)",
    "ALTER SUBSCRIPTION s SET (streaming = on, synchronous_commit = local, run_as_owner)",
    "ALTER SUBSCRIPTION s SKIP (lsn = '0/0')",
    "ALTER SUBSCRIPTION s SKIP (lsn = '1/AB')",
    "ALTER SUBSCRIPTION s CONNECTION 'postgresql://u:secret@127.0.0.1:1/d'",
    "ALTER SUBSCRIPTION s RENAME TO other",
    "ALTER SUBSCRIPTION s RENAME TO renamed",
    "COMMENT ON SUBSCRIPTION renamed IS 'The orders'",
    "CREATE ROLE keeper",
    "ALTER SUBSCRIPTION renamed OWNER TO keeper",
    "DROP OWNED BY keeper",
    "DROP ROLE keeper",
    "SELECT subname, subowner::regrole = 'keeper'::regrole, subskiplsn, subenabled, subbinary, "
    "substream, subtwophasestate, "
    "subdisableonerr, subpasswordrequired, subrunasowner, subfailover, subconninfo, subslotname, subsynccommit, "
    "subpublications, suborigin, obj_description(oid, 'pg_subscription') FROM pg_subscription ORDER BY 1",
    "SELECT subname, pid, worker_type FROM pg_stat_subscription ORDER BY 1",
    "SELECT count(*) FROM pg_replication_origin o JOIN pg_subscription s ON o.roname = 'pg_' || s.oid",
    "REASSIGN OWNED BY keeper TO CURRENT_USER",
    "DROP ROLE keeper",
    "DROP SUBSCRIPTION renamed",
    "ALTER SUBSCRIPTION renamed SET (slot_name = NONE)",
    "DROP SUBSCRIPTION renamed CASCADE",
    "DROP SUBSCRIPTION renamed",
    "DROP SUBSCRIPTION IF EXISTS renamed",
    "DROP SUBSCRIPTION other",
    "SELECT count(*) FROM pg_subscription",
]


def test_the_statements_answer_as_those_of_postgresql(source, db):
    with serving(db) as served, served.connect() as own, source.connect() as real:
        sessions = postgres.Session(own), postgres.Session(real)
        for statement in STATEMENTS:
            (got, message), (expected, _) = (session.ask(statement) for session in sessions)
            assert got == expected, (statement, message)


@pytest.mark.parametrize(
    "statement",
    [
        OFFLINE.format("s", ", two_phase"),
        "CREATE SUBSCRIPTION s CONNECTION 'host=a,b' PUBLICATION p WITH (connect = false)",
        "CREATE SUBSCRIPTION s CONNECTION 'passfile=x' PUBLICATION p WITH (connect = false)",
    ],
)
def test_what_is_not_implemented_is_refused(db, statement):
    with pytest.raises(au.SqlError) as raised:
        db.sql(statement)
    assert raised.value.sqlstate == "0A000"


def test_the_catalog_shows_it_and_a_drop_removes_its_slot(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    subscribe(source, db)
    source.sql("INSERT INTO t VALUES (1)")
    written = source.flushed()
    catch_up(source, query := query_of(db))
    assert query("SELECT srrelid::regclass::text, srsubstate FROM pg_subscription_rel") == [("t", "r")]
    text = f"SELECT worker_type, pid, latest_end_lsn >= '{written}' FROM pg_stat_subscription"
    assert query(text) == [("apply", os.getpid(), True)]
    assert query(f"SELECT remote_lsn >= '{written}' FROM pg_replication_origin_status") == [(True,)]
    # The senders of the statement and of the copy may still be ending.
    eventually(lambda: source.sql("SELECT application_name FROM pg_stat_replication") == [("s",)], every_s=0.05)
    assert "subscription s in aurora, following" in str(db.status())
    db.sql("DROP SUBSCRIPTION s")
    assert (source.slots(), db.subscriptions()) == ([], [])


def test_a_failed_create_leaves_no_slot(source, db):
    source.sql("CREATE TABLE t (id int PRIMARY KEY)")
    with pytest.raises(au.SqlError, match=r'relation "public\.t" does not exist'):
        subscribe(source, db)
    assert (source.slots(), db.subscriptions()) == ([], [])


def test_a_canceled_create_leaves_no_slot(source, db):
    source.sql("CREATE PUBLICATION p")
    with serving(db) as served, served.connect() as own, ThreadPoolExecutor(1) as pool, source.connect() as blocker:
        # A new slot waits for this transaction.
        blocker.execute("BEGIN; SELECT txid_current()")
        creation = pool.submit(own.execute, subscription_to(source))
        eventually(source.slots, every_s=0.05)
        own.cancel()
        with pytest.raises(psycopg.errors.QueryCanceled):
            creation.result(PATIENCE_S)
        eventually(lambda: not source.slots(), every_s=0.05)


def test_an_open_transaction_that_alters_one_holds_up_no_other(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    db.sql(OFFLINE.format("other", ""))
    subscribe(source, db)
    with db.sql_session() as session:
        session.sql("BEGIN")
        session.sql("ALTER SUBSCRIPTION other SET (binary)")
        session.sql(OFFLINE.format("third", ""))
        source.sql("INSERT INTO t VALUES (1)")
        eventually(lambda: texts(query_of(db), "t") == ["(1)"], every_s=0.05)
        db.sql("ALTER SUBSCRIPTION s DISABLE")
        session.sql("ALTER SUBSCRIPTION other SKIP (lsn = '0/1')")
        session.sql("COMMIT")
    found = query_of(db)("SELECT subname, subenabled, subbinary, subskiplsn::text FROM pg_subscription ORDER BY 1")
    assert found == [("other", False, True, "0/1"), ("s", False, False, "0/0"), ("third", False, False, "0/0")]


def test_a_statement_that_has_waited_for_another_keeps_its_change(db):
    db.sql(OFFLINE.format("s", ""))
    with serving(db) as served, served.connect() as first, served.connect() as second, ThreadPoolExecutor(1) as pool:
        with first.transaction():
            first.execute("ALTER SUBSCRIPTION s SET (binary)")
            later = pool.submit(second.execute, "ALTER SUBSCRIPTION s SET (disable_on_error)")
            waits = "SELECT 1 FROM pg_locks WHERE NOT granted"
            eventually(lambda: later.done() or bool(first.execute(waits).fetchall()), every_s=0.05)
        later.result(PATIENCE_S)
    assert db.sql("SELECT subbinary, subdisableonerr FROM pg_subscription").to_list() == [(True, True)]


def test_a_server_that_announces_a_huge_message_is_left_at_once(db):
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        where = f"host=127.0.0.1 port={listener.getsockname()[1]} sslmode=disable connect_timeout={PATIENCE_S}"
        creation = pool.submit(db.sql, f"CREATE SUBSCRIPTION s CONNECTION '{where}' PUBLICATION p")
        listener.settimeout(PATIENCE_S)
        with listener.accept()[0] as peer:
            peer.sendall(b"R" + (1 << 20).to_bytes(4))
            with pytest.raises(au.SqlError, match="does not speak PostgreSQL's protocol"):
                creation.result()


def test_a_database_with_a_subscription_is_neither_dropped_nor_copied_with_it(db):
    db.sql("CREATE DATABASE shop")
    query_of(db, "shop")(OFFLINE.format("s", ""))
    db.sql("CREATE DATABASE other TEMPLATE shop")
    with pytest.raises(au.SqlError, match="logical replication subscription"):
        db.sql("DROP DATABASE shop")
    db.sql("ALTER DATABASE shop RENAME TO store")
    assert [(one.database, one.name) for one in db.subscriptions()] == [("store", "s")]


def test_psql_lists_it_and_a_dump_restores_it(db):
    db.sql(OFFLINE.format("s", ", origin = none"))
    db.sql("COMMENT ON SUBSCRIPTION s IS 'The orders'")
    with serving(db) as served, au.open(memory=True) as other, serving(other) as restored:
        assert "s|admin|f|{p}|f|parallel|d|f|none|" in served.run("psql", "-XAtc", r"\dRs+").stdout
        dump = served.run("pg_dump").stdout
        assert restored.run("psql", "-X1", "-vON_ERROR_STOP=1", "-f-", input=dump).returncode == 0
        text = "SELECT subname, subconninfo, suborigin, obj_description(oid, 'pg_subscription') FROM pg_subscription"
        assert other.sql(text).to_list() == db.sql(text).to_list() != []


@pytest.mark.parametrize("gap", [" ", " /* x */ ", " -- x\n", "--\r\n -- y\n\n"])
def test_other_roles_do_not_see_the_password(db, gap):
    db.sql("CREATE ROLE watcher LOGIN IN ROLE pg_monitor")
    url = "postgresql://u:secret@127.0.0.1:1/d"
    create = f"CREATE{gap}SUBSCRIPTION s CONNECTION '{url}' PUBLICATION p WITH (connect = false)"
    with serving(db) as served, served.connect() as admin, served.connect(user="watcher") as watcher:
        admin.execute(create)
        for relation in ("pg_subscription", "pg_stat_activity", "aurora_stat_statements", "aurora_stat_subscription"):
            assert "secret" not in str(watcher.execute(f"SELECT r::text FROM {relation} r").fetchall()), relation
        with pytest.raises(psycopg.errors.SyntaxError) as raised:
            admin.execute(create.replace("CONNECTION", "CONNECTION ''"))
        assert "secret" not in raised.value.diag.message_primary


def test_a_role_that_is_no_superuser_gets_only_its_own_rights(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    source.sql("CREATE PUBLICATION p FOR TABLE t; INSERT INTO t VALUES (1)")
    db.sql("CREATE ROLE mover LOGIN")

    def refusal(statement: str) -> str:
        with pytest.raises(au.SqlError) as raised:
            session.sql(statement)
        return raised.value.sqlstate

    with db.sql_session(user="mover") as session:
        assert refusal(subscription_to(source)) == "42501"
        db.sql("GRANT pg_create_subscription TO mover")
        assert refusal(subscription_to(source)) == "42501"
        db.sql("GRANT CREATE ON DATABASE aurora TO mover")
        assert refusal(subscription_to(source, connection="host=127.0.0.1 port=1")) == "2F003"
        assert refusal(subscription_to(source, connection=f"{source.url}?sslrootcert=root.crt")) == "42501"
        assert refusal(subscription_to(source, "password_required = false")) == "42501"
        session.sql(subscription_to(source))
    assert 'cannot SET ROLE to "admin"' in stopped(query_of(db))
    db.sql("ALTER TABLE t OWNER TO mover")
    eventually(lambda: db.subscriptions()[0].error is None, every_s=0.05)
    source.sql("INSERT INTO t VALUES (2)")
    assert_equal(source, query_of(db), "t")


def test_tls_and_scram(db, tmp_path):
    with postgres.running_server(**SETTINGS) as server:
        own, home = Source(server), server.options["cwd"]
        create_both(own, db, "CREATE TABLE t (id int PRIMARY KEY)")
        own.sql("CREATE PUBLICATION p FOR TABLE t; INSERT INTO t SELECT generate_series(1, 5000)")

        def refusal(url: str) -> str:
            with pytest.raises(au.SqlError) as raised:
                db.sql(subscription_to(own, connection=url))
            assert raised.value.sqlstate == "08006"
            return str(raised.value)

        assert "does not offer TLS" in refusal(f"{own.url}?sslmode=require")
        assert "channel binding" in refusal(f"{own.url}?channel_binding=require")
        password = psycopg.conninfo.conninfo_to_dict(own.url)["password"]
        own.sql(f"SET password_encryption = 'scram-sha-256'; ALTER ROLE CURRENT_USER PASSWORD '{password}'")
        files = self_signed(home)
        for path in files.values():
            shutil.chown(path, home.stat().st_uid)
        (home / "data" / "pg_hba.conf").write_text("hostssl all all 127.0.0.1/32 scram-sha-256\n")
        server.stop(signal.SIGINT)
        server.command += ["--ssl=on", f"--ssl_cert_file={files['tls_cert']}", f"--ssl_key_file={files['tls_key']}"]
        server.start()
        trusted = f"sslmode=verify-full&sslrootcert={files['tls_cert']}"
        assert "password authentication failed" in refusal(f"{own.url}?password=wrong")
        assert "no encryption" in refusal(f"{own.url}?sslmode=disable")
        assert "certificate" in refusal(f"{own.url}?sslmode=verify-ca&sslrootcert={self_signed(tmp_path)['tls_cert']}")
        assert "certificate" in refusal(f"{own.url}?{trusted}&host=other.example&hostaddr=127.0.0.1")
        db.sql(subscription_to(own, connection=f"{own.url}?{trusted}&channel_binding=require"))
        own.sql("UPDATE t SET id = -id")
        assert_equal(own, query_of(db), "t")
        db.sql(f"ALTER SUBSCRIPTION s CONNECTION '{own.url}'")
        own.sql("DELETE FROM t WHERE id < -10")
        assert_equal(own, query_of(db), "t")
