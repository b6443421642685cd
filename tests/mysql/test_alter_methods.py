"""ALGORITHM and LOCK of ALTER TABLE are accepted or refused as by MySQL."""

import contextlib
import itertools

from tests.mysql import servers
from tests.mysql.servers import ask, refusal

TABLE = """CREATE TABLE t (id int PRIMARY KEY, n int, m int NOT NULL, s varchar(9), e enum('a', 'b'), d decimal(5, 2),
    c char(3) CHARSET utf8mb3, w text, p int, KEY (n), KEY (p), CONSTRAINT ck CHECK (m < 9) NOT ENFORCED,
    CONSTRAINT fk FOREIGN KEY (p) REFERENCES parent (id))"""
PLAIN = "CREATE TABLE t (id int PRIMARY KEY, n int)"
FULLTEXT = "CREATE TABLE t (id int PRIMARY KEY, n int, w text, FULLTEXT f (w))"
GENERATED = "CREATE TABLE t (id int PRIMARY KEY, n int, v int AS (id + 1), s int AS (id + 2) STORED)"
NO_KEY = "CREATE TABLE t (id int NOT NULL, n int)"
PARTITIONED = """CREATE TABLE t (id int PRIMARY KEY, n int)
    PARTITION BY RANGE (id) (PARTITION a VALUES LESS THAN (5), PARTITION b VALUES LESS THAN (9))"""
CHANGES = {
    TABLE: [
        *("ADD x int", "ADD x int NOT NULL DEFAULT 3 AFTER id", "ADD x int DEFAULT (1 + 1)", "ADD x int UNIQUE"),
        *("ADD x int AS (n + 1)", "ADD x int AS (n + 1) STORED", "ADD x int, ADD KEY (m)", "ADD x int, DROP d"),
        *("DROP d", "DROP n", "RENAME COLUMN d TO x", "RENAME COLUMN p TO x", "CHANGE n x int", "MODIFY n int"),
        *(
            "MODIFY n int FIRST",
            "MODIFY n int NOT NULL",
            "MODIFY d decimal(5, 2) COMMENT 'x'",
            "MODIFY s varchar(9) NOT NULL",
        ),
        *("MODIFY n bigint", "MODIFY n int unsigned", "MODIFY n int(5)", "MODIFY s int", "MODIFY s varchar(63)"),
        *(
            "MODIFY s varchar(64)",
            "MODIFY s varchar(8)",
            "MODIFY s varchar(9) COLLATE utf8mb4_bin",
            "MODIFY w longtext",
        ),
        *("MODIFY c char(3) CHARSET utf8mb4", "MODIFY c char(4) CHARSET utf8mb3", "MODIFY d decimal(6, 2)"),
        *("MODIFY e enum('a', 'b', 'c')", "MODIFY e enum('c', 'a', 'b')", "MODIFY id int AUTO_INCREMENT"),
        *("ALTER n SET DEFAULT 1", "ALTER n DROP DEFAULT", "ALTER n SET INVISIBLE", "ALTER INDEX n INVISIBLE"),
        *("ADD KEY (m)", "ADD UNIQUE (m)", "ADD KEY ((m + 1))", "ADD FULLTEXT (w)", "DROP KEY n", "RENAME KEY n TO x"),
        *("DROP PRIMARY KEY", "DROP PRIMARY KEY, ADD PRIMARY KEY (m)", "ADD FOREIGN KEY (n) REFERENCES parent (id)"),
        *("DROP FOREIGN KEY fk", "ADD CHECK (n > 0)", "ADD CHECK (n > 0) NOT ENFORCED", "ALTER CHECK ck ENFORCED"),
        *("DROP CHECK ck", "RENAME TO u", "COMMENT 'x'", "AUTO_INCREMENT = 9", "ENGINE = InnoDB", "FORCE"),
        *("ROW_FORMAT = COMPACT", "CHARSET latin1", "CONVERT TO CHARSET latin1", "ORDER BY n"),
    ],
    PLAIN: ["MODIFY id int NOT NULL", "CONVERT TO CHARSET latin1", "PARTITION BY HASH (id) PARTITIONS 2"],
    FULLTEXT: ["ADD x int", "DROP n", "ADD KEY (n)", "DROP KEY f", "MODIFY n int NOT NULL", "ALTER n SET DEFAULT 1"],
    GENERATED: ["DROP v", "DROP s", "ADD KEY (v)", "MODIFY s int AS (id + 3) STORED", "MODIFY v int AS (id + 3)"],
    NO_KEY: ["ADD PRIMARY KEY (id)", "ADD x int AUTO_INCREMENT PRIMARY KEY", "MODIFY id int NULL", "ADD UNIQUE (id)"],
    PARTITIONED: [
        *("ADD x int", "ADD KEY (n)", "ADD PARTITION (PARTITION c VALUES LESS THAN (20))", "DROP PARTITION a"),
        *("REORGANIZE PARTITION a, b INTO (PARTITION c VALUES LESS THAN (9))", "REMOVE PARTITIONING"),
    ],
}
CLAUSES = ["ALGORITHM = INSTANT", "ALGORITHM = INPLACE", "LOCK = NONE"]
COMBINED = [
    *("ALGORITHM = COPY, LOCK = NONE", "ALGORITHM = COPY, LOCK = SHARED", "ALGORITHM = INSTANT, LOCK = NONE"),
    *(
        "ALGORITHM = INSTANT, LOCK = DEFAULT",
        "ALGORITHM = DEFAULT, LOCK = EXCLUSIVE",
        "ALGORITHM = FAST",
        "LOCK = SOME",
    ),
]


