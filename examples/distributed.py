"""Runs pgbench on a cluster of separate processes, kills a zone and then the writer, and counts what was lost.

It needs ``pgbench`` and ``psql``. An argument sets the seconds between two events (default 4).
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from pathlib import Path

# Each client numbers its rows, so pgbench's log of completed transactions says which rows must exist.
SCRIPT = "\\set n :n + 1\nINSERT INTO payments VALUES (:run, :client_id, :n);\n"
BAR_WIDTH = 50


def psql(url: str, statement: str) -> list[str]:
    """Runs a statement, and returns its rows as lines."""
    return subprocess.check_output(["psql", "-XAtc", statement, url], text=True).splitlines()


def run_pgbench(url: str, directory: Path, end: float) -> None:
    """Pgbench exits when it loses its connections, so this starts it again until the time is up."""
    (directory / "script").write_text(SCRIPT)
    run = 0
    while (left := end - time.time()) > 0:
        run += 1
        flags = ["-n", "-c4", f"-T{max(1, round(left))}", f"-Drun={run}", "-Dn=0", "-l", f"--log-prefix=log.{run}"]
        subprocess.run(["pgbench", *flags, "-f", "script", url], cwd=directory, capture_output=True, check=False)
        time.sleep(0.05)


def acknowledged(directory: Path) -> dict[str, int]:
    """Returns the second at which each row was committed."""
    rows = {}
    for log in directory.glob("log.*"):
        run, counts = log.name.split(".")[1], Counter[str]()
        for client, _, _, _, second, _ in map(str.split, log.read_text().splitlines()):
            counts[client] += 1
            rows[f"{run}|{client}|{counts[client]}"] = int(second)
    return rows


def plot(commits: Counter[int], events: dict[int, str]) -> None:
    """Prints a bar for each second."""
    print("second  commits")
    first, most = min(commits), max(commits.values())
    for second in range(first, max(commits) + 1):
        bar = "#" * round(BAR_WIDTH * commits[second] / most)
        print(f"{second - first:6} {commits[second]:8} {bar:{BAR_WIDTH}} {events.get(second, '')}".rstrip())


def demonstrate(directory: Path, pause_s: float) -> int:
    """Returns the number of lost commits."""
    cluster = json.loads((directory / "cluster" / "up.json").read_text())
    psql(cluster["url"], "CREATE TABLE payments (run int, client int, n int, PRIMARY KEY (run, client, n))")
    load = threading.Thread(target=run_pgbench, args=(cluster["url"], directory, time.time() + 4 * pause_s))
    load.start()
    events = {}
    for event, names in (("kill -9 zone az1", ["az1-a", "az1-b"]), ("kill -9 the writer", ["writer"])):
        time.sleep(pause_s)
        for name in names:
            os.kill(cluster["pids"][name], signal.SIGKILL)
        events[int(time.time())] = f"<- {event}"
    load.join()
    rows = acknowledged(directory)
    plot(Counter(rows.values()), events)
    while subprocess.run(["psql", "-Xqc", "", cluster["url"]], capture_output=True, check=False).returncode:
        time.sleep(0.1)
    lost = rows.keys() - psql(cluster["url"], "SELECT run, client, n FROM payments")
    print(f"{len(rows):,} commits acknowledged, {len(lost)} lost")
    return len(lost)


def main() -> int:
    """Starts the cluster. Its dead nodes stay dead, and a replica takes over from the writer."""
    pause_s = float(sys.argv[1]) if len(sys.argv) > 1 else 4.0
    with tempfile.TemporaryDirectory() as name:
        command = [sys.executable, "-m", "aurora_engine", "up", f"{name}/cluster", "--trust", "--pg-port", "0"]
        with subprocess.Popen([*command, "--restart-after", "3600", "--json"], stdout=subprocess.PIPE) as up:
            try:
                if not up.stdout or not up.stdout.readline():
                    return 1
                print(
                    "Six storage nodes, a writer and two replicas are up. Running pgbench with four clients.",
                    flush=True,
                )
                return min(1, demonstrate(Path(name), pause_s))
            finally:
                up.terminate()


if __name__ == "__main__":
    sys.exit(main())
