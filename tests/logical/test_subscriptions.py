"""What a subscription copies and applies, and what stops it."""

import contextlib

import pytest

import aurora_engine as au
from aurora_engine import _engine
from aurora_engine.exceptions import ReplicationChanged
from aurora_engine.replication import state
from tests.logical.source import (
    POSTGRES_15,
    SETTINGS,
    Source,
    assert_equal,
    catch_up,
    create_both,
    query_of,
    stopped,
    subscribe,
    texts,
    writing,
)
from tests.sql import postgres
from tests.support import eventually

# It does not compress, so PostgreSQL stores it outside its row.
LARGE = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 400) n)"


def test_the_first_copy_and_the_changes_meet_while_the_source_takes_writes(source, db):
    tables = [f"t{number}" for number in range(5)]
    for table in tables:
        create_both(source, db, f"CREATE TABLE {table} (id int PRIMARY KEY, n int)")
        source.sql(f"INSERT INTO {table} SELECT -n, 0 FROM generate_series(1, 2000) n")

    def change(n: int) -> str:
        table = tables[n % 5]
        return f"INSERT INTO {table} VALUES ({n}, 0); UPDATE {table} SET n = n + 1 WHERE id = -1 - {n} % 7"

    with writing(source, change) as wait_for_more:
        wait_for_more()
        subscribe(source, db)
        catch_up(source, query_of(db))
        wait_for_more()
    assert_equal(source, query_of(db), *tables)
    assert source.slots() == [source.name]


IDENTITIES = {
    "primary key": ("id int PRIMARY KEY, other int NOT NULL", "DEFAULT"),
    "key of two columns": ("id int, other int, PRIMARY KEY (other, id)", "DEFAULT"),
    "key that is stored as text": ("id numeric PRIMARY KEY, other int NOT NULL", "DEFAULT"),
    "identity column": ("id int GENERATED ALWAYS AS IDENTITY, other int NOT NULL UNIQUE", "USING INDEX t_other_key"),
    "index beside a key": ("id int PRIMARY KEY, other int NOT NULL UNIQUE", "USING INDEX t_other_key"),
    "full with a key": ("id int PRIMARY KEY, other int", "FULL"),
    "full without a key": ("id int, other int", "FULL"),
}


@pytest.mark.parametrize("kind", IDENTITIES)
def test_each_replica_identity_finds_its_rows_and_keeps_large_values(source, db, kind):
    columns, identity = IDENTITIES[kind]
    create_both(source, db, f"CREATE TABLE t ({columns}, large text, document json, f float8)")
    source.sql(f"ALTER TABLE t REPLICA IDENTITY {identity}")
    insert = f"INSERT INTO t OVERRIDING SYSTEM VALUE SELECT n, n, {LARGE}, '{{\"a\":  1}}', 'NaN' FROM generate_series"
    source.sql(f"{insert}(1, 5) n")
    subscribe(source, db)
    catch_up(source, query_of(db))
    source.sql(f"{insert}(6, 9) n")
    source.sql("UPDATE t SET f = '-0', document = NULL WHERE id % 2 = 0")
    source.sql("UPDATE t SET other = other + 100 WHERE id > 3; DELETE FROM t WHERE id IN (2, 7)")
    source.sql("UPDATE t SET large = large || 'x' WHERE id = 1; UPDATE t SET f = f")
    if kind != "identity column":
        source.sql("UPDATE t SET id = -id WHERE id < 6")
    assert_equal(source, query_of(db), "t")


def test_an_update_of_an_indexed_table_writes_each_value_that_differs(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, f float8, n numeric, note text)")
    source.sql("INSERT INTO t SELECT n, n, 0, 1.0, 'a' FROM generate_series(1, 5) n")
    subscribe(source, db)
    catch_up(source, query_of(db))
    create_both(source, db, "ALTER TABLE t ADD later int DEFAULT 7")
    for number, change in enumerate(("f = '-0'", "n = 1.00", "note = NULL, later = 8", "code = 9", "code = code"), 1):
        source.sql(f"UPDATE t SET {change} WHERE id = {number}")
    source.sql("UPDATE t SET note = 'b' WHERE id = 5; UPDATE t SET note = 'a' WHERE id = 5")
    assert_equal(source, query_of(db), "t")
    assert query_of(db)("SELECT id FROM t WHERE code = 9") == [(4,)]


