"""MariaDB on a loopback port, and sysbench on any server of MySQL's protocol."""

from __future__ import annotations

import re
import secrets
import socket
import subprocess
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from benches.peers.sysbench import Mariadb, program

if TYPE_CHECKING:
    from pathlib import Path

HOST = "127.0.0.1"


class DurableMariadb(Mariadb):
    """Each commit is synced to InnoDB's log, and to the binary log if that is on. The cache holds all tables."""

    def __init__(self, folder: Path, *, has_binlog: bool) -> None:
        with socket.create_server((HOST, 0)) as free:
            port = free.getsockname()[1]
        password = secrets.token_hex()
        self.url = f"mysql://bench:{password}@{HOST}:{port}/bench"
        self.settings = (
            f"--bind-address={HOST}", f"--port={port}", "--skip-name-resolve", "--character-set-server=utf8mb4",
            "--innodb-buffer-pool-size=1G", "--innodb-log-file-size=512M", "--innodb-flush-log-at-trx-commit=1",
            *(("--log-bin=binlog", "--server-id=1", "--binlog-format=ROW", "--sync-binlog=1") if has_binlog else ()),
        )  # fmt: skip
        folder.mkdir(mode=0o755)
        super().__init__(folder, 0)
        with self.connect() as connection, connection.cursor() as cursor:
            # Every local user can reach the port, so no account without a password stays there.
            cursor.execute(f"DROP USER IF EXISTS root@'{HOST}'")
            cursor.execute(f"GRANT ALL ON bench.* TO bench@'{HOST}' IDENTIFIED BY '{password}'")


def sysbench(url: str, *options: object) -> str:
    """Run sysbench, and return what it has printed."""
    parts = urlsplit(url)
    login = {"host": parts.hostname, "port": parts.port, "user": parts.username, "password": parts.password or ""}
    address = [f"--mysql-{name}={value}" for name, value in (login | {"db": parts.path[1:]}).items()]
    command = [program(("sysbench",), (), "sysbench"), *address, *map(str, options)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"sysbench has failed:\n{done.stdout[-2_000:]}{done.stderr[-2_000:]}")
    return done.stdout


def transaction_rate(url: str, *options: object) -> float:
    """Return the transactions per second of a run."""
    return float(re.findall(r"transactions: +\d+ +\(([\d.]+) per sec", sysbench(url, *options, "run"))[0])