def outcomes(connection) -> dict:
    ask(connection, "CREATE DATABASE methods")
    ask(connection, "USE methods")
    ask(connection, "CREATE TABLE parent (id int PRIMARY KEY)")
    found = {}
    for table, changes in CHANGES.items():
        cases = itertools.chain(itertools.product(CLAUSES, changes), itertools.product(COMBINED, changes[:1]))
        for clause, change in cases:
            ask(connection, table.replace("TABLE", "TABLE IF NOT EXISTS", 1))
            comma = "" if change.startswith(("PARTITION BY", "REMOVE")) else ","
            error = found[table[:50], change, clause] = refusal(connection, f"ALTER TABLE t {clause}{comma} {change}")
            if error is None:
                ask(connection, "DROP TABLE IF EXISTS t, u")
        ask(connection, "DROP TABLE IF EXISTS t")
    return found


@servers.needs_mysql
def test_each_change_allows_the_methods_that_innodb_has(served):
    with servers.running_mysql() as real, contextlib.closing(real.connect()) as connection:
        expected = outcomes(connection)
    with served.connect() as connection:
        found = outcomes(connection)
    assert {case: (error, expected[case]) for case, error in found.items() if error != expected[case]} == {}


def test_a_large_table_is_not_blocked_against_the_clauses(served):
    with served.connect() as connection:
        ask(connection, "CREATE TABLE t (id int PRIMARY KEY, n int, b longblob)")
        ask(connection, "INSERT INTO t VALUES (1, 1, repeat('x', 20 << 20))")
        assert refusal(connection, "ALTER TABLE t ADD x int FIRST, ALGORITHM = INSTANT") == 1846
        assert refusal(connection, "ALTER TABLE t MODIFY n int NOT NULL, LOCK = NONE") == 1846
        ask(connection, "ALTER TABLE t ADD x int, ALGORITHM = INSTANT")
        ask(connection, "ALTER TABLE t ADD KEY (n), LOCK = NONE")


def test_a_key_without_a_lock_is_built_beside_a_writer_and_leaves_nothing_after_a_timeout(served):
    with served.connect() as connection, served.connect(autocommit=False) as writer:
        ask(connection, "CREATE TABLE t (id int PRIMARY KEY, n int)")
        ask(connection, "INSERT INTO t VALUES (1, 1), (2, 1)")
        ask(connection, "SET lock_wait_timeout = 1")
        ask(writer, "INSERT INTO t VALUES (3, 3)")
        # Only a build that has not waited for the writer can find the duplicate.
        assert refusal(connection, "ALTER TABLE t ADD UNIQUE (n), LOCK = NONE") == 1062
        assert refusal(connection, "ALTER TABLE t ADD KEY (n), LOCK = NONE") == 1205
        assert [row[2] for row in ask(connection, "SHOW INDEX FROM t")] == ["PRIMARY"]
