"""The real ``mysqldump`` moves a database to MySQL and from it."""

import datetime as dt
import uuid
from decimal import Decimal
from pathlib import Path

import pymysql
import pytest

import aurora_engine as au
from tests.mysql.servers import SEED, ask, needs_mysql, running_mysql, serving

pytestmark = needs_mysql

SHOP = Path(__file__).with_name("shop.sql").read_bytes()
TABLES = ["basket", "customer", "kinds", "part"]
# They take the next number, and meet each kind of constraint.
CHANGES = [
    "INSERT INTO customer (name, seen) VALUES ('Di', NULL)",
    "INSERT INTO customer (name) VALUES ('ANN')",
    "INSERT INTO part (code) VALUES ('A')",
    "INSERT INTO basket (customer, part) VALUES (3, 'a')",
    "INSERT INTO basket (customer, part) VALUES (2, 'z')",
    "INSERT INTO basket VALUES (2, 'b', -1)",
    "UPDATE part SET code = 'c' WHERE code = 'b'",
    "DELETE FROM customer WHERE id = 2",
    "SELECT id, name, mentor FROM customer ORDER BY id",
    "SELECT * FROM basket ORDER BY part",
]


@pytest.fixture(scope="module")
def mysql():
    with running_mysql(gtid_mode="OFF") as server:
        yield server


def run(server, program, *arguments, script=None) -> bytes:
    done = server.run(program, "--default-character-set=utf8mb4", *arguments, input=script, text=False)
    assert (done.returncode, done.stderr) == (0, b"")
    return done.stdout


def create(server, name, script=b"") -> None:
    run(server, "mysql", script=f"CREATE DATABASE {name}; USE {name};\n".encode() + script)


def contents(server, database) -> list:
    """The definitions and the rows. MySQL names a column's character set once it has been restored."""
    with server.connect(database) as connection:
        tables = [ask(connection, f"SHOW CREATE TABLE {table}")[0][1] for table in TABLES]
        rows = [sorted(ask(connection, f"TABLE {name}"), key=repr) for name in [*TABLES, "totals", "best"]]
    return [text.replace(" CHARACTER SET utf8mb4", "") for text in tables] + rows


def outcomes(server, database) -> list:
    def outcome(statement):
        try:
            return ask(connection, statement)
        except pymysql.MySQLError as error:
            return error.args[0]

    with server.connect(database) as connection:
        return [outcome(statement) for statement in CHANGES]


@pytest.mark.parametrize("direction", ["to_mysql", "from_mysql"])
def test_a_database_arrives_with_its_rows_and_constraints(served_module, mysql, direction):
    source, target = (served_module, mysql) if direction == "to_mysql" else (mysql, served_module)
    create(source, direction, SHOP)
    dump = run(source, "mysqldump", "--single-transaction", "--routines", "--events", "--databases", direction)
    # The second restore drops tables that others refer to.
    for _ in range(2):
        run(target, "mysql", script=dump.replace(b"DEFINER=`admin`@`%`", b"DEFINER=CURRENT_USER"))
    assert contents(target, direction) == contents(source, direction)
    results = outcomes(target, direction)
    assert (results, results[1:6]) == (outcomes(source, direction), [1062, 1062, 1452, 1452, 3819])


@pytest.mark.parametrize("name", ["programs_to_mysql", "programs_from_mysql"])
def test_programs_views_and_partitions_arrive(served_module, mysql, name):
    source, target = (served_module, mysql) if "to" in name else (mysql, served_module)
    create(source, name, Path(__file__).with_name("programs.sql").read_bytes())
    dump = run(source, "mysqldump", "--routines", "--triggers", "--databases", name)
    for _ in range(2):
        run(target, "mysql", script=dump.replace(b"DEFINER=`admin`@`%`", b"DEFINER=CURRENT_USER"))
    script = b"CALL arrive(2, @n); CALL arrive(9, @n); SELECT @n; TABLE folders; SHOW CREATE TABLE visit"
    # MySQL puts other spaces around COLUMNS.
    arrived, original = (run(server, "mysql", name, script=script).replace(b" ", b"") for server in (target, source))
    assert arrived == original


def test_a_dump_of_all_databases_has_every_table(served):
    create(served, "shop", SHOP)
    dump = run(served, "mysqldump", "--all-databases", "--single-transaction", "--routines", "--events")
    with au.open(memory=True) as db, serving(db) as target:
        run(target, "mysql", script=dump)
        assert contents(target, "shop") == contents(served, "shop")


def test_the_definitions_and_the_rows_can_come_apart(served_module):
    create(served_module, "whole", SHOP)
    definitions = run(served_module, "mysqldump", "--no-data", "whole")
    rows = run(served_module, "mysqldump", "--no-create-info", "--hex-blob", "--complete-insert", "whole", *TABLES)
    create(served_module, "apart", definitions + rows)
    assert contents(served_module, "apart") == contents(served_module, "whole")


