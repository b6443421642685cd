"""MySQL's schema together with the other interfaces, other databases and other users."""

import contextlib
from decimal import Decimal

import pymysql
import pytest

import aurora_engine as au
from tests.changes.workload import catch_up
from tests.mysql.servers import ask, serving
from tests.support import PATIENCE_S


@pytest.fixture
def admin(served):
    with served.connect() as connection:
        yield connection


def run(connection, *statements) -> None:
    for statement in statements:
        ask(connection, statement)


def number_of(connection, statement) -> int | None:
    """The number of a statement's error."""
    try:
        ask(connection, statement)
    except pymysql.MySQLError as error:
        return error.args[0]
    return None


def definition(connection, table) -> list[str]:
    return [line.strip(" ,") for line in ask(connection, f"SHOW CREATE TABLE {table}")[0][1].splitlines()[1:-1]]


@pytest.mark.parametrize(
    ("declared", "good", "bad"),
    [
        ("tinyint unsigned", 255, 256),
        ("mediumint", -(2**23), -(2**23) - 1),
        ("int unsigned", 2**32 - 1, -1),
        ("bigint unsigned", Decimal(2**64 - 1), Decimal(2**64)),
        ("double unsigned", 0.0, -0.5),
        ("bit(2)", 3, 4),
        ("year", 0, 1900),
        ("varchar(2)", "éé", "abc"),
        ("tinytext", "a" * 255, "é" * 128),
        ("binary(2)", b"ab", b"a"),
        ("enum('a', 'b')", "b", "B"),
        ("char(1) CHARACTER SET ascii", "a", "é"),
        ("char(1) CHARACTER SET latin1", "€", "ł"),
        ("char(1) CHARACTER SET utf8mb3", "ł", "🙂"),
        ("varchar(9) UNIQUE", "Ann", "ÄNN"),
    ],
)
def test_the_python_api_is_held_to_a_mysql_type(declared, good, bad):
    with au.open(memory=True) as db:
        db.sql(f"CREATE TABLE t (id int PRIMARY KEY, v {declared})", dialect="mysql")
        table = db.table("t")
        with db.transaction() as tx:
            tx.insert(table, {"id": 1, "v": good})
        with pytest.raises((au.exceptions.CheckViolation, au.exceptions.DuplicateKey)), db.transaction() as tx:
            tx.insert(table, {"id": 2, "v": bad})
        assert db.sql("SELECT v FROM t").to_dicts() == [{"v": good}]


def test_a_foreign_key_to_a_missing_table_binds_every_interface(served, admin):
    run(admin, "SET foreign_key_checks = 0", "CREATE TABLE c (p int, FOREIGN KEY (p) REFERENCES p (id))")
    with pytest.raises(au.exceptions.ForeignKeyViolation):
        served.db.sql("INSERT INTO c VALUES (1)")
    assert served.db.tables() == ["c"]
    run(admin, "CREATE TABLE p (id int PRIMARY KEY)", "INSERT INTO p VALUES (1)")
    served.db.sql("INSERT INTO c VALUES (1)")


def test_rows_without_a_parent_reach_the_owner_and_a_region_replica(tmp_path):
    with (
        au.open(tmp_path / "us", region="us", shared=True, lease=PATIENCE_S) as owner,
        owner.create_region_replica(tmp_path / "eu", region="eu") as replica,
        au.open(tmp_path / "us", shared=True) as member,
        serving(member) as server,
        server.connect() as connection,
    ):
        run(
            connection,
            "SET foreign_key_checks = 0",
            "CREATE TABLE c (p bigint unsigned, FOREIGN KEY (p) REFERENCES p (id))",
            "INSERT INTO c VALUES (1)",
            "CREATE TABLE p (id bigint unsigned AUTO_INCREMENT PRIMARY KEY)",
            "INSERT INTO c VALUES (2)",
            "INSERT INTO p VALUES (1)",
            "TRUNCATE p",
        )
        catch_up(replica, owner)
        for query in ("SELECT p FROM c ORDER BY p", "SHOW CREATE TABLE c"):
            rows = [db.sql(query, dialect="mysql").to_dicts() for db in (owner, replica)]
            assert rows[0] == rows[1] != []


