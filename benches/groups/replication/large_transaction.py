"""The peak memory of `aurora-engine serve` while one transaction of `--volume-gb` passes, in each direction."""

from __future__ import annotations

import shutil
import time
from typing import TYPE_CHECKING

from benches.measure import paired_row
from benches.peers.servers import Postgres18, client_program, execute, our_server, resident_kb
from benches.report import Budget

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context
    from benches.report import Row

GROUP = "large_transaction"
BUDGET_BYTES = 1 << 30
ROW_BYTES = 1_000
TABLE = "create table entries (id bigint primary key, note text)"
PUBLICATION = "create publication everything for all tables"
POLL_S = 0.2


def _insert(url: str, rows: int) -> None:
    note = f"repeat(md5(n::text), {ROW_BYTES // 32})"
    execute(url, f"insert into entries select n, {note} from generate_series(1, {rows}) n")


def _applied_peak_kb(context: Context, rows: int) -> int:
    with (
        Postgres18(context.folder, "wal_level=logical") as source,
        our_server(context.folder / "ours", f"--memory-bytes={BUDGET_BYTES}") as (url, pid),
    ):
        execute(source.url, f"{TABLE}; {PUBLICATION}")
        execute(url, TABLE)
        options = "copy_data = false, disable_on_error"
        execute(url, f"create subscription large connection '{source.url}' publication everything with ({options})")
        _insert(source.url, rows)
        while not execute(url, "select exists (select from entries where id = 1)"):
            if error := execute(url, "select error from aurora_stat_subscription where state = 'disabled'"):
                raise RuntimeError(error)
            time.sleep(POLL_S)
        peak = resident_kb(pid, peak=True)
        if execute(url, "select count(*) from entries") != rows:
            raise AssertionError("rows of the transaction are missing")
        execute(url, "drop subscription large")
    return peak


def _sent_peak_kb(context: Context, rows: int) -> int:
    with our_server(context.folder / "ours", f"--memory-bytes={BUDGET_BYTES}") as (url, pid):
        execute(url, f"{TABLE}; {PUBLICATION}")
        execute(url, "select pg_create_logical_replication_slot('large', 'pgoutput')")
        _insert(url, rows)
        end, received = execute(url, "select pg_current_wal_lsn()::text"), context.folder / "received"
        options = "--option=proto_version=1", "--option=publication_names=everything", "--no-loop", f"--endpos={end}"
        client_program("pg_recvlogical", f"--dbname={url}", "--slot=large", "--start", f"--file={received}", *options)
        if received.stat().st_size < rows * ROW_BYTES:
            raise AssertionError("rows of the transaction are missing")
        return resident_kb(pid, peak=True)


def run(context: Context) -> Iterator[Row]:
    """Each direction runs once, on new servers."""
    rows = max(round(context.volume_gb * 1e9 / ROW_BYTES), 1)
    budget = "the budget", [BUDGET_BYTES / 1e6], Budget("<=", 1)
    for how, measure in (("arrives from PostgreSQL", _applied_peak_kb), ("is written and sent", _sent_peak_kb)):
        context.folder.chmod(0o755)
        peak_mb = measure(context, rows) * 1024 / 1e6
        shutil.rmtree(context.folder)
        context.folder.mkdir()
        what = f"peak memory while a transaction of {context.volume_gb:g} GB {how}"
        yield paired_row(GROUP, what, "MB", [peak_mb], budget)
