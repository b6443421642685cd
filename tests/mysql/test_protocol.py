"""What the protocol tells a client besides rows, and LOAD DATA LOCAL. A real MySQL is the reference."""

import mysql.connector
import pymysql
import pytest
from pymysql.constants import CLIENT, COMMAND

from tests.binlog.peers import TYPES
from tests.mysql.servers import ask, needs_mysql, refusal, running_mysql
from tests.mysql.wire import Wire, command, execute, prepare, query

KEYS = """create table k (a int, b int, c int not null default 1, d int, f timestamp default now() on update now(),
    g tinytext collate utf8mb4_bin, i int, l longtext, m int, e set('x', 'yy'), z int(5) zerofill, r float(7, 2),
    primary key (a, m), unique (b, c), key (d), unique (i))"""
LOADED = "create table t (id int primary key, s varchar(9), n decimal(6,2), b blob)"
CSV = "into table t fields terminated by ',' optionally enclosed by '\"'"
LOADS = [
    (b"1\ta\\tb\t1.5\t\\0\n2\t\\N\t\\N\tNULL\n3\t\xc3\xa9\\\n\t0\t\\", "into table t"),
    (
        b'id\r\n1,"a,""b""",2,NULL\r\n2,"x\r\ny",3,"NULL"\r\n3,a"b,4,"c"d"',
        rf"{CSV} lines terminated by '\r\n' ignore 1 rows",
    ),
    (b'1,"a""\\",2,x""y\n2,b,3,"open', f"{CSV} escaped by '\"'"),
    (b"1,a\n2,b,1,c,extra\n1,again,1,c\n3,far too long,x,\n", CSV),
    (b"1,a,1,\n1,b,2,\n", f"replace {CSV}"),
    (b"1,a,1,\n2,b\n", f"replace {CSV}"),
    (b"1,skip,a,0.1\n2,,,7\n", f"{CSV} (id, @no, @S, n) set s = nullif(upper(@s), ''), b = concat(n * 3, id+1, s)"),
    (
        b"noise\nxx>1||a;;>2||b|c;;",
        "into table t columns terminated by 0x7c7c lines starting by '>' terminated by ';;' (id, s)",
    ),
    (b"1\t\xe9\x80\t1\t\xe9\n", "into table t character set latin1"),
    (b"1\t\xc3\xa9\t1\t\xe9\n", "into table t character set binary"),
    (b"".join(b'%d,"r\n%d",1,%s\n' % (n, n, b"x" * 50) for n in range(1500)), CSV),
    (b"", "into table t"),
    (b"1\n", "into table t (nope)"),
    (b"1\n", "into table nope"),
]


@pytest.fixture(scope="module")
def reference():
    with running_mysql(local_infile="ON") as server:
        yield server


def answers(server, statements, **options):
    """For each statement its error, or its counts, its text, its column definitions and its rows."""
    found = []
    with server.connect(local_infile=True, **options) as connection, connection.cursor() as cursor:
        for statement in ("drop database if exists shop", "create database shop", "use shop"):
            cursor.execute(statement)
        for statement in statements:
            try:
                cursor.execute(statement)
            except pymysql.MySQLError as error:
                found.append(error.args if error.args[0] in (1451, 1452) else error.args[0])
                continue
            found.append((statement, cursor.rowcount, cursor._result.message, cursor.fetchall()))
            fields = map(vars, cursor._result.fields if cursor.description else ())
            found += [{name: value for name, value in field.items() if not name.startswith("_")} for field in fields]
    return found


@needs_mysql
def test_column_definitions_are_mysqls(reference, served):
    script = [TYPES, KEYS, "select * from types", "select * from k", "select x.a as z, y.tiny from k x, types y"]
    assert answers(served, script) == answers(reference, script)


@needs_mysql
@pytest.mark.parametrize("flags", [0, CLIENT.FOUND_ROWS])
def test_the_texts_of_changes_and_foreign_key_errors_are_mysqls(reference, served, flags):
    script = """create table p (a int primary key, d int); insert into p values (1, 1);
        insert into p (a) values (2), (3); insert ignore into p (a) values (2), (4);
        replace into p values (2, 5), (5, 5);
        insert into p (a) values (2), (3), (6) on duplicate key update d = if(a = 2, 1, d); insert into p select 9, 1;
        update p set d = 1; update ignore p set a = 1 where a < 3; update p set d = 2 where false;
        create table c (x int, foreign key (x) references p (a) on update cascade); insert into c values (1);
        insert into c values (7); update c set x = 7; delete from p; delete from c; create index i on p (d);
        set sql_select_limit = 2; select a from p order by a; select a from p order by a limit 3;
        insert into c select a from p;
        set sql_select_limit = default; select a from p order by a""".split(";")
    assert answers(served, script, client_flag=flags) == answers(reference, script, client_flag=flags)


@needs_mysql
@pytest.mark.parametrize(("content", "clauses"), LOADS, ids=range(len(LOADS)))
def test_a_file_loads_as_in_mysql(reference, served_module, tmp_path, content, clauses):
    (tmp_path / "file").write_bytes(content)
    script = [LOADED, f"load data local infile '{tmp_path}/file' {clauses}", "select * from t order by id"]
    assert answers(served_module, script) == answers(reference, script)


