"""PyMySQL, mysqlclient, mysql-connector-python, the ``mysql`` shell and sysbench, as their users run them."""

import contextlib
import datetime as dt
import re
import shutil
import subprocess
from decimal import Decimal

import mysql.connector
import pymysql
import pytest
from pymysql.constants import CLIENT

from tests.mysql.servers import HOST, ask, needs_mysql
from tests.support import PATIENCE_S, eventually, size

COLUMNS = {
    "tinyint": -128,
    "smallint unsigned": 65_535,
    "mediumint": -8_388_608,
    "int": 2**31 - 1,
    "bigint": -(2**63),
    "bigint unsigned": 2**64 - 1,
    "float": 1.5,
    "double": -1e-300,
    "decimal(20, 3)": Decimal("-12345678901234567.890"),
    "char(5)": "a'\\",
    "varchar(300)": "é😀\0\n" * 70,
    "text": "",
    "blob": bytes(range(256)),
    "enum('a', 'b')": "b",
    "date": dt.date(2024, 2, 29),
    "datetime(6)": dt.datetime(1999, 12, 31, 23, 59, 59, 7),
    "timestamp": dt.datetime(2024, 1, 1),
    "time(3)": dt.timedelta(hours=13, milliseconds=500),
    "json": '{"a": [1, null]}',
}


class Prepared:
    """A connection of mysql-connector-python whose statements are all prepared."""

    def __init__(self, connection) -> None:
        self.cursor = lambda: connection.cursor(prepared=True)
        self.commit, self.rollback, self.close = connection.commit, connection.rollback, connection.close


@pytest.fixture(params=["pymysql", "mysqlclient", "connector", "prepared", "compressed"])
def driver(request, served_module):
    """A connection with the driver's defaults, and the class of its errors about constraints."""
    if request.param in ("pymysql", "mysqlclient"):
        module = pymysql if request.param == "pymysql" else pytest.importorskip("MySQLdb", reason="run `make clients`")
        connection = module.connect(**served_module.address(), charset="utf8mb4", binary_prefix=True)
    else:
        module = mysql.connector
        connection = module.connect(**served_module.address(), compress=request.param == "compressed")
    ask(connection, "drop table if exists t")
    with contextlib.closing(Prepared(connection) if "prepared" in request.param else connection) as opened:
        yield opened, module.IntegrityError


def test_values_of_every_type_come_back(driver):
    connection, _ = driver
    ask(connection, f"create table t ({', '.join(f'c{n} {ty} null' for n, ty in enumerate(COLUMNS))})")
    rows = [tuple(COLUMNS.values()), (None,) * len(COLUMNS)]
    for row in rows:
        ask(connection, f"insert into t values ({', '.join(['%s'] * len(row))})", row)
    if isinstance(connection, Prepared):
        # It leaves JSON undecoded, from MySQL too.
        rows[0] = (*rows[0][:-1], rows[0][-1].encode())
    assert ask(connection, "select * from t order by c0 desc") == rows


def test_transactions_ids_counts_and_errors(driver, served_module):
    connection, integrity_error = driver
    ask(connection, "create table t (id int primary key auto_increment, name varchar(9) unique)")
    cursor = connection.cursor()
    cursor.execute("insert into t (name) values (%s), (%s)", ("a", "b"))
    assert (cursor.lastrowid, cursor.rowcount) == (1, 2)
    with pytest.raises(integrity_error, match=r"1062.*Duplicate entry '1' for key 't.PRIMARY'"):
        cursor.execute("insert into t values (%s, 'c')", (1,))
    with pytest.raises(integrity_error, match=r"1062.*for key 't.name'"):
        cursor.execute("insert into t (name) values (%s)", ("A",))
    connection.commit()
    cursor.execute("delete from t where name = %s", ("a",))
    assert cursor.rowcount == 1
    connection.rollback()
    assert served_module.db.sql("select name from t order by id").to_list() == [("a",), ("b",)]


def test_an_update_counts_found_rows_only_on_request(served):
    served.db.sql("create table t as select generate_series(1, 3) as a")
    for flags, count in ((0, 2), (CLIENT.FOUND_ROWS, 3)):
        with served.connect(client_flag=flags, autocommit=False) as connection:
            assert connection.cursor().execute("update t set a = 1") == count


