"""What a server of MySQL's protocol answers, in the form of the files in ``cases/``.

``tests/sql/case_files.py`` describes the format. Here a type is the kind of a column, such as ``integer`` or ``text``,
and bytes are written as ``0x...``. ``=`` has the affected rows, then any insert id. ``!`` has an error number.

To add a case, write the statement without an answer and run ``make record-mysql``.
"""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pymysql
from pymysql.constants import FIELD_TYPE

from tests.mysql.servers import Server
from tests.sql import case_files

CASES = Path(__file__).parent / "cases"
DATABASE = "cases"
BINARY_CHARSET = 63

# The width that MySQL gives a computed integer or string is not part of an answer.
KINDS = {
    **dict.fromkeys((FIELD_TYPE.TINY, FIELD_TYPE.SHORT, FIELD_TYPE.INT24, FIELD_TYPE.LONG), "integer"),
    FIELD_TYPE.LONGLONG: "integer",
    FIELD_TYPE.NEWDECIMAL: "decimal",
    FIELD_TYPE.FLOAT: "float",
    FIELD_TYPE.DOUBLE: "double",
    FIELD_TYPE.BIT: "bit",
    FIELD_TYPE.YEAR: "year",
    FIELD_TYPE.DATE: "date",
    FIELD_TYPE.TIME: "time",
    FIELD_TYPE.DATETIME: "datetime",
    FIELD_TYPE.TIMESTAMP: "timestamp",
    FIELD_TYPE.JSON: "json",
    FIELD_TYPE.NULL: "null",
}


@contextlib.contextmanager
def fresh_session(server: Server) -> Iterator[pymysql.Connection]:
    """A connection to an empty database, which gives each value as the text that the server has sent."""
    with contextlib.closing(server.connect(conv={})) as connection:
        connection.query(f"DROP DATABASE IF EXISTS {DATABASE}")
        connection.query(f"CREATE DATABASE {DATABASE} CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_ai_ci")
        connection.select_db(DATABASE)
        connection.query("SET NAMES utf8mb4 COLLATE utf8mb4_0900_ai_ci, time_zone = '+00:00'")
        yield connection


def ask(connection: pymysql.Connection, statement: str) -> tuple[case_files.Answer, str]:
    """Returns the answer, and the message if that is an error."""
    with connection.cursor() as cursor:
        try:
            cursor.execute(statement)
        except pymysql.MySQLError as error:
            return case_files.format_error(error.args[0]), str(error.args[-1])
        if statement.upper().startswith("ALTER TABLE"):
            return ["= 0"], ""  # MySQL counts the rows only if InnoDB has copied them
        if not cursor.description:
            return [f"= {cursor.rowcount}" + f" id {cursor.lastrowid}" * bool(cursor.lastrowid)], ""
        fields = cursor._result.fields  # The description lacks the character set
        kinds = [KINDS.get(of.type_code, "binary" if of.charsetnr == BINARY_CHARSET else "text") for of in fields]
        rows = [[f"0x{value.hex()}" if isinstance(value, bytes) else value for value in row] for row in cursor]
        return case_files.format_result([field.name for field in fields], kinds, rows, f"SELECT {len(rows)}"), ""
