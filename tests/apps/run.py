"""Runs an application's scripts on a new PostgreSQL or MySQL server, or on a new ``aurora-engine serve``."""

import contextlib
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from urllib.parse import urldefrag, urlsplit

import psycopg

from tests.apps import mysql
from tests.apps.application import Application
from tests.apps.install import CACHE
from tests.sql import postgres
from tests.support import PATIENCE_S, eventually

PROGRAM = [sys.executable, "-m", "aurora_engine"]
SCRIPT_TIMEOUT_S = 1800
LONG_MIGRATION_S = 3
# Both servers get these names, so that an application prints the same on both.
USER, DATABASE = "admin", "app"


@dataclass
class Outcome:
    succeeded: bool
    migration_s: float
    # What `use` printed.
    lines: list[str]
    # All other output.
    log: str


def on_reference(app: Application, part: str, installed: dict[str, str]) -> Outcome:
    saved = CACHE / "reference" / f"{app.name}-{part}-{app.fingerprint()}.json"
    if saved.exists():
        return Outcome(**json.loads(saved.read_text()))
    with _serving_reference(app) as url:
        outcome = _run_scripts(app, url, installed | {"PART": part})
    if outcome.succeeded:
        saved.parent.mkdir(exist_ok=True)
        saved.write_text(json.dumps(asdict(outcome)))
    return outcome


def on_aurora(app: Application, part: str, installed: dict[str, str]) -> Outcome:
    with _serving(app) as url:
        return _run_scripts(app, url, installed | {"PART": part})


def migration_times(app: Application, installed: dict[str, str]) -> tuple[float, float]:
    """Returns the reference's time and ours. A short migration is repeated, since one pause would decide its ratio."""
    theirs, ours = [], []
    for _ in range(3):
        for serving, times in ((_serving_reference, theirs), (_serving, ours)):
            with serving(app) as url:
                outcome = _run_scripts(replace(app, use=""), url, installed)
            if not outcome.succeeded:
                raise RuntimeError(f"the migration failed:\n{outcome.log}")
            times.append(outcome.migration_s)
        if theirs[0] > LONG_MIGRATION_S:
            break
    return statistics.median(theirs), statistics.median(ours)


@contextlib.contextmanager
def _serving_reference(app: Application) -> Iterator[str]:
    # Commits are durable on both servers, so that the times compare.
    if app.server == "mysql":
        with mysql.serving_reference(USER) as url:
            yield url
        return
    settings = {"fsync": "on", "max_connections": "100", "shared_buffers": "128MB", "wal_level": "logical"}
    with postgres.running_server(**settings) as server:
        server.create_superuser(USER)
        yield server.url("postgres", USER)


@contextlib.contextmanager
def _serving(app: Application) -> Iterator[str]:
    """The URL of MySQL's port has the number of PostgreSQL's as its fragment."""
    port = postgres.free_port()
    url = f"postgresql://{USER}:unused@127.0.0.1:{port}/aurora"
    mysql_port = postgres.free_port() if app.server == "mysql" else None
    with tempfile.TemporaryDirectory(prefix="aurora-apps-") as directory, Path(directory, "log").open("w") as log:
        command = [*PROGRAM, "serve", f"{directory}/data", f"--pg-port={port}", "--trust"]
        if mysql_port:
            command.append(f"--mysql-port={mysql_port}")
        process = subprocess.Popen(command, stdout=log, stderr=log)
        try:
            eventually(lambda: process.poll() is not None or _is_ready(url))
            if process.poll() is not None:
                raise RuntimeError(f"the server did not start:\n{Path(log.name).read_text()}")
            if app.needs_change_log:
                subprocess.run([*PROGRAM, "change-log", f"{directory}/data", "--on"], stdout=log, check=True)
            yield f"mysql://{USER}:unused@127.0.0.1:{mysql_port}/#{port}" if mysql_port else url
        finally:
            process.terminate()
            process.wait(PATIENCE_S)


def _is_ready(url: str) -> bool:
    try:
        psycopg.connect(url).close()
    except psycopg.OperationalError:
        return False
    return True


def _create_database(url: str) -> dict[str, str]:
    """Returns the environment variables that lead to it."""
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {DATABASE}")
    address = urlsplit(url)._replace(path=DATABASE)
    return {
        "DATABASE_URL": address.geturl(),
        "JDBC_URL": f"jdbc:postgresql://{address.hostname}:{address.port}/{DATABASE}",
        "PGHOST": address.hostname,
        "PGPORT": str(address.port),
        "PGUSER": USER,
        "PGPASSWORD": address.password,
        "PGDATABASE": DATABASE,
    }


def _run_scripts(app: Application, url: str, variables: dict[str, str]) -> Outcome:
    with tempfile.TemporaryDirectory(prefix="aurora-apps-") as directory, contextlib.ExitStack() as others:
        home = Path(directory, "work")
        for folder in app.folders:
            shutil.copytree(folder, home, dirs_exist_ok=True)
        # Nothing else is inherited, so that an application finds none of the user's settings or keys.
        environment = {"HOME": str(home), "LANG": "C.UTF-8", "TZ": "UTC", "DO_NOT_TRACK": "1"}
        environment |= variables | app.environment
        if app.server == "mysql":
            mysql_url, postgres_port = urldefrag(url)
            environment |= mysql.create_database(mysql_url, DATABASE, environment)
            if postgres_port:
                environment["POSTGRES_URL"] = f"postgresql://{USER}@127.0.0.1:{postgres_port}/{DATABASE}"
        else:
            environment |= _create_database(url)
        if app.subscriber:
            environment["SUBSCRIBER_URL"] = others.enter_context(postgres.running_server()).url("postgres")
        if app.file_variable:
            environment[app.file_variable] = os.environ[app.file_variable]
        start = time.perf_counter()
        migration = _shell(app.migrate, environment)
        migration_s = time.perf_counter() - start
        log = migration.stdout + migration.stderr
        if migration.returncode != 0:
            return Outcome(False, migration_s, [], log)
        use = _shell(app.use, environment)
        return Outcome(use.returncode == 0, migration_s, use.stdout.splitlines(), log + use.stderr)


def _shell(script: str, environment: dict[str, str]) -> subprocess.CompletedProcess:
    command = ["bash", "-euo", "pipefail", "-c", script]
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, cwd=environment["HOME"], env=environment, process_group=0, **pipes) as process:
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.communicate(timeout=SCRIPT_TIMEOUT_S)
        finally:
            # This also ends whatever the script has left running.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        output = process.communicate()
    return subprocess.CompletedProcess(command, process.returncode, *output)
