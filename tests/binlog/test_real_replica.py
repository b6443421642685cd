"""A real MySQL replicates from us, and ends with equal rows and definitions."""

import subprocess
import sys
from pathlib import Path

import pyarrow as pa
import pytest

import aurora_engine as au
from tests.binlog.peers import TYPE_ROWS, TYPES, RealReplica, contents, log_end, run
from tests.changes import workload
from tests.mysql.servers import Server, ask, refusal, serving
from tests.support import QUICK, eventually

MYSQL_CHANGES = (
    "create database shop",
    "use shop",
    TYPES,
    *TYPE_ROWS,
    "create table parent (id int primary key, code varchar(10), unique key (code))",
    "create table child (id int primary key, a int, b int, n int check (n > 0),"
    " foreign key (a) references parent (id) on delete cascade)",
    "insert into parent values (1, 'a'), (2, 'b'), (3, 'c')",
    "insert into child values (1, 1, 2, 1), (2, 2, 2, 2), (3, 3, null, 3)",
    "alter table child add constraint second foreign key (b) references parent (id) on delete set null",
    "delete from parent where id = 2",
    "alter table child add column c int not null, add d varchar(5) default 'x' after id, comment 'kids'",
    "rename table child to kid",
    "alter table kid drop foreign key second",
    "alter table kid drop column b, change c e bigint first, add key (d(2), e desc)",
    "alter table kid rename column d to f",
    "create table names (name varchar(10) primary key)",
    "insert into names values ('a')",
    "update names set name = 'A'",
    "create table gone (id int)",
    "insert into gone values (1)",
    "truncate gone",
    "drop table gone",
    "create database other",
    "create table other.t (id int)",
    "drop database other",
)
POSTGRES_CHANGES = (
    ["create table u (id int primary key, n int unique, body text)", "insert into u values (1, 1, 'a'), (2, 2, null)"],
    ["update u set n = n + 10", "update u set n = 13 - n"],
    ["update u set body = 'filled' where body is null", "alter table u alter body set not null"],
    ["alter table u add c int default 5", "alter table u alter c set default 6", "insert into u values (3, 3, 'c')"],
    [
        "alter table u add d int",
        "update u set d = id",
        "alter table u alter d set not null",
        "create unique index on u (d)",
    ],
    [
        "alter table u alter n type text",
        "create index on u (abs(d))",
        "create index on u (lower(n))",
        "create index on u (lower(body))",
    ],
    [
        "create table wide (id bigint primary key)",
        "create table narrow (a int references wide, b bigint references wide)",
    ],
    ["alter table narrow drop column a", "alter table u add check (id % 100 <> 98)"],
    ["create table keyless (a int, b text)", "insert into keyless values (1, 'x'), (1, 'x'), (2, null)"],
    ["update keyless set b = 'y' where a = 2", "delete from keyless where a = 1"],
    ["alter table u rename to v", "alter table keyless rename to u", "alter table v rename to keyless"],
    ["create sequence s", "select nextval('s')", "create view one as select 1 as n"],
)


class Event(au.Row, key="id"):
    id: int
    body: str


def definitions(server, *tables):
    return [run(server, f"show create table {table}") for table in tables]


def test_writes_of_every_interface_arrive_across_a_restart(mysql, tmp_path):
    replica = RealReplica(mysql)
    with au.open(tmp_path / "db") as db, serving(db) as source:
        db.enable_change_log()
        replica.follow(source)
        run(source, *MYSQL_CHANGES)
        replica.catch_up(source)
        assert contents(mysql) == contents(source)
        tables = ("shop.parent", "shop.kid", "shop.names")
        assert definitions(mysql, *tables) == definitions(source, *tables)
        run(mysql, "stop replica")
        for statements in POSTGRES_CHANGES:
            with db.transaction() as tx:
                for statement in statements:
                    tx.sql(statement).to_dicts()
    with au.open(tmp_path / "db") as db, serving(db) as source:
        replica.follow(source)
        db.create_table("events", Event)
        db.insert_many("events", [Event(5, "first")])
        db.load("events", pa.table({"id": range(3000), "body": ["loaded" * 10] * 3000}), on_conflict="replace")
        db.sql("create schema archive")
        db.sql("create table archive.t as select 1 as n")
        replica.catch_up(source)
        assert contents(mysql) == contents(source) | {"`aurora.archive`.`t`": [["n"], [1]]}
        status = replica.status()
        assert (status["Source_Log_File"], status["Read_Source_Log_Pos"]) == log_end(source)[:2]
        db.sql("create table odd as select 'NaN'::float8 as n")
        assert eventually(replica.fault, every_s=0.05)
        assert "MySQL cannot hold the value of column n" in replica.fault()


def test_a_replica_is_listed_while_it_reads(mysql, logged):
    assert run(logged, "show replicas") == []
    RealReplica(mysql).follow(logged)
    ((own_id, uuid),), ((source_id,),) = (
        run(mysql, "select @@server_id, @@server_uuid"),
        run(logged, "select @@server_id"),
    )
    assert eventually(lambda: run(logged, "show replicas"))
    assert run(logged, "show replicas") == [(own_id, "", mysql.port, source_id, uuid)]
    run(logged, "create user ann")
    with logged.connect(user="ann") as ann:
        assert refusal(ann, "show replicas") == 1227
    run(mysql, "stop replica")
    # A source notices the end of a connection when it writes to it.
    assert eventually(lambda: run(logged, "create table t (a int)", "drop table t", "show replicas") == [])