def test_tables_of_other_interfaces_arrive_in_mysql(served, mysql):
    served.db.sql("CREATE TYPE mood AS ENUM ('sad', 'happy')")
    served.db.sql("CREATE TABLE tag (name text PRIMARY KEY, kept bool NOT NULL DEFAULT true, mood mood)")
    served.db.sql(
        "CREATE TABLE item (id serial PRIMARY KEY, tag text REFERENCES tag, code uuid UNIQUE, sizes text, "
        "price numeric(6, 2) CHECK (price > 0), note text, at timestamptz DEFAULT now())"
    )
    served.db.sql("CREATE INDEX ON item (note)")
    served.db.sql("CREATE UNIQUE INDEX ON item (price) WHERE note IS NULL")
    served.db.sql("INSERT INTO tag VALUES ('a', false, 'sad'), ('A', true, NULL)")
    code = uuid.uuid4()
    served.db.sql("INSERT INTO item VALUES (1, 'A', $1, '{1,2}', 1.5, 'n', '1960-01-01 02:00+02')", [code])
    create(mysql, "others", run(served, "mysqldump", "aurora"))
    with mysql.connect("others") as connection:
        assert ask(connection, "SELECT * FROM tag ORDER BY name") == [("A", 1, None), ("a", 0, "sad")]
        midnight = dt.datetime.fromisoformat("1960-01-01")
        assert ask(connection, "TABLE item") == [(1, "A", str(code), "{1,2}", Decimal("1.5"), "n", midnight)]
        ask(connection, "INSERT INTO item (price) VALUES (1.5)")
        for values, number in [("NULL, 1.5", 1062), ("NULL, 0", 3819), ("'b', 2", 1452)]:
            with pytest.raises(pymysql.MySQLError, match=str(number)):
                ask(connection, f"INSERT INTO item (tag, price) VALUES ({values})")


def test_character_sets_and_generated_columns_survive_a_round_trip(served_module, mysql):
    script = """
        CREATE TABLE t (
            l varchar(9) CHARSET latin1 COLLATE latin1_general_cs DEFAULT 'é', b blob, d json, i int INVISIBLE,
            v varchar(20) AS (CONCAT(l, '-', i)), s text AS (d->>'$.a') STORED,
            PRIMARY KEY (b(2)), UNIQUE (l) INVISIBLE, KEY ((i + 1))
        ) CHARSET utf8;
        INSERT INTO t (l, b, d, i) VALUES ('é€', x'ff0001', '{"a": "ł"}', 1), ('É€', 'b', NULL, 2);
        SET sql_generate_invisible_primary_key = ON;
        CREATE TABLE u (a varchar(9), e enum('x', 'y')) CHARSET binary;
        INSERT INTO u VALUES (x'fe', 'y');
    """.encode()
    found = []
    for server, name in ((served_module, "sets"), (mysql, "sets"), (served_module, "sets_again")):
        create(server, name, script)
        script = run(server, "mysqldump", "--set-gtid-purged=OFF", name)
        with server.connect(name) as connection:
            queries = (
                "SELECT *, i FROM t ORDER BY l",
                "SELECT *, my_row_id FROM u",
                "DESCRIBE t",
                "SHOW CREATE TABLE u",
            )
            found.append([ask(connection, query) for query in queries])
    assert found[0] == found[1] == found[2]


def test_programs_from_a_latin1_connection_keep_their_accents(served_module, mysql):
    script = """
        SET NAMES latin1;
        CREATE TABLE t (word text);
        CREATE FUNCTION greeting() RETURNS text DETERMINISTIC RETURN 'Grüß';
        CREATE TRIGGER sign BEFORE INSERT ON t FOR EACH ROW SET NEW.word = concat(NEW.word, ' René');
    """
    create(served_module, "accents", script.encode("latin1"))
    dump = run(served_module, "mysqldump", "--routines", "--databases", "accents")
    for target in (served_module, mysql):
        run(target, "mysql", script=dump.replace(b"DEFINER=`admin`@`%`", b"DEFINER=CURRENT_USER"))
        with target.connect("accents") as connection:
            ask(connection, "INSERT INTO t VALUES (greeting())")
            assert ask(connection, "TABLE t")[0] == ("Grüß René",)


def test_the_rows_of_postgresqls_partitions_never_arrive_twice(served, mysql):
    served.db.enable_change_log()
    served.db.sql("CREATE DATABASE parted")
    with served.db.sql_session(database="parted") as session:
        session.sql("CREATE TABLE whole (n int) PARTITION BY LIST (n)")
        session.sql("CREATE TABLE part PARTITION OF whole DEFAULT")
        session.sql("INSERT INTO whole VALUES (1), (2)")
    for choice in (["parted"], ["parted", "whole"], ["--all-databases"]):
        done = served.run("mysqldump", *choice)
        assert (done.returncode != 0, "dump it with pg_dump" in done.stderr) == (True, True)
        assert "INSERT INTO `whole`" not in done.stdout
    seed = run(served, "mysqldump", SEED, "--source-data=2", "--set-gtid-purged=OFF", "parted")
    create(mysql, "parted", seed)
    with mysql.connect("parted") as connection:
        assert ask(connection, "TABLE whole UNION ALL TABLE part") == [(1,), (2,)]
    create(served, "restored")
    assert b"ERROR 1235" in served.run("mysql", "restored", input=seed, text=False).stderr
