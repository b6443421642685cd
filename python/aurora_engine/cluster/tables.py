"""Creates and opens tables from row classes, pydantic models and Arrow schemas."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any, Literal, Protocol, TypeAlias, TypeVar, cast, overload

from aurora_engine import _engine
from aurora_engine._files.inference import Inferred, durations_in
from aurora_engine._query.load_objects import address_columns
from aurora_engine._query.load_sources import arrow_schema_of
from aurora_engine._query.sql_results import SqlParameters
from aurora_engine._schema import defaults, native
from aurora_engine._schema.constraints import Constraint, IndexOn, extras
from aurora_engine._schema.keys import Key, desc, key_parts
from aurora_engine._schema.rows import ArrowRows, Model, Row, RowType, is_model, model_schema, row_class
from aurora_engine._schema.sql_text import DATABASE, SCHEMA, stored_name
from aurora_engine._schema.types import declared_type
from aurora_engine._util.arguments import invalid_option
from aurora_engine.audit import changing_schema
from aurora_engine.exceptions import InvalidValue, SchemaError, SchemaMismatch, TableExists, UnknownTable

R = TypeVar("R", bound=Row)
M = TypeVar("M", bound=Model)


class ArrowSchema(Protocol):
    """Any object that exports an Arrow schema, such as a pyarrow or Polars schema, or ``Table.schema``."""

    def __arrow_c_schema__(self) -> object:
        """The schema as an Arrow PyCapsule."""


class HasArrowSchema(Protocol):
    """Any object whose ``schema`` is an Arrow schema, such as a Polars data frame or a pyarrow table or reader."""

    @property
    def schema(self) -> ArrowSchema:
        """The Arrow schema."""


class HasDtype(Protocol):
    """A NumPy structured array."""

    @property
    def dtype(self) -> Any:
        """The names and types of the fields."""


Columnar: TypeAlias = ArrowSchema | HasArrowSchema | ArrowRows | HasDtype | Mapping[str, Any]
"""An Arrow schema, or data whose columns have types."""
AnySchema: TypeAlias = type[Row] | type[Model] | Columnar
"""Any object that can describe a table."""

RowKind = Literal["dict", "tuple"]
"""The type that reads return instead of instances of a row class."""


Scope = _engine.Cluster | _engine.Transaction
"""Where a schema change happens: at once on the cluster, or inside a transaction."""


class Scoped:
    """The base of the methods that ``Cluster`` and ``SchemaEditor`` share."""

    @property
    def _scope(self) -> Scope:
        return cast("_engine.Cluster", self)

    def _sql(self, database: str, text: str, params: SqlParameters = None) -> _engine.SqlResult:
        return _engine.sql_in_database(self._scope, database, text, params)


class TableAccess(Scoped):
    """The methods that create and open tables."""

    @overload
    def create_table(
        self,
        name: str,
        row: type[R],
        *,
        exist_ok: bool = False,
        indexes: Sequence[IndexOn] = (),
        constraints: Sequence[Constraint] = (),
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[R]: ...
    @overload
    def create_table(
        self,
        name: str,
        row: type[M],
        *,
        key: Key,
        exist_ok: bool = False,
        indexes: Sequence[IndexOn] = (),
        constraints: Sequence[Constraint] = (),
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[M]: ...
    @overload
    def create_table(
        self,
        name: str,
        row: AnySchema,
        *,
        rows: Literal["dict"],
        key: Key | None = None,
        exist_ok: bool = False,
        indexes: Sequence[IndexOn] = (),
        constraints: Sequence[Constraint] = (),
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[dict[str, Any]]: ...
    @overload
    def create_table(
        self,
        name: str,
        row: AnySchema,
        *,
        rows: Literal["tuple"],
        key: Key | None = None,
        exist_ok: bool = False,
        indexes: Sequence[IndexOn] = (),
        constraints: Sequence[Constraint] = (),
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[tuple[Any, ...]]: ...
    @overload
    def create_table(
        self,
        name: str,
        row: Columnar,
        *,
        key: Key,
        exist_ok: bool = False,
        indexes: Sequence[IndexOn] = (),
        constraints: Sequence[Constraint] = (),
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[Any]: ...
    def create_table(
        self,
        name: str,
        row: AnySchema,
        *,
        key: Key | None = None,
        rows: RowKind | None = None,
        exist_ok: bool = False,
        indexes: Sequence[IndexOn] = (),
        constraints: Sequence[Constraint] = (),
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[Any]:
        """Creates a table from a row class, a pydantic model or an Arrow schema.

        Args:
            name: The table's name, unique within its schema.
            row: A ``Row`` class, a pydantic model, an object with ``__arrow_c_schema__``, an object whose ``schema``
                has that method, a pandas frame, a NumPy structured array or a dict of arrays. Its rows are not loaded.
                Constant defaults of a class are stored with a new table.
            key: The primary key columns. Required for a model or an Arrow schema. ``()`` declares no key.
            rows: ``"dict"`` or ``"tuple"`` to read rows as that type. By default reads return instances of the row
                class, which is generated for an Arrow schema. Writes accept all of these.
            exist_ok: Open the table if it already exists with the same schema, indexes and constraints. A class may
                lack nullable columns that were added later.
            indexes: Indexes from ``au.index``, in addition to those that a ``Row`` class declares.
            constraints: Constraints from ``au.check`` and ``au.foreign_key``, in addition to those of a ``Row`` class.
            schema: The SQL schema that contains it.
            database: The database of that schema.

        Raises:
            TableExists: The table exists and ``exist_ok`` is false.
            SchemaMismatch: The table exists with a different schema.
            SchemaError: The schema, an index or a constraint is invalid.
            InvalidValue: A default is not valid for its column.
            UnknownTable: The parent table of a foreign key does not exist.
        """
        scope, in_schema = self._scope, None if (database, schema) == (DATABASE, SCHEMA) else (database, schema)

        def create(scope: Scope) -> _engine.Table[Any]:
            return _create(scope, (name, in_schema), row, key, rows, (indexes, constraints), exist_ok=exist_ok)

        if in_schema is None or isinstance(scope, _engine.Transaction):
            return create(scope)
        # The transaction keeps the schema from being dropped meanwhile.
        with scope.transaction(isolation="read committed") as tx:
            return create(tx)

    @overload
    def table(self, name: str, *, schema: str = SCHEMA, database: str = DATABASE) -> _engine.Table[Any]: ...
    @overload
    def table(
        self,
        name: str,
        row: type[R] | None = None,
        *,
        rows: Literal["dict"],
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[dict[str, Any]]: ...
    @overload
    def table(
        self,
        name: str,
        row: type[R] | None = None,
        *,
        rows: Literal["tuple"],
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[tuple[Any, ...]]: ...
    @overload
    def table(self, name: str, row: type[R], *, schema: str = SCHEMA, database: str = DATABASE) -> _engine.Table[R]: ...
    @overload
    def table(self, name: str, row: type[M], *, schema: str = SCHEMA, database: str = DATABASE) -> _engine.Table[M]: ...
    def table(
        self,
        name: str,
        row: type[Any] | None = None,
        *,
        rows: RowKind | None = None,
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[Any]:
        """Opens an existing table.

        Args:
            name: The table's name.
            row: The ``Row`` class or pydantic model of its rows. By default a class is generated from the schema.
                A class may lack nullable columns that were added later. Its writes leave them unchanged.
            rows: ``"dict"`` or ``"tuple"`` to read rows as that type instead.
            schema: The SQL schema that contains it.
            database: The database of that schema.

        Raises:
            UnknownTable: The table does not exist.
            SchemaMismatch: The class does not match the table's schema.
        """
        return _open(self._scope, stored_name(name, schema, database), row, rows)


class Tables(TableAccess, _engine.Cluster):
    """``TableAccess`` as a base of ``Cluster``."""


def table_name(scope: Scope, table: _engine.Table[Any] | str) -> str:
    """Returns the name of a table given by handle or by name. A handle must belong to this cluster."""
    return table if isinstance(table, str) else _engine.table_name(scope, table)


def reopen(scope: Scope, table: _engine.Table[Any] | str, name: str | None = None) -> _engine.Table[Any]:
    """Returns a handle with the table's current schema. It keeps the old row class if that matches exactly."""
    name = table_name(scope, table) if name is None else name
    if isinstance(table, str) or hasattr(table.row, "__generated__"):
        return _open(scope, name)
    row = table.row
    if row is dict or row is tuple:
        return _engine.open_table(scope, name, lambda _: row, table._declared)  # noqa: SLF001
    try:
        return _open(scope, name, row, exact=True)
    except SchemaMismatch:
        return _open(scope, name)