def test_a_replica_gets_long_fractions_as_mysql_would_store_them(mysql, logged):
    replica = RealReplica(mysql)
    replica.follow(logged)
    logged.db.sql("create table t (id int, v numeric, w numeric(38, 35))")
    for number, value in enumerate(("(1/3.0) * (1/3.0)", "-5e-31", "-1e-31", "1 - 1e-33")):
        logged.db.sql(f"insert into t values ({number}, {value}, {value})")
    # Without a key, the replica finds the row by its rounded values.
    logged.db.sql("update t set id = id + 10")
    replica.catch_up(logged)
    run(mysql, "create table aurora.shown like aurora.t")
    with mysql.connect() as connection:
        for row in run(logged, "select * from t"):
            ask(connection, "insert into aurora.shown values %s", [row])
    assert run(mysql, "select * from aurora.t order by id") == run(mysql, "select * from aurora.shown order by id")


@pytest.mark.parametrize("start", ["gtid", "offset"])
@pytest.mark.parametrize("key", ["", "primary key"])
def test_a_replica_resumes_after_values_that_mysql_lacks(mysql, logged, start, key):
    db, replica = logged.db, RealReplica(mysql)
    at_offset = f"source_auto_position = 0, source_log_file = '{log_end(logged)[0]}', source_log_pos = 4"
    replica.follow(logged, at_offset if start == "offset" else "source_auto_position = 1")
    db.sql(f"""create table t (id int {key}, until date, day date not null, at timestamptz not null,
        f float8 not null, n numeric not null, doc jsonb not null, name text not null unique)""")
    good = "'2024-01-01', '2024-01-01', '2024-01-01', 1, 1, '1'"
    bad = "'infinity', 'infinity', 'infinity', 'NaN', 1e40, '18446744073709551617'"
    # The fault comes after several events of its transaction.
    with db.transaction() as tx:
        tx.sql(f"insert into t select id, {good}, id from generate_series(1, 2000) id")
        tx.sql(f"insert into t values (9999, {bad}, repeat('x', 800))")
    position = db.change_log().position
    assert eventually(replica.fault, every_s=0.05)
    assert f"--resume-binlog {position}" in replica.fault()
    db.sql(f"update t set (until, day, at, f, n, doc, name) = ({good}, 'last') where id = 9999")
    db.resume_binlog(position)
    run(mysql, "start replica")
    assert eventually(lambda: not replica.fault(), every_s=0.05)
    replica.catch_up(logged)
    assert contents(mysql) == contents(logged)
    db.sql("update t set f = 'NaN' where id = 1")
    assert eventually(replica.fault, every_s=0.05)


@pytest.mark.parametrize("start", ["gtid", "offset"])
def test_a_replica_continues_from_a_dump(mysql, logged, start):
    run(logged, "create table t (id int primary key)", "insert into t values (1)")
    dump = logged.run("mysqldump", "--single-transaction", "--source-data=2", "--all-databases")
    file, offset, _ = log_end(logged)
    assert f"SOURCE_LOG_FILE='{file}', SOURCE_LOG_POS={offset};" in dump.stdout, dump.stderr
    run(logged, "insert into t values (2)")
    assert mysql.run("mysql", input=dump.stdout).stderr == ""
    replica = RealReplica(mysql)
    at_offset = f"source_auto_position = 0, source_log_file = '{file}', source_log_pos = {offset}"
    replica.follow(logged, at_offset if start == "offset" else "source_auto_position = 1")
    replica.catch_up(logged)
    assert contents(mysql) == {"`aurora`.`t`": [["id"], [1], [2]]}


WRITER = """
import itertools, sys, aurora_engine as au
from tests.changes.workload import Workload
seed = int(sys.argv[2])
db, load = au.open(sys.argv[1], replicas=1), Workload(seed, load_rows=1500)
load.numbers = itertools.count(seed * 10_000)

server = db.serve("127.0.0.1", 0, mysql_port=0, trust=True)
for step in itertools.count(1):
    print(server.mysql_port, flush=True)
    load.step(db)
    if step % 25 == 0:
        db.failover(force=step % 50 == 0)
"""


@pytest.mark.skipif(QUICK, reason="a long random run")
@pytest.mark.parametrize("seed", range(2))
def test_source_region_replica_and_mysql_end_equal_after_a_random_workload(mysql, tmp_path, seed):
    replica = RealReplica(mysql)
    with au.open(tmp_path / "us", region="us") as db:
        db.create_region_replica(tmp_path / "eu", region="eu").close()
    with au.open(tmp_path / "eu") as region:
        for turn in range(3):
            command = [sys.executable, "-c", WRITER, tmp_path / "us", str(seed * 3 + turn)]
            with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=Path(__file__).parents[2]) as writer:
                try:
                    replica.follow(Server(int(writer.stdout.readline()), "admin"))
                    assert all(writer.stdout.readline() for _ in range(90))
                finally:
                    writer.kill()
            with au.open(tmp_path / "us") as db, serving(db) as source:
                replica.follow(source)
                replica.catch_up(source)
                workload.catch_up(region, db)
                assert workload.contents(region) == workload.contents(db)
                assert contents(mysql) == contents(source)
