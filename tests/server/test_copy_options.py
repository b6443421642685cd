"""COPY's default marker, the rows that it skips, and its notices. The answers are those of PostgreSQL 18."""

import psycopg
import pytest
from psycopg import errors

REASON = "due to data type incompatibility"


@pytest.fixture(params=["bulk", "triggers", "partitions"])
def table(connection, request):
    """A connection with a table ``t``, whose rows take each of the ways into a table."""
    connection.execute("CREATE DOMAIN positive AS int DEFAULT 3 CHECK (VALUE > 0)")
    columns = "id serial, n int DEFAULT 7, p positive, s varchar(2) DEFAULT 'x', bare text"
    if request.param == "partitions":
        connection.execute(f"CREATE TABLE t ({columns}) PARTITION BY LIST (n); CREATE TABLE u PARTITION OF t DEFAULT")
    else:
        connection.execute(f"CREATE TABLE t ({columns})")
    if request.param == "triggers":
        connection.execute("CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'")
        connection.execute("CREATE TRIGGER pass BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION pass()")
    return connection


def copy_in(connection: psycopg.Connection, statement: str, *lines: str) -> list[str]:
    """Returns the notices, and then the command tag."""
    answers = []

    def note(notice):
        answers.append(notice.message_primary)

    connection.add_notice_handler(note)
    try:
        cursor = connection.cursor()
        with cursor.copy(statement) as copy:
            copy.write("".join(f"{line}\n" for line in lines))
    finally:
        connection.remove_notice_handler(note)
    return [*answers, f"COPY {cursor.rowcount}"]


def copy_out(connection: psycopg.Connection, statement: str) -> bytes:
    with connection.cursor().copy(statement) as copy:
        return b"".join(copy)


def rows(connection: psycopg.Connection) -> list[tuple]:
    return connection.execute("SELECT * FROM t ORDER BY id").fetchall()


def test_the_default_marker_counts_only_as_a_whole_bare_field(table):
    copy_in(table, r"COPY t FROM STDIN (DEFAULT '\D')", "\\D\t\\D\t\\D\t\\D\ta", "9\t1\t1\t\\\\D\t\\N")
    copy_in(table, "COPY t FROM STDIN (FORMAT csv, DEFAULT 'D')", 'D,2,D,"D",DD', "D,D,1,,")
    assert rows(table) == [(1, 7, 3, "x", "a"), (2, 2, 3, "D", "DD"), (3, 7, 1, None, None), (9, 1, 1, "\\D", None)]


def test_a_condition_sees_the_default(table):
    assert copy_in(table, "COPY t (n) FROM STDIN (DEFAULT 'D') WHERE n > 5", "1", "D") == ["COPY 1"]
    assert rows(table) == [(2, 7, 3, "x", None)]


def test_a_column_without_a_default_takes_no_marker(table):
    with pytest.raises(errors.BadCopyFileFormat, match=r'Column "bare" has no default value(.|\n)*line 2'):
        copy_in(table, "COPY t (n, bare) FROM STDIN (DEFAULT 'D')", "D\ta", "1\tD")
    assert rows(table) == []


def test_the_marker_of_a_serial_column_needs_its_sequence(table):
    table.execute("BEGIN; CREATE ROLE loader; GRANT INSERT ON t TO loader; SET ROLE loader")
    assert copy_in(table, "COPY t (id) FROM STDIN (DEFAULT 'D')", "5") == ["COPY 1"]
    with pytest.raises(errors.InsufficientPrivilege):
        copy_in(table, "COPY t (id) FROM STDIN (DEFAULT 'D')", "D")


@pytest.mark.parametrize(
    ("options", "values"),
    [
        ("(FORMAT csv, FORCE_NULL *)", (None, None)),
        ("(FORMAT csv, FORCE_NOT_NULL *)", ("", "")),
        ("CSV FORCE NOT NULL * FORCE NULL *", ("", None)),
    ],
)
def test_a_star_forces_all_columns(table, options, values):
    copy_in(table, f"COPY t (s, bare) FROM STDIN {options}", ',""')
    assert rows(table) == [(1, 7, 3, *values)]


def test_rows_with_values_that_their_types_reject_are_skipped(table):
    lines = ["a\t1\t1", "abc\t1\tx", "a\t-1\t1", "a\t1\t99999999999", f"{'y' * 101}\t1", "b\t2\t2"]
    faults = [(2, "s", "abc"), (3, "p", "-1"), (4, "n", "99999999999"), (5, "s", "y" * 100 + "...")]
    assert copy_in(table, "COPY t (s, p, n) FROM STDIN (ON_ERROR ignore, LOG_VERBOSITY verbose)", *lines) == [
        *(f'skipping row {REASON} at line {line} for column "{name}": "{text}"' for line, name, text in faults),
        f"4 rows were skipped {REASON}",
        "COPY 2",
    ]
    assert rows(table) == [(1, 1, 1, "a", None), (6, 2, 2, "b", None)]


@pytest.mark.parametrize(
    ("options", "is_reported"), [("", True), (", LOG_VERBOSITY silent", False), (", REJECT_LIMIT '1'", True)]
)
def test_the_number_of_skipped_rows_is_reported_unless_silenced(table, options, is_reported):
    notices = [f"1 row was skipped {REASON}"] if is_reported else []
    assert copy_in(table, f"COPY t (n) FROM STDIN (ON_ERROR 'IGNORE'{options})", "x", "1") == [*notices, "COPY 1"]


