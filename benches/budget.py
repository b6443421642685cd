"""The CPU time of one pgbench transaction, part by part, beside that of a server that only answers.

``python -m benches.budget [--seconds 10] [--publish]``

It needs pgbench, rustc, and perf with the right to sample the kernel. The totals come from a run without perf, and the
shares of the parts from a second run.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import re
import resource
import subprocess
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from benches import cpu_profile
from benches.peers.servers import our_server, pgbench, transaction_rate
from benches.publish import Part, put_into
from benches.report import ROOT, environment

if TYPE_CHECKING:
    from collections.abc import Iterator

PAGE = ROOT / "docs/design/performance.md"
CLIENTS = SCALE = 16

CLIENT = "pgbench itself"
SOCKETS = "Kernel: sockets"
DISK = "Kernel: WAL writes"
SCHEDULING = "Kernel: scheduling and the rest"
BACKGROUND = "Flush, compaction and timers"
LIBRARIES = "Allocation, copying and other library code"
CODE = {
    "Protocol and workers": r"aurora_wire::|pgwire|^answering::(?!group|stripes)",
    "Parsing and literals": r"aurora_sql_syntax::|sqlparser",
    "Sessions, plans and statistics": r"aurora_(sql|session|sql_binder|sql_planner|sql_system)::",
    "Execution": r"aurora_(sql_execute|sql_plan|sql_catalog|datum|scan)::",
    "Locks": r"aurora_engine::(locks|read::locking)::",
    "Commit": r"aurora_engine::(forwarding|engine::feed|write::(commit|apply|publish))|aurora_(redo|runtime::shared)::",
    "Trees, pages and buffered rows": r"aurora_(engine|page)::",
    "Group commit and storage nodes": r"aurora_(os|volume|instance|runtime|proto|store|node)::|^answering::",
}
"""The parts of the server's own code. The first pattern that matches a function's name decides."""
PARTS = (CLIENT, SOCKETS, SCHEDULING, DISK, *CODE, LIBRARIES, BACKGROUND)
SERVING_THREADS = ("aurora-client", "answering")


@dataclass(frozen=True)
class Cost:
    """What a server achieves, and the microseconds of CPU time that each part takes for one transaction."""

    rate: float
    parts_us: dict[str, float]


def part_of(stack: cpu_profile.Stack) -> str:
    """Return the part of the budget that a sample of the server belongs to."""
    if stack.thread not in SERVING_THREADS:
        return BACKGROUND
    if not stack.kernel:
        return next((part for part, pattern in CODE.items() if re.search(pattern, stack.function)), LIBRARIES)
    calls = " ".join(stack.kernel)
    if "schedule" in calls:
        return SCHEDULING
    if re.search(r"sys_(sendto|recvfrom|epoll)", calls):
        return SOCKETS
    return DISK if re.search(r"sys_(io_|pwrite|fdatasync|fsync)", calls) else SCHEDULING


def _cpu_s(pid: int) -> tuple[float, float]:
    """Return the CPU time of a server, and of the clients that have ended."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    clients = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), clients.ru_utime + clients.ru_stime


def measure(url: str, pid: int, seconds: int, folder: Path) -> Cost:
    """Run pgbench three times: to warm the server up, for the totals, and for the shares."""
    transaction_rate(url, seconds, CLIENTS)
    before = _cpu_s(pid)
    rate = transaction_rate(url, seconds, CLIENTS)
    server_us, client_us = (
        (end - start) * 1e6 / (rate * seconds) for start, end in zip(before, _cpu_s(pid), strict=True)
    )
    with cpu_profile.record(folder / "perf.data", seconds):
        transaction_rate(url, seconds, CLIENTS)
    samples = Counter(map(part_of, cpu_profile.stacks_of(folder / "perf.data", pid)))
    return Cost(rate, {CLIENT: client_us} | {part: server_us * n / samples.total() for part, n in samples.items()})


@contextlib.contextmanager
def answering_server(folder: Path) -> Iterator[tuple[str, int]]:
    """Compile and run the server that only answers. Yields its URL and its process id."""
    source, program = ROOT / "benches/peers/answering.rs", folder / "answering"
    subprocess.run(["rustc", "--edition=2024", "-O", "-o", program, source], check=True)
    with subprocess.Popen([program, folder / "answering.log", str(SCALE)], stdout=subprocess.PIPE, text=True) as server:
        try:
            yield f"postgresql://bench@127.0.0.1:{int(next(server.stdout or iter(())))}/bench", server.pid
        finally:
            server.terminate()


def table(ours: Cost, bound: Cost) -> str:
    """Lay both budgets out as a Markdown table."""
    both = (ours, bound)
    lines = [["Part", "`aurora-engine serve`", "A server that only answers"], ["---", "---:", "---:"]]
    lines += [[part, *(f"{cost.parts_us.get(part, 0):.0f} µs" for cost in both)] for part in PARTS]
    lines.append(["**Total**", *(f"**{sum(cost.parts_us.values()):.0f} µs**" for cost in both)])
    lines.append(["Transactions per second", *(f"{cost.rate:,.0f}" for cost in both)])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def main() -> None:
    """Measure both servers, and print the table."""
    parser = argparse.ArgumentParser(description="The CPU time of one pgbench transaction, beside its bound.")
    parser.add_argument("--seconds", type=int, default=10, help="the length of each run of pgbench")
    parser.add_argument("--publish", action="store_true", help=f"rewrite the table in {PAGE.relative_to(ROOT)}")
    options = parser.parse_args()
    # The temporary directory may be in memory, where a sync costs nothing.
    with tempfile.TemporaryDirectory(prefix=".budget-", dir=ROOT) as name:
        folder = Path(name)
        with our_server(folder / "ours") as (url, pid):
            pgbench(url, "--initialize", f"--scale={SCALE}")
            ours = measure(url, pid, options.seconds, folder)
        with answering_server(folder) as (url, pid):
            bound = measure(url, pid, options.seconds, folder)
        machine = environment(folder)
    text = (
        f"{table(ours, bound)}\n\nMeasured on {machine['cores']} cores ({machine['cpu']}) and {machine['filesystem']}."
    )
    print(text)
    if options.publish:
        PAGE.write_text(put_into(PAGE.read_text(), Part("transaction-budget", ()), text))


if __name__ == "__main__":
    main()