def test_of_equal_rows_only_one_is_changed(source, db):
    create_both(source, db, "CREATE TYPE pair AS (a int, b int)", "CREATE TABLE t (n numeric, p pair)")
    source.sql("ALTER TABLE t REPLICA IDENTITY FULL")
    subscribe(source, db)
    catch_up(source, query_of(db))
    source.sql("INSERT INTO t VALUES (1.0, NULL), (1.0, NULL), (1.00, NULL), (2, NULL), (2, ROW(NULL, NULL))")
    source.sql("UPDATE t SET n = 5 WHERE ctid = '(0,1)'; DELETE FROM t WHERE ctid IN ('(0,3)', '(0,5)')")
    assert_equal(source, query_of(db), "t")


@pytest.mark.parametrize("streaming", ["off", "on"])
def test_large_transactions_arrive_whole_and_without_what_was_rolled_back(source, db, streaming):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY, note text)")
    subscribe(source, db, f"streaming = {streaming}")
    catch_up(source, query_of(db))
    insert = "INSERT INTO t SELECT n, repeat('x', 100) FROM generate_series({}, {}) n".format
    with source.connect() as kept, source.connect() as undone:
        kept.execute(f"BEGIN; {insert(1, 2000)}")
        undone.execute(f"BEGIN; {insert(10_001, 12_000)}")
        kept.execute(f"SAVEPOINT a; {insert(2001, 4000)}; SAVEPOINT b; {insert(4001, 6000)}; ROLLBACK TO a")
        source.sql(insert(0, 0))
        catch_up(source, query_of(db))
        assert db.sql("SELECT count(*) FROM t").to_list() == [(1,)]
        kept.execute(f"{insert(3001, 3500)}; UPDATE t SET note = 'y' WHERE id < 900; COMMIT")
        undone.execute("ROLLBACK")
    assert_equal(source, query_of(db), "t")
    if streaming == "on":
        text = f"SELECT stream_txns > 0 FROM pg_stat_replication_slots WHERE slot_name = '{source.name}'"
        eventually(lambda: source.sql(text) == [(True,)], every_s=0.1)


def test_foreign_keys_do_not_act_twice_and_truncate_arrives(source, db):
    create_both(
        source,
        db,
        "CREATE TABLE parent (id serial PRIMARY KEY, code int UNIQUE DEFERRABLE)",
        "CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE)",
    )
    fill = "INSERT INTO parent (code) SELECT generate_series(1, 3000); INSERT INTO child SELECT id, id FROM parent"
    source.sql(fill)
    subscribe(source, db)
    assert_equal(source, query_of(db), "parent", "child")
    source.sql("DELETE FROM parent WHERE id > 20; UPDATE parent SET id = -id WHERE id < 5")
    source.sql("UPDATE parent SET code = 21 - code")
    assert_equal(source, query_of(db), "parent", "child")
    source.sql(f"DELETE FROM child WHERE id = 9; TRUNCATE parent RESTART IDENTITY CASCADE; {fill.replace('3000', '7')}")
    assert_equal(source, query_of(db), "parent", "child")