@needs_mysql
def test_missing_fields_load_as_in_mysql(reference, served, tmp_path):
    (tmp_path / "file").write_bytes(b"1\n2\t5\n")
    script = f"""create table t (id int, a int default 7, b int not null default 8, c char(1) default 'x', d int,
            e timestamp not null, f int auto_increment key, g date default '2020-01-01', h enum('a') default 'a',
            i datetime default now(), j time default '1:00', k year default 2000, l bit(3) default 1, m blob not null);
        load data local infile '{tmp_path}/file' into table t;
        create table u (id int); load data local infile '{tmp_path}/file' replace into table u (id, @last)"""

    def loaded(server):
        with server.connect(local_infile=True, conv={}) as connection, connection.cursor() as cursor:
            for statement in ("create database short", "use short", *script.split(";")):
                cursor.execute(statement)
            cursor.execute("select a, b, c, d, e > '2020-01-01', f, g, h, i, j, k, l, m, @last from t order by id")
            return cursor.fetchall()

    assert loaded(served) == loaded(reference)


@needs_mysql
def test_a_trigger_sees_the_variables_of_its_line(reference, served, tmp_path):
    (tmp_path / "file").write_bytes(b"1\ta\n2\tb\n3\n")
    script = f"""create database lines_; use lines_; create table t (id int, note text);
        create trigger g before insert on t for each row set new.note = concat(@note, new.id);
        load data local infile '{tmp_path}/file' into table t (id, @note)"""

    def loaded(server):
        with server.connect(local_infile=True) as connection:
            for statement in script.split(";"):
                ask(connection, statement)
            return ask(connection, "select id, note from t order by id")

    assert loaded(served) == loaded(reference) == [(1, "a1"), (2, "b2"), (3, None)]


@pytest.mark.parametrize("autocommit", [True, False])
def test_a_load_that_fails_leaves_no_row_and_a_usable_connection(served, tmp_path, autocommit):
    lines = [f"{n},a,{'bad' if n == 1000 else 1},{'x' * 100}\n" for n in range(3000)]
    (tmp_path / "file").write_text("".join(lines))
    with served.connect(local_infile=True, autocommit=autocommit) as connection:
        ask(connection, LOADED)
        ask(connection, "insert into t (id) values (-1)")
        assert refusal(connection, f"load data local infile '{tmp_path}/file' replace {CSV}") == 1366
        connection.commit()
        assert ask(connection, "select id from t") == [(-1,)]


def test_a_load_needs_the_clients_consent_and_the_privilege_to_insert(served, tmp_path):
    (tmp_path / "file").write_text("1\n")
    load = f"load data local infile '{tmp_path}/file' into table aurora.t (id)"
    with served.connect() as admin:
        ask(admin, LOADED)
        ask(admin, "create user ann")
        assert (refusal(admin, load), refusal(admin, load.replace(" local", ""))) == (3948, 1290)
        with served.connect(user="ann", local_infile=True) as ann:
            assert refusal(ann, load) == 1142
            ask(admin, "grant insert on t to ann")
            assert refusal(ann, load) is None
            assert refusal(ann, "SELECT * FROM aurora.t") == 1142


@needs_mysql
@pytest.mark.parametrize("codec", ["zlib", "zstd"])
def test_mysqlimport_and_the_shell_compress(served, tmp_path, codec):
    content, option = "".join(f"{n}\té\t1.00\t{'x' * 500}\n" for n in range(300)), f"--compression-algorithms={codec}"
    (tmp_path / "t.txt").write_text(content)
    served.db.sql(LOADED, dialect="mysql")
    done = served.run("mysqlimport", option, "--local", "--lock-tables", "aurora", tmp_path / "t.txt")
    assert done.stdout == "aurora.t: Records: 300  Deleted: 0  Skipped: 0  Warnings: 0\n", done.stderr
    assert served.run("mysql", option, "-Ne", "select * from aurora.t order by id").stdout == content


def test_connector_loads_a_file_with_compression(served, tmp_path):
    (tmp_path / "file").write_text(f"1,a,1,{'x' * 60_000}\n")
    with mysql.connector.connect(**served.address(), compress=True, allow_local_infile=True) as client:
        ask(client, LOADED)
        ask(client, f"load data local infile '{tmp_path}/file' {CSV}")
        assert ask(client, "select length(b) from t") == [(60_000,)]


def test_a_large_cursor_keeps_its_rows_while_other_statements_run(served):
    served.db.sql("create table t as select g as n, repeat('x', 200) as s from generate_series(1, 3000) g")
    with Wire(served.port) as wire:
        wire.ask(query("begin"), prepare("select * from t order by n"))
        assert len(wire.ask(execute(1, cursor=True))) == 4
        rows = wire.ask(command(COMMAND.COM_STMT_FETCH, 1, 10))[:-1]
        wire.ask(query("delete from t"), query("commit"))
        rows += wire.ask(command(COMMAND.COM_STMT_FETCH, 1, 5000))[:-1]
    assert [int.from_bytes(row[2:6], "little") for row in rows] == list(range(1, 3001))


def test_a_statement_may_fill_the_largest_packet(served):
    with served.connect() as connection:
        assert ask(connection, f"select length('{'x' * 17_000_000}') as n") == [(17_000_000,)]
