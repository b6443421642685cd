"""The Python API reaches what SQL added to the engine: keyless tables, rewrites, schemas, sequences and views."""

import datetime as dt
from decimal import Decimal
from typing import Annotated

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.backup.digest import digests
from tests.sql.statements import run, state

AWKWARD = 'a"; DROP TABLE t; --.%'


class Event(au.Row, key=(), indexes=[au.index("by_name", "name")]):
    name: str
    size: int | None = None


class Item(au.Row, key="id"):
    id: int
    price: str


def test_a_keyless_table_takes_equal_rows_in_every_form_and_hides_its_key(db):
    events = db.create_table("events", Event)
    with db.transaction() as tx:
        assert tx.insert(events, Event("a", 1)) == Event("a", 1)
    db.insert_many(events, [("a", 1), {"name": "a", "size": 1}])
    db.load(events, pa.table({"name": ["a"], "size": [1]}))
    assert list(db.scan(events)) == [Event("a", 1)] * 4
    assert run(db, "TABLE events") == list(db.scan(db.table("events", rows="tuple"))) == [("a", 1)] * 4
    assert db.scan("events").sort("name").limit(1).to_dicts() == [{"name": "a", "size": 1}]
    assert db.scan(events).with_columns(twice=au.col("size") * 2).to_arrow().column_names == ["name", "size", "twice"]
    assert (events.schema, events.schema.key) == (Event.__schema__, ())
    assert "rowid" not in events._repr_html_()
    with pytest.raises(ex.TypeMismatch, match=r"2 values \(name, size\)"):
        db.insert_many(events, [("a", 1, 9)])


@pytest.mark.parametrize("first", ["int", "serial"])
def test_a_column_can_follow_the_hidden_key(db, first):
    run(db, f"CREATE TABLE t (a {first})", "INSERT INTO t VALUES (1)")
    table = db.table("t")
    db.add_column("t", "b", str | None)
    db.insert_many(table, [(2, "x")])
    assert [au.asdict(row) for row in db.scan(table)] == [{"a": 1, "b": None}, {"a": 2, "b": "x"}]


def test_a_keyless_table_opens_again_after_a_new_column(db):
    db.create_table("events", Event)
    db.add_column("events", "note", str | None)
    events = db.create_table("events", Event, exist_ok=True)
    db.insert_many(events, [Event("a")])
    assert (list(db.scan(events)), run(db, "TABLE events")) == ([Event("a")], [("a", None, None)])


def test_a_keyless_table_may_number_a_column_or_come_from_a_load(db):
    class Numbered(au.Row, key=()):
        id: int = au.auto()

    numbered = db.create_table("numbered", Numbered)
    db.insert_many(numbered, [Numbered(), Numbered(1)])
    db.load("loaded", pa.table({"n": [None, 1, 1]}), key=())
    assert run(db, "TABLE numbered") == [(1,), (1,)]
    assert db.scan("loaded").to_dicts() == [{"n": None}, {"n": 1}, {"n": 1}]


def test_history_tells_the_equal_rows_of_a_keyless_table_apart(db):
    events = db.create_table("events", Event)
    db.insert_many(events, [Event("a")] * 2)
    before, digest = db.vdl, digests(db)
    db.sql("UPDATE events SET size = 5")
    assert db.changes(events, before).count("update") == len(db.preview_backtrack(before)["events"]) == 2
    with db.transaction() as tx:
        tx.restore_rows(events, before)
    assert (list(db.scan(events)), digests(db)) == ([Event("a")] * 2, digest)


def test_a_key_is_added_later(db):
    events = db.create_table("events", Event)
    db.insert_many(events, [("a", 1), ("a", 2)])
    with pytest.raises(ex.DuplicateKey):
        db.add_primary_key(events, "name")
    keyed = db.add_primary_key(events, "name", "size")
    assert au.astuple(db.get(keyed, ("a", 2))) == ("a", 2)
    assert [index.name for index in keyed.indexes] == ["by_name"]


def test_a_rewrite_changes_a_column_to_any_type(members):
    db, other = members
    items = db.create_table("items", Item)
    db.insert_many(items, [(1, "1.25")])
    with pytest.raises(ex.SqlError, match="date"):
        db.alter_column(items, "price", dt.date, rewrite=True)
    items = db.alter_column(items, "price", Annotated[Decimal, au.precision(6, 2)], rewrite=True)
    items = db.alter_column(items, "id", str, rewrite=True)
    with db.transaction() as tx:
        cents = tx.schema.alter_column(items, "price", au.Int32, using="price * 100")
        assert tx.get(cents, "1").price == 125
        tx.rollback()
    assert other.get("items", "1").price == Decimal("1.25")


@pytest.mark.parametrize("kind", [bool, au.Int16, int, au.Float32, float, bytes, dt.time, au.Instant, au.Json])
def test_a_rewrite_gives_the_type_of_a_row_class(db, kind):
    db.create_table("items", Item)
    assert db.alter_column("items", "price", kind, rewrite=True).row.__kinds__["price"] == kind