@pytest.mark.parametrize(("via_root", "identity"), [("true", "DEFAULT"), ("false", "DEFAULT"), ("true", "FULL")])
def test_partitions(source, db, via_root, identity):
    key = ", PRIMARY KEY (id)" if identity == "DEFAULT" else ""
    parts = ["CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO ({})", "CREATE TABLE high PARTITION OF t DEFAULT"]
    create_both(source, db, f"CREATE TABLE t (id int, n int{key}) PARTITION BY RANGE (id)")
    for part in parts:
        source.sql(part.format(10))
        # Rows that come through the root can have other partitions here.
        db.sql(part.format(13 if via_root == "true" else 10))
    for table in ("t", "low", "high"):
        source.sql(f"ALTER TABLE {table} REPLICA IDENTITY {identity}")
    source.sql("INSERT INTO t SELECT n * 2, 0 FROM generate_series(1, 10) n")
    subscribe(source, db, publish=f"FOR TABLE t WITH (publish_via_partition_root = {via_root})")
    catch_up(source, query_of(db))
    source.sql("INSERT INTO t VALUES (1, 1), (31, 1); UPDATE t SET id = id + 3 WHERE id IN (8, 12); UPDATE t SET n = 2")
    source.sql("DELETE FROM t WHERE id IN (2, 20)")
    assert_equal(source, query_of(db), "t")
    source.sql("TRUNCATE t; INSERT INTO t VALUES (5, 5)")
    assert_equal(source, query_of(db), "t")


def test_row_filters_and_column_lists(source, db):
    source.sql("CREATE TABLE t (id int PRIMARY KEY, shown text, secret text)")
    source.sql("INSERT INTO t SELECT n, 'a', 's' FROM generate_series(1, 30) n")
    source.sql("CREATE PUBLICATION q FOR TABLE t (id, shown) WHERE (id % 10 = 0)")
    db.sql("CREATE TABLE t (own serial, shown varchar(5), fixed int DEFAULT 7, id bigint PRIMARY KEY)")
    source.sql("CREATE PUBLICATION p FOR TABLE t (id, shown) WHERE (id < 4)")
    db.sql(f"CREATE SUBSCRIPTION {source.name} CONNECTION '{source.url}' PUBLICATION p, q")
    catch_up(source, query_of(db))
    source.sql("INSERT INTO t VALUES (40, 'b', 's'), (41, 'b', 's'); UPDATE t SET id = 50 WHERE id = 5")
    source.sql("UPDATE t SET id = 51 WHERE id = 1; UPDATE t SET shown = 'c' WHERE id = 2")
    catch_up(source, query_of(db))
    expected = source.sql("SELECT id, shown, 7 FROM t WHERE id < 4 OR id % 10 = 0 ORDER BY 1")
    assert query_of(db)("SELECT id, shown, fixed FROM t ORDER BY 1") == expected
    assert query_of(db)("SELECT count(DISTINCT own) FROM t") == [(len(expected),)]


@pytest.mark.parametrize("version", [15, 18])
def test_origin_none_leaves_out_what_the_source_has_itself_replicated(version, db):
    if version == 15 and not POSTGRES_15.exists():
        pytest.skip("PostgreSQL 15 is not installed")
    with postgres.running_server(POSTGRES_15 if version == 15 else None, **SETTINGS) as server:
        own = Source(server)
        create_both(own, db, "CREATE TABLE t (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED)")
        own.sql("INSERT INTO t VALUES (-1)")
        subscribe(own, db, "origin = none")
        catch_up(own, query_of(db))
        with own.connect() as other:
            other.execute("SELECT pg_replication_origin_create('far'), pg_replication_origin_session_setup('far')")
            other.execute("INSERT INTO t VALUES (1)")
            other.execute("INSERT INTO t SELECT generate_series(100, 3000)")
        own.sql("INSERT INTO t VALUES (2)")
        catch_up(own, query_of(db))
        assert texts(query_of(db), "t") == ["(-1,-2)", "(2,4)"]


