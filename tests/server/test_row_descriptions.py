"""A row description names the relation and the column that a result repeats, as PostgreSQL's does."""

import psycopg

from tests.server.twins import twins_of

TABLES = """
    create table t (a int primary key, b varchar(5), c text); create table keyless (x int, a int);
    create view v as select c, a + 1 as d from t; create sequence s"""
QUERIES = [
    "select *, a as again, a + 1, b::text, b::varchar(2), (c), 1 from t",
    "select * from t join keyless using (a)",
    "select * from t full join keyless using (a)",
    "select k.a, t.a from keyless k left join t on true order by t.b",
    "select * from (select c, a from t) inside",
    "with w as (select c, a from t) select * from w, w as other",
    "select b, count(*), max(a) from t group by b",
    "select distinct c, row_number() over () from t",
    "select a from t union all select a from t",
    "select (select a from t) from keyless",
    "select * from v, s",
    "table keyless",
    "insert into t values (1) returning c, a, a + 1",
    "update t set b = 'x' from keyless returning x, t.*",
    "delete from t returning b",
]
NAME = "select attrelid::regclass::text, attname from pg_attribute where attrelid = %s and attnum = %s"


def bases(url):
    with psycopg.connect(url) as connection:
        connection.execute(TABLES)

        def of(query):
            result = connection.execute(query).pgresult
            columns = [[result.ftable(at), result.ftablecol(at)] for at in range(result.nfields)]
            return [connection.execute(NAME, column).fetchone() for column in columns]

        found = {query: of(query) for query in QUERIES}
        connection.rollback()
        return found


def test_columns_have_the_origins_that_postgresql_gives(served):
    with twins_of(served) as twins:
        ours = bases(twins.new_database("ours"))
        assert ours == bases(twins.new_database("theirs"))
        assert ours["table keyless"] == [("keyless", "x"), ("keyless", "a")]
