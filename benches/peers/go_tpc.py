"""TPC-C as PingCAP's go-tpc runs it, unmodified. `make go-tpc` installs the program."""

from __future__ import annotations

import re
import subprocess
import time
from urllib.parse import urlsplit

from benches.peers.sysbench import Missing
from benches.report import ROOT

PROGRAM = ROOT / ".go-tpc" / "go-tpc"
CLIENTS = 8


class Tpcc:
    """The workload on one server."""

    def __init__(self, url: str, warehouses: int) -> None:
        if not PROGRAM.exists():
            raise Missing("go-tpc is not installed; run `make go-tpc`")
        server = urlsplit(url)
        self._options = {
            "driver": "postgres",
            "host": server.hostname,
            "port": server.port,
            "user": server.username,
            "password": server.password or "",
            "db": server.path.removeprefix("/"),
            "conn-params": "sslmode=disable",
            "warehouses": warehouses,
            "threads": CLIENTS,
            "pprof": "",
            "metrics-addr": "",
        }

    def _run(self, *arguments: str) -> str:
        options = [f"--{name}={value}" for name, value in self._options.items()]
        done = subprocess.run([PROGRAM, "tpcc", *arguments, *options], capture_output=True, text=True, check=False)
        output = done.stdout + done.stderr
        # It exits with 0 even if a client has stopped at an error.
        failures = [line for line in output.splitlines() if re.search("failed|error", line.lower())]
        if done.returncode or failures:
            raise RuntimeError(f"go-tpc {arguments[0]} has failed: {failures[0] if failures else output[-2_000:]}")
        return output

    def prepare(self) -> None:
        """Create and fill the tables."""
        # It reports a refused INSERT only if it will retry it.
        self._run("prepare", "--no-check", "--retry-count=1", "--retry-interval=0s")

    def rate(self, seconds: float) -> float:
        """Return the new orders per minute."""
        # Its own tpmC counts from the first finished order, which hides a stall at the start of a short run.
        began = time.perf_counter()
        output = self._run("run", f"--time={seconds}s")
        minutes = (time.perf_counter() - began) / 60
        return sum(map(int, re.findall(r"\[Summary\] NEW_ORDER - .*?Count: (\d+)", output))) / minutes
