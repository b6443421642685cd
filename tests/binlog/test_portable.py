"""A table that is legal here reaches a MySQL replica, through the log and through a dump."""

import pytest

from tests.binlog.peers import RealReplica, play, run, stored_state
from tests.binlog.test_follow_settings import FOLLOWED
from tests.mysql.servers import SEED


def columns(ty: str, count: int) -> str:
    return ", ".join(f"c{n} {ty}" for n in range(count))


TABLES = {
    "names": """
        create table p (id int primary key, "a" int, "A" int, "b " int, constraint rule check (a > 0));
        create table c (id int constraint link references p, constraint rule check (id > 0));
        create table t (id int constraint link references p); create index "primary" on t (id);
        insert into p values (1, 1, 2, 3)""",
    "checks": """
        create table t (id serial primary key check (id > 0), ok bool default true check (ok), s text check (s ~ 'a'),
            up int check (up > 0) references t on delete set null, r real default 0.1 check (r <= 0.1::real));
        insert into t (id, s) values (2, 'a'); alter table t add check (s <> 'a') not valid""",
    "long strings": f"create table t (id int, {columns('varchar(9000) default $$x$$', 3)})",
    "many short strings": f"create table t (id int, {columns('varchar(60) default repeat($$x$$, 60)', 150)})",
    "many texts": f"create table t (id int, {columns('text', 190)})",
    "keys": f"""
        create table t (id int, j jsonb unique, {columns("varchar(500) default ''", 17)}, primary key (c0, c1));
        create index on t ({columns("", 17)}); create index on t (c2, c2)""",
    "values": """
        create type odd as enum ('a', 'a ', 'A');
        create table t (id int, e odd default 'a ', s text default '😀', v varchar(5) default '😀');
        create table u (f float8 default 'NaN', d date default 'infinity'); comment on table t is '😀'""",
    "types that MySQL lacks": """
        create extension vector; create table t (id int, a inet default '10.0.0.1', s tsvector default 'a:1',
            v vector(2) default '[1,2]', r int4range default '[1,5)', i interval default '1 day');
        create index on t using gin (s); create index on t using hnsw (v vector_l2_ops);
        alter table t add exclude using gist (r with &&); insert into t (r) values (null);
        alter table t add b inet default '10.0.0.2'""",
    "partitions": """
        create table p (id int primary key, n int constraint rule check (n > 0)) partition by range (id);
        create table p1 partition of p for values from (0) to (5); create table p2 partition of p default;
        create table t (id int references p); insert into p values (1, 1), (7, 1)""",
    "a referenced key that grows": """
        create table p (id int primary key); create table t (id int references p); insert into p values (1);
        alter table p alter id type bigint; alter table t alter id type bigint""",
}


@pytest.mark.parametrize("from_dump", [False, True])
@pytest.mark.parametrize("name", TABLES)
def test_a_table_of_postgresqls_dialect_arrives(mysql, logged, name, from_dump):
    for statement in TABLES[name].split(";"):
        logged.db.sql(statement)
    if from_dump:
        dump = logged.run("mysqldump", SEED, "--single-transaction", "--source-data=2", "--all-databases")
        assert (dump.stderr.count("rror"), mysql.run("mysql", input=dump.stdout).stderr) == (0, "")
    logged.db.sql("insert into t (id) values (1)")
    logged.db.sql("alter table t rename to renamed")
    replica = RealReplica(mysql)
    replica.follow(logged)
    replica.catch_up(logged)
    for table, *_ in run(logged, "show tables"):
        # A replica has the rows of a partitioned table in the tables of its partitions.
        rows = [] if (name, table) == ("partitions", "p") else run(logged, f"table aurora.{table}")
        assert set(run(mysql, f"table aurora.{table}")) == set(rows)


@pytest.mark.parametrize(
    "name", ["a generated invisible key", "modes", "old values", "partitions", "MyISAM", "equal labels"]
)
def test_a_table_of_mysqls_dialect_arrives(mysql, logged, name):
    replica = RealReplica(mysql)
    replica.follow(logged)
    play(logged, FOLLOWED[name])
    replica.catch_up(logged)
    assert stored_state(mysql) == stored_state(logged)


def test_programs_arrive_and_fire_only_for_the_replicas_own_writes(mysql, logged):
    replica = RealReplica(mysql)
    replica.follow(logged)
    play(
        logged,
        """create table t (k int); create table log (n int); create function twice(n int) returns int return 2 * n;
        create procedure note(n int) insert into log values (twice(n)); create procedure gone() select 1;
        create trigger b before insert on t for each row call note(new.k); drop procedure gone;
        create trigger a before insert on t for each row precedes b set new.k = new.k + 1;
        insert into t values (1); rename table t to u; alter table u modify k bigint""",
    )
    replica.catch_up(logged)
    assert stored_state(mysql) == stored_state(logged)
    run(mysql, "stop replica", "create user if not exists admin", "grant all on shop.* to admin")
    for server in (mysql, logged):
        run(server, "insert into shop.u values (5)")
    assert stored_state(mysql) == stored_state(logged)