def _create(  # noqa: PLR0917
    scope: Scope,
    place: tuple[str, tuple[str, str] | None],
    row: AnySchema,
    key: Key | None,
    rows: RowKind | None,
    members: tuple[Sequence[IndexOn], Sequence[Constraint]],
    *,
    exist_ok: bool,
) -> _engine.Table[Any]:
    """``place`` is the table's own name, with its database and schema unless they are the default ones."""
    (own_name, in_schema), (indexes, constraints) = place, members
    name = own_name if in_schema is None else _engine.stored_name(*in_schema, own_name)
    schema, cls, sql_types = _describe(name, row, key)
    _check_key(name, schema, sql_types)
    made = _row_kind(rows) or cls or row_class(name, schema)
    try:
        rules = extras(
            f"table {name}",
            (*getattr(row, "__indexes__", ()), *_engine.bounded("indexes", indexes)),
            (*getattr(row, "__constraints__", ()), *_engine.bounded("constraints", constraints)),
            getattr(row, "__auto__", None),
            {column: _stored_default(cls, column, value) for column, value in defaults.values(cls).items()},
        )
        rules["sql_types"] = list(sql_types.items())
        if exist_ok and cls is not None and made is not tuple:
            with contextlib.suppress(UnknownTable):
                stored = _engine.table_schema(scope, name)
                schema = stored if _is_older(schema, stored) else schema
        with changing_schema(scope, "CREATE TABLE IF NOT EXISTS" if exist_ok else "CREATE TABLE", name):
            try:
                return _engine.create_table(scope, own_name, schema, (made, cls or made), exist_ok, rules, in_schema)
            except InvalidValue:
                # A default that its column does not take. A table that is there keeps its own.
                if not exist_ok or name not in _engine.table_names(scope):
                    raise
                rules["defaults"] = []
                return _engine.create_table(scope, own_name, schema, (made, cls or made), exist_ok, rules, in_schema)
    except TableExists as error:
        raise TableExists(f"{error.message}; pass exist_ok=True to open it", **error.details) from None
    except SchemaMismatch:
        there = _engine.table_schema(scope, name)
        if there == schema:
            raise
        # The engine says that they differ; the columns say in what.
        raise _mismatch(name, schema, there) from None


