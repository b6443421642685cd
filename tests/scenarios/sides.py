"""The servers on which a scenario runs. Each has an empty database, and no users but those it began with."""

import contextlib
import re
import time

import psycopg
import pymysql

from tests.mysql import servers

DATABASE = "caveat"
PASSWORD = "secret"


def _all_blocked(monitor: psycopg.Connection, ids: list[int]) -> bool:
    # A follower sends its releases without waiting for a reply. This lock request arrives after them.
    monitor.execute("SELECT pg_advisory_xact_lock(0)")
    return all(monitor.execute("SELECT " + ", ".join(f"pg_blocking_pids({pid})" for pid in ids)).fetchone())


class Postgres:
    """PostgreSQL, or our server on that port."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._monitor = psycopg.connect(url, autocommit=True)
        self._roles = self._list_roles()
        self._monitor.execute(f"CREATE DATABASE {DATABASE}")

    def _list_roles(self) -> set[str]:
        return {name for (name,) in self._monitor.execute("SELECT quote_ident(rolname) FROM pg_roles")}

    def connect(self, user: str | None) -> psycopg.Connection:
        login = {"user": user, "password": PASSWORD} if user else {}
        return psycopg.connect(self._url, dbname=DATABASE, autocommit=True, prepare_threshold=None, **login)

    @staticmethod
    def ask(connection: psycopg.Connection, statement: str) -> object:
        try:
            result = connection.execute(statement).pgresult
        except psycopg.Error as error:
            return Failure(error.sqlstate, str(error))
        rows = [[result.get_value(row, at) for at in range(result.nfields)] for row in range(result.ntuples)]
        return rows if result.nfields else result.command_status

    def all_wait(self, connections: set[psycopg.Connection]) -> bool:
        return _all_blocked(self._monitor, [connection.info.backend_pid for connection in connections])

    def clear(self) -> None:
        self._monitor.execute(f"DROP DATABASE {DATABASE} WITH (FORCE)")
        for role in self._list_roles() - self._roles:
            self._monitor.execute(f"DROP ROLE {role}")

    def close(self) -> None:
        self._monitor.close()


class MySql:
    def __init__(self, server: servers.Server) -> None:
        self._server, self._listed_at = server, 0.0
        self._monitor = server.connect()
        servers.ask(self._monitor, f"CREATE DATABASE {DATABASE}")

    def connect(self, user: str | None) -> pymysql.Connection:
        if user is None:
            return self._server.connect(DATABASE, conv={})
        # The user may have no right to the database.
        return self._server.connect(user=user, password=PASSWORD, conv={})

    @staticmethod
    def ask(connection: pymysql.Connection, statement: str) -> object:
        try:
            return servers.ask(connection, statement)
        except pymysql.MySQLError as error:
            return Failure(error.args[0], str(error.args[-1]))

    def all_wait(self, connections: set[pymysql.Connection]) -> bool:
        ((_, _, status),) = servers.ask(self._monitor, "SHOW ENGINE INNODB STATUS")
        transactions = status.partition("LIST OF TRANSACTIONS")[2]
        waiting = {int(found) for found in re.findall(r"^LOCK WAIT .*\nMySQL thread id (\d+)", transactions, re.M)}
        states = servers.ask(self._monitor, "SHOW PROCESSLIST")
        waiting |= {row[0] for row in states if re.fullmatch("Waiting for .* lock|User lock", row[6] or "")}
        ids = {connection.thread_id() for connection in connections}
        if not ids <= waiting:
            # The status lacks the transactions that have only read. This table is a cache, which a pause renews.
            time.sleep(max(0.0, self._listed_at + 0.11 - time.monotonic()))
            query = "SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'"
            waiting |= {id_ for (id_,) in servers.ask(self._monitor, query)}
            self._listed_at = time.monotonic()
        return ids <= waiting

    def clear(self) -> None:
        for id_, *_ in servers.ask(self._monitor, "SHOW PROCESSLIST"):
            if id_ != self._monitor.thread_id():
                servers.refusal(self._monitor, f"KILL {id_}")
        for (name,) in servers.ask(self._monitor, "SHOW DATABASES"):
            if name not in ("mysql", "sys", "information_schema", "performance_schema"):
                servers.ask(self._monitor, f"DROP DATABASE `{name}`")
        for account in servers.ask(self._monitor, "SELECT user, host FROM mysql.user"):
            if account[0] != self._server.user and not account[0].startswith("mysql."):
                servers.ask(self._monitor, "DROP USER %s@%s", account)

    def close(self) -> None:
        self._monitor.close()


class OurMySql(MySql):
    """Our server on MySQL's port. Its other port shows who waits."""

    def __init__(self, server: servers.Server, url: str) -> None:
        super().__init__(server)
        self._locks = psycopg.connect(url, autocommit=True)

    def all_wait(self, connections: set[pymysql.Connection]) -> bool:
        return _all_blocked(self._locks, [connection.thread_id() for connection in connections])

    def close(self) -> None:
        with contextlib.closing(self._locks):
            super().close()


class Failure:
    """An error. Its message is shown, but not compared."""

    def __init__(self, code: object, message: str) -> None:
        self.code, self._message = code, message

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Failure) and self.code == other.code

    def __hash__(self) -> int:
        return hash(self.code)

    def __repr__(self) -> str:
        return f"! {self.code} {self._message}"