def test_postgresql_can_change_a_mysql_table(served, admin):
    run(admin, "CREATE TABLE t (a int unsigned CHECK (a < 9), b varchar(5) UNIQUE, c text DEFAULT ('x'), d year)")
    for action in ["RENAME a TO aa", "ALTER b TYPE varchar(7)", "ALTER c SET DEFAULT 'y'", "DROP d", "ADD e uuid"]:
        served.db.sql(f"ALTER TABLE t {action}")
    assert definition(admin, "t") == [
        "`aa` int unsigned DEFAULT NULL",
        "`b` varchar(7) DEFAULT NULL",
        "`c` text DEFAULT ('y')",
        "`e` char(36) CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_bin DEFAULT NULL",
        "UNIQUE KEY `b` (`b`)",
        "CONSTRAINT `t_chk_1` CHECK ((`aa` < 9))",
    ]
    served.db.sql("ALTER TABLE t DROP CONSTRAINT a_int")
    assert definition(admin, "t")[0] == "`aa` bigint DEFAULT NULL"


def test_mysql_keeps_what_it_cannot_declare_when_it_changes_a_table(served, admin):
    served.db.sql("CREATE TABLE t (name text PRIMARY KEY, n int CHECK (n > 0), sizes int[], at date DEFAULT now())")
    served.db.sql("CREATE UNIQUE INDEX large ON t (n) WHERE n > 9")
    served.db.sql("CREATE VIEW sized AS SELECT name, cardinality(sizes) AS count FROM t")
    served.db.sql("INSERT INTO t VALUES ('a', 10, '{1,2}'), ('A', 1, NULL)")
    indexes = "SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY 1"
    before = served.db.sql(indexes).to_dicts()
    run(admin, "ALTER TABLE t ADD first int FIRST", "ALTER TABLE t ADD last int", "INSERT INTO t (name) VALUES ('b')")
    assert served.db.sql(indexes).to_dicts() == before
    assert ask(admin, "SELECT count(at) FROM t") == [(3,)]
    assert ask(admin, "SELECT * FROM sized WHERE name = 'a'") == [("a", 2)]
    refused = ["UPDATE t SET n = 10", "UPDATE t SET n = 0", "ALTER TABLE t DROP sizes", "ALTER TABLE t MODIFY n text"]
    assert [number_of(admin, statement) for statement in [*refused, "DROP TABLE t"]] == [1062, 3819, 1235, 1235, 3730]


def test_a_view_keeps_its_dialect(served, admin):
    run(admin, "CREATE VIEW mine AS SELECT 1 / 2 AS half, 'a' = 'A' AS same")
    served.db.sql("CREATE VIEW theirs AS SELECT 1 / 2 AS half, 'a' = 'A' AS same")
    assert served.db.sql("TABLE mine").to_dicts() == [{"half": Decimal("0.5"), "same": 1}]
    assert ask(admin, "TABLE theirs") == [(0, 0)]