def test_more_skipped_rows_than_the_limit_fail_the_copy(table):
    with pytest.raises(errors.InvalidTextRepresentation, match=r"more than REJECT_LIMIT \(1\) rows") as caught:
        copy_in(table, "COPY t (n) FROM STDIN (ON_ERROR ignore, REJECT_LIMIT 1)", "x", "1", "y", "2")
    assert caught.value.diag.context == 'COPY t, line 3, column n: "y"'
    assert rows(table) == []


@pytest.mark.parametrize(
    ("line", "sqlstate"),
    [("1\t\\N", "23502"), ("1\t0", "23514"), ("1", "22P04"), ("x\t1\t1", "22P04"), ("1\t\\xff", "22021")],
)
def test_other_faults_are_not_skipped(table, line, sqlstate):
    table.execute("ALTER TABLE t ADD CHECK (n <> 0), ALTER n SET NOT NULL")
    with pytest.raises(psycopg.Error) as caught:
        copy_in(table, "COPY t (id, n) FROM STDIN (ON_ERROR ignore)", line)
    assert caught.value.sqlstate == sqlstate


def test_a_null_for_a_domain_and_an_unknown_name_are_skipped(connection):
    connection.execute("CREATE DOMAIN given AS int NOT NULL; CREATE TABLE t (id given, r regclass)")
    statement = "COPY t FROM STDIN (ON_ERROR ignore, LOG_VERBOSITY verbose) WHERE id > 0"
    assert copy_in(connection, statement, "\\N\tt", "1\tnone", "2\tt", "0\tt") == [
        f'skipping row {REASON} at line 1 for column "id": null input',
        f'skipping row {REASON} at line 2 for column "r": "none"',
        f"2 rows were skipped {REASON}",
        "COPY 1",
    ]


def test_a_bulk_load_skips_rows_and_takes_defaults(connection):
    connection.execute("BEGIN; CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int)")
    lines = [f"D\t{'x' if n % 100 == 0 else n}" for n in range(20_000)]
    answers = copy_in(connection, "COPY t FROM STDIN (DEFAULT 'D', ON_ERROR ignore, LOG_VERBOSITY verbose)", *lines)
    assert (len(answers), answers[-1]) == (202, "COPY 19800")
    assert connection.execute("SELECT count(DISTINCT id), count(DISTINCT n) FROM t").fetchone() == (19_800, 19_800)


def test_wrong_options_are_refused(connection):
    connection.execute("CREATE TABLE t (n int); CREATE MATERIALIZED VIEW m AS TABLE t WITH NO DATA")
    expected = {
        "t TO STDOUT (DEFAULT 'x')": "0A000",
        "t FROM STDIN (FORMAT binary, DEFAULT 'x')": "42601",
        r"t FROM STDIN (DEFAULT E'\n')": "22023",
        r"t FROM STDIN (DEFAULT E'a\tb')": "0A000",
        "t FROM STDIN (FORMAT csv, DEFAULT 'a\"')": "0A000",
        r"t FROM STDIN (DEFAULT '\N')": "0A000",
        "t FROM STDIN (DEFAULT)": "42601",
        "t FROM STDIN (ON_ERROR skip)": "22023",
        "t FROM STDIN (ON_ERROR)": "42601",
        "t TO STDOUT (ON_ERROR stop)": "22023",
        "t FROM STDIN (FORMAT binary, ON_ERROR ignore)": "42601",
        "t FROM STDIN (REJECT_LIMIT 1)": "22023",
        "t FROM STDIN (ON_ERROR ignore, REJECT_LIMIT 0)": "22023",
        "t FROM STDIN (ON_ERROR ignore, REJECT_LIMIT 1.5)": "22P02",
        "t FROM STDIN (LOG_VERBOSITY loud)": "22023",
        "t TO STDOUT (FORMAT csv, FORCE_NULL *)": "22023",
        "t FROM STDIN (FORCE_NOT_NULL *)": "0A000",
        "m TO STDOUT": "0A000",
        "m FROM STDIN": "42809",
        "(MERGE INTO t USING t s ON true WHEN MATCHED THEN DELETE) TO STDOUT": "0A000",
    }
    states = {}
    for rest in expected:
        with pytest.raises(psycopg.Error) as caught:
            copy_in(connection, f"COPY {rest}")
        states[rest] = caught.value.sqlstate
    assert states == expected


def test_a_materialized_view_and_a_merge_can_be_copied(connection):
    connection.execute("CREATE TABLE t (n int); CREATE MATERIALIZED VIEW m AS SELECT 1 AS a, 2 AS b")
    assert copy_out(connection, "COPY m (b) TO STDOUT (HEADER, LOG_VERBOSITY default)") == b"b\n2\n"
    merge = "MERGE INTO t USING m ON n = a WHEN NOT MATCHED THEN INSERT VALUES (a) RETURNING merge_action(), old.n, n"
    assert copy_out(connection, f"COPY ({merge}) TO STDOUT") == b"INSERT\t\\N\t1\n"