def test_objects_live_in_schemas_and_databases_with_any_names(members):
    db, other = members
    place = {"schema": AWKWARD, "database": AWKWARD}
    db.create_database(AWKWARD)
    db.create_schema(AWKWARD, database=AWKWARD)
    db.create_sequence(AWKWARD, start=10, increment=-3, maximum=10, **place)
    items = db.rename_table(db.create_table("old", Item, **place), "items")
    db.insert_many(items, [(db.nextval(AWKWARD, **place), "x")])
    assert list(other.scan(other.table("items", Item, **place))) == [Item(10, "x")]
    assert db.nextval(AWKWARD, **place) == 7
    with pytest.raises(ex.UnknownTable):
        db.table("items")
    with pytest.raises(ex.SqlError, match="depends on it"):
        db.drop_schema(AWKWARD, database=AWKWARD)
    db.drop_database(AWKWARD)
    assert other.tables() == []
    with pytest.raises(ex.SqlError, match='schema "nowhere" does not exist'):
        db.create_table("items", Item, schema="nowhere")
    with pytest.raises(ex.InvalidOption, match="start"):
        db.create_sequence("s", start="1 CYCLE")


def test_a_transaction_creates_objects_and_takes_them_back(db):
    with db.transaction() as tx:
        tx.schema.create_schema("s")
        tx.schema.create_sequence("ids", schema="s", start=5)
        items = tx.schema.create_table("items", Item, schema="s")
        tx.schema.set_default_expression(items, "id", "nextval('s.ids')")
        tx.schema.create_view("prices", "SELECT id, price FROM s.items")
        tx.insert(items, {"price": "x"})
        assert (list(tx.schema.read_view("prices")), tx.schema.nextval("ids", schema="s")) == ([(5, "x")], 6)
        tx.rollback()
    assert (db.tables(), state(db, "TABLE prices")) == ([], "42P01")


def test_a_drop_respects_views_and_takes_owned_sequences_along(db):
    run(db, "CREATE TABLE t (id serial PRIMARY KEY, n int, spare int)", "CREATE SEQUENCE owned OWNED BY t.spare")
    db.create_view("v", "SELECT n FROM t")
    for drop in (lambda: db.drop_table("t"), lambda: db.drop_column("t", "n")):
        with pytest.raises(ex.SqlError, match='view "v" depends on it'):
            drop()
    db.drop_column("t", "spare")
    assert state(db, "TABLE owned") == "42P01"
    db.drop_view("v")
    run(db, "CREATE TABLE u (id int DEFAULT nextval('t_id_seq'))")
    with pytest.raises(ex.SqlError, match="default of column"):
        db.drop_table("t")
    db.drop_table("t", cascade=True)
    assert db.tables() == ["u"]


@pytest.mark.parametrize("name", ["aurora.internal.objects", "aurora.internal.16384"])
def test_no_call_reaches_the_tables_of_sql_itself(db, name):
    db.create_sequence("s")
    items = db.create_table("items", Item)
    changes = [
        lambda on: on.table(name),
        lambda on: on.create_table(name, Item, exist_ok=True),
        lambda on: on.drop_table(name),
        lambda on: on.drop_table(name, cascade=True),
        lambda on: on.truncate(name),
        lambda on: on.rename_table(name, "mine"),
        lambda on: on.rename_table(items, name),
        lambda on: on.add_column(name, "n", int | None),
        lambda on: on.drop_not_null(name, "object"),
        lambda on: on.create_index(name, "i", "object"),
        lambda on: on.add_foreign_key(items, "id", parent=name),
        lambda on: on.create_table("child", Item, constraints=[au.foreign_key("id", parent=name)]),
    ]
    calls = [
        *(lambda change=change: change(db) for change in changes),
        *(lambda change=change: db.run(lambda tx: change(tx.schema)) for change in changes),
        lambda: db.run(lambda tx: (tx.schema.create_sequence("drafted"), tx.delete(name, 5))),
        lambda: db.run(lambda tx: tx.lock_table(name)),
        lambda: db.load(name, pa.table({"oid": [1]}), key="oid"),
        lambda: db.insert_many(name, [(1, "")]),
        lambda: db.scan(name),
        lambda: db.view().table(name),
        lambda: db.analyze(name),
        lambda: db.statistics(name),
    ]
    for call in calls:
        with pytest.raises(ex.AuroraError, match='does not begin with "aurora'):
            call()
    assert (db.nextval("s"), db.tables()) == (1, ["items"])


def test_a_range_of_an_index_can_give_its_nulls_last(db):
    db.sql("CREATE TABLE scores (id int PRIMARY KEY, team int, points int)")
    db.sql("CREATE INDEX by_team ON scores (team, points)")
    db.sql("INSERT INTO scores VALUES (1, NULL, 1), (2, 7, NULL), (3, 7, 5), (4, 7, 2), (5, 8, NULL)")
    index = db.table("scores").index("by_team").nulls_last()
    with db.transaction() as tx:

        def ids(**options):
            return [row.id for row in tx.range(index, **options)]

        assert ids() == [2, 4, 3, 5, 1]
        assert ids(prefix=7) == [4, 3, 2]
        assert ids(prefix=7, reverse=True) == [2, 3, 4]
        assert ids(prefix=7, reverse=True, limit=2) == [2, 3]
        assert ids(prefix=(7, 5)) == [3]
        for refused in (lambda: ids(lo=7), lambda: tx.scan(index)):
            with pytest.raises(ex.InvalidOption, match="nulls_last"):
                refused()
