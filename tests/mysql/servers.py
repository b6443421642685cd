"""Servers of MySQL's protocol on loopback ports: ours, and a throw-away MySQL 8 as the reference."""

import contextlib
import os
import secrets
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pymysql
import pytest

import aurora_engine as au
from tests.sql.postgres import free_port
from tests.support import PATIENCE_S, eventually

HOST = "127.0.0.1"
PROGRAMS = Path(os.environ.get("MYSQL_DIR") or Path(__file__).parents[2] / ".mysql") / "bin"
NOT_INSTALLED = "MySQL is not installed; run `make mysql`"
needs_mysql = pytest.mark.skipif(not (PROGRAMS / "mysqld").exists(), reason=NOT_INSTALLED)
# The option of `mysqldump` that lets a dump lack what a replica does not need.
SEED = "--init-command=SET aurora_replica_seed = ON"

# A small server that starts quickly, and promises no durability.
_SETTINGS = {
    "bind-address": HOST,
    "mysqlx": "OFF",
    "performance-schema": "OFF",
    "innodb-buffer-pool-size": "32M",
    "innodb-redo-log-capacity": "8M",
    "innodb-doublewrite": "OFF",
    "innodb-flush-log-at-trx-commit": "0",
    "innodb-flush-method": "nosync",
    "innodb-use-native-aio": "OFF",
    "sync-binlog": "0",
    "character-set-server": "utf8mb4",
    "default-time-zone": "+00:00",
    "gtid-mode": "ON",
    "enforce-gtid-consistency": "ON",
    "secure-file-priv": "NULL",
}


@dataclass
class Server:
    """Either kind of server, and the ways to connect to it. Only ours has ``db`` and ``server``."""

    port: int
    user: str
    password: str = ""
    database: str | None = None
    db: au.Cluster | None = None
    server: Any = None

    def address(self, **changes) -> dict:
        """The arguments of ``connect`` in PyMySQL, mysqlclient and mysql-connector-python."""
        own = {"host": HOST, "port": self.port, "user": self.user, "password": self.password, "database": self.database}
        return {name: value for name, value in (own | changes).items() if value is not None}

    def url(self, database: str | None = None, scheme: str = "mysql+pymysql") -> str:
        return f"{scheme}://{self.user}:{self.password}@{HOST}:{self.port}/{database or self.database or ''}"

    def connect(self, database: str | None = None, **options) -> pymysql.Connection:
        """A connection of PyMySQL, in autocommit mode unless the options say otherwise."""
        return pymysql.connect(**self.address(database=database or self.database) | {"autocommit": True} | options)

    def run(self, program: str, *arguments, **options) -> subprocess.CompletedProcess:
        """Runs one of MySQL's client programs against this server. The caller names the database."""
        login = ["--no-defaults", "--protocol=tcp", f"--host={HOST}", f"--port={self.port}", f"--user={self.user}"]
        environment = os.environ | {"MYSQL_PWD": self.password, "MYSQL_HISTFILE": os.devnull, "LC_ALL": "C.UTF-8"}
        defaults = {"env": environment, "capture_output": True, "text": True, "timeout": PATIENCE_S}
        return subprocess.run([PROGRAMS / program, *login, *map(str, arguments)], check=False, **defaults | options)

    def is_ready(self) -> bool:
        try:
            self.connect().close()
        except pymysql.OperationalError:
            return False
        return True


def ask(connection, statement: str, parameters=None) -> list[tuple]:
    """Runs a statement on a connection of any driver, and returns its rows."""
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute(statement, parameters)
        return list(cursor.fetchall()) if cursor.description else []


def refusal(connection: pymysql.Connection, statement: str) -> int | None:
    """Runs a statement, and returns the number of its error if it has one."""
    try:
        ask(connection, statement)
    except pymysql.MySQLError as error:
        return error.args[0]
    return None


@contextlib.contextmanager
def serving(db: au.Cluster, **options) -> Iterator[Server]:
    """Serves a cluster on free ports, without passwords unless ``trust=False``."""
    with db.serve(HOST, 0, **{"mysql_port": 0, "trust": True, "login_timeout": PATIENCE_S} | options) as server:
        yield Server(server.mysql_port, "admin", options.get("password", ""), "aurora", db, server)


@contextlib.contextmanager
def running_mysql(**settings: object) -> Iterator[Server]:
    """Starts MySQL in a temporary directory, and removes both afterwards. Its binary log and GTIDs are on.

    ``settings`` are further options of ``mysqld``, such as ``server_id=2``.
    """
    if not (PROGRAMS / "mysqld").exists():
        raise FileNotFoundError(NOT_INSTALLED)
    with tempfile.TemporaryDirectory(prefix="aurora-mysql-") as name:
        directory = Path(name)
        # Every local user can reach the port.
        server = Server(free_port(), "root", secrets.token_hex(12))
        (directory / "init.sql").write_text(f"ALTER USER root@localhost IDENTIFIED BY '{server.password}';\n")
        own = {"datadir": directory / "data", "socket": directory / "socket", "port": server.port}
        if os.geteuid() == 0:
            own["user"] = "root"
        given = {setting.replace("_", "-"): value for setting, value in settings.items()}
        options = [f"--{setting}={value}" for setting, value in (_SETTINGS | own | given).items()]
        command, log = [PROGRAMS / "mysqld", "--no-defaults", *options], directory / "log"
        with log.open("w") as output:
            initialize = [*command, "--initialize-insecure", f"--init-file={directory / 'init.sql'}"]
            if subprocess.call(initialize, stdout=output, stderr=output) != 0:
                raise RuntimeError(f"mysqld --initialize failed:\n{log.read_text()}")
            process = subprocess.Popen(command, stdout=output, stderr=output)
        try:
            eventually(lambda: process.poll() is not None or server.is_ready())
            if process.poll() is not None:
                raise RuntimeError(f"MySQL did not start:\n{log.read_text()}")
            yield server
        finally:
            process.kill()
            process.wait(PATIENCE_S)