def test_a_large_result_streams_and_a_script_gives_each_result(served):
    served.db.sql("create table t as select generate_series(1, 5000) as a")
    with served.connect(client_flag=CLIENT.MULTI_STATEMENTS, cursorclass=pymysql.cursors.SSCursor) as connection:
        cursor = connection.cursor()
        cursor.execute("begin; select a from t; select ';'; commit;")
        assert cursor.nextset()
        assert sum(a for (a,) in cursor) == 5000 * 5001 // 2
        assert cursor.nextset()
        assert cursor.fetchall() == [(";",)]
        assert cursor.nextset()
        assert not cursor.nextset()


def test_a_reset_forgets_the_session_but_not_the_database(served):
    served.db.sql("create table t (a int primary key)")
    with mysql.connector.connect(**served.address()) as connection:
        for statement in ("insert into t values (1)", "set @a = get_lock('a', 0), sql_mode = ''"):
            ask(connection, statement)
        connection.reset_session()
        assert ask(connection, "select count(*), @a, is_free_lock('a'), @@sql_mode = '' from t") == [(0, None, 1, 0)]


def test_compressed_messages_may_span_frames(served_module):
    with mysql.connector.connect(**served_module.address(), compress=True, use_pure=True) as connection:
        text = "ab" * 40_000
        assert ask(connection, "select %s as s", (text,)) == [(text,)]
        # It is longer than a frame.
        assert ask(connection, "select repeat('x', 17000000)") == [("x" * 17_000_000,)]
        connection.reset_session()
        assert ask(Prepared(connection), "select %s + 1", (1,)) == [(2,)]


@pytest.mark.parametrize(
    ("query", "origins"),
    [
        ("select x.k as j, b, x.k + 1 from l x join r using (k)", ["aurora x l k", "aurora r r b", "   "]),
        ("select * from l, r", ["aurora l l k", "aurora l l a", "aurora r r k", "aurora r r b"]),
        ("select * from (select k as j, k + 1 as m from l) d", ["aurora d l j", " d  m"]),
        ("with c as (select k j from l) select j z from c cc", ["aurora cc l j"]),
        ("select kk as z from v as w", ["aurora w v kk"]),
        ("select k, count(*) from l group by k", ["aurora l l k", "   "]),
        ("select k from l union select k from r", ["   "]),
    ],
)
def test_a_column_tells_its_database_its_table_and_its_own_name(served, query, origins):
    with served.connect() as connection, connection.cursor() as cursor:
        cursor.execute("create table l (k int primary key, a text)")
        cursor.execute("create table r (k int, b text)")
        cursor.execute("create view v as select k as kk from l")
        cursor.execute(query)
        fields = cursor._result.fields  # The description has only the names
        assert [f"{of.db.decode()} {of.table_name} {of.org_table} {of.org_name}" for of in fields] == origins


def test_statements_that_differ_in_their_literals_keep_their_own_names_and_values(served):
    with served.connect() as connection:
        ask(connection, "create table t (id int primary key, a varchar(9))")
        for key, text in enumerate(["it''s", "a\\nb", "7"]):
            ask(connection, f"insert into t values ({key}, '{text}')")
        for key, text in enumerate(["it's", "a\nb", "7"]):
            cursor = connection.cursor()
            cursor.execute(f"select a, id = {key}, 1 from t where id = '{key}'")
            assert ([column[0] for column in cursor.description], cursor.fetchall()) == (
                ["a", f"id = {key}", "1"],
                ((text, 1, 1),),
            )


def test_short_statements_with_literals_share_their_plans(served):
    served.db.sql("CREATE EXTENSION pg_stat_statements")
    with served.connect() as connection, connection.cursor() as cursor:
        ask(
            connection,
            "create table t (id int primary key, name varchar(9), price decimal(6, 2), x double, key (name))",
        )
        for n in range(30):
            cursor.execute("insert into t values (%s, %s, %s, %s)", (n, f"n{n}", Decimal(f"-{n}.50"), n / 4))
            cursor.execute("update t set price = price + %s where name = %s", (Decimal(f"{n}.75"), f"N{n}"))
            cursor.execute("select price, x, 7 from t where id between %s and %s order by 2 desc", (n, n + 1))
            assert cursor.fetchall() == ((Decimal("0.25"), n / 4, 7),)
            cursor.execute("select count(*) from t where name in (%s, %s) and x >= %s", ("n0", f"n{n}", n / 4))
            assert cursor.fetchall() == ((1,),)
    # A plan is replaced as its table grows.
    assert max(plans for (plans,) in served.db.sql("SELECT plans FROM pg_stat_statements")) <= 5


