"""Rebuilds tables at a commit, and compares their rows with their indexes and with the recorded digests."""

from __future__ import annotations

from collections.abc import Iterable

from aurora_engine.exceptions import UnknownTable
from aurora_engine.verifier.checked import Checks, ProgressCallback
from aurora_engine.verifier.damage import Problem, within
from aurora_engine.verifier.report import TableReport
from aurora_engine.verifier.storage.volume import Volume
from aurora_engine.verifier.tables.catalogue import Index, Table
from aurora_engine.verifier.tables.digest import Digest
from aurora_engine.verifier.tables.inverted import Evaluator, derived_entries, without_negative_zeros
from aurora_engine.verifier.tables.rows import batches
from aurora_engine.verifier.tables.vectors import VectorCheck, records

Recorded = dict[str, tuple[int, str]]
"""Each table's row count and digest, as the source cluster recorded them."""


def _rows(count: int) -> str:
    return "1 row" if count == 1 else f"{count} rows"


def _entries(count: int) -> str:
    return "1 entry" if count == 1 else f"{count} entries"


class Rebuild:
    """Rebuilds the tables as of one commit.

    Args:
        volume: The volume as of that commit.
        catalogue: The tables as of that commit.
        checks: Collects the problems found.
        evaluate: Computes the SQL expressions of indexes.
        suffix: Text such as " at LSN 7" to append to table names in problems. Empty for the commit that was requested.
    """

    def __init__(
        self, volume: Volume, catalogue: dict[str, Table], checks: Checks, evaluate: Evaluator, suffix: str = ""
    ) -> None:
        self._volume, self._catalogue, self._checks, self._suffix = volume, catalogue, checks, suffix
        self._evaluate = evaluate

    def all(
        self, names: Iterable[str] | None, recorded: Recorded, progress: ProgressCallback
    ) -> dict[str, TableReport]:
        """Rebuilds the named tables, or all if ``names`` is ``None``, and compares them with ``recorded``."""
        wanted = sorted(self._catalogue) if names is None else list(names)
        self._check_names(wanted)
        found = {}
        for done, name in enumerate(wanted):
            progress(done, len(wanted), f"table {name}{self._suffix}")
            if name in self._catalogue:
                with self._checks.collect_problems():
                    found[name] = self._rebuild_table(self._catalogue[name], recorded.get(name))
        progress(len(wanted), len(wanted), "tables")
        if names is None:
            for name in sorted(recorded.keys() - self._catalogue.keys()):
                self._problem(f"table {name}", f"{_rows(recorded[name][0])}, as the source recorded", "no table")
        return found

    def _check_names(self, wanted: list[str]) -> None:
        for name in wanted:
            if name not in self._catalogue and not self._checks.all_problems:
                existing = ", ".join(sorted(self._catalogue)) or "none"
                raise UnknownTable(f'table "{name}" does not exist; available tables: {existing}', table=name)

    def _rebuild_table(self, table: Table, recorded: tuple[int, str] | None) -> TableReport:
        # The entries of an index with other rules cannot be derived. The next writer rebuilds it.
        ready = [of for of in table.indexes if of.ready and (not of.stamp or self._evaluate.has_versions(of.stamp))]
        indexes = [index for index in ready if not index.vectors]
        vector_checks = [VectorCheck(table, index, index.vectors) for index in ready if index.vectors]
        rows = Digest([column.type for column in table.schema.columns])
        derived = [Digest([column.type for column in index.schema.columns]) for index in indexes]
        for batch in batches(self._volume, table):
            rows.add(batch)
            for vectors in vector_checks:
                vectors.add(batch, self._evaluate)
            for index, digest in zip(indexes, derived, strict=True):
                if index.key_lists:
                    digest.add(derived_entries(table, index, index.key_lists, batch, self._evaluate))
                else:
                    digest.add([batch[column] for column in index.columns])
        for index, digest in zip(indexes, derived, strict=True):
            self._compare_index(table, index, digest)
        for vectors in vector_checks:
            with self._checks.collect_problems(), within(f"index {table.name}.{vectors.index.name}{self._suffix}"):
                vectors.compare(records(self._volume, vectors.index))
        if recorded is not None and recorded != (rows.rows, rows.hex):
            expected = f"{_rows(recorded[0])}, digest {recorded[1]}, as the source recorded"
            self._problem(f"table {table.name}", expected, f"{_rows(rows.rows)}, digest {rows.hex}")
        columns = tuple(str(column) for column in table.schema.columns)
        return TableReport(table.name, rows.rows, rows.hex, columns, tuple(i.name for i in ready), recorded)

    def _compare_index(self, table: Table, index: Index, expected: Digest) -> None:
        """Checks that an index has exactly the entries that its rows give."""
        got = Digest([column.type for column in index.schema.columns])
        with self._checks.collect_problems():
            for batch in batches(self._volume, index):
                got.add(without_negative_zeros(index, batch) if index.key_lists else batch)
            if (got.rows, got.hex) != (expected.rows, expected.hex):
                wanted = f"the {_entries(expected.rows)} derived from the rows, digest {expected.hex}"
                self._problem(f"index {table.name}.{index.name}", wanted, f"{_entries(got.rows)}, digest {got.hex}")

    def _problem(self, name: str, expected: str, got: str) -> None:
        self._checks.problems.append(Problem(f"{name}{self._suffix}", None, expected, got))