def test_only_replica_triggers_fire_and_they_run_as_the_owner_of_their_table(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    for statement in (
        "CREATE ROLE keeper",
        "CREATE TABLE seen (what text)",
        "ALTER TABLE t OWNER TO keeper",
        "GRANT INSERT ON seen TO keeper",
        "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS "
        "$$ BEGIN INSERT INTO public.seen VALUES (TG_NAME || ' ' || TG_OP || ' ' || current_user); RETURN NULL; END $$",
        "CREATE TRIGGER plain AFTER INSERT OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note()",
        "CREATE TRIGGER copied AFTER INSERT OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note()",
        "CREATE TRIGGER whole AFTER DELETE ON t EXECUTE FUNCTION note()",
        "ALTER TABLE t ENABLE REPLICA TRIGGER copied, ENABLE ALWAYS TRIGGER whole",
    ):
        db.sql(statement)
    source.sql("INSERT INTO t VALUES (1)")
    subscribe(source, db)
    catch_up(source, query_of(db))
    source.sql("INSERT INTO t VALUES (2); DELETE FROM t WHERE id = 1")
    assert_equal(source, query_of(db), "t")
    seen = ["copied DELETE keeper", "copied INSERT keeper", "copied INSERT keeper"]
    assert query_of(db)("SELECT what FROM seen ORDER BY 1") == [(what,) for what in seen]


@pytest.mark.parametrize(
    ("here", "there", "cause", "remedy"),
    [
        ("DELETE FROM t", "UPDATE t SET n = 2", "lacks the row (id)=(1)", "INSERT INTO t VALUES (1, 1)"),
        ("DELETE FROM t", "DELETE FROM t", "lacks the row (id)=(1)", "INSERT INTO t VALUES (1, 1)"),
        ("INSERT INTO t VALUES (2, 0)", "INSERT INTO t VALUES (2, 2)", "duplicate key", "DELETE FROM t WHERE id = 2"),
        (
            "UPDATE t SET n = 9",
            "ALTER TABLE t REPLICA IDENTITY FULL; DELETE FROM t",
            'column "n"',
            "UPDATE t SET n = 1",
        ),
        (
            "",
            "ALTER TABLE t ADD m int; UPDATE t SET m = 1",
            'missing replicated column: "m"',
            "ALTER TABLE t ADD m int",
        ),
        ("", "ALTER TABLE t ALTER n TYPE int8; UPDATE t SET n = 1e12", "range", "ALTER TABLE t ALTER n TYPE int8"),
    ],
)
def test_a_mismatch_stops_it_with_the_cause_until_that_is_removed(source, db, here, there, cause, remedy):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY, n int)", "CREATE TABLE others (id int PRIMARY KEY)")
    source.sql("INSERT INTO t VALUES (1, 1)")
    subscribe(source, db)
    catch_up(source, query_of(db))
    db.sql("ALTER SUBSCRIPTION s DISABLE")
    db.sql(here)
    for statement in ("INSERT INTO others VALUES (1)", there, "INSERT INTO others VALUES (2)"):
        source.sql(statement)
    db.sql("ALTER SUBSCRIPTION s ENABLE")
    assert cause in (error := stopped(query_of(db)))
    assert "public.t" in error
    assert texts(query_of(db), "others") == ["(1)"]
    assert "does not follow" in db.status().subscriptions[0].problem
    assert db.sql("SELECT apply_error_count > 0 FROM pg_stat_subscription_stats").to_list() == [(True,)]
    db.sql(remedy)
    eventually(lambda: db.subscriptions()[0].error is None, every_s=0.05)
    assert_equal(source, query_of(db), "t", "others")