def _open(
    scope: Scope,
    name: str,
    row: type[Any] | None = None,
    rows: RowKind | None = None,
    *,
    exact: bool = False,
) -> _engine.Table[Any]:
    kind = _row_kind(rows)

    def class_of(schema: _engine.Schema) -> type[Any]:
        if row is None:
            return kind or row_class(name, schema)
        wanted = model_schema(row, _key_of(schema)) if is_model(row) else _class_schema(row)
        if wanted != schema and (exact or kind is tuple or not _is_older(wanted, schema)):
            raise _mismatch(name, wanted, schema)
        return kind or row

    return _engine.open_table(scope, name, class_of, row)


def _is_older(wanted: _engine.Schema, there: _engine.Schema) -> bool:
    """Whether a stored schema is the wanted one, followed by one or more nullable columns."""
    known = len(wanted.columns)
    is_prefix = (wanted.columns, wanted.key) == (there.columns[:known], there.key)
    added = there.columns[known:]
    return is_prefix and bool(added) and all(nullable for _, _, nullable in added)


def _mismatch(name: str, wanted: _engine.Schema, there: _engine.Schema) -> SchemaMismatch:
    return SchemaMismatch(
        f'table "{name}" has a different schema: {_difference(wanted, there)}',
        table=name, expected=str(wanted), got=str(there),
    )  # fmt: skip


