"""PostgreSQL's streaming replication beside ours: lag of replicas, and the gap that a client sees when the writer dies.

``python -m benches.peers.postgres_replication [--seconds 5] [--rate 500] [--rounds 3]``

Six servers, a primary and five that follow it. A commit waits until three of the five have it on disk, so that it is on
four of six, as ours is. When the primary is killed, the script promotes the standby that has most at once and has the
others follow it: nobody has to find out first. Our writer crashes, and its gap includes the 10 ms in which that is
detected. Clients ask libpq for the server that takes writes.
All servers are private and lie on one disk, as our six nodes do.
"""

from __future__ import annotations

import argparse
import contextlib
import tempfile
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

import aurora_engine as au
from benches.groups.replication.failover import DETECTION, Cell, _crash_gap_ms, _gap_ms
from benches.groups.replication.replica_lag import ROWS
from benches.measure import in_background, median
from benches.peers.sysbench import Missing, Postgres, program

if TYPE_CHECKING:
    import subprocess
    from collections.abc import Callable, Sequence

STANDBYS = 5
QUORUM = 3
"""Standbys that must have a commit: with the primary, four of six."""
THREADS = 4
SETTLE_S = 0.5
SAMPLE_S = 0.01
LIMIT_S = 180.0
MS = 1e3


