"""The CPU and the wake-ups of `aurora-engine up` and `serve` while no client does anything."""

from __future__ import annotations

import time
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg

from benches.peers.servers import our_command
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

SETTLE_S = 15
"""The time after the last commit in which the nodes flush, and the threads slow down."""
MEASURE_S = 30
METADATA_THREAD = "aurora-metadata"
"""The thread of `up` that stands in for etcd."""


@dataclass(frozen=True)
class Usage:
    """What one thread has used since its start."""

    name: str
    cpu_s: float
    wakeups: int


def processes(pid: int) -> list[int]:
    """Return a process and its descendants."""
    children = (child for path in Path(f"/proc/{pid}/task").glob("*/children") for child in path.read_text().split())
    return [pid, *(descendant for child in children for descendant in processes(int(child)))]


def process_cpu_s(pid: int) -> float:
    """Read a process's CPU clock. It includes the threads that have ended, and is finer than the ticks in /proc."""
    # This is how Linux numbers the clock, and what clock_getcpuclockid() returns.
    return time.clock_gettime((~pid << 3) | 2)


def threads(pids: list[int]) -> dict[Path, Usage]:
    """Return the usage of each thread. A wake-up is a voluntary context switch."""
    found = {}
    for task in (task for pid in pids for task in Path(f"/proc/{pid}/task").iterdir()):
        try:
            status = dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())
            cpu_ns = int((task / "schedstat").read_text().split()[0])
        except (FileNotFoundError, ProcessLookupError):
            continue
        found[task] = Usage(status["Name"].strip(), cpu_ns / 1e9, int(status["voluntary_ctxt_switches"]))
    return found


class Meter:
    """Measures a process and its descendants from now on."""

    def __init__(self, pid: int) -> None:
        self._pids, self._begun = processes(pid), time.monotonic()
        self._cpu_s, self._threads = sum(map(process_cpu_s, self._pids)), threads(self._pids)

    def rates(self) -> tuple[float, float, float]:
        """Return the percent of a core, the part of it that stands in for etcd, and the wake-ups per second."""
        seconds, cpu_s = time.monotonic() - self._begun, sum(map(process_cpu_s, self._pids)) - self._cpu_s
        pairs = [(self._threads.get(task, Usage("", 0, 0)), now) for task, now in threads(self._pids).items()]
        metadata_s = sum(now.cpu_s - then.cpu_s for then, now in pairs if now.name == METADATA_THREAD)
        wakeups = sum(now.wakeups - then.wakeups for then, now in pairs)
        return 100 * cpu_s / seconds, 100 * metadata_s / seconds, wakeups / seconds


def run(context: Context) -> Iterator[Row]:
    """Start both with their defaults, commit to each, and watch them at the same time."""
    with (
        our_command("up", str(context.folder / "up")) as (up, up_pid),
        our_command("serve", str(context.folder / "serve"), "--log-level=error") as (served, serve_pid),
    ):
        for url in (up["url"], served["url"]):
            with psycopg.connect(url, autocommit=True) as connection:
                connection.execute("CREATE TABLE t AS SELECT n FROM generate_series(1, 10000) AS n")
        time.sleep(SETTLE_S * min(context.scale, 1))
        meters = Meter(up_pid), Meter(serve_pid)
        time.sleep(MEASURE_S * min(context.scale, 1))
        (up_cpu, metadata_cpu, up_wakeups), (serve_cpu, _, serve_wakeups) = (meter.rates() for meter in meters)
    note = "of one core, summed over its 11 processes"
    yield Row("idle", "CPU of an idle `up`", up_cpu, "%", budget=Budget("<=", 3, "ours"), note=note)
    yield Row("idle", "of that, its stand-in for etcd", metadata_cpu, "%")
    yield Row("idle", "wake-ups of an idle `up`", up_wakeups, "/s")
    yield Row("idle", "CPU of an idle `serve DIR`", serve_cpu, "%", note="of one core")
    yield Row("idle", "wake-ups of an idle `serve DIR`", serve_wakeups, "/s")
