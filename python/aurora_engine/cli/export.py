"""The command ``export``."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from aurora_engine._engine import View, default_memory_bytes
from aurora_engine._export import parquet
from aurora_engine._export.folder import Folder, exporting_to, relative_path
from aurora_engine._export.tables import Relation, choose
from aurora_engine._files.libraries import library
from aurora_engine._util.arguments import MIB
from aurora_engine._util.paths import location
from aurora_engine._util.progress import Totals, is_shown, progress
from aurora_engine._util.text import plural, printable
from aurora_engine._util.urls import is_url
from aurora_engine.api import Cluster
from aurora_engine.api.open import open as open_cluster
from aurora_engine.cli.common import (
    POINT,
    Commands,
    add_command,
    add_directory,
    add_output,
    encryption_key,
    join_or_open,
    point_in,
    show,
    shows_progress,
    was_shared,
)
from aurora_engine.exceptions import AlreadyOpen, InvalidOption, OutsideWindow, UnknownSnapshot

_MEMORY_BYTES = 512 * MIB
"""An export reads each page once, so the large caches of the usual budget would only take memory from a server."""


def add_commands(commands: Commands) -> None:
    """Adds ``export``."""
    command = add_command(
        commands, "export", _export, "write tables as Parquet files, all from one point in time",
        "data/shop exports/today", "data/shop exports/orders --table orders --table items --at before-migration",
    )  # fmt: skip
    add = command.add_argument
    add_directory(command)
    add("target", type=location, help="a new or empty directory; it gets DATABASE/SCHEMA/TABLE.parquet")
    for flags, text in (
        (["-d", "--database"], "only this SQL database"),
        (["--schema"], "only this schema"),
        (["-t", "--table"], "only this table, partition or view, such as orders or sales.orders"),
    ):
        add(*flags, action="append", default=[], metavar="NAME", help=f"{text}; may be repeated")
    add("--at", metavar="POINT", help=f"{POINT} (default: now)")
    text = f"the memory budget of the engine (default: at most {_MEMORY_BYTES // MIB} MiB)"
    add("--memory-bytes", type=int, metavar="N", help=text)
    add_output(command, progress=True)


def _export(options: argparse.Namespace) -> int:
    library("pyarrow.parquet", "export")
    if "://" in options.target:
        message = "the target of an export is a directory and not a URL; export to a directory, and upload that"
        raise InvalidOption(message, option="target", expected="a directory", got="a URL")
    with exporting_to(Path(options.target)) as folder, _open(options) as db, _view(db, options.at) as view:
        relations = choose(view, options.database, options.schema, options.table)
        lsn, tables = view.lsn, _write_all(view, relations, folder, shown=shows_progress(options))
    files, rows = sum(1 for table in tables if table["file"]), sum(table["rows"] for table in tables)
    lines = [line for table in tables for line in _notes(table)]
    lines.append(f"Exported {plural(rows, 'row')} of {plural(files, 'table')} at LSN {lsn} to {options.target}.")
    show(options, {"path": options.target, "lsn": lsn, "rows": rows, "tables": tables}, "\n".join(lines))
    return 0


def _open(options: argparse.Namespace) -> Cluster:
    """Joins a shared cluster, so that its other processes can come and go. Any other is opened read-only."""
    directory, key = options.directory, encryption_key(options)
    memory = min(_MEMORY_BYTES, default_memory_bytes()) if options.memory_bytes is None else options.memory_bytes
    if is_url(directory) or was_shared(directory):
        with suppress(AlreadyOpen):
            return join_or_open(directory, key, shared=True, memory_bytes=memory)
    # This also attaches to a process that does not share the cluster.
    return open_cluster(directory, create=False, read_only=True, memory_bytes=memory, encryption_key=key)


@contextmanager
def _view(db: Cluster, text: str | None) -> Iterator[View]:
    snapshots = {} if text is None else {one.name: one.lsn for one in db.snapshots()}
    at = point_in(db, text)
    if isinstance(at, str) and at not in snapshots:
        raise UnknownSnapshot(f'snapshot "{at}" does not exist; pass {POINT}', name=at)
    with ExitStack() as stack:
        try:
            view = db.view(at=snapshots[at] if isinstance(at, str) else at)
        except OutsideWindow:
            # Only a clone can read a snapshot that is older than the window, or an abandoned timeline.
            view = stack.enter_context(db.clone(memory=True, at=at)).view()
        yield stack.enter_context(view)


def _write_all(
    view: View, relations: Sequence[Relation], folder: Folder, *, shown: bool | None
) -> list[dict[str, Any]]:
    total = sum(_count(view, relation) for relation in relations) if is_shown(shown) else None
    tables, done = [], 0
    with progress("export", Totals(rows=total), shown=shown) as report:

        def on_rows(rows: int) -> None:
            report("read", done + rows, 0)

        for relation in relations:
            path = folder.new_file(relation)
            if (written := parquet.write(view, relation, path, on_rows)) is None:
                path.unlink()
            file = None if written is None else str(relative_path(relation))
            rows, text_columns = written or (0, [])
            tables.append({**relation._asdict(), "file": file, "rows": rows, "text_columns": text_columns})
            done += rows
    return tables


def _count(view: View, relation: Relation) -> int:
    return int(view._sql_in(relation.database, relation.select("count(*)")).to_list()[0][0])  # noqa: SLF001


def _notes(table: dict[str, Any]) -> Iterator[str]:
    name = printable(f"{table['database']}.{table['schema']}.{table['name']}")
    if table["file"] is None:
        yield f"{name} has no columns, so it has no file."
    for column in table["text_columns"]:
        yield f'{name}: column "{printable(column)}" is text, because it has a value that its Parquet type lacks.'
