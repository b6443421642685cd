"""sysbench against `aurora-engine serve --mysql-port` and against MariaDB, both fully durable."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import interleave, paired_row
from benches.peers.mysql_servers import DurableMariadb, sysbench, transaction_rate
from benches.peers.servers import our_server
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

GROUP = "mysql_sysbench"
TABLES = 4
ROWS = 100_000
THREADS = 16
TURN_S = 5
FLOORS = {
    False: {"oltp_point_select": 0.8, "oltp_read_write": 1.5, "oltp_write_only": 1.5},
    True: {"oltp_write_only": 1.5},
}
"""The tests and their least ratios, by whether the binary log is on."""


def run(context: Context, rows: int = ROWS, turn_s: int = TURN_S) -> Iterator[Row]:
    """Fill both servers, then let them take turns."""
    context.folder.chmod(0o755)
    size = (f"--tables={TABLES}", f"--table-size={rows}")
    for has_binlog, floors in FLOORS.items():
        cluster, folder = (context.folder / f"{name}-{has_binlog:d}" for name in ("ours", "peer"))
        with our_server(cluster, for_mysql=True) as (url, _), DurableMariadb(folder, has_binlog=has_binlog) as peer:
            urls = {"ours": url, "peer": peer.url}
            for one in urls.values():
                sysbench(one, *size, "oltp_read_write", "prepare")
            if has_binlog:
                with au.open(cluster, shared=True) as db:
                    db.enable_change_log()
            for test, floor in floors.items():
                options = (*size, f"--threads={THREADS}", f"--time={turn_s}", test)
                turns = {name: partial(transaction_rate, one, *options) for name, one in urls.items()}
                ours, theirs = interleave(turns, context.rounds).values()
                what = f"sysbench {test}, {THREADS} threads{', binary log on' * has_binlog}"
                yield paired_row(GROUP, what, "/s", ours, ("MariaDB", theirs, Budget(">=", floor)))