def test_literals_keep_their_meaning_where_a_parameter_would_have_another(served):
    with served.connect() as connection:
        ask(
            connection,
            "create table t (id int primary key, price decimal(12, 2), day date, words text, fulltext (words))",
        )
        ask(connection, "insert into t values (0, 0, '2024-01-01', 'dog'), (1, 0, '2024-01-02', 'dog dog dog')")
        ask(connection, "insert into t (id, words) values (2, 'cat'), (3, 'cow'), (4, 'hen')")
        cursor = connection.cursor()
        cursor.execute("select id from t where match (words) against ('dog') > 0 limit 1")
        assert cursor.fetchall() == ((1,),)

        cursor.execute("update t set price = (id + 0.5) / 3 * 10000 where id = 0")
        cursor.execute("select price from t where day < '2024-01-02'")
        assert cursor.fetchall() == ((Decimal("1666.67"),),)

        assert cursor.execute("delete from t where id = 1 and day < '2024-01-02'") == 0
        with pytest.raises(pymysql.MySQLError, match="1525"):
            cursor.execute("delete from t where id = 1 and day < '2024-13-45'")


@needs_mysql
@pytest.mark.parametrize("compression", ["uncompressed", "zlib"])
def test_the_shell_runs_a_script(served, compression):
    script = """
        create database shop;
        use shop
        create table t (id int primary key auto_increment, name text); -- a comment
        insert into t (name) values ('é;'), (null);
        select * from t;
        select * from nope;
        drop table if exists nope;
        status
    """
    options = ("--force", "--table", "--show-warnings", f"--compression-algorithms={compression}")
    done = served.run("mysql", *options, input=script.replace("\n        ", "\n"))
    assert re.findall(r"ERROR \d+ \(\w+\)", done.stderr) == ["ERROR 1146 (42S02)"]
    for expected in ("1 | é;", "2 | NULL", "Note (Code 1051)", "Current database:\tshop", "admin@localhost"):
        assert expected in done.stdout


@pytest.mark.skipif(not shutil.which("sysbench"), reason="run `make clients`")
def test_sysbench(served):
    def sysbench(*arguments):
        address = [f"--mysql-host={HOST}", f"--mysql-port={served.port}", "--mysql-user=admin", "--mysql-db=aurora"]
        command = ["sysbench", *address, "--table-size=300", "--time=0", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == 0, done.stdout
        return done.stdout

    events = size(quick=12, full=500)
    sysbench("oltp_read_write", "prepare")
    for test in ("oltp_point_select", "oltp_read_write", "oltp_write_only"):
        for mode in ("auto", "disable"):
            # A deadlock is the only error after which a MySQL application tries again.
            options = ["--threads=4", f"--events={events}", f"--db-ps-mode={mode}", "--mysql-ignore-errors=1213"]
            assert re.search(rf"transactions: +{events} ", sysbench(test, *options, "run"))
    assert served.db.sql("select count(*), count(distinct id) from sbtest1").to_list() == [(300, 300)]
    sysbench("oltp_read_write", "cleanup")


@needs_mysql
@pytest.mark.skipif(not shutil.which("sysbench"), reason="run `make clients`")
def test_a_dump_with_its_position_succeeds_under_sysbench(served):
    served.db.enable_change_log()
    address = [f"--mysql-host={HOST}", f"--mysql-port={served.port}", "--mysql-user=admin", "--mysql-db=aurora"]
    command = ["sysbench", "oltp_write_only", *address, "--tables=4", "--table-size=100", "--time=0"]
    subprocess.run([*command, "prepare"], capture_output=True, timeout=PATIENCE_S, check=True)
    with subprocess.Popen([*command, "--threads=8", "--events=1000000000", "run"], stdout=subprocess.DEVNULL) as load:
        try:
            for _ in range(size(quick=2, full=20)):
                start = served.db.change_log().position
                assert eventually(lambda start=start: served.db.change_log().position > start + 8)
                done = served.run("mysqldump", "--single-transaction", "--source-data=2", "aurora")
                assert done.returncode == 0, done.stderr
        finally:
            load.kill()


def test_a_year_column_is_sent_with_four_digits(served):
    with served.connect(conv={}) as connection:
        ask(connection, "create table years (y year)")
        ask(connection, "insert into years values (0)")
        assert ask(connection, "select y, y + 0, cast(0 as year) from years") == [("0000", "0", "0")]
