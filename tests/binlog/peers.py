"""The two ends of replication as the tests drive them, and the means to compare them."""

import contextlib
import json
import struct
from collections import Counter
from collections.abc import Iterator

import pymysql
from pymysqlreplication import BinLogStreamReader

import aurora_engine as au
from tests.mysql.servers import HOST, Server, ask, serving
from tests.support import PATIENCE_S, eventually

SYSTEM = ("mysql", "sys", "information_schema", "performance_schema", "postgres")

TYPES = """create table types (
    id int unsigned auto_increment primary key, flag boolean, tiny tinyint, small smallint unsigned, medium mediumint,
    big bigint, huge bigint unsigned, money decimal(12,2), wide decimal(65,30), part decimal(4,4), single float,
    dbl double, bits bit(10), code char(100), name varchar(20), western varchar(300) character set latin1,
    note text, fixed binary(4), bytes varbinary(300), image mediumblob, mood enum('low','high'), day date,
    clock time(3), moment datetime(6), whole datetime, stamp timestamp(1) null, vintage year, doc json
) default charset utf8mb4"""
TYPE_ROWS = (
    r"""insert into types values (1, true, -128, 65535, -8388608, -9223372036854775808, 18446744073709551615,
    -1234567890.12, -12345678901234567890123456789012345.123456789012345678901234567891, -0.0001, 1.5, -2.5e300,
    b'1000000001', 'ab', 'é😀', 'café €', 'line\nbreak', 'a', 0x00ff, 0xfffe00, 'high', '9999-12-31', '23:59:59.999',
    '1000-01-01 00:00:00.000001', '1969-12-31 23:59:59', '2038-01-19 03:14:07.9', 2155,
    '{"a": [1, -70000, 5000000000, 18446744073709551615, 1.5, true, null, "é\\"\\n"], "": {}, "bb": false}')""",
    """insert into types values (4294967294, false, 127, 0, 8388607, 0, 0, 0, 0.5, 0.9999, 0, 0, 0,
    '', '', '', '', '', '', '', 'low', '1970-01-01', '00:00:00', '2024-02-29 12:34:56.5', '2024-02-29 12:34:56',
    '1970-01-01 00:00:01', 0, '"text"')""",
    "insert into types (id) values (2)",
    f"insert into types (id, doc) values (3, '{json.dumps({'long': 'x' * 70_000, 'list': [-1, 70_000, None]})}')",
    "update types set name = 'changed' where id in (1, 2)",
)


def databases(connection) -> list[str]:
    return sorted(name for (name,) in ask(connection, "show databases") if name not in SYSTEM)


def reset(mysql: Server) -> None:
    """Leaves a real MySQL with no databases, no source and an empty log."""
    with mysql.connect() as connection:
        for statement in ("stop replica", "reset replica all", "set foreign_key_checks = 0"):
            ask(connection, statement)
        for name in databases(connection):
            ask(connection, f"drop database `{name}`")
        ask(connection, "reset binary logs and gtids")


def rows(connection, table: str) -> list:
    """The columns and the sorted rows of a table, in a form that is the same for both kinds of server."""
    with connection.cursor() as cursor:
        cursor.execute(f"select * from {table}")
        # MariaDB describes JSON as text.
        readers = [json.loads if column[0] == "doc" else lambda value: value for column in cursor.description]
        found = [[value and read(value) for read, value in zip(readers, row, strict=True)] for row in cursor]
        return [[column[0] for column in cursor.description], *sorted(found, key=repr)]


def contents(server: Server) -> dict:
    with server.connect() as connection:
        names = [
            f"`{database}`.`{table}`"
            for database in databases(connection)
            for table, kind in ask(connection, f"show full tables from `{database}`")
            if kind == "BASE TABLE"
        ]
        return {name: rows(connection, name) for name in names}


