"""A throw-away PostgreSQL server on a loopback port, as the reference for the SQL engine's answers."""

import contextlib
import os
import pwd
import secrets
import signal
import socket
import stat
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from tests.sql.case_files import Answer, Parameters, format_error, format_result
from tests.support import PATIENCE_S, eventually

NOT_INSTALLED = "PostgreSQL 18 is not installed where `nobody` can run it; run `make pgvector`, or set PGVECTOR_DIR"

_USER = "tester"
_SETTINGS = {
    "listen_addresses": "127.0.0.1",
    "unix_socket_directories": "",
    "fsync": "off",
    "autovacuum": "off",
    "jit": "off",
    "max_connections": "10",
    "max_parallel_workers_per_gather": "0",
    "shared_buffers": "16MB",
    "timezone": "UTC",
}


def find_programs() -> Path | None:
    """The directory of the programs of PostgreSQL 18, as ``make pgvector`` installs it."""
    programs = Path(os.environ.get("PGVECTOR_DIR", Path(__file__).parents[2] / ".pgvector")).resolve() / "bin"
    if not (programs / "initdb").exists():
        return None
    # For root, the server runs as "nobody", who may be unable to enter a folder such as /root.
    is_reachable = os.geteuid() != 0 or all(folder.stat().st_mode & stat.S_IXOTH for folder in programs.parents)
    return programs if is_reachable else None


def programs_or_skip() -> Path:
    return find_programs() or pytest.skip(NOT_INSTALLED)


class Session:
    """A connection in autocommit mode."""

    def __init__(self, connection: psycopg.Connection) -> None:
        self._connection = connection
        # Read in advance, because a look-up between two statements would be part of their transaction.
        self._type_names = dict(connection.execute("SELECT oid, format_type(oid, NULL) FROM pg_type"))

    def _type_name(self, oid: int) -> str:
        """A type that a case has created is looked up each time, because it may be renamed."""
        return self._type_names.get(oid) or self._connection.execute(f"SELECT format_type({oid}, NULL)").fetchone()[0]

    def ask(self, statement: str, parameters: Parameters | None = None) -> tuple[Answer, str]:
        """Returns the server's answer, and the message if that is an error."""
        texts = parameters and [None if value is None else _as_text(value) for value in parameters]
        try:
            result = psycopg.RawCursor(self._connection).execute(statement, texts).pgresult
        except psycopg.Error as error:
            if error.sqlstate is None:
                raise
            return format_error(error.sqlstate), error.diag.message_primary
        columns = range(result.nfields)
        names = [result.fname(column).decode() for column in columns]
        types = [self._type_name(result.ftype(column)) for column in columns]
        rows = [[_decode(result.get_value(row, column)) for column in columns] for row in range(result.ntuples)]
        return format_result(names, types, rows, _decode(result.command_status) or ""), ""


def _as_text(value: str | float | bool) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _decode(value: bytes | None) -> str | None:
    return None if value is None else value.decode()


class Server:
    def __init__(self, port: int, password: str) -> None:
        self._address = {"host": "127.0.0.1", "port": port, "user": _USER, "password": password}
        self.command: list = []
        self.options: dict = {}
        self.process: subprocess.Popen | None = None

    def start(self) -> None:
        log = self.options["cwd"] / "log"
        with log.open("a") as output:
            self.process = subprocess.Popen(self.command, **self.options | {"stdout": output, "stderr": output})
        eventually(lambda: self.process.poll() is not None or self.is_ready())
        if self.process.poll() is not None:
            raise RuntimeError(f"PostgreSQL did not start:\n{log.read_text()}")

    def stop(self, number: int = signal.SIGQUIT) -> None:
        """By default the shutdown has no checkpoint, so that the next start recovers as from a crash."""
        if self.process is not None:
            self.process.send_signal(number)
            self.process.wait(PATIENCE_S)

    def connect(self, database: str = "postgres") -> psycopg.Connection:
        return psycopg.connect(**self._address, dbname=database, autocommit=True, prepare_threshold=None)

    def url(self, database: str, user: str = _USER) -> str:
        return "postgresql://{user}:{password}@{host}:{port}/".format(**self._address | {"user": user}) + database

    def create_superuser(self, name: str) -> None:
        """It has the password of the first one."""
        with self.connect() as connection:
            connection.execute(f"CREATE ROLE {name} SUPERUSER LOGIN PASSWORD '{self._address['password']}'")

    def is_ready(self) -> bool:
        try:
            self.connect().close()
        except psycopg.OperationalError:
            return False
        return True

    @contextlib.contextmanager
    def fresh_session(self) -> Iterator[Session]:
        """A session in an empty database. There can be one at a time."""
        with self.connect() as admin:
            roles = "SELECT oid::regrole::text FROM pg_roles"
            before = set(admin.execute(roles))
            admin.execute("CREATE DATABASE test")
            try:
                with contextlib.closing(self.connect("test")) as connection:
                    yield Session(connection)
            finally:
                admin.execute("DROP DATABASE test WITH (FORCE)")
                if left := ", ".join(name for (name,) in set(admin.execute(roles)) - before):
                    admin.execute(f"DROP OWNED BY {left}; DROP ROLE {left}")


@contextlib.contextmanager
def running_server(programs: Path | None = None, /, **overrides: str) -> Iterator[Server]:
    """Starts a server in a temporary directory, and removes both afterwards. The keywords are settings.

    Without PostgreSQL, it skips the test.
    """
    programs = programs or programs_or_skip()
    with tempfile.TemporaryDirectory(prefix="aurora-postgres-") as name:
        directory = Path(name)
        # Every local user can reach the port, and a superuser can run programs.
        password = secrets.token_hex()
        (directory / "password").write_text(password)
        log = directory / "log"
        with log.open("w") as output:
            options = {"cwd": directory, "stdout": output, "stderr": output, **_unprivileged_owner(directory)}
            initdb = [programs / "initdb", "--pgdata=data", f"--username={_USER}", "--pwfile=password", "--auth=md5"]
            if subprocess.call([*initdb, "--encoding=UTF8", "--locale=C", "--no-sync"], **options) != 0:
                raise RuntimeError(f"initdb failed:\n{log.read_text()}")
        port = free_port()
        settings = [f"--{setting}={value}" for setting, value in (_SETTINGS | overrides).items()]
        server = Server(port, password)
        server.command, server.options = [programs / "postgres", "-D", "data", f"--port={port}", *settings], options
        try:
            server.start()
            yield server
        finally:
            server.stop()


def _unprivileged_owner(directory: Path) -> dict:
    """PostgreSQL refuses to run as root. Gives root's directory to "nobody", and returns the options to run as such."""
    if os.geteuid() != 0:
        return {}
    user = pwd.getpwnam("nobody")
    for path in (directory, *directory.iterdir()):
        os.chown(path, user.pw_uid, user.pw_gid)
    return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]
