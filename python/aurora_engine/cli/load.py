"""The command ``load``."""

from __future__ import annotations

import argparse
from typing import Any

from aurora_engine._files.options import FileOptions
from aurora_engine._schema.types import annotation_of
from aurora_engine._util.urls import is_url
from aurora_engine.api import Cluster
from aurora_engine.cli.common import (
    PLACE,
    Commands,
    add_command,
    add_directory,
    add_memory,
    add_output,
    encryption_key,
    is_directory,
    join_or_open,
    show,
    shows_progress,
)
from aurora_engine.exceptions import InvalidOption


def add_commands(commands: Commands) -> None:
    """Adds ``load``."""
    command = add_command(
        commands, "load", _load, "load CSV, JSON Lines or Parquet files into a table",
        "data/shop orders orders.csv --key id", "data/shop orders 'exports/*.parquet' --on-conflict replace",
    )  # fmt: skip
    add, either = command.add_argument, argparse.BooleanOptionalAction
    add_directory(command, f"the cluster's {PLACE}; with --key, a new cluster is created if there is none")
    add("table", help="the table's name")
    add("files", nargs="+", help="files, folders or patterns")
    add("--schema", help="the SQL schema of an existing table (default: public)")
    add("-d", "--database", metavar="NAME", help="the SQL database of an existing table (default: aurora)")
    add("--key", action="extend", type=_names, metavar="NAMES", help="create the table with these key columns")
    add("--type", dest="types", action="append", default=[], type=_typed, metavar="NAME=TYPE", help="such as zip=text")
    add("--on-conflict", choices=["error", "replace", "skip"], default="error", help="what to do if a key exists")
    add("--shared", action="store_true", help="open a closed cluster in shared mode, so that others can join")
    add_memory(command)
    add_output(command, progress=True)
    add("--format", choices=["csv", "jsonl", "parquet"], help="the format, whatever the file's name")
    add("--recursive", action=either, help="whether subfolders are read")
    add("--column", dest="columns", action="append", type=_pair, metavar="NAME=COLUMN", help="NAME= leaves it out")
    add("--encoding", help="such as cp1252")
    add("--delimiter", type=lambda text: text.replace("\\t", "\t"), help="the character between fields; \\t is a tab")
    add("--quote", help="the character around fields, or '' for none")
    add("--skip-rows", type=int, metavar="N", help="the number of lines above the header")
    add("--header", type=_names, metavar="NAMES", help="the columns of a file that has no header")
    add("--no-header", dest="header", action="store_const", const=False, help="columns are in the table's order")
    add("--skip-blank-rows", action=either, help="whether rows of delimiters and spaces are skipped")
    add("--trim-spaces", action=either, help="whether spaces around unquoted text are removed")
    add("--decimal", metavar="MARK", help="the decimal mark: a point or a comma")
    add("--date-format", metavar="FORMAT", help="DMY, MDY or a pattern such as %%d/%%m/%%y")
    for word in ("null", "true", "false"):
        add(f"--{word}-values", action="extend", nargs="+", metavar="TEXT", help=f"the spellings of {word}")


def _load(options: argparse.Namespace) -> int:
    given = {name: value for name, value in vars(options).items() if value is not None}
    described: Any = {name: given[name] for name in FileOptions.__annotations__ if name in given}
    if "columns" in described:
        described["columns"] = {name: column or None for name, column in described["columns"]}
    if not (options.key or is_url(options.directory) or is_directory(options.directory)):
        raise NotADirectoryError(f"{options.directory} is not a directory; pass --key to create a cluster and a table")
    with join_or_open(
        options.directory,
        encryption_key(options),
        create=bool(options.key) or not is_url(options.directory),
        shared=options.shared,
        memory_bytes=options.memory_bytes,
    ) as db:
        rows = db.load(
            _target(db, options), options.files, key=tuple(options.key) if options.key else None,
            types=dict(options.types), on_conflict=options.on_conflict, show_progress=shows_progress(options),
            **described,
        )  # fmt: skip
    text = f"Loaded {rows:,} {'row' if rows == 1 else 'rows'} into {options.table}."
    show(options, {"table": options.table, "rows": rows}, text)
    return 0


def _target(db: Cluster, options: argparse.Namespace) -> str:
    """Returns the stored name of the table."""
    place = {name: value for name in ("schema", "database") if (value := getattr(options, name)) is not None}
    if place:
        return db.table(options.table, **place).name
    # A name may have a dot, but one that SQL finds in a schema is probably meant so.
    schema, dot, name = options.table.partition(".")
    query = "SELECT 1 FROM pg_tables WHERE schemaname = $1 AND tablename = $2"
    if dot and options.table not in db.tables() and db.sql(query, [schema, name]).to_list():
        message = f"the table's name cannot include its schema; pass {name} --schema {schema}"
        raise InvalidOption(message, option="table", expected=name, got=options.table)
    return str(options.table)


def _names(text: str) -> list[str]:
    return text.split(",")


def _pair(text: str) -> tuple[str, str]:
    name, equals, value = text.rpartition("=")
    if not equals:
        raise argparse.ArgumentTypeError(f"expected NAME=VALUE, got {text!r}")
    return name, value


def _typed(text: str) -> tuple[str, Any]:
    name, kind = _pair(text)
    try:
        return name, annotation_of(kind.replace(", ", ",").replace(",", ", "), nullable=False)
    except KeyError:
        expected = "a stored type such as text, int64, float64, date or decimal(12,2)"
        raise argparse.ArgumentTypeError(f"expected {expected}, got {kind!r}") from None
