"""A server for a test, and the ways to connect to it."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import psycopg

import aurora_engine as au
from tests.sql import postgres
from tests.support import PATIENCE_S

HOST = "127.0.0.1"


@dataclass
class Running:
    db: au.Cluster
    port: int
    server: Any

    def address(self, database: str = "aurora", user: str = "admin") -> dict:
        return {"host": HOST, "port": self.port, "user": user, "dbname": database}

    def url(self, database: str = "aurora", scheme: str = "postgresql") -> str:
        return f"{scheme}://admin@{HOST}:{self.port}/{database}"

    def connect(self, database: str = "aurora", user: str = "admin", **options) -> psycopg.Connection:
        """A connection of psycopg 3, in autocommit mode unless the options say otherwise."""
        return psycopg.connect(**self.address(database, user), **{"autocommit": True, **options})

    def run(self, program: str, *arguments, database: str = "aurora", **options) -> subprocess.CompletedProcess:
        """Runs one of PostgreSQL's client programs against this server."""
        names = {"PGHOST": HOST, "PGPORT": str(self.port), "PGUSER": "admin", "PGDATABASE": database}
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PG")} | names
        command = [postgres.programs_or_skip() / program, *map(str, arguments)]
        defaults = {"env": environment, "capture_output": True, "text": True, "timeout": PATIENCE_S}
        return subprocess.run(command, check=False, **defaults | options)


@contextlib.contextmanager
def serving(db: au.Cluster, **options) -> Iterator[Running]:
    """Serves a cluster on a free loopback port, without passwords unless ``trust=False``."""
    with db.serve(HOST, 0, **{"trust": True, "login_timeout": PATIENCE_S} | options) as server:
        yield Running(db, server.port, server)