def test_skip_leaves_out_the_transaction_that_the_error_names(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    subscribe(source, db, "disable_on_error")
    catch_up(source, query_of(db))
    db.sql("INSERT INTO t VALUES (1)")
    source.sql("INSERT INTO t VALUES (0), (1)")
    source.sql("INSERT INTO t VALUES (2)")
    lsn = stopped(query_of(db), "disabled").split("finished at ")[1].split()[0]
    db.sql(f"ALTER SUBSCRIPTION s SKIP (lsn = '{lsn}')")
    db.sql("ALTER SUBSCRIPTION s ENABLE")
    catch_up(source, query_of(db))
    assert texts(query_of(db), "t") == ["(1)", "(2)"]
    assert db.sql("SELECT subskiplsn::text FROM pg_subscription").to_list() == [("0/0",)]


@pytest.mark.parametrize(
    ("is_replaced", "cause"), [(False, "does not exist"), (True, "beyond this cluster's position")]
)
def test_a_lost_slot_stops_it(source, db, is_replaced, cause):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    subscribe(source, db)
    catch_up(source, query_of(db))
    db.sql("ALTER SUBSCRIPTION s DISABLE")
    eventually(lambda: not source.sql("SELECT 1 FROM pg_replication_slots WHERE active"), every_s=0.05)
    source.sql(f"SELECT pg_drop_replication_slot('{source.name}')")
    source.sql("INSERT INTO t VALUES (1)")
    if is_replaced:
        source.sql(f"SELECT pg_create_logical_replication_slot('{source.name}', 'pgoutput')")
    source.sql("INSERT INTO t VALUES (2)")
    db.sql("ALTER SUBSCRIPTION s ENABLE")
    assert cause in stopped(query_of(db))
    assert texts(query_of(db), "t") == []


def test_an_applier_that_starts_late_does_not_take_the_slot_of_a_disabled_subscription(source, db):
    subscribe(source, db)
    catch_up(source, query_of(db))
    [(oid,)], earlier = query_of(db)("SELECT oid::int FROM pg_subscription"), dict(state.read(db))
    db.sql("ALTER SUBSCRIPTION s DISABLE")
    freed = "SELECT inactive_since FROM pg_replication_slots WHERE NOT active"
    eventually(lambda: bool(source.sql(freed)), every_s=0.05)
    before = source.sql(freed)
    with pytest.raises(ReplicationChanged):
        _engine.PostgresApplier(db, oid, earlier, None, None)
    assert source.sql(freed) == before


def test_a_value_that_cannot_be_stored_stops_the_copy(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY, day date)")
    source.sql("INSERT INTO t VALUES (1, '20000-01-01')")
    subscribe(source, db)
    assert "20000-01-01" in stopped(query_of(db))
    assert db.sql("SELECT srsubstate FROM pg_subscription_rel").to_list() == [("i",)]
    source.sql("UPDATE t SET day = '2000-01-01'")
    eventually(lambda: db.subscriptions()[0].error is None, every_s=0.05)
    assert_equal(source, query_of(db), "t")


def test_refresh_adds_and_removes_tables(source, db):
    create_both(source, db, *(f"CREATE TABLE {name} (id int PRIMARY KEY)" for name in "abc"))
    insert = "INSERT INTO a VALUES ({0}); INSERT INTO b VALUES ({0}); INSERT INTO c VALUES ({0})".format
    subscribe(source, db, publish="FOR TABLE a")
    source.sql("ALTER PUBLICATION p ADD TABLE b; CREATE PUBLICATION q FOR TABLE c")
    source.sql(insert(1))
    assert_equal(source, query_of(db), "a")
    assert texts(query_of(db), "b") == []
    db.sql("ALTER SUBSCRIPTION s REFRESH PUBLICATION")
    source.sql(insert(2))
    assert_equal(source, query_of(db), "a", "b")
    db.sql("ALTER SUBSCRIPTION s SET PUBLICATION q WITH (copy_data = false)")
    source.sql(insert(3))
    catch_up(source, query_of(db))
    assert [texts(query_of(db), name) for name in "ac"] == [["(1)", "(2)"], ["(3)"]]


def test_the_slot_moves_on_while_only_other_tables_change(source, db):
    create_both(source, db, "CREATE TABLE t (id int PRIMARY KEY)")
    subscribe(source, db, publish="FOR TABLE t")
    source.sql("CREATE TABLE busy AS SELECT generate_series(1, 1000)")
    text = f"SELECT confirmed_flush_lsn >= '{source.flushed()}' FROM pg_replication_slots"
    eventually(lambda: source.sql(text) == [(True,)], every_s=0.1)


def test_two_subscriptions_feed_one_cluster(source_server, source):
    with contextlib.closing(Source(source_server)) as other, au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY)")
        for sign, one in ((1, source), (-1, other)):
            one.sql(
                f"CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES ({sign}); CREATE PUBLICATION p FOR TABLE t"
            )
            db.sql(f"CREATE SUBSCRIPTION {one.name} CONNECTION '{one.url}' PUBLICATION p")
            one.sql(f"INSERT INTO t VALUES ({2 * sign})")
        eventually(lambda: len(texts(query_of(db), "t")) == 4, every_s=0.05)
