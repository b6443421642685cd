"""The methods of ``Cluster`` that let SQL read data frames and other Arrow data."""

from __future__ import annotations

from aurora_engine import _engine
from aurora_engine._query.sql_tables import define
from aurora_engine._util.arguments import invalid_option

_NAME_BYTES_MAX = 63


def _table_name(name: object) -> str:
    if not isinstance(name, str) or not name.isprintable() or not 0 < len(name.encode()) <= _NAME_BYTES_MAX:
        raise invalid_option("name", f"a table name of 1 to {_NAME_BYTES_MAX} bytes", repr(name))
    return name


class Frames(_engine.Cluster):
    """The registered tables of ``Cluster``."""

    def register(self, name: str, data: object) -> None:
        """Lets the SQL statements of this handle read data as a table. It replaces earlier data of that name.

        The table is read-only, and is not stored: other handles, a server's clients, views and routines do not see it.
        It hides a stored table of the same name, unless a statement names that with its schema.

        Args:
            name: Its name in SQL, where case does not matter.
            data: A pandas or Polars frame, a pyarrow table, a dict of arrays, or any object with
                ``__arrow_c_stream__``. Each statement reads a lazy frame or a ``pyarrow.dataset.Dataset`` again. The
                rows of any other stream are kept in a temporary file as they are read. The columns get the types that
                ``load`` would give them.

        Raises:
            SchemaError: No SQL type holds a column, or two columns have one name.
            StreamFailed: The data cannot be read.
        """
        self._set_table(_table_name(name), define(name, data, self._block_file))

    def unregister(self, name: str) -> bool:
        """Removes a table of ``register``, and returns whether there was one. Running statements still read it."""
        return self._set_table(_table_name(name), None)