def _difference(wanted: _engine.Schema, there: _engine.Schema) -> str:
    """The first thing in which two schemas differ, as expected and got."""
    for index in range(max(len(wanted.columns), len(there.columns))):
        expected, got = (
            f'column "{part[0]}" ({part[1]}{" | None" if part[2] else ""})' if part else None
            for part in (next(iter(schema.columns[index : index + 1]), None) for schema in (wanted, there))
        )
        if expected is None:
            return f"the stored table has {got}, which the given schema lacks"
        if got is None:
            return f"the given schema has {expected}, which the stored table lacks"
        if expected != got:
            return f"expected {expected}, got {got}"
    expected, got = (
        ", ".join(f"{column} descending" if descending else column for column, descending in schema.key)
        for schema in (wanted, there)
    )
    return f"expected the key ({expected}), got ({got})"


def _stored_default(cls: type[Any] | None, column: str, value: Any) -> Any:
    encode = native.encoder(cls, column)
    return value if encode is None else encode(value)


def _check_key(name: str, schema: _engine.Schema, sql_types: Mapping[str, str]) -> None:
    """The rows of a table are in the order of their stored keys, and text has another order than these types."""
    for column, _ in schema.key:
        if column in sql_types:
            fault = f"a key of the Python API cannot have the type {sql_types[column]}"
            remedy = "choose another key, or create the table with SQL"
            raise SchemaError(f'table "{name}", column "{column}": {fault}; {remedy}', column=column)


def _sql_types(cls: type[Any]) -> dict[str, str]:
    return {name: found for name, kind in native.annotations_of(cls).items() if (found := declared_type(kind, name))}


def _describe(name: str, row: Any, key: Key | None) -> tuple[_engine.Schema, type[Any] | None, Mapping[str, str]]:
    """Returns the schema, the class if there is one, and the SQL types of the columns that are stored as text."""
    if isinstance(row, Inferred):
        return row.schema, None, row.sql_types
    if isinstance(row, RowType):
        if key is not None:
            raise SchemaError(f'table "{name}": the class {row.__name__} already defines the key; remove key=')
        return _class_schema(row), row, _sql_types(row)
    if is_model(row):
        if key is None:
            raise SchemaError(f'table "{name}": {row.__name__} has no primary key; pass key=')
        return model_schema(row, key), row, _sql_types(row)
    parts = [] if key is None else key_parts(key, f'table "{name}"')
    arrow = arrow_schema_of(row)
    if arrow is None:
        got = row.__name__ if isinstance(row, type) else type(row).__name__
        expected = "a Row class, a pydantic model or an Arrow schema"
        raise SchemaError(f'table "{name}": expected {expected}, got {got}', expected=expected, got=got)
    if key is None:
        raise SchemaError(f'table "{name}": an Arrow schema has no primary key; pass key=')
    sql_types = durations_in(_engine.arrow_columns(arrow)) | dict.fromkeys(address_columns(row), "inet")
    return _engine.Schema.from_arrow(arrow, parts), None, sql_types


def _row_kind(rows: Any) -> type[Any] | None:
    kinds: dict[Any, type[Any] | None] = {None: None, "dict": dict, "tuple": tuple}
    if not isinstance(rows, str | None) or rows not in kinds:
        raise invalid_option("rows", '"dict", "tuple" or None', rows)
    return kinds[rows]


def _key_of(schema: _engine.Schema) -> Key:
    return tuple(desc(column) if descending else column for column, descending in schema.key)


def _class_schema(row: Any) -> _engine.Schema:
    if not isinstance(row, RowType):
        expected = "a Row class or a pydantic model"
        raise SchemaError(f"expected {expected}, got {row!r}", expected=expected, got=repr(row))
    schema = row.__schema__
    if schema is None:
        raise SchemaError(f"row class {row.__name__} has no primary key; write class {row.__name__}(au.Row, key=...)")
    return schema