def test_names_reach_across_databases(served, admin):
    run(
        admin,
        "CREATE DATABASE other CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
        "CREATE TABLE other.p (id int PRIMARY KEY, name varchar(5))",
        "CREATE TABLE c (p int, FOREIGN KEY (p) REFERENCES other.p (id))",
        "CREATE VIEW other.v AS SELECT p FROM c",
        "INSERT INTO other.p VALUES (1, 'a')",
        "INSERT INTO c SELECT id FROM other.p WHERE other.p.name <> 'A'",
    )
    assert definition(admin, "c")[-1] == "CONSTRAINT `c_ibfk_1` FOREIGN KEY (`p`) REFERENCES `other`.`p` (`id`)"
    assert "COLLATE utf8mb4_bin" in ask(admin, "SHOW CREATE DATABASE other")[0][1]
    assert ask(admin, "SHOW FULL TABLES FROM other") == [("p", "BASE TABLE"), ("v", "VIEW")]
    assert ask(admin, "ANALYZE TABLE other.p") == [("other.p", "analyze", "status", "OK")]
    indexes = ask(admin, "SHOW INDEX FROM p FROM other WHERE Key_name = 'primary'")
    assert [row[:5] for row in indexes] == [("p", 0, "PRIMARY", 1, "id")]
    assert ask(admin, "SHOW TABLE STATUS FROM other LIKE 'p'")[0][4] == 1
    with served.connect(database=None) as connection:
        connection.select_db("other")
        assert ask(connection, "TABLE v") == [(1,)]
    assert number_of(admin, "DROP DATABASE other") == 3730
    run(admin, "RENAME TABLE c TO other.c", "USE other", "DROP DATABASE other")
    assert ask(admin, "SHOW DATABASES") == [("aurora",), ("information_schema",), ("mysql",), ("performance_schema",)]
    assert number_of(admin, "DROP DATABASE aurora") == 3552


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TABLE t (a int) ENGINE = BLACKHOLE",
        "CREATE TABLE t (a int, b int DEFAULT (a * 9))",
        "CREATE USER ann@'db.example.com'",
        "CREATE TABLE t (j json, UNIQUE ((CAST(j AS UNSIGNED ARRAY))))",
        "CREATE USER ann REQUIRE SSL",
        "GRANT SELECT (a) ON t TO admin",
    ],
)
def test_what_is_not_supported_is_refused(served_module, statement):
    with served_module.connect() as connection:
        assert number_of(connection, statement) == 1235


def test_no_beginning_of_a_statement_breaks_the_parser(served_module):
    statements = [
        "CREATE TABLE IF NOT EXISTS no.t ( a int ( 3 ) DEFAULT - 1 , KEY k ( a ( 1 ) , ( a + 1 ) ) , "
        "CHECK ( ( a ) ) , FOREIGN KEY ( a ) REFERENCES t ( a ) ON DELETE SET NULL ) "
        "DEFAULT CHARSET = utf8 AS ( SELECT 1 )",
        "ALTER TABLE no.t ADD ( a int ) , CHANGE a b int AFTER c , ALTER a SET DEFAULT ( ) , RENAME KEY a TO b",
        "GRANT ALL , CREATE VIEW ON no . * TO 'nobody' @ '%' WITH GRANT OPTION",
        "CREATE OR REPLACE DEFINER = CURRENT_USER ( ) VIEW no.v ( a ) AS SELECT 1",
        "SHOW FULL COLUMNS FROM t FROM no WHERE ( 1 )",
    ]
    with served_module.connect() as connection:
        for words in map(str.split, statements):
            for end in range(1, len(words) + 1):
                assert number_of(connection, " ".join(words[:end])) in {1049, 1064, 1146, 1235, 1410}, words[:end]


@pytest.fixture
def ann(served, admin):
    run(admin, "CREATE USER 'ann'@'%' IDENTIFIED BY 'secret'", "CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY)")
    with contextlib.closing(served.connect(user="ann")) as connection:
        yield connection


