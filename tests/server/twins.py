"""This server beside a real PostgreSQL, both with the database of ``shop.sql``, for the client programs."""

import contextlib
import itertools
import subprocess
from collections.abc import Iterator
from pathlib import Path

import psycopg

from tests.server.running import Running
from tests.sql import postgres

SHOP = Path(__file__).with_name("shop.sql")


class Twins:
    """A database is named by its URL. ``ours`` and ``theirs`` have the shop, and must stay as they are."""

    def __init__(self, served: Running, real: postgres.Server) -> None:
        self._served = served
        self._numbers = itertools.count()
        real.create_superuser("admin")
        self._urls = {"ours": served.url, "theirs": lambda database: real.url(database, "admin")}
        self._first = {"ours": served.url(), "theirs": real.url("postgres", "admin")}
        for url in self._first.values():
            self.query(url, "CREATE ROLE clerk")
        self.ours, self.theirs = self.new_database("ours", "shop"), self.new_database("theirs", "shop")
        for url in (self.ours, self.theirs):
            self.psql(url, "--file", SHOP)

    def new_database(self, side: str, name: str | None = None) -> str:
        name = name or f"copy{next(self._numbers)}"
        self.query(self._first[side], f"CREATE DATABASE {name}")
        return self._urls[side](name)

    def attempt(self, program: str, url: str, *arguments, **options) -> subprocess.CompletedProcess:
        return self._served.run(program, "--dbname", url, *arguments, **options)

    def run(self, program: str, url: str, *arguments, **options) -> str:
        """Returns the output of a program that succeeds without a warning."""
        done = self.attempt(program, url, *arguments, **options)
        assert (done.returncode, done.stderr) == (0, ""), done.stderr
        return done.stdout

    def psql(self, url: str, *arguments, **options) -> str:
        return self.run("psql", url, "--no-psqlrc", "--set=ON_ERROR_STOP=1", *arguments, **options)

    @staticmethod
    def query(url: str, statement: str) -> list[tuple] | str | None:
        """Returns the rows, or the SQLSTATE of an error, or else the command tag."""
        with psycopg.connect(url, autocommit=True) as connection:
            try:
                cursor = connection.execute(statement)
            except psycopg.Error as error:
                return error.sqlstate
            return cursor.fetchall() if cursor.description else cursor.statusmessage


@contextlib.contextmanager
def twins_of(served: Running) -> Iterator[Twins]:
    with postgres.running_server() as real:
        yield Twins(served, real)