def stored_state(server: Server) -> dict:
    """The rows of all tables, with their invisible columns, and the names of triggers and routines."""
    columns = "select column_name from information_schema.columns where table_schema = %s and table_name = %s"
    state = {}
    with server.connect() as connection:
        for database in databases(connection):
            for table, kind in ask(connection, f"show full tables from `{database}`"):
                if kind == "BASE TABLE":
                    names = [
                        name for (name,) in ask(connection, f"{columns} order by ordinal_position", (database, table))
                    ]
                    found = ask(connection, f"select `{'`, `'.join(names)}` from `{database}`.`{table}`")
                    state[database, table] = (names, Counter(found))
            for kind in ("trigger", "routine"):
                query = f"select {kind}_name from information_schema.{kind}s where {kind}_schema = %s"
                state |= {(database, name): kind for (name,) in ask(connection, query, (database,))}
    return state


def run(server: Server, *statements: str) -> list[tuple]:
    """Runs statements in one session, and returns the rows of the last."""
    with server.connect() as connection:
        return [ask(connection, statement) for statement in statements][-1]


def log_end(server: Server) -> tuple[str, int, str]:
    """The file, the offset and the GTID set."""
    file, offset, _, _, gtids = run(server, "show binary log status")[0]
    return file, offset, gtids


def read_events(server: Server, **options) -> list:
    """What python-mysql-replication reads up to the end of the log. By default it begins with the oldest file."""
    if not options.keys() & {"auto_position", "log_file"}:
        options |= {"log_file": run(server, "show binary logs")[0][0], "log_pos": 4}
    reader = BinLogStreamReader(server.address(), server_id=7, resume_stream=True, verify_checksum=True, **options)
    with contextlib.closing(reader):
        events = list(reader)
    assert all(event._is_event_valid is not False for event in events)
    return events


def raw_events(connection: pymysql.Connection, command: int, request: bytes) -> Iterator[bytes]:
    """The events that answer a request, as they come."""
    connection._execute_command(command, request)
    while not (packet := connection._read_packet()).is_eof_packet():
        yield packet.get_all_data()[1:]


def request_at(file: str = "", offset: int = 4, *, waits: bool = False) -> tuple[int, bytes]:
    return 18, struct.pack("<IHI", offset, not waits, 7) + file.encode()


class RealReplica:
    """A real MySQL that replicates from our server."""

    def __init__(self, mysql: Server):
        self.mysql = mysql

    def follow(self, source: Server, start: str = "source_auto_position = 1") -> None:
        address = f"source_host = '{HOST}', source_port = {source.port}, source_user = '{source.user}'"
        run(self.mysql, "stop replica", f"change replication source to {address}, {start}", "start replica")

    def status(self) -> dict:
        with self.mysql.connect(cursorclass=pymysql.cursors.DictCursor) as connection:
            return ask(connection, "show replica status")[0]

    def fault(self) -> str:
        status = self.status()
        return status["Last_IO_Error"] + status["Last_SQL_Error"]

    def catch_up(self, source: Server) -> None:
        uuid, _, numbers = log_end(source)[2].partition(":")
        query = f"select gtid_subset('{uuid}:{numbers.rpartition('-')[2]}', @@gtid_executed)"
        assert eventually(lambda: run(self.mysql, query) == [(1,)] or self.fault(), every_s=0.05)
        assert not self.fault(), self.fault()


@contextlib.contextmanager
def follower(source, monkeypatch, **start):
    monkeypatch.setenv("MYSQL_PWD", source.password)
    with au.open(memory=True) as db, serving(db) as ours:
        db.follow_mysql(f"mysql://{source.user}@{HOST}:{source.port}", **start or {"after": log_end(source)[2]})
        yield ours


def play(source, script):
    run(source, "create database shop", "use shop", *script.split(";"))


def catch_up(ours):
    ours.db.catch_up_with_mysql(timeout=PATIENCE_S)


def dumped(source, path):
    options = ("--single-transaction", "--source-data=2", "--hex-blob", "--routines", "--databases", "shop")
    path.write_text(source.run("mysqldump", *options).stdout)
    return path
