"""Format version 5: MySQL's declarations, and index keys that depend on the collation's data."""

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.compat.releases import FORMAT_5, unpack

NAMES = ("Ann", "Zoë", "Straße", "Ωmega", "東京", "a b", "🙂")


def create_sample(db):
    with db.sql_session(dialect="mysql") as session:
        session.sql(
            "create table people (id int unsigned auto_increment primary key, name varchar(20) not null unique,"
            " size enum('s', 'm') default 'm', level tinyint)"
        )
        for name in NAMES:
            session.sql("insert into people (name) values (?)", [name])
        session.sql("create view small as select name from people where size = 'S'")


@pytest.mark.parametrize("is_stored", [True, False])
def test_stored_tables_keep_their_keys_and_limits(tmp_path, is_stored):
    path = unpack(FORMAT_5, "mysql", tmp_path) if is_stored else tmp_path / "new"
    if not is_stored:
        with au.open(path) as db:
            create_sample(db)
    with au.verify(path, progress=False) as report:
        assert report.ok, report
    with au.open(path, create=False) as db:
        for name in NAMES:
            with pytest.raises(ex.DuplicateKey):
                db.sql("insert into people (name) values ($1)", [name.upper()])
        with pytest.raises(au.SqlError, match="out of range"):
            db.sql("update people set level = 128")
        db.sql("update people set size = 's' where name = 'ZOE'", dialect="mysql")
        assert db.sql("select * from small", dialect="mysql").to_list() == [("Zoë",)]
        assert "`id` int unsigned" in db.sql("show create table people", dialect="mysql").to_list()[0][1]


def create_join(db):
    for statement in (
        "create table l as select 1 as k, 'left' as a",
        "create table r as select 1 as k, 'right' as b",
        "create view joined as select * from l right join r using (k)",
    ):
        db.sql(statement, dialect="mysql")


@pytest.mark.parametrize(("is_stored", "names"), [(True, "kab"), (False, "kba")])
def test_a_view_keeps_the_order_of_a_joins_columns(tmp_path, is_stored, names):
    with au.open(unpack(FORMAT_5, "mysql_join", tmp_path) if is_stored else tmp_path / "new") as db:
        if not is_stored:
            create_join(db)
        (row,) = db.sql("select * from joined", dialect="mysql").to_dicts()
        assert ("".join(row), row) == (names, {"k": 1, "a": "left", "b": "right"})
