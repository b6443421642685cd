"""TPC-C as PingCAP's go-tpc runs it, unmodified. `make go-tpc` installs the program."""

from __future__ import annotations

import re
import subprocess
import time
from decimal import Decimal
from urllib.parse import urlsplit

import psycopg

from benches.peers.sysbench import Missing
from benches.report import ROOT

PROGRAM = ROOT / ".go-tpc" / "go-tpc"
CLIENTS = 16
WAREHOUSES = 4
BALANCES = (
    ("sum(w_ytd) from warehouse", "sum(d_ytd) from district"),
    ("sum(w_ytd) from warehouse", "sum(h_amount) from history"),
    ("sum(d_next_o_id - 1) from district", "count(*) from orders"),
    ("sum(o_ol_cnt) from orders", "count(*) from order_line"),
    ("count(*) from orders where o_carrier_id is null", "count(*) from new_order"),
)
"""Totals that every transaction keeps equal. go-tpc's own check has a quadratic query, which takes minutes."""


class Tpcc:
    """The workload on one server."""

    def __init__(self, url: str, warehouses: int) -> None:
        if not PROGRAM.exists():
            raise Missing("go-tpc is not installed; run `make go-tpc`")
        self._url = url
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

    def orders(self) -> int:
        """Return the number of committed orders."""
        return int(self._total("sum(d_next_o_id - 1) from district"))

    def table_bytes(self) -> int:
        """Return the size of one copy of the tables and their indexes."""
        return int(self._total("pg_database_size(current_database())"))

    def check(self) -> None:
        """Raise an error unless the tables agree with each other. No client may be running."""
        for pair in BALANCES:
            one, other = map(self._total, pair)
            if one != other:
                raise AssertionError(f"{pair[0]} is {one}, but {pair[1]} is {other}")

    def _total(self, total: str) -> Decimal | int:
        with psycopg.connect(self._url, autocommit=True) as connection:
            found: Decimal | int = connection.execute(f"select {total}").fetchall()[0][0]
            return found
