"""PostgreSQL's way to another server with the same data: `pg_basebackup`, then recovery until it answers.

``python -m benches.peers.basebackup [--gb 0.1] [--rounds 3]``

The peer of `au.restore`. The source is a private server, as those of `benches.peers.sysbench`; it has to live, for the
copy comes from it. What PostgreSQL copies and recovers is one copy of the data, where a restore writes six.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from benches.peers.sysbench import Missing, Postgres, program
from benches.volumes import NOTE_BYTES, batches

if TYPE_CHECKING:
    from collections.abc import Sequence

TURN_S = 0.01
"""How often a server that recovers is asked whether it has."""
LIMIT_S = 600.0


class Notes(Postgres):
    """A server with the table of `benches.volumes`, and others that begin as its copies."""

    def __init__(self, folder: Path, data_bytes: int) -> None:
        super().__init__(folder, max(1, data_bytes // (NOTE_BYTES + 8)))

    def find(self) -> None:
        """Find programs and driver, or raise `Missing`."""
        super().find()
        self._basebackup = program(("pg_basebackup",), ("usr/lib/postgresql/*/bin",), "postgresql-client")

    def _fill(self) -> None:
        connection = self._first()
        cursor = connection.cursor()
        cursor.execute("CREATE TABLE notes (id BIGINT PRIMARY KEY, note TEXT NOT NULL)")
        with cursor.copy("COPY notes FROM STDIN") as copy:
            for batch in batches(self._rows):
                for row in zip(*(column.to_pylist() for column in batch.columns), strict=True):
                    copy.write_row(row)
        connection.commit()
        connection.autocommit = True
        connection.execute("CHECKPOINT")
        connection.close()

    def restore(self) -> tuple[float, float]:
        """Return how long until the copy has answered its first query, and until it has recovered and takes writes."""
        target = self._folder / "copy"
        begin = time.perf_counter()
        self.run(
            self._basebackup,
            "-h",
            self._folder,
            "-U",
            "bench",
            "-D",
            target,
            "--checkpoint=fast",
            "--wal-method=stream",
        )
        socket = self._folder / "socket"
        socket.mkdir(exist_ok=True)
        self._hand_over(socket)
        settings = ("listen_addresses=", f"unix_socket_directories={socket}", "shared_buffers=256MB")
        server = self._launch_on(target, settings)
        try:
            connection = self._until_it_answers(server, socket)
            first = time.perf_counter() - begin
            while connection.execute("SELECT pg_is_in_recovery()").fetchone()[0]:
                time.sleep(TURN_S)
            complete = time.perf_counter() - begin
            connection.close()
            return first, complete
        finally:
            server.terminate()
            server.wait(timeout=60)
            shutil.rmtree(target)

    def _until_it_answers(self, server: subprocess.Popen[bytes], socket: Path) -> Any:
        until = time.monotonic() + LIMIT_S
        while True:
            try:
                connection = self._driver.connect(host=str(socket), user="bench", dbname="postgres", autocommit=True)
                if connection.execute("SELECT note FROM notes WHERE id = 0").fetchone() is None:
                    raise RuntimeError("expected row 0, got none")
                return connection
            except self._driver.OperationalError:
                if server.poll() is not None or time.monotonic() > until:
                    raise
                time.sleep(TURN_S)


def main(arguments: Sequence[str] | None = None) -> None:
    """Measure it alone."""
    parser = argparse.ArgumentParser(prog="python -m benches.peers.basebackup", description=__doc__)
    parser.add_argument("--gb", type=float, default=0.1, help="how much data (0.1)")
    parser.add_argument("--rounds", type=int, default=3, help="how often (3)")
    chosen = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        try:
            server = Notes(Path(folder), int(chosen.gb * 1e9))
        except Missing as missing:
            raise SystemExit(f"PostgreSQL is left out: {missing}") from None
        with server:
            for _ in range(chosen.rounds):
                first, complete = server.restore()
                print(f"pg_basebackup, {chosen.gb:g} GB: a query after {first:.2f} s, recovered after {complete:.2f} s")


if __name__ == "__main__":
    main()
