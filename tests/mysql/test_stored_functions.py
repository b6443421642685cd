"""Indexes, checks and generated columns keep the functions that they were made with, until their table is altered."""

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.compat.releases import FORMAT_14, FORMAT_15, unpack

SAMPLE = "mysql_functions"


def create_sample(db):
    with db.sql_session(dialect="mysql") as session:
        for statement in (
            "set time_zone = '+09:00'",
            "create table t (id int primary key, name varchar(20), town varchar(20) collate utf8mb4_turkish_ci,"
            " doc text, at timestamp, day date as (date(at)) stored,"
            " letters varchar(20) as (regexp_replace(name, '[^[:alpha:]]', '')) stored,"
            " key by_name ((lower(name))), key ((upper(town))), key ((locate('e', name))),"
            " key ((name regexp '^[[:alpha:]]+$')), key ((cast(doc->>'$.n' as char(9)))),"
            " check (json_merge_patch(doc, '{}') > cast('1' as json)))",
            "create table parent (id int primary key) engine = MyISAM",
            "create table child (id int, foreign key (id) references parent (id)) engine = MyISAM",
        ):
            session.sql(statement)
        insert(session, 1)
        insert(session, 2)


def insert(session, number):
    session.sql(
        "insert into t (id, name, town, doc, at) values (?, 'José', 'izmir', '{\"n\": 1e2}', '2024-01-01 03:00')",
        [number],
    )


OLD = ("2023-12-31", "Jos")
NEW = ("2024-01-01", "José")


@pytest.mark.parametrize(("release", "computed"), [(FORMAT_14, OLD), (FORMAT_15, NEW)], ids=["0.3", "level 17"])
def test_a_stored_table_computes_what_it_holds(tmp_path, release, computed):
    path, values = unpack(release, SAMPLE, tmp_path), "select distinct cast(day as char), letters from t"
    with au.open(path, create=False) as db, db.sql_session(dialect="mysql") as session:
        session.sql("set time_zone = '+09:00'")
        insert(session, 3)
        session.sql("delete from t where id = 1")
        assert session.sql(values).to_list() == [computed]
        search = "select id from t where lower(name) = 'josé' order by id"
        assert session.sql(search).to_list() == [(2,), (3,)]
        assert "by_name" in str(
            session.sql("explain format=tree select name from t where lower(name) = 'josé'").to_list()
        )
        assert session.sql("select count(*) from t where upper(town) collate utf8mb4_bin = 'İZMİR'").to_list() == [(2,)]
    with au.verify(path, progress=False) as report:
        assert report.ok, report
    with au.open(path, create=False) as db, db.sql_session(dialect="mysql") as session:
        session.sql("set time_zone = '+09:00'")
        session.sql("alter table t comment 'altered'")
        assert session.sql(values).to_list() == [NEW]
        assert session.sql(search).to_list() == [(2,), (3,)]


def test_a_foreign_key_that_an_earlier_release_has_enforced_stays(tmp_path):
    with au.open(unpack(FORMAT_14, SAMPLE, tmp_path), create=False) as db:
        db.sql("alter table child add n int", dialect="mysql")
        with pytest.raises(ex.ForeignKeyViolation):
            db.sql("insert into child (id) values (1)", dialect="mysql")


@pytest.mark.parametrize("shared", [False, True])
def test_a_large_insert_computes_in_the_sessions_zone(tmp_path, shared):
    with au.open(tmp_path / "db", shared=shared) as db, db.sql_session(dialect="mysql") as session:
        db.sql(
            "create table source as select n, '2024-01-01 18:00Z'::timestamptz as at from generate_series(1, 30000) n"
        )
        session.sql("set time_zone = '+09:00'")
        session.sql("create table t (n int primary key, at timestamp, hour int as (hour(at)) stored)")
        session.sql("insert into t (n, at) select n, at from source")
        assert session.sql("select hour, count(*) from t group by hour").to_list() == [(3, 30000)]
