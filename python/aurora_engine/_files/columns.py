"""Matches the names in a file with the columns of a table."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from aurora_engine._files.errors import bad_file, leave_out_or_rename, place
from aurora_engine._files.options import FileOptions
from aurora_engine._files.paths import File
from aurora_engine._schema.native import Convert
from aurora_engine._util.wording import argument, worded
from aurora_engine.exceptions import UnknownColumn


@dataclass(frozen=True)
class Destination:
    """What a reader knows of the table that it reads for."""

    names: Collection[str]
    """The columns. For a new table, those of its key and of the earlier files."""
    key: Sequence[str]
    types: Mapping[str, tuple[str, bool]] = field(default_factory=dict)
    """The stored type of each column, and whether it is nullable. Empty for a new table."""
    defaulted: Collection[str] = ()
    """The columns that get a default if a row omits them."""
    table: str | None = None
    encoders: Mapping[str, Convert] = field(default_factory=dict)
    """The columns that take native values, such as lists."""

    @property
    def is_new(self) -> bool:
        """Whether the table will be created with the columns that the files have."""
        return not self.types

    def kind(self, name: str) -> str | None:
        """Returns a column's stored type, if it is known."""
        return self.types[name][0] if name in self.types else None


def match_columns(names: Sequence[str], into: Destination, options: FileOptions) -> list[str | None]:
    """Returns the column for each name: ``None`` if it is left out, and the name itself if no column matches.

    An exact match comes first. Otherwise letter case, spaces, hyphens and underscores do not count.
    """
    renames = options.get("columns", {})
    wanted = [renames.get(name, renames.get(name.strip(), name)) for name in names]
    exact = [name if name is None or name in into.names else name.strip() for name in wanted]
    free = [(_loosely(column), column) for column in into.names if column not in exact]

    def closest(name: str) -> str:
        loose = _loosely(name)
        similar = [column for other, column in free if other == loose]
        return similar[0] if name and len(similar) == 1 else name

    return [name if name is None or name in into.names else closest(name) for name in exact]


def _loosely(name: str) -> str:
    return re.sub(r"[\s_-]+", "", unicodedata.normalize("NFKC", name)).casefold()


def check_columns(columns: Sequence[str | None], into: Destination, path: Path, line: int | None = None) -> None:
    """Raises if a matched column occurs twice, or if an existing table lacks it."""
    seen = set()
    for column in columns:
        if column is None:
            continue
        if not into.is_new and column not in into.names:
            raise UnknownColumn(
                worded(
                    f'{place(path, line)}: column "{column}" does not exist; the columns are {", ".join(into.names)}; ',
                    leave_out_or_rename(column),
                ),
                table=into.table, column=column, path=str(path), line=line,
            )  # fmt: skip
        if column in seen:
            fault = worded(
                "the column appears twice; rename one with ", argument("columns"),
                ", or name all with ", argument("header"), " and ", argument("skip_rows"),
            )  # fmt: skip
            raise bad_file(path, fault, line, column, option="columns")
        seen.add(column)


def partition_values(file: File, into: Destination, options: FileOptions) -> dict[str, str | None]:
    """Returns the values of a file's partition folders by column. Those that an existing table lacks are ignored."""
    partitions = file.partitions
    matched = zip(match_columns(list(partitions), into, options), partitions.values(), strict=True)
    return {name: value for name, value in matched if name is not None and (into.is_new or name in into.names)}