def lag_of(
    put: Callable[[int, int, int], None], shown: Callable[[], int], rate: int, seconds: float
) -> tuple[float, float, float]:
    """Return median and p99 in ms from a commit's begin until a client reads it at a replica, and the rate reached.

    `put(client, row, value)` commits; `shown()` reads row 0 at the replica. Other clients commit at `rate` meanwhile.
    """
    counts, begin = [0] * THREADS, time.perf_counter()

    def pace(client: int, stop: threading.Event) -> None:
        while not stop.wait(max(0.0, begin + counts[client] * THREADS / rate - time.perf_counter())):
            counts[client] += 1
            put(client, 1 + (counts[client] * THREADS + client) % (ROWS - 1), counts[client])

    lags = list[float]()
    with in_background(pace, THREADS):
        while (before := time.perf_counter()) - begin < seconds:
            put(THREADS, 0, len(lags) + 1)
            while shown() <= len(lags):
                pass
            lags.append((time.perf_counter() - before) * MS)
            time.sleep(SAMPLE_S)
        reached = sum(counts) / (time.perf_counter() - begin)
    lags.sort()
    return median(lags), lags[len(lags) * 99 // 100], reached


class Replicated(Postgres):
    """A primary with its standbys, each a server of its own."""

    primary_buffers = "32MB"

    def __init__(self, folder: Path) -> None:
        self._standbys: dict[str, subprocess.Popen[bytes]] = {}
        self.writer = "primary"
        super().__init__(folder, ROWS)

    def find(self) -> None:
        """Find programs and driver, or raise `Missing`."""
        super().find()
        self._basebackup = program(("pg_basebackup",), ("usr/lib/postgresql/*/bin",), "postgresql-client")

    def _socket(self, name: str) -> Path:
        return self._folder / f"socket-{name}"

    def _serve(self, name: str, data: Path) -> subprocess.Popen[bytes]:
        self._socket(name).mkdir(exist_ok=True)
        self._hand_over(self._socket(name))
        options = {
            "listen_addresses": "", "unix_socket_directories": self._socket(name),
            "shared_buffers": self.primary_buffers if name == "primary" else "32MB",
            "max_wal_senders": 12, "wal_level": "replica", "hot_standby": "on",
        }  # fmt: skip
        return self._launch_on(data, (f"{option}={value}" for option, value in options.items()))

    def start(self) -> subprocess.Popen[bytes]:
        """Start the primary."""
        return self._serve("primary", self._folder / "data")

    def at(self, name: str) -> Any:
        """Return a connection to one server; each statement is a transaction."""
        host = str(self._socket(name))
        return self._driver.connect(host=host, user="bench", dbname="postgres", autocommit=True)

    def hosts(self) -> str:
        """Return the socket directories of all servers, as libpq takes them."""
        return ",".join(str(self._socket(name)) for name in ["primary", *self._standbys])

    def connect(self) -> Any:
        """Return a connection to the server that takes writes, whichever that is."""
        return self._driver.connect(
            host=self.hosts(), user="bench", dbname="postgres", autocommit=True, target_session_attrs="read-write"
        )

    def _fill(self) -> None:
        connection = self._first()
        connection.execute("CREATE TABLE cells (id INT PRIMARY KEY, value BIGINT)")
        connection.execute("INSERT INTO cells SELECT n, 0 FROM generate_series(0, %s) n", (ROWS - 1,))
        for number in range(1, STANDBYS + 1):
            self._stand_by(f"s{number}")
        self._wait_for(connection)
        self._set(connection, "synchronous_standby_names", f"ANY {QUORUM} ({', '.join(self._standbys)})")
        connection.close()

    def _stand_by(self, name: str) -> None:
        data = self._folder / name
        source = f"host={self._socket('primary')} user=bench application_name={name}"
        self.run(self._basebackup, "-d", source, "-D", data, "-R", "--checkpoint=fast", "--wal-method=stream")
        self._standbys[name] = self._serve(name, data)

    def _wait_for(self, connection: Any) -> None:
        """Wait until every standby streams and can be asked."""
        until = time.monotonic() + LIMIT_S
        ready = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
        while connection.execute(ready).fetchone()[0] < STANDBYS:
            if time.monotonic() > until:
                log = (self._folder / "server.log").read_text(errors="replace")
                raise TimeoutError(f"expected {STANDBYS} standbys that stream\n{log[-2_000:]}")
            time.sleep(SAMPLE_S)
        for name in self._standbys:
            while True:
                try:
                    self.at(name).close()
                    break
                except self._driver.OperationalError:
                    if time.monotonic() > until:
                        raise
                    time.sleep(SAMPLE_S)

    @staticmethod
    def _set(connection: Any, option: str, value: str) -> None:
        literal = value.replace("'", "''")
        connection.execute(f"ALTER SYSTEM SET {option} = '{literal}'")
        connection.execute("SELECT pg_reload_conf()")

    def lag(self, rate: int, seconds: float) -> tuple[float, float, float]:
        """See `lag_of`; the row is looked for at the first standby."""
        writers, reader = [self.connect() for _ in range(THREADS + 1)], self.at("s1")

        def put(client: int, row: int, value: int) -> None:
            writers[client].execute("UPDATE cells SET value = %s WHERE id = %s", (value, row))

        def shown() -> int:
            return int(reader.execute("SELECT value FROM cells WHERE id = 0").fetchone()[0])

        try:
            return lag_of(put, shown, rate, seconds)
        finally:
            for connection in (*writers, reader):
                connection.close()

    def gap(self) -> float:
        """Kill the primary under load and promote a standby; return the longest gap between two commits in ms."""
        times = [list[float]() for _ in range(THREADS)]
        with in_background(lambda thread, stop: self._commit(thread, stop, times[thread]), THREADS):
            time.sleep(SETTLE_S)
            self.fail_over()
            time.sleep(SETTLE_S)
        return _gap_ms(sorted(at for each in times for at in each))

    def _commit(self, thread: int, stop: threading.Event, times: list[float]) -> None:
        connection, n = None, 0
        while not stop.is_set():
            n += 1
            try:
                if connection is None:
                    connection = self.connect()
                connection.execute("UPDATE cells SET value = %s WHERE id = %s", (n, n * THREADS % ROWS + thread))
            except self._driver.OperationalError:
                connection = None
                continue
            times.append(time.perf_counter())
        if connection is not None:
            connection.close()

    def fail_over(self) -> None:
        """Kill the primary; the standby that has most takes its place, and the others follow it."""
        open_now = {name: self.at(name) for name in self._standbys}
        if self._server is None:
            raise RuntimeError("expected a primary, got none")
        self._server.kill()
        self._server.wait()
        received = "SELECT pg_wal_lsn_diff(pg_last_wal_receive_lsn(), '0/0')"
        have = {name: connection.execute(received).fetchone()[0] for name, connection in open_now.items()}
        best = max(have, key=lambda name: have[name])
        others = [name for name in have if name != best]
        self._set(open_now[best], "synchronous_standby_names", f"ANY {QUORUM} ({', '.join(others)})")
        for name in others:
            source = f"host={self._socket(best)} user=bench application_name={name}"
            self._set(open_now[name], "primary_conninfo", source)
        open_now[best].execute("SELECT pg_promote()")
        self.writer = best
        for connection in open_now.values():
            connection.close()

    def __exit__(self, *_exc: object) -> None:
        for server in self._standbys.values():
            server.terminate()
        super().__exit__(None, None, None)
        for server in self._standbys.values():
            with contextlib.suppress(Exception):
                server.wait(timeout=30)
            if server.poll() is None:
                server.kill()
                server.wait()


def ours(folder: Path, rate: int, seconds: float, rounds: int) -> tuple[tuple[float, float, float], list[float]]:
    """Measure the same of ours with five replicas: lag, and gaps when the writer crashes."""
    with au.open(folder, replicas=STANDBYS, detection=DETECTION) as db:
        table = db.create_table("cells", Cell)
        db.load(table, (Cell(n, 0) for n in range(ROWS)), show_progress=False)
        for name in db.instances[1:]:
            db.instance(name).get_many(table, range(ROWS), after=db.vdl)
        replica = db.instance(db.instances[1])

        def put(_client: int, row: int, value: int) -> None:
            with db.transaction(isolation="read committed") as tx:
                tx.update(table, row, value=value)

        def shown() -> int:
            cell = replica.get(table, 0)
            return 0 if cell is None else cell.value

        lag = lag_of(put, shown, rate, seconds)
        gaps = [_crash_gap_ms(db, table) for _ in range(rounds)]
        return lag, gaps


def peers(folder: Path, rate: int, seconds: float, rounds: int) -> tuple[tuple[float, float, float], list[float]]:
    """Measure PostgreSQL, with new servers for each failover; raises `Missing` where it is not installed."""
    gaps, lag = list[float](), (0.0, 0.0, 0.0)
    for number in range(rounds):
        place = folder / str(number)
        place.mkdir(mode=0o755)
        with Replicated(place) as servers:
            if not number:
                lag = servers.lag(rate, seconds)
            gaps.append(servers.gap())
    return lag, gaps


def main(arguments: Sequence[str] | None = None) -> None:
    """Measure both and print a line for each."""
    parser = argparse.ArgumentParser(prog="python -m benches.peers.postgres_replication", description=__doc__)
    parser.add_argument("--seconds", type=float, default=5.0, help="how long lag is measured (5)")
    parser.add_argument("--rate", type=int, default=500, help="commits a second meanwhile (500)")
    parser.add_argument("--rounds", type=int, default=3, help="failovers (3)")
    parser.add_argument("--data", type=Path, default=None, help="where the files lie (the disk measured)")
    chosen = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory(prefix="pgrep-", dir=chosen.data) as name:
        folder = Path(name)
        # Servers that do not run as root go through it.
        folder.chmod(0o755)
        how = chosen.rate, chosen.seconds, chosen.rounds
        found = {"aurora-engine": ours(folder / "ours", *how)}
        try:
            found["PostgreSQL"] = peers(folder, *how)
        except Missing as missing:
            print(f"PostgreSQL is left out: {missing}")
    for name, ((p50, p99, reached), gaps) in found.items():
        print(
            f"{name:14} replica shows a commit after {p50:.2f} ms, p99 {p99:.2f} ms, at {reached:,.0f} commits/s;"
            f" the writer dies: longest gap {median(gaps):.1f} ms, worst {max(gaps):.1f} ms"
        )


if __name__ == "__main__":
    main()