def test_a_grant_on_a_table(admin, ann):
    assert (ask(ann, "SHOW TABLES"), ask(ann, "SHOW DATABASES")) == (
        [],
        [("information_schema",), ("performance_schema",)],
    )
    assert [number_of(ann, statement) for statement in ("TABLE t", "DESCRIBE t", "CREATE TABLE u (a int)")] == [
        1142
    ] * 3
    run(admin, "GRANT SELECT, INSERT ON t TO ann")
    run(ann, "INSERT INTO t VALUES ()", "DESCRIBE t")
    assert ask(ann, "SHOW GRANTS") == [
        ("GRANT USAGE ON *.* TO `ann`@`%`",),
        ("GRANT SELECT, INSERT ON `aurora`.`t` TO `ann`@`%`",),
    ]
    denied = ["DELETE FROM t", "TRUNCATE t", "DROP TABLE t", "ALTER TABLE t ADD a int", "GRANT SELECT ON t TO ann"]
    assert [number_of(ann, statement) for statement in denied] == [1142] * 5
    run(admin, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM ann")
    assert number_of(ann, "TABLE t") == 1142


def test_a_grant_on_a_database_covers_later_tables(admin, ann):
    run(admin, "GRANT ALL ON shop.* TO ann", "GRANT SELECT, INDEX ON aurora.* TO ann")
    run(ann, "CREATE DATABASE shop", "CREATE INDEX again ON t (id)", "TABLE t")
    run(admin, "CREATE TABLE shop.later (id int AUTO_INCREMENT PRIMARY KEY)")
    run(ann, "INSERT INTO shop.later VALUES ()", "ALTER TABLE shop.later ADD a int", "TRUNCATE shop.later")
    assert [line for (line,) in ask(admin, "SHOW GRANTS FOR ann")][1:] == [
        "GRANT SELECT, INDEX ON `aurora`.* TO `ann`@`%`",
        "GRANT ALL PRIVILEGES ON `shop`.* TO `ann`@`%`",
    ]
    denied = {
        "INSERT INTO t VALUES ()": 1142,
        "ALTER TABLE t ADD a int": 1142,
        "RENAME TABLE t TO shop.t": 1142,
        "CREATE DATABASE more": 1044,
        "GRANT SELECT ON shop.* TO ann": 1044,
        "GRANT SELECT ON shop.later TO ann": 1142,
        "CREATE USER bob": 1227,
        "SHOW GRANTS FOR admin": 1142,
        "CREATE DEFINER = admin VIEW shop.v AS SELECT 1": 1227,
    }
    assert {statement: number_of(ann, statement) for statement in denied} == denied
    run(admin, "REVOKE SELECT ON aurora.* FROM ann")
    assert number_of(ann, "TABLE t") == 1142


def test_a_replaced_view_runs_with_the_privileges_of_its_new_definer(admin, ann):
    run(admin, "CREATE DATABASE shop", "GRANT ALL ON shop.* TO ann", "CREATE VIEW shop.v AS SELECT id FROM t")
    assert ask(ann, "TABLE shop.v") == []
    assert number_of(ann, "CREATE OR REPLACE VIEW shop.v AS SELECT id + 1 FROM t") == 1142
    run(ann, "CREATE OR REPLACE VIEW shop.v AS SELECT 1")
    assert ask(admin, "SELECT definer FROM information_schema.views") == [("ann@%",)]
    run(admin, "DROP USER ann")
    assert number_of(admin, "TABLE shop.v") == 1449


def test_users_and_roles(served, admin, ann):
    run(admin, "CREATE ROLE reader", "GRANT SELECT ON *.* TO reader", "GRANT reader TO ann", "GRANT CREATE ON * TO ann")
    run(ann, "SET ROLE reader", "TABLE t", "CREATE TABLE own (a int)", "SET PASSWORD = 'another'")
    failing = {"CREATE USER ann": 1396, "DROP USER nobody": 1396, "GRANT SELECT ON t TO nobody": 1410}
    assert {statement: number_of(admin, statement) for statement in failing} == failing
    with pytest.raises(pymysql.MySQLError) as raised:
        ask(admin, "CREATE USER bob IDENTIFIED 'hidden'")
    assert "hidden" not in str(raised.value)
    run(admin, "CREATE USER IF NOT EXISTS ann", "ALTER USER ann ACCOUNT LOCK", "GRANT ALL ON *.* TO reader")
    roles = "SELECT rolname, rolsuper, rolcanlogin FROM pg_roles WHERE rolname !~ '^(admin$|aurora_|pg_)' ORDER BY 1"
    assert [tuple(row.values()) for row in served.db.sql(roles).to_dicts()] == [
        ("ann", False, False),
        ("reader", True, False),
    ]
    run(admin, "RENAME USER ann TO anne", "DROP USER anne", "DROP ROLE reader", "TABLE own")
    assert served.db.sql(roles).to_dicts() == []


def test_a_result_says_which_columns_have_no_null(admin):
    def nullable(query):
        with admin.cursor() as cursor:
            cursor.execute(query)
            return [column[6] for column in cursor.description]

    run(admin, "CREATE TABLE t (a int NOT NULL, b int)")
    assert nullable("SELECT * FROM t") == [False, True]
    for query in [
        "SELECT u.a FROM t LEFT JOIN t u ON false",
        "SELECT * FROM (SELECT a FROM t UNION SELECT b FROM t) u",
        "WITH u AS (SELECT v.a FROM t LEFT JOIN t v ON false) SELECT u.a FROM u, u w",
    ]:
        assert nullable(query) == [True], query
