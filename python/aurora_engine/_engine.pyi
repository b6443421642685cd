# ruff: noqa: PYI021 - the docstrings of the compiled part are here
"""The compiled extension module. Import its names from ``aurora_engine``."""

import datetime as dt
import os
import pathlib
import uuid
from collections.abc import Awaitable, Callable, Generator, Iterable, Iterator, Sequence
from decimal import Decimal
from types import TracebackType
from typing import Any, ClassVar, Generic, Literal, Self, TypeAlias, TypeVar, final, overload

from typing_extensions import disjoint_base

from aurora_engine._query.isolation import Isolation, LockTimeout
from aurora_engine._query.partitions import Partitions
from aurora_engine._query.sql_results import SqlDialect, SqlParameters
from aurora_engine._schema.constraints import Constraint, ForeignKey, IndexArguments, Timing
from aurora_engine._schema.keys import Descending
from aurora_engine._schema.rows import AnyRow, ArrowArray, ArrowRows, RowInput
from aurora_engine.aio.reads import AsyncScan
from aurora_engine.cluster.schema_editor import SchemaEditor
from aurora_engine.history import Snapshot
from aurora_engine.history.restore_rows import Restoration

_R = TypeVar("_R", bound=AnyRow)
_R_co = TypeVar("_R_co", bound=AnyRow, covariant=True)
_T = TypeVar("_T")
_T_co = TypeVar("_T_co", covariant=True)
_Scope: TypeAlias = Cluster | Transaction

__all__ = [
    "Agg",
    "Aio",
    "Applier",
    "AsyncRowIterator",
    "AsyncSavepoint",
    "AsyncTransaction",
    "AttachedLog",
    "AuditLog",
    "Batches",
    "BlockFile",
    "Cancellable",
    "Cells",
    "Cluster",
    "Commit",
    "CsvSplitter",
    "Expr",
    "Faults",
    "GroupBy",
    "Index",
    "Instance",
    "Listener",
    "LogReader",
    "LoggedLoad",
    "MetadataServer",
    "MySqlApplier",
    "MySqlQuery",
    "PostgresApplier",
    "PostgresLink",
    "ReadSession",
    "Ready",
    "Retry",
    "RowChanges",
    "RowIterator",
    "Savepoint",
    "Scan",
    "Schema",
    "SqlResult",
    "SqlRows",
    "SqlSession",
    "StorageNode",
    "SubscriptionBatch",
    "Table",
    "TextFunctions",
    "TextStyle",
    "TimeFunctions",
    "Transaction",
    "TypeGuess",
    "View",
    "__version__",
    "_case",
    "add_check",
    "add_column",
    "add_reference",
    "analyze",
    "arrow_columns",
    "audit_event",
    "audit_schema_change",
    "backups",
    "bounded",
    "certificate_expiry",
    "change_encryption_key",
    "change_log",
    "change_log_at",
    "coalesce",
    "col",
    "connection_parameters",
    "copy_snapshot",
    "count",
    "create_index",
    "create_table",
    "default_memory_bytes",
    "derived_backup_key",
    "describe_certificates",
    "drop_column",
    "drop_constraint",
    "drop_distributed",
    "drop_index",
    "drop_not_null",
    "drop_table",
    "explain_restore",
    "full_name",
    "has_dependents",
    "has_rule_versions",
    "index_key_lists",
    "is_binlog_position",
    "lit",
    "lock_waiters",
    "make_certificates",
    "on_subscription",
    "open_table",
    "purge_change_log",
    "recover_manifest",
    "register_hooks",
    "reload_certificates",
    "rename_column",
    "rename_table",
    "replace_deadline",
    "replication_state",
    "set_actor",
    "set_change_log",
    "set_default",
    "set_not_null",
    "split_sql",
    "sql_functions",
    "sql_in_database",
    "sql_statements",
    "sql_text_of",
    "sql_value_of",
    "sql_vector_of",
    "statistics",
    "stored_name",
    "subscriptions",
    "survey",
    "table_name",
    "table_names",
    "table_schema",
    "truncate",
    "unlock_backup",
    "update_replication_state",
    "widen_column",
]

__version__: str

@final
class Schema:
    """The columns and the primary key of a table."""

    def __new__(cls, columns: Sequence[tuple[str, str, bool]], key: Sequence[tuple[str, bool]]) -> Self:
        """Takes columns as ``(name, stored type, nullable)`` and key columns as ``(name, descending)``.

        Raises:
            SchemaError: The columns or the key are invalid.
        """
    @staticmethod
    def from_arrow(schema: Any, key: Sequence[tuple[str, bool]]) -> Schema:
        """Creates a schema from any object that has ``__arrow_c_schema__``."""
    @property
    def columns(self) -> tuple[tuple[str, str, bool], ...]:
        """The columns, as ``(name, stored type, nullable)``."""
    @property
    def key(self) -> tuple[tuple[str, bool], ...]:
        """The primary key columns, as ``(name, descending)``."""
    def __arrow_c_schema__(self) -> Any:
        """The schema as an Arrow PyCapsule."""
    def __eq__(self, other: object, /) -> bool: ...
    def __ne__(self, other: object, /) -> bool: ...
    def __hash__(self) -> int: ...

@final
class Table(Generic[_R_co]):
    """A handle to a table, with a row class. It works only with the cluster that created or opened it.

    Every method that takes a handle also takes the table's name, which stands for ``db.table(name)``. A view or a
    transaction resolves the name at its snapshot.

    After a change of the columns, a handle with dicts or a generated class keeps working. One with your own class
    survives new nullable columns: inserts give them their defaults, upserts leave them unchanged, and ``load`` rejects
    ``on_conflict="replace"``, which would erase them. Any other change that a row cannot hold raises
    ``SchemaMismatch``.
    """

    @property
    def name(self) -> str:
        """The table's name."""
    @property
    def id(self) -> int:
        """A number that stays the table's through all schema changes."""
    @property
    def row(self) -> type[_R_co]:
        """The class of its rows."""
    @property
    def schema(self) -> Schema:
        """Its columns and primary key."""
    @property
    def defaults(self) -> dict[str, Any]:
        """The defaults stored with the table, by column. Defaults of the handle's row class take precedence."""
    @property
    def _declared(self) -> type[Any]: ...
    @property
    def _encoders(self) -> dict[str, Callable[[Any], Any]]: ...
    def _preview(self, rows: int) -> list[list[Any]] | None: ...
    def _repr_html_(self) -> str: ...
    def _with_hidden_key(self) -> Table[Any]: ...
    def _batches(self, kinds: list[str], rows: list[Any]) -> Batches: ...
    @property
    def indexes(self) -> tuple[Index[_R_co], ...]:
        """Its current indexes, including those that are still being built."""
    @property
    def constraints(self) -> tuple[Constraint, ...]:
        """Its current checks and foreign keys, in the form that ``au.check`` and ``au.foreign_key`` return."""
    def index(self, name: str) -> Index[_R_co]:
        """Returns an index by name, to read through: ``tx.range(table.index("by_owner"), "ann")``.

        Raises:
            UnknownIndex: The index does not exist.
        """
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

@final
class Index(Generic[_R_co]):
    """A secondary index. ``range`` returns rows in index order, and ``get`` looks up one row in a unique index.

    A bound or prefix is a value of the first column, or a tuple of values of the leading columns. ``None`` sorts first
    in an ascending column and last in a descending one. ``get`` never matches ``None``, because any number of rows can
    have it.
    """

    @property
    def name(self) -> str:
        """The index's name."""
    @property
    def where(self) -> Expr | None:
        """The condition of a partial index."""
    @property
    def timing(self) -> Timing:
        """When a unique index is checked."""
    @property
    def table(self) -> Table[_R_co]:
        """The indexed table."""
    @property
    def columns(self) -> tuple[tuple[str, bool], ...]:
        """The index columns, as ``(name or expression text, descending)``."""
    @property
    def unique(self) -> bool:
        """Whether the index rejects two rows with the same values. Rows that contain ``None`` never conflict."""
    @property
    def ready(self) -> bool:
        """Whether the index was fully built when this handle was obtained."""
    def nulls_last(self) -> Index[_R_co]:
        """The same index for ``range``, with ``None`` last in the first column after the prefix. It takes no bounds."""
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

def create_index(
    scope: _Scope,
    table: Table[_R] | str,
    index: IndexArguments | ForeignKey,
    exist_ok: bool,
    report: Callable[..., None],
) -> Index[_R]: ...
def drop_index(scope: _Scope, table: Table[Any] | str, name: str) -> None: ...

# Join keys: column names or expressions.
_JoinKeys: TypeAlias = Expr | str | Sequence[Expr | str]
# An operand of an expression: another expression, or a constant.
_Operand: TypeAlias = Expr | float | Decimal | str | bytes | dt.date | dt.time | dt.timedelta | uuid.UUID | None

@final
class RowChanges:
    """Changes of one table in one commit."""

    @property
    def table(self) -> str: ...
    @property
    def schema(self) -> Schema: ...
    def __len__(self) -> int: ...
    def images(self) -> list[tuple[dict[str, Any] | None, dict[str, Any] | None]]: ...
    def to_arrow(self, others: Sequence[RowChanges]) -> Batches: ...

@final
class LoggedLoad:
    """The rows of a load, which are fetched as they are read."""

    @property
    def table(self) -> str: ...
    def __iter__(self) -> Iterator[RowChanges]: ...

_LogEvent: TypeAlias = RowChanges | LoggedLoad | tuple[RowChanges | None, RowChanges | None, bool, bool]
_StateChanges: TypeAlias = Sequence[tuple[str, str | None]]

@final
class LogReader:
    """A place in a change log."""

    def __new__(cls, db: Cluster, after: int | None, instance: Instance | None) -> Self: ...
    @property
    def position(self) -> int: ...
    def read(self, wait_s: float) -> list[tuple[int, int, str | None, list[_LogEvent]]]: ...

@final
class AttachedLog:
    """Reads the change log of the cluster in a directory, through the process that has it open."""

    def __new__(cls, path: str) -> Self: ...
    def fetch(self, request: bytes) -> bytes: ...
    def close(self) -> None: ...

@final
class Applier:
    """Applies the log that ``fetch`` reads."""

    def __new__(cls, db: Cluster, fetch: Callable[[bytes], bytes], after: int, expected: _StateChanges) -> Self: ...
    def apply(self, most: int, wait_s: float) -> int: ...

def subscriptions(db: Cluster) -> list[tuple[int, str, str, list[str], str | None, bool, str | None]]: ...
def on_subscription(db: Cluster, call: Callable[[], object]) -> None: ...
def connection_parameters(text: str) -> dict[str, str]: ...

@final
class PostgresLink:
    """A connection to a PostgreSQL server."""

    def __new__(cls, connection: str, replicates: bool) -> Self: ...
    @staticmethod
    def of(db: Cluster, oid: int, replicates: bool) -> PostgresLink: ...
    @property
    def version(self) -> int: ...
    @property
    def copied_rows(self) -> int: ...
    def query(self, text: str) -> list[list[str | None]]: ...
    def close(self) -> None: ...

@final
class SubscriptionBatch:
    """One transaction of a subscription."""

    def __new__(cls, db: Cluster, oid: int) -> Self: ...
    def query(self, text: str, role: str | None = None) -> list[list[str | None]]: ...
    def copy(self, source: PostgresLink, command: str, at: int, target: tuple[str, str, list[str]]) -> None: ...
    def await_copy(self, schema: str, name: str) -> None: ...
    def store_schema(self, digest: str | None) -> None: ...
    def commit(self, expected: _StateChanges, changes: _StateChanges) -> None: ...
    def close(self) -> None: ...

@final
class PostgresApplier:
    """Applies the transactions of a subscription's source."""

    def __new__(
        cls, db: Cluster, oid: int, state: dict[str, str], until: int | None, names: dict[int, tuple[str, str]] | None
    ) -> Self: ...
    def apply(self, most: int) -> int | None: ...
    def failed_table(self) -> int | None: ...
    def position_after_failure(self) -> int | None: ...
    def close(self) -> None: ...

@final
class MySqlApplier:
    """Applies a binary log. A source is its host, port, user, password, trusted certificates and this server's id."""

    def __new__(
        cls,
        db: Cluster,
        source: tuple[str, int, str, str, bytes | None, int],
        after: str,
        waits: bool,
        expected: _StateChanges,
    ) -> Self: ...
    def apply(self, most: int) -> int | None: ...

@final
class MySqlQuery:
    """A query of one column that runs at a source."""

    def __new__(cls, source: tuple[str, int, str, str, bytes | None, int], text: str) -> Self: ...
    def fetch(self, most: int) -> list[str]: ...

def default_memory_bytes() -> int: ...
def is_binlog_position(text: str) -> bool: ...
def change_log(db: Cluster) -> tuple[int, int, int, int] | None: ...
def change_log_at(view: View) -> tuple[int, int, int, int] | None: ...
def set_change_log(db: Cluster, retention_us: int | None) -> None: ...
def purge_change_log(db: Cluster, before: int) -> None: ...
def replication_state(db: Cluster) -> dict[str, str]: ...
def update_replication_state(db: Cluster, expected: _StateChanges, changes: _StateChanges) -> bool: ...

@final
class BlockFile:
    """Blocks of bytes in a temporary file, which are read by their numbers."""

    def append(self, block: bytes) -> None:
        """Writes a block."""
    def read(self, number: int) -> bytes:
        """Returns the block with this number, from 0."""
    def __len__(self) -> int: ...

@final
class Batches:
    """Record batches that can be passed to anything that accepts an Arrow stream."""

    def __arrow_c_schema__(self) -> Any:
        """The schema as an Arrow PyCapsule."""
    def __arrow_c_stream__(self, requested_schema: Any = None) -> Any:
        """The batches as an Arrow PyCapsule stream."""

@final
class TextStyle:
    """How a column of a text file spells its values. ``None`` stands for unsettled, or for the usual spellings."""

    def __new__(
        cls,
        decimal: str | None,
        dates: str | None,
        nulls: Sequence[str] | None,
        trues: Sequence[str] | None,
        falses: Sequence[str] | None,
        trims: bool,
    ) -> Self: ...

@final
class Cells:
    """A block of rows whose fields are still text."""

    def __new__(cls, fields: Sequence[str | None], lines: Sequence[int]) -> Self:
        """Takes the fields in row order, and the line of each row."""
    @property
    def rows(self) -> int: ...
    @property
    def columns(self) -> int: ...
    def push_constant(self, value: str | None) -> None:
        """Appends a column that has the same value in every row."""
    def line(self, row: int, column: int) -> int: ...
    def text(self, row: int, column: int) -> str: ...
    def first_filled(self, column: int) -> int | None:
        """Returns the first row in which the column is not blank."""
    def convention(self, column: int, of_dates: bool) -> str | None:
        """Returns the date order or decimal mark of the first field that can be read in only one way."""
    def convert(
        self, columns: Sequence[tuple[int, str, str, bool, TextStyle]]
    ) -> tuple[Batches | None, tuple[str, int, int] | None]:
        """Converts ``(position, name, stored type, nullable, style)`` columns.

        Returns the batch, or else the fault, the row and the index in ``columns`` of the first bad field.
        """

@final
class CsvSplitter:
    """Splits CSV of one dialect into cells."""

    def __new__(
        cls,
        delimiter: int,
        quote: int | None,
        *,
        skips_spaces: bool = False,
        skips_blank_rows: bool = False,
        doubts_quotes: bool = False,
    ) -> Self: ...
    def split(
        self, data: bytes, line: int, width: int | None, is_last: bool
    ) -> tuple[Cells, int, int, tuple[str, int, int | None, int | None] | None]:
        """Splits off the complete rows of ``width`` fields, or only the first record if there is no width.

        Returns the rows, the bytes consumed, the line reached, and the flaw, line, field and width of a bad record.
        """

@final
class TypeGuess:
    """Infers a column's type from its fields."""

    def __new__(cls, style: TextStyle, decimals: Sequence[str]) -> Self: ...
    def observe(self, cells: Cells, column: int) -> None: ...
    @property
    def stored_type(self) -> str | None:
        """The type that holds every field so far, or ``None`` if all were empty."""
    @property
    def decimal(self) -> str | None:
        """The decimal mark of a column of numbers, if only one is possible."""
    def prefer(self, decimal: str) -> None:
        """Reads the numbers with this decimal mark, if they can be read so."""

def arrow_columns(schema: Any) -> list[tuple[str, str | None, str]]:
    """Returns each field's name, its stored type if it has one, and its Arrow type or ``"Nested"``."""

@disjoint_base
class Expr:
    """An expression over the columns of a row. Start one with ``col`` or ``lit``."""

    __hash__: ClassVar[None]  # type: ignore[assignment]
    def __add__(self, other: _Operand, /) -> Expr: ...
    def __radd__(self, other: _Operand, /) -> Expr: ...
    def __sub__(self, other: _Operand, /) -> Expr: ...
    def __rsub__(self, other: _Operand, /) -> Expr: ...
    def __mul__(self, other: _Operand, /) -> Expr: ...
    def __rmul__(self, other: _Operand, /) -> Expr: ...
    def __truediv__(self, other: _Operand, /) -> Expr: ...
    def __rtruediv__(self, other: _Operand, /) -> Expr: ...
    def __floordiv__(self, other: _Operand, /) -> Expr: ...
    def __rfloordiv__(self, other: _Operand, /) -> Expr: ...
    def __mod__(self, other: _Operand, /) -> Expr: ...
    def __rmod__(self, other: _Operand, /) -> Expr: ...
    def __pow__(self, exponent: _Operand, _modulo: None = None, /) -> Expr: ...
    def __rpow__(self, base: _Operand, _modulo: None = None, /) -> Expr: ...
    def __neg__(self) -> Expr: ...
    def __abs__(self) -> Expr: ...
    def __invert__(self) -> Expr: ...
    def __and__(self, other: _Operand, /) -> Expr: ...
    def __rand__(self, other: _Operand, /) -> Expr: ...
    def __or__(self, other: _Operand, /) -> Expr: ...
    def __ror__(self, other: _Operand, /) -> Expr: ...
    def __eq__(self, other: _Operand, /) -> Expr: ...  # type: ignore[override]
    def __ne__(self, other: _Operand, /) -> Expr: ...  # type: ignore[override]
    def __lt__(self, other: _Operand, /) -> Expr: ...
    def __le__(self, other: _Operand, /) -> Expr: ...
    def __gt__(self, other: _Operand, /) -> Expr: ...
    def __ge__(self, other: _Operand, /) -> Expr: ...
    def __bool__(self) -> bool: ...
    def is_null(self) -> Expr:
        """Whether the value is null."""
    def is_not_null(self) -> Expr:
        """Whether the value is not null."""
    def is_in(self, values: Iterable[_Operand]) -> Expr:
        """Whether the value equals one of ``values``."""
    def is_between(self, lower: _Operand, upper: _Operand) -> Expr:
        """Whether the value is between ``lower`` and ``upper``, inclusive."""
    def fill_null(self, value: _Operand) -> Expr:
        """Replaces null with ``value``."""
    def round(self, scale: int = 0) -> Expr:
        """Rounds to ``scale`` digits after the point. Ties round to even."""
    def abs(self) -> Expr:
        """The absolute value."""
    def floor(self) -> Expr:
        """Rounds down to a whole number."""
    def ceil(self) -> Expr:
        """Rounds up to a whole number."""
    def sqrt(self) -> Expr:
        """The square root, as a float. NaN for a negative number."""
    def exp(self) -> Expr:
        """Raises e to the power of the value, as a float."""
    def log(self, base: float = ...) -> Expr:
        """The logarithm, as a float. The default base is e."""
    def pow(self, exponent: _Operand) -> Expr:
        """Raises the value to a power, like ``**``. The result is exact for two integers, and otherwise a float."""
    def is_nan(self) -> Expr:
        """Whether a float is NaN."""
    def cast(self, to: Any) -> Expr:
        """Converts the value to a type: ``int``, ``Annotated[Decimal, precision(18, 2)]``, or a stored type's name.

        ``cast(str)`` gives a float's shortest representation, and shows fractional seconds only if they are not zero.
        Numbers cannot be cast to ``bool``, nor dates and timestamps to integers.
        """
    def filter(self, condition: Expr | bool) -> Expr:
        """The value where ``condition`` is true, and null elsewhere. Aggregates ignore nulls.

        For example, ``col("total").filter(col("paid")).sum()`` sums the paid totals.
        """
    def sum(self) -> Agg:
        """The sum of a group's values, or 0 if it has none."""
    def min(self) -> Agg:
        """The smallest value of a group."""
    def max(self) -> Agg:
        """The largest value of a group. It is NaN only if the group has no other value."""
    def mean(self) -> Agg:
        """The mean of a group, as a float."""
    def count(self) -> Agg:
        """The number of non-null values in a group."""
    def approx_n_unique(self) -> Agg:
        """The approximate number of distinct values in a group, including null. The standard error is 2%."""
    def median(self) -> Agg:
        """The median of a group, as a float. For an even count, the mean of the two middle values."""
    def quantile(
        self, quantile: float, interpolation: Literal["nearest", "lower", "higher", "midpoint", "linear"] = "nearest"
    ) -> Agg:
        """The exact quantile (0 to 1) of a group, as a float. Keeps all values of the group while it runs.

        Raises:
            InvalidOption: The quantile is not between 0 and 1, or the interpolation is unknown.
        """
    def approx_quantile(self, quantile: float) -> Agg:
        """The quantile (0 to 1) of a group, within 1% of its value, in constant memory.

        Infinity and NaN count as the largest float.

        Raises:
            InvalidOption: The quantile is not between 0 and 1.
        """
    def n_unique(self) -> Agg:
        """The number of distinct values in a group, including null."""
    def var(self) -> Agg:
        """The sample variance of a group, as a float."""
    def std(self) -> Agg:
        """The sample standard deviation of a group, as a float."""
    @property
    def str(self) -> TextFunctions:
        """String functions."""
    @property
    def dt(self) -> TimeFunctions:
        """Date, time and timestamp functions."""

@final
class TextFunctions:
    """String functions: ``col("name").str.starts_with("A")``."""

    def to_lowercase(self) -> Expr:
        """Converts the string to lower case."""
    def to_uppercase(self) -> Expr:
        """Converts the string to upper case."""
    def len_chars(self) -> Expr:
        """The length in characters."""
    def len_bytes(self) -> Expr:
        """The length in UTF-8 bytes."""
    def slice(self, offset: Expr | int, length: Expr | int | None = None) -> Expr:
        """The ``length`` characters from ``offset``, or all the rest. A negative ``offset`` counts from the end."""
    def strip_chars(self, characters: str | None = None) -> Expr:
        """Removes whitespace, or any of the given characters, from both ends."""
    def strip_chars_start(self, characters: str | None = None) -> Expr:
        """Removes whitespace, or any of the given characters, from the start."""
    def strip_chars_end(self, characters: str | None = None) -> Expr:
        """Removes whitespace, or any of the given characters, from the end."""
    def strip_prefix(self, prefix: Expr | str) -> Expr:
        """Removes ``prefix`` if the string starts with it."""
    def strip_suffix(self, suffix: Expr | str) -> Expr:
        """Removes ``suffix`` if the string ends with it."""
    def replace(self, pattern: str, value: str, *, literal: bool = False) -> Expr:
        """Replaces the first match of a regular expression, or of a plain string if ``literal`` is true.

        In ``value``, ``$1`` or ``${1}`` is the first capture group, ``$0`` is the whole match, and ``$$`` is a dollar
        sign.
        """
    def replace_all(self, pattern: str, value: str, *, literal: bool = False) -> Expr:
        """Like ``replace``, but replaces every match."""
    def extract(self, pattern: str, group_index: int = 1) -> Expr:
        """A capture group of a regular expression's first match, or null. Group 0 is the whole match."""
    def starts_with(self, prefix: Expr | str) -> Expr:
        """Whether the string starts with ``prefix``."""
    def ends_with(self, suffix: Expr | str) -> Expr:
        """Whether the string ends with ``suffix``."""
    def contains(self, pattern: Expr | str, *, literal: bool = False) -> Expr:
        """Whether the string contains a match of a constant regular expression, or with ``literal`` a substring."""
    def like(self, pattern: Expr | str) -> Expr:
        """SQL's ``LIKE``: ``%`` matches any sequence, ``_`` matches one character, and a backslash escapes them."""
    def ilike(self, pattern: Expr | str) -> Expr:
        """Case-insensitive ``like``."""

@final
class TimeFunctions:
    """Date, time and timestamp functions: ``col("day").dt.year()``."""

    def year(self) -> Expr:
        """The year."""
    def quarter(self) -> Expr:
        """The quarter, 1 to 4."""
    def month(self) -> Expr:
        """The month, 1 to 12."""
    def day(self) -> Expr:
        """The day of the month, 1 to 31."""
    def weekday(self) -> Expr:
        """The day of the week, 1 (Monday) to 7."""
    def hour(self) -> Expr:
        """The hour, 0 to 23."""
    def minute(self) -> Expr:
        """The minute, 0 to 59."""
    def second(self) -> Expr:
        """The second, 0 to 59."""
    def millisecond(self) -> Expr:
        """The milliseconds of the second, 0 to 999."""
    def microsecond(self) -> Expr:
        """The microseconds of the second, 0 to 999,999."""
    def date(self) -> Expr:
        """The date of a timestamp."""
    def time(self) -> Expr:
        """The time of day of a timestamp."""
    def ordinal_day(self) -> Expr:
        """The day of the year, 1 to 366."""
    def week(self) -> Expr:
        """The ISO 8601 week, 1 to 53."""
    def iso_year(self) -> Expr:
        """The year to which the ISO 8601 week belongs."""
    def convert_time_zone(self, time_zone: str) -> Expr:
        """The same instant in an IANA time zone: ``col("at").dt.convert_time_zone("Europe/Berlin").dt.date()``.

        Date parts, ``truncate`` and casts to dates and times then use that zone's calendar. A naive timestamp is read
        as UTC. A resulting timestamp is returned in UTC, like every ``Instant``.
        """
    def truncate(self, every: str) -> Expr:
        """Rounds down to the start of an interval: ``group_by(month=col("day").dt.truncate("1mo"))``.

        ``every`` is a number followed by ``y``, ``q``, ``mo``, ``w`` (starting on Monday), ``d``, ``h``, ``m``, ``s``,
        ``ms`` or ``us``. For dates it must be whole days. Intervals of several units are aligned to 1970.
        """

def col(name: str) -> Expr:
    """Refers to a column by name: ``balance=col("balance") + 5``."""

def lit(value: _Operand) -> Expr:
    """Wraps a constant as an expression."""

def coalesce(*values: _Operand) -> Expr:
    """The first of these values that is not null."""

def _case(branches: Sequence[tuple[Expr, _Operand]], otherwise: _Operand) -> Expr: ...
def add_column(scope: _Scope, table: str, column: str, kind: str, nullable: bool, default: Any) -> None: ...
def drop_column(scope: _Scope, table: str, column: str) -> None: ...
def add_check(scope: _Scope, table: Table[Any], name: str, condition: Expr, report: Callable[..., None]) -> None: ...
def add_reference(scope: _Scope, table: Table[Any], reference: ForeignKey, report: Callable[..., None]) -> None: ...
def set_not_null(scope: _Scope, table: Table[Any], column: str, report: Callable[..., None]) -> None: ...
def set_default(scope: _Scope, table: str, column: str, default: Any) -> None: ...
def drop_not_null(scope: _Scope, table: str, column: str) -> None: ...
def drop_constraint(scope: _Scope, table: Table[Any], name: str) -> None: ...
def rename_column(scope: _Scope, table: str, column: str, to: str) -> None: ...
def rename_table(scope: _Scope, table: str, to: str) -> None: ...
def truncate(scope: _Scope, tables: Sequence[str]) -> None: ...
def drop_table(scope: _Scope, table: str) -> None: ...
def table_name(scope: _Scope, table: Table[Any]) -> str: ...
def table_names(scope: _Scope) -> list[str]: ...
def table_schema(scope: _Scope, name: str) -> Schema: ...
def create_table(
    scope: _Scope,
    name: str,
    schema: Schema,
    classes: tuple[type[Any], type[Any]],
    exist_ok: bool,
    extras: dict[str, Any],
    in_schema: tuple[str, str] | None,
) -> Table[Any]: ...
def stored_name(database: str, schema: str, name: str) -> str: ...
def full_name(table: str) -> tuple[str, str, str]: ...
def has_dependents(scope: _Scope, table: str, column: str | None) -> bool: ...
def sql_in_database(scope: _Scope, database: str, text: str, params: SqlParameters) -> SqlResult: ...
def open_table(
    scope: _Scope, name: str, class_of: Callable[[Schema], type[Any]], declared: type[Any] | None
) -> Table[Any]: ...
def backups(url: str, key: bytes | None, cluster: str | None = None) -> dict[str, Any]: ...
def copy_snapshot(
    source: tuple[str, bytes | None, str | None],
    name: str,
    to: tuple[str, bytes | None, bool],
    report: Callable[[int, int], None] | None,
) -> dict[str, Any]: ...
def change_encryption_key(db: Cluster, key: bytes) -> None: ...
def derived_backup_key(db: Cluster) -> bytes | None: ...
def unlock_backup(url: str, key: bytes) -> bytes | None: ...
def bounded(option: str, items: Iterable[_T]) -> Iterable[_T]: ...
def has_rule_versions(stamp: str) -> bool: ...
def index_key_lists(schema: bytes, part: bytes, condition: bytes, rows: list[bytes]) -> list[bytes]: ...
def explain_restore(
    url: str, key: bytes | None, at: Commit | int | str | dt.datetime | None, cluster: str | None = None
) -> dict[str, Any]: ...
def lock_waiters(cluster: Cluster) -> int: ...
def sql_functions() -> list[tuple[str, bool, bool, list[list[str]]]]: ...
def replace_deadline(name: str, seconds: float | None) -> None: ...
def register_hooks(hooks: dict[str, object], /) -> None: ...
def analyze(cluster: Cluster, table: str) -> None: ...
def statistics(
    cluster: Cluster, table: str
) -> tuple[int, int, list[tuple[str, int]], tuple[int, dt.datetime, list[tuple[str, int, int, Any, Any]]] | None]: ...
def widen_column(scope: _Scope, table: str, column: str, kind: str) -> None: ...

@final
class Commit:
    """A durable commit."""

    @property
    def lsn(self) -> int:
        """The commit's log sequence number. If the transaction changed nothing, that of the newest change it read."""
    @property
    def time(self) -> dt.datetime:
        """The commit time in UTC. It is later than that of every earlier commit."""
    @property
    def copies(self) -> int:
        """The minimum number of copies that store the commit."""
    @property
    def token(self) -> str | None:
        """The token that the caller gave the transaction, if any."""
    def __eq__(self, other: object, /) -> bool: ...
    def __ne__(self, other: object, /) -> bool: ...
    def __hash__(self) -> int: ...

@final
class RowIterator(Generic[_R_co]):
    """Iterates over a range in key order, one leaf page at a time. Its transaction or view must stay open."""

    def __iter__(self) -> Self: ...
    def __next__(self) -> _R_co: ...
    def __enter__(self) -> Self: ...
    def __exit__(self, *_exc: object) -> None: ...
    def close(self) -> None:
        """Ends the iteration and frees its resources."""
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

@final
class AsyncRowIterator(Generic[_R_co]):
    """Iterates over a range in key order, with ``async for``."""

    def __aiter__(self) -> Self: ...
    def __anext__(self) -> Awaitable[_R_co]: ...
    def __aenter__(self) -> Awaitable[Self]: ...
    def __aexit__(self, *_exc: object) -> Awaitable[None]: ...
    def aclose(self) -> Awaitable[None]:
        """Ends the iteration and frees the pages it holds."""
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

@final
class Agg(Expr):
    """An aggregate over the rows of a group: ``col("total").sum()``.

    Inside ``agg``, it can be part of a larger expression: ``100 * col("net").sum() / col("total").sum()``.
    """

def count() -> Agg:
    """The number of rows in a group."""

@final
class GroupBy:
    """Grouped rows. Call ``agg`` to compute values for each group."""

    def agg(self, **aggregates: _Operand) -> Scan[Any]:
        """Produces one row per group, with the group's keys and the named results.

        Each result is an aggregate, or an expression over aggregates, keys and constants:
        ``agg(ratio=col("a").sum() / au.count())``.

        Raises:
            InvalidOption: A column is neither a group key nor inside an aggregate.
            UnknownColumn, TypeMismatch: An expression uses a missing column or the wrong types.
        """

@final
class Scan(Generic[_R_co]):
    """A lazy query over a table, a key range or an index.

    It reads the data as of the time when the scan was created. In a transaction, it reads what the transaction sees
    when the scan runs.

    Each step returns a new scan, and nothing is read until you ask for results. Iterate over the scan for rows, which
    are dicts after ``select``, grouping, ``join`` or ``sort``. Or pass it to anything that accepts an Arrow stream:
    ``polars.DataFrame(scan)``, ``pyarrow.table(scan)``, ``duckdb.from_arrow``. A scan can be read more than once.

    If a consumer requests an Arrow schema, columns are matched by name, and a value that the requested type would
    change is an error. In a notebook, a table or a scan shows its first 10 rows, unless the scan joins, belongs to a
    read-write transaction, or filters, groups or sorts more than 50,000 rows.
    """

    def __iter__(self) -> RowIterator[_R_co]: ...
    def filter(self, *conditions: Expr) -> Scan[_R_co]:
        """Keeps the rows for which all conditions are true. After ``agg``, filters groups by the result's columns.

        Raises:
            UnknownColumn, TypeMismatch: A condition uses a missing column or the wrong types.
        """
    def join(
        self,
        other: Scan[Any] | Table[Any] | str | ArrowRows | ArrowArray,
        on: _JoinKeys | None = None,
        how: Literal["inner", "semi", "anti"] = "inner",
        *,
        left_on: _JoinKeys | None = None,
        right_on: _JoinKeys | None = None,
    ) -> Scan[_R_co]:
        """Keeps the rows that have a match in ``other`` (``how="semi"``), or that have none (``how="anti"``).

        The distinct keys of ``other`` are read first and pushed down to the scan as a set. If they exceed 1/64 of
        ``memory_bytes``, a Bloom filter is pushed down instead, and the instance rechecks its matches exactly. Null
        matches nothing, so an anti-join keeps rows with a null key. Numbers match across widths and scales, and an
        integer is compared with a float as a float.

        Args:
            other: A scan, a table or a table's name, which is read at this scan's snapshot when the query runs. Or an
                Arrow table or column, which is read immediately.
            on: The column names or expressions to match, if they are the same on both sides.
            how: ``"semi"`` or ``"anti"``, as in Polars. The Polars default ``"inner"`` is rejected: do joins that add
                columns in the library that reads the scan.
            left_on: The join keys of this scan.
            right_on: The join keys of ``other``. Not needed if it is a single Arrow column.

        Raises:
            UnknownColumn, TypeMismatch: A key does not exist, or its type cannot be compared with the other side's.
            InvalidOption: ``how`` is not supported, or ``other`` reads a different snapshot or cluster.
            QueryTooLarge: The keys need more than ``memory_bytes``.
        """
    def select(self, *columns: Expr | str, **named: _Operand) -> Scan[Any]:
        """Selects columns and named expressions: ``select("id", total=col("price") * col("n"))``.

        A string argument is always a column name; use ``lit("text")`` for a constant. After ``agg``, both ``select``
        and ``with_columns`` refer to the columns of the aggregation's result.
        """
    def with_columns(self, **named: _Operand) -> Scan[Any]:
        """Adds named expressions as columns. An expression replaces an existing column with the same name."""
    def group_by(self, *columns: Expr | str, **named: _Operand) -> GroupBy:
        """Groups rows with equal values: ``group_by("owner", year=col("day").dt.year()).agg(...)``."""
    def agg(self, **aggregates: _Operand) -> Scan[Any]:
        """Aggregates all rows into one. Each result is an aggregate or an expression over aggregates."""
    def sort(self, *columns: str | Descending, descending: bool | Sequence[bool] = False) -> Scan[_R_co]:
        """Sorts the result by these columns. With ``limit``, only the top rows are kept while sorting.

        For mixed directions, use ``sort("city", desc("total"))`` or ``descending=[False, True]``. ``None`` is smaller
        than any value, so it sorts first in ascending order and last in descending order.
        """
    def limit(self, rows: int) -> Scan[_R_co]:
        """Limits the result to at most ``rows`` rows."""
    def __arrow_c_schema__(self) -> Any:
        """The schema as an Arrow PyCapsule."""
    def __arrow_c_stream__(self, requested_schema: Any = None) -> Any:
        """The rows as an Arrow PyCapsule stream of record batches."""
    def count(self) -> int:
        """Returns the number of rows in the result."""
    def to_arrow(self) -> Any:
        """The result as a ``pyarrow.Table``."""
    def to_polars(self) -> Any:
        """The result as a ``polars.DataFrame``."""
    def to_pandas(self) -> Any:
        """The result as a ``pandas.DataFrame``. Integers with nulls get a nullable dtype such as ``Int64``."""
    def to_numpy(self) -> dict[str, Any]:
        """Returns the result's columns as NumPy arrays, by name. Needs pyarrow.

        Number, date and timestamp columns that are contiguous in Arrow are not copied again. A column with nulls
        becomes a ``numpy.ma.MaskedArray``. Strings, bytes, decimals and times of day become object arrays.
        """
    def to_dicts(self) -> list[dict[str, Any]]:
        """The result as dictionaries."""
    def batches(self) -> Iterator[Any]:
        """Streams the result as ``pyarrow.RecordBatch`` objects, so it can be larger than memory."""
    def _encode_part(self) -> tuple[str, int, bytes]:
        """A part for another machine: its table, its LSN, and the bytes for ``_with_part``."""
    def _with_part(self, encoded: bytes) -> Self:
        """Turns a scan of that table at that LSN into the part."""
    def partitions(self, n: int) -> Partitions:
        """Splits the scan into at most ``n`` key ranges of similar size, which other processes can read.

        A partition can be pickled and passed to ``multiprocessing``, Dask or Ray. All partitions read the same LSN,
        which stays readable until the result is closed: ``with scan.partitions(8) as parts``. From an embedded cluster
        the data flows through this process, so the readers must be on this machine. In a distributed cluster they read
        from the storage nodes, on any machine that has the certificates at the same path or in ``AURORA_TLS``.

        Raises:
            InvalidOption: The scan uses grouping, ``sort`` or ``limit``, which need all rows. Or it reads an index, or
                a transaction's uncommitted changes.
        """
    def _preview(self, rows: int) -> list[list[Any]] | None: ...
    def _repr_html_(self) -> str: ...
    def explain(self, *, analyze: bool = False) -> str:
        """Describes the query plan and where it runs. ``analyze=True`` also runs it and reports the cost.

        The plan applies to the ``to_...`` methods, ``batches`` and the Arrow stream. Row objects are always built on
        the instance, not on the storage nodes. In a transaction, ``explain`` counts as a read and fixes the snapshot.
        """
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

@final
class SqlResult:
    """The result of a SQL statement. Iterating over it gives tuples, and printing it shows the first rows.

    A query outside a transaction is streamed from a snapshot. Iteration then keeps 1,000 rows at a time, so a larger
    result can be iterated only once. ``status``, ``rowcount`` and the ``to_...`` methods fetch and keep all rows.
    """

    @property
    def columns(self) -> list[str]:
        """The names of the columns. They may repeat."""
    @property
    def types(self) -> list[str]:
        """The types of the columns, such as ``integer`` or ``character varying``."""
    @property
    def status(self) -> str:
        """PostgreSQL's command tag, such as ``SELECT 2`` or ``INSERT 0 1``."""
    @property
    def rowcount(self) -> int:
        """The number of rows that were changed or returned. It is -1 for statements such as ``CREATE TABLE``."""
    @property
    def _description(self) -> list[tuple[str, int, int | None, int | None, int | None]] | None: ...
    def __iter__(self) -> SqlRows: ...
    def to_list(self) -> list[tuple[Any, ...]]:
        """The rows as tuples."""
    def to_dicts(self) -> list[dict[str, Any]]:
        """The rows as dictionaries. Of several columns with one name, the last is kept."""
    def to_text(self) -> list[tuple[str | None, ...]]:
        """The rows as PostgreSQL writes them, with ``None`` for null."""
    def to_arrow(self) -> Any:
        """The result as a ``pyarrow.Table``. JSON and other values without a matching Arrow type become text."""
    def to_polars(self) -> Any:
        """The result as a ``polars.DataFrame``. Needs pyarrow."""
    def to_pandas(self) -> Any:
        """The result as a ``pandas.DataFrame``, like ``Scan.to_pandas``. Needs pyarrow."""
    def to_numpy(self) -> dict[str, Any]:
        """The columns as NumPy arrays, like ``Scan.to_numpy``. Needs pyarrow."""
    def __arrow_c_stream__(self, requested_schema: Any = None) -> Any:
        """The rows as an Arrow PyCapsule stream of record batches. Needs pyarrow."""
    def _vector_column(self, index: int, declared: int | None) -> Any: ...
    def _column(self, index: int, as_text: bool) -> list[Any]: ...
    def _next_batch(self, schema: object, first: int) -> Batches | int | None: ...
    def _plain_rows(self) -> SqlRows: ...
    def _repr_html_(self) -> str | None: ...

@final
class SqlRows:
    """An iterator over the rows of a ``SqlResult``."""

    def __iter__(self) -> Self: ...
    def __next__(self) -> tuple[Any, ...]: ...

@final
class SqlSession:
    """A SQL session: ``with db.sql_session() as session``. It behaves like a connection to PostgreSQL.

    It accepts ``BEGIN``, ``COMMIT``, savepoints and ``SET``. Transactions are READ COMMITTED by default. After an error
    in a transaction, only a rollback is accepted. Threads may share a session; their statements run one at a time.
    """

    autocommit: bool
    """If false, any statement but a schema change begins a transaction, which lasts until ``commit``."""
    @property
    def transaction_status(self) -> Literal["idle", "open", "failed"]:
        """Whether the session is in a transaction, and whether a statement of it has failed."""
    def sql(self, text: str, params: SqlParameters = None) -> SqlResult:
        """Runs one statement. See ``Cluster.sql`` for the arguments and errors."""
    def commit(self) -> None:
        """Commits the open transaction, if any. A failed transaction is rolled back."""
    def rollback(self) -> None:
        """Rolls back the open transaction, if any."""
    def notifications(self) -> list[tuple[str, str, int]]:
        """Returns ``(channel, payload, pid)`` for each new notification on the channels of its ``LISTEN`` statements.

        It does not wait for one, and returns none within a transaction. ``Cluster.listen`` waits.
        """
    def _arrived(self) -> list[tuple[str, str, int]]: ...
    def _descriptor(self) -> int: ...
    def close(self) -> None:
        """Rolls back the open transaction and ends the session."""
    def __enter__(self) -> Self: ...
    def __exit__(self, *_exc: object) -> None: ...

def split_sql(text: str) -> tuple[list[str], str]: ...
def sql_statements(text: str) -> list[str]: ...
def sql_vector_of(value: object, declared: str) -> bytes: ...
def sql_text_of(value: object, declared: str) -> str | None: ...
def sql_value_of(text: str, declared: str) -> Any: ...

@final
class Transaction:
    """A transaction: ``with db.transaction() as tx``.

    Leaving the ``with`` block commits, and waits until the commit is durable. An exception rolls the transaction back.
    Other transactions see its changes after it commits, and its isolation level determines what it sees of theirs. A
    write locks its row until the commit has been assigned an LSN. Use a transaction from one thread at a time.

    Waiters for a lock are served in arrival order. A locking range, or a locking read through an index, locks only the
    rows that it finds.

    Two transactions can violate a unique index or a foreign key in combination. At read committed the second one
    waits, because a write also locks its unique values and its parent row. At the other levels it gets
    ``WriteConflict`` when it commits.

    A serializable transaction that writes nothing never fails to serialize. One that reads very many keys remembers
    ranges instead, so a change between two of those keys can fail its commit.
    """

    def __enter__(self) -> Self: ...
    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
        /,
    ) -> Literal[False]:
        """Commits, or rolls back if the block raised an exception.

        Raises:
            SerializationFailure, WriteConflict, SnapshotTooOld: Nothing was changed. Run the transaction again, or use
                ``Cluster.run``.
            CommitUnknown: The commit could not be confirmed as durable.
        """
    def sql(self, text: str, params: SqlParameters = None, *, dialect: SqlDialect = None) -> SqlResult:
        """Runs one SQL query or data change in the transaction, and fetches all its rows. See ``Cluster.sql``.

        A statement that fails changes nothing, and the transaction stays usable.
        """
    @overload
    def get(
        self,
        table: Table[_R] | Index[_R] | str,
        key: Any,
        *,
        columns: None = None,
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> _R | None: ...
    @overload
    def get(
        self,
        table: Table[Any] | Index[Any] | str,
        key: Any,
        *,
        columns: Sequence[str],
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> Any:
        """Returns the row with this key, or ``None``.

        Args:
            table: The table, or one of its unique indexes.
            key: The key. Use a tuple for a key of several columns.
            columns: Return a partial row with only these columns.
            for_update: Lock the key until the commit, even if no row has it. Through an index, only a row that is found
                is locked.
            for_share: Take a shared lock instead. Others can take one too, but cannot change the row.
            nowait: With a lock, raise ``LockNotAvailable`` if another transaction holds the lock.
            skip_locked: With a lock, return ``None`` if another transaction holds the lock.

        Raises:
            LockTimeout, Deadlock: The lock was not granted in time, or waiting would deadlock.
            WriteConflict: With ``for_update``, the row has changed since the transaction's snapshot.
        """

    @overload
    def get_many(self, table: Table[_R] | str, keys: Iterable[Any], *, columns: None = None) -> list[_R | None]: ...
    @overload
    def get_many(self, table: Table[Any] | str, keys: Iterable[Any], *, columns: Sequence[str]) -> list[Any]:
        """Returns one row per key, in the order of ``keys``, with ``None`` for each missing row."""

    def insert(self, table: Table[_R] | str, row: _R | RowInput) -> _R:
        """Inserts a row and returns it, with its auto-increment value filled in if it had none.

        Like every write, it locks the key first.

        Raises:
            DuplicateKey: The primary key or a unique index value already exists.
            CheckViolation, ForeignKeyViolation: The row violates a constraint.
            LockTimeout, Deadlock: The lock was not granted in time, or waiting would deadlock.
            WriteConflict: The key has changed since the snapshot.
            TypeMismatch, ValueOutOfRange, NullViolation: A value is not valid for its column.
            KeyTooLong, RowTooLarge, TransactionTooLarge: A size limit is exceeded.
        """
    def upsert(self, table: Table[_R] | str, row: _R | RowInput) -> None:
        """Inserts a row, or replaces the row with the same primary key."""
    def insert_many(self, table: Table[_R] | str, rows: Iterable[_R | RowInput] | ArrowRows) -> int:
        """Inserts all rows or none, and returns their number. This is much faster than one call per row.

        All keys are locked first, in key order. The rows may refer to each other. An input beyond 64 MiB or 1,000,000
        rows spills to a file, and is locked batch by batch. Its foreign keys are checked at the end, so those errors
        have no ``row``.

        Args:
            table: The table.
            rows: An Arrow stream, or an iterable of typed rows, dicts, tuples or pydantic models.

        Raises:
            DuplicateKey: A primary key or a unique index value already exists, or occurs twice in ``rows``.
            CheckViolation, ForeignKeyViolation: A row violates a constraint.
            LockTimeout, Deadlock: A lock was not granted in time, or waiting would deadlock.
            WriteConflict: A key has changed since the snapshot.
            TypeMismatch, ValueOutOfRange, NullViolation, KeyTooLong, RowTooLarge: A value is invalid or too large.
                ``row`` is the position of its row.
            TransactionTooLarge: In a cluster in memory, the call has over 128 MiB or 1,000,000 rows.
            DiskFull: There is no space for the temporary file of a large transaction.
        """
    def upsert_many(self, table: Table[_R] | str, rows: Iterable[_R | RowInput] | ArrowRows) -> int:
        """Inserts or replaces rows by primary key, and returns their number. For a repeated key, the last row wins."""
    def update(self, table: Table[Any] | str, key: Any, /, **changes: Any) -> None:
        """Sets columns of a row to values or expressions. Expressions are evaluated under the row lock.

        Raises:
            RowNotFound: No row has this key.
            KeyUpdate: A change names a primary key column. Use ``update_key``.
            UnknownColumn: A column does not exist.
            TypeMismatch, ValueOutOfRange, NullViolation: A value is not valid for its column.
        """
    def update_key(self, table: Table[Any] | str, key: Any, new_key: Any) -> None:
        """Gives a row another primary key. The rows that refer to it follow their foreign keys' ``on_update``.

        Raises:
            RowNotFound: No row has the old key.
            DuplicateKey: Another row has the new key.
            ForeignKeyViolation: Rows still refer to the old key.
        """
    def lock_table(
        self, table: Table[Any] | str, mode: Literal["exclusive", "share"] = "exclusive", *, nowait: bool = False
    ) -> None:
        """Waits for the table's other writers, and keeps new ones waiting until the transaction ends.

        Several transactions can hold a ``"share"`` lock at once. Reads without a lock never wait.

        Raises:
            LockTimeout, Deadlock, LockNotAvailable: As for a row lock.
        """
    def set_constraints(self, *, deferred: bool) -> None:
        """Chooses when constraints whose ``timing`` is not ``"immediate"`` are checked: at the commit, or from now on.

        Raises:
            DuplicateKey, ForeignKeyViolation: With ``deferred=False``, an earlier write violates a constraint.
        """
    @property
    def schema(self) -> SchemaEditor:
        """Changes the schema within this transaction: ``tx.schema.add_column(...)``."""
    def delete(self, table: Table[Any] | str, key: Any) -> bool:
        """Deletes the row with this key, and returns whether it existed."""
    @overload
    def range(
        self,
        table: Table[_R] | Index[_R] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        limit: int | None = None,
        reverse: bool = False,
        columns: None = None,
        where: Expr | None = None,
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> RowIterator[_R]: ...
    @overload
    def range(
        self,
        table: Table[Any] | Index[Any] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        limit: int | None = None,
        reverse: bool = False,
        columns: Sequence[str],
        where: Expr | None = None,
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> RowIterator[Any]:
        """Iterates in key order over the rows with ``lo <= key < hi``, or whose key starts with ``prefix``.

        For a key of several columns, a bound is a tuple of its leading values. The range includes the transaction's own
        changes so far. ``where`` filters the rows (``col("balance") > 100``), ``limit`` caps their number, and
        ``columns`` selects columns.

        With ``for_update``, each row is locked before it is returned. ``nowait`` and ``skip_locked`` work as in
        ``get``. As in PostgreSQL, a row that no longer matches when its lock is granted is skipped, and stays locked.
        """

    def set_parallel_query(self, mode: Literal["off", "auto", "force"] | None) -> None:
        """Sets the default parallel query mode for its scans. ``None`` uses the cluster's setting."""
    def scan(
        self,
        table: Table[_R] | Index[_R] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        reverse: bool = False,
        parallel_query: Literal["off", "auto", "force"] | None = None,
        memory_bytes: int | None = None,
        show_progress: bool | None = None,
    ) -> Scan[_R]:
        """Starts a query that sees the transaction's own changes. See ``Cluster.scan`` for the options.

        A scan of an index must be read while the transaction is open.
        """
    def savepoint(self, name: str | None = None) -> Savepoint:
        """Creates a savepoint to which the transaction can roll back: ``with tx.savepoint()``.

        An exception in the block undoes the block's changes, and then propagates. ``rollback_to`` and ``release`` find
        a savepoint by its name. A new savepoint hides an earlier one with the same name.
        """
    def rollback_to(self, name: str) -> None:
        """Undoes the changes made since the newest savepoint with this name. The savepoint and all locks remain.

        Raises:
            UnknownSavepoint: No savepoint has this name.
        """
    def release(self, name: str) -> None:
        """Removes the newest savepoint with this name, and all later savepoints. The changes remain.

        Raises:
            UnknownSavepoint: No savepoint has this name.
        """
    @property
    def id(self) -> int | None:
        """The number that identifies the transaction in lock errors, or ``None`` before its block is entered."""
    @property
    def isolation(self) -> str:
        """Its isolation level."""
    def restore_rows(
        self,
        table: Table[_R] | str,
        from_: Commit | int | str | dt.datetime | Snapshot,
        where: Expr | Callable[[_R], object] | None = None,
    ) -> dict[str, int]:
        """Returns a table's rows to their state at a point in time, as ordinary writes of this transaction.

        Deleted rows are reinserted, updated rows are reverted, and newer rows are deleted. If the condition bounds the
        first key column (``(col("id") >= 10) & (col("n") > 0)``), only that range is read. Otherwise, and always with a
        function, the whole table is read.

        It writes the table's current columns and checks constraints. With foreign keys, restore parents first for rows
        that return, and children first for rows that disappear.

        Args:
            table: The table.
            from_: A commit, an LSN, a timezone-aware datetime, a snapshot or a snapshot name. It may be on a timeline
                that a backtrack abandoned.
            where: A condition, or a function of a row. Only rows that satisfy it now or satisfied it then are restored.

        Returns:
            The numbers of rows that were reinserted (``insert``), reverted (``update``) and deleted (``delete``).

        Raises:
            OutsideWindow, UnknownSnapshot: The point in time is not available.
            UnknownTable: The table did not exist then.
            SchemaMismatch: The table has been truncated or recreated since, and had different columns then.
            DuplicateKey, ForeignKeyViolation: A restored row conflicts with another row's unique value, or its parent
                is missing. Nothing was changed.
        """
    def rollback(self) -> None:
        """Discards all changes and ends the transaction."""
    def commit(self) -> Commit | None:
        """Commits now instead of at the end of the ``with`` statement."""
    @property
    def committed(self) -> Commit | None:
        """The commit, once it is durable."""
    def _on_loop_turn(self) -> None: ...
    def _restoration(self, table: Table[Any] | str, from_: Any, where: Any) -> Restoration: ...

@final
class Cancellable(Generic[_T]):
    """Wraps a function that runs in another thread. Cancelling it stops the call where Ctrl-C would."""

    def __new__(cls, call: Callable[[], _T]) -> Self: ...
    def run(self) -> _T:
        """Calls the function in this thread."""
    def cancel(self) -> None:
        """Makes the call raise ``CancelledError`` soon."""
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

@final
class Retry:
    """Decides what ``run`` does next: look its token up, try the transaction, return or raise."""

    def __new__(cls, retries: int, token: str | None) -> Self: ...
    @property
    def lookup(self) -> str | None:
        """The token to look up next, or ``None`` if the transaction is tried next."""
    @property
    def is_done(self) -> bool:
        """Whether the token is committed, so that nothing is left to do."""
    @property
    def is_own_commit(self) -> bool:
        """Whether the last attempt committed the token."""
    def looked_up(self, commit: Commit | None) -> None:
        """Reports the result of a lookup. Raises the last ``CommitUnknown`` if no retry is left."""
    def failed(self, error: Exception) -> float:
        """Reports the error of a lookup or an attempt. Returns the seconds to sleep, or raises if it is final."""

@final
class AsyncTransaction:
    """The awaitable form of ``Transaction``: ``async with db.aio.transaction() as tx``."""

    def __aenter__(self) -> Awaitable[Self]: ...
    def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
        /,
    ) -> Awaitable[None]: ...
    def sql(self, text: str, params: SqlParameters = None, *, dialect: SqlDialect = None) -> Awaitable[SqlResult]:
        """Like ``Transaction.sql``. It runs in a worker thread, which it keeps while it waits for a row lock."""
    @overload
    def get(
        self,
        table: Table[_R] | Index[_R] | str,
        key: Any,
        *,
        columns: None = None,
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> Awaitable[_R | None]: ...
    @overload
    def get(
        self,
        table: Table[Any] | Index[Any] | str,
        key: Any,
        *,
        columns: Sequence[str],
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> Awaitable[Any]:
        """Returns the row with this key, or ``None``. See ``Transaction.get``."""

    @overload
    def get_many(
        self, table: Table[_R] | str, keys: Iterable[Any], *, columns: None = None
    ) -> Awaitable[list[_R | None]]: ...
    @overload
    def get_many(self, table: Table[Any] | str, keys: Iterable[Any], *, columns: Sequence[str]) -> Awaitable[list[Any]]:
        """Returns one row per key, in the order of ``keys``, with ``None`` for each missing row."""

    def insert(self, table: Table[_R] | str, row: _R | RowInput) -> Awaitable[_R]:
        """Inserts a row and returns it. See ``Transaction.insert``."""
    def upsert(self, table: Table[_R] | str, row: _R | RowInput) -> Awaitable[None]:
        """Inserts a row, or replaces the row with the same primary key."""
    def insert_many(self, table: Table[_R] | str, rows: Iterable[_R | RowInput] | ArrowRows) -> Awaitable[int]:
        """Inserts all rows or none, and returns their number."""
    def upsert_many(self, table: Table[_R] | str, rows: Iterable[_R | RowInput] | ArrowRows) -> Awaitable[int]:
        """Inserts or replaces rows by primary key, and returns their number. For a repeated key, the last row wins."""
    def update(self, table: Table[Any] | str, key: Any, /, **changes: Any) -> Awaitable[None]:
        """Sets columns of a row to values, or to expressions over its columns."""
    def update_key(self, table: Table[Any] | str, key: Any, new_key: Any) -> Awaitable[None]:
        """Gives a row another primary key. See ``Transaction.update_key``."""
    def lock_table(
        self, table: Table[Any] | str, mode: Literal["exclusive", "share"] = "exclusive", *, nowait: bool = False
    ) -> Awaitable[None]:
        """Locks a table against writers. See ``Transaction.lock_table``."""
    def set_constraints(self, *, deferred: bool) -> Awaitable[None]:
        """Chooses when deferrable constraints are checked. See ``Transaction.set_constraints``."""
    def change_schema(self, change: Callable[[SchemaEditor], _T]) -> Awaitable[_T]:
        """Calls ``change`` with ``Transaction.schema`` in a worker thread, and returns its result."""
    def delete(self, table: Table[Any] | str, key: Any) -> Awaitable[bool]:
        """Deletes the row with this key, and returns whether it existed."""
    @overload
    def range(
        self,
        table: Table[_R] | Index[_R] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        limit: int | None = None,
        reverse: bool = False,
        columns: None = None,
        where: Expr | None = None,
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> AsyncRowIterator[_R]: ...
    @overload
    def range(
        self,
        table: Table[Any] | Index[Any] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        limit: int | None = None,
        reverse: bool = False,
        columns: Sequence[str],
        where: Expr | None = None,
        for_update: bool = False,
        for_share: bool = False,
        nowait: bool = False,
        skip_locked: bool = False,
    ) -> AsyncRowIterator[Any]:
        """Iterates over a key range with ``async for``. See ``Transaction.range``."""

    def set_parallel_query(self, mode: Literal["off", "auto", "force"] | None) -> None:
        """Sets the default parallel query mode for its scans. ``None`` uses the cluster's setting."""
    def scan(self, table: Table[_R] | Index[_R] | str, lo: Any = None, hi: Any = None, **options: Any) -> AsyncScan[_R]:
        """Starts a query, like ``Transaction.scan``: ``await tx.scan(t).filter(...).to_polars()``.

        When it is awaited, the query runs in order with the transaction's other operations.
        """
    def restore_rows(
        self,
        table: Table[_R] | str,
        from_: Commit | int | str | dt.datetime | Snapshot,
        where: Expr | Callable[[_R], object] | None = None,
    ) -> Awaitable[dict[str, int]]:
        """Like ``Transaction.restore_rows``. It starts when awaited, and changes nothing if it is cancelled.

        It writes inside a savepoint, so another task that uses the transaction meanwhile gets ``AsyncMisuse``.
        """
    def _blocking(self) -> Transaction: ...
    def _in_thread(self, read: Callable[[], _T]) -> Awaitable[_T]: ...
    def savepoint(self, name: str | None = None) -> AsyncSavepoint:
        """Creates a savepoint to which the transaction can roll back: ``async with tx.savepoint()``."""
    def rollback_to(self, name: str) -> Awaitable[None]:
        """Undoes the changes made since the newest savepoint with this name."""
    def release(self, name: str) -> Awaitable[None]:
        """Removes the newest savepoint with this name, and all later savepoints. The changes remain."""
    @property
    def id(self) -> int | None:
        """The number that identifies the transaction in lock errors, or ``None`` before its block is entered."""
    @property
    def isolation(self) -> str:
        """Its isolation level."""
    def rollback(self) -> Awaitable[None]:
        """Discards all changes and ends the transaction."""
    def commit(self) -> Awaitable[None]:
        """Commits now instead of at the end of the ``async with`` statement."""
    @property
    def committed(self) -> Commit | None:
        """The commit, once it is durable."""

@final
class Savepoint:
    """A savepoint: ``with tx.savepoint()``. An exception in the block undoes the block's changes."""

    def __enter__(self) -> Self: ...
    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
        /,
    ) -> Literal[False]: ...
    def rollback(self) -> None:
        """Undoes the changes made since the savepoint. The savepoint and all locks remain."""
    def release(self) -> None:
        """Removes the savepoint. The changes remain."""
    @property
    def name(self) -> str | None:
        """Its name, if it has one."""

@final
class AsyncSavepoint:
    """The awaitable form of ``Savepoint``: ``async with tx.savepoint()``."""

    def __aenter__(self) -> Awaitable[Self]: ...
    def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
        /,
    ) -> Awaitable[None]: ...
    def rollback(self) -> Awaitable[None]:
        """Undoes the changes made since the savepoint. The savepoint and all locks remain."""
    def release(self) -> Awaitable[None]:
        """Removes the savepoint. The changes remain."""
    @property
    def name(self) -> str | None:
        """Its name, if it has one."""

@final
class Ready(Generic[_T_co]):
    """An awaitable whose result is already available. Awaiting it does not yield to the event loop."""

    def __await__(self) -> Generator[Any, None, _T_co]: ...
    def __iter__(self) -> Self: ...
    def __next__(self) -> Any: ...
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

@final
class View:
    """A consistent, read-only snapshot at one LSN.

    An open view prevents garbage collection of old versions, so close it or use it in a ``with`` block.
    """

    def __enter__(self) -> Self: ...
    def __exit__(self, *_exc: object) -> None: ...
    def close(self) -> None:
        """Closes the view."""
    @property
    def lsn(self) -> int:
        """The LSN of the snapshot. The view sees all commits up to it."""
    def sql(self, text: str, params: SqlParameters = None, *, dialect: SqlDialect = None) -> SqlResult:
        """Runs one SQL query on the tables as they were at the view's LSN. See ``Cluster.sql``."""
    def _sql_in(self, database: str, text: str) -> SqlResult: ...
    def _stream_sql(self, database: str, text: str) -> SqlResult: ...
    def _compare(self, then: View, name: str, limit_ms: int) -> dict[str, Any]: ...
    def table(self, name: str) -> Table[Any]:
        """Opens a table by the name, and with the columns, that it had at the view's LSN.

        Raises:
            UnknownTable: No table had this name then.
        """
    @overload
    def get(self, table: Table[_R] | Index[_R] | str, key: Any, *, columns: None = None) -> _R | None: ...
    @overload
    def get(self, table: Table[Any] | Index[Any] | str, key: Any, *, columns: Sequence[str]) -> Any:
        """Returns the row with this key (a tuple for several columns), or ``None``. ``columns`` selects columns."""

    @overload
    def get_many(self, table: Table[_R] | str, keys: Iterable[Any], *, columns: None = None) -> list[_R | None]: ...
    @overload
    def get_many(self, table: Table[Any] | str, keys: Iterable[Any], *, columns: Sequence[str]) -> list[Any]:
        """Returns one row per key, in the order of ``keys``, with ``None`` for each missing row."""

    @overload
    def range(
        self,
        table: Table[_R] | Index[_R] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        limit: int | None = None,
        reverse: bool = False,
        columns: None = None,
        where: Expr | None = None,
    ) -> RowIterator[_R]: ...
    @overload
    def range(
        self,
        table: Table[Any] | Index[Any] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        limit: int | None = None,
        reverse: bool = False,
        columns: Sequence[str],
        where: Expr | None = None,
    ) -> RowIterator[Any]:
        """Iterates in key order over the rows with ``lo <= key < hi``, or whose key starts with ``prefix``."""

    def set_parallel_query(self, mode: Literal["off", "auto", "force"] | None) -> None:
        """Sets the default parallel query mode for its scans. ``None`` uses the cluster's setting."""
    def scan(
        self,
        table: Table[_R] | Index[_R] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        reverse: bool = False,
        parallel_query: Literal["off", "auto", "force"] | None = None,
        memory_bytes: int | None = None,
        show_progress: bool | None = None,
    ) -> Scan[_R]:
        """Starts a query on the view's snapshot. See ``Cluster.scan`` for the options."""

@final
class Faults:
    """The low-level fault injection interface. Use ``aurora_engine.faults`` instead."""

    def __new__(cls, cluster: Cluster) -> Self: ...
    def nodes(self) -> list[tuple[str, str, str]]:
        """Returns the name, Availability Zone and directory of every storage node."""
    def start(
        self, kind: str, node: str | None, *, percent: int = 100, least_ms: float = 0.0, most_ms: float = 0.0
    ) -> tuple[int, str]:
        """Starts a fault, and returns its number and description."""
    def check(
        self, kind: str, node: str | None, *, percent: int = 100, least_ms: float = 0.0, most_ms: float = 0.0
    ) -> None:
        """Validates the arguments of ``start`` without starting a fault."""
    def end(self, number: int) -> bool:
        """Ends a fault. Returns ``False`` if it had already ended."""
    def end_all(self) -> None:
        """Ends every fault."""
    def active(self) -> list[tuple[int, str]]:
        """Returns the number and description of each active fault."""
    @property
    def crash_is_armed(self) -> bool:
        """Whether a crash is waiting for the next commit."""
    def crash_writer(self, during_commit: str | None = None) -> int | None:
        """Crashes the writer now, or at the next commit (``"lost"``, ``"kept"``). Returns a delayed crash's number."""
    def call_off_crash(self, number: int) -> None:
        """Cancels a delayed crash that has not happened yet."""
    def crash_replica(self, name: str) -> None:
        """Crashes a replica."""
    def corrupt_page(self, node: str) -> tuple[str, int, int]:
        """Corrupts a sector on a node's disk, and returns the file, the offset and the number of bytes."""
    def seed(self, seed: int) -> None:
        """Seeds all random choices."""

@final
class ReadSession:
    """What an endpoint has shown so far."""

    def __new__(cls) -> ReadSession: ...
    def saw(self, lsn: int) -> None:
        """Notes a read or write at this LSN."""
    def owed(self, vdl: int | None = None) -> int:
        """The LSN that an instance must reach before the next read, at most ``vdl``."""

@final
class Instance:
    """The writer or a replica, as returned by ``Endpoint.pick``."""

    @property
    def name(self) -> str:
        """The instance's name."""
    @property
    def role(self) -> str:
        """``writer``, ``replica``, ``fenced`` or ``crashed``."""
    @property
    def tier(self) -> int:
        """Its promotion priority. Tier 0 is promoted first."""
    @property
    def instance_class(self) -> str:
        """Its instance class."""
    @property
    def lsn(self) -> int:
        """The LSN up to which its readers see commits."""
    @property
    def connections(self) -> int:
        """The number of views and transactions that are open on it."""
    def view(self, *, at: Any = None, after: Commit | int | None = None, timeout_s: float | None = None) -> View:
        """Opens a consistent view on this instance."""
    def transaction(
        self,
        *,
        isolation: Isolation = "snapshot",
        read_only: bool = True,
        token: str | None = None,
        lock_timeout: LockTimeout = ...,
    ) -> Transaction:
        """Opens a transaction on this instance. Only the writer accepts read-write transactions."""
    @overload
    def get(self, table: Table[_R] | Index[_R] | str, key: Any, *, columns: None = None) -> _R | None: ...
    @overload
    def get(self, table: Table[Any] | Index[Any] | str, key: Any, *, columns: Sequence[str]) -> Any:
        """Returns the row with this key as this instance sees it now, or ``None``. ``columns`` selects columns."""

    @overload
    def get_many(self, table: Table[_R] | str, keys: Iterable[Any], *, columns: None = None) -> list[_R | None]: ...
    @overload
    def get_many(self, table: Table[Any] | str, keys: Iterable[Any], *, columns: Sequence[str]) -> list[Any]:
        """Returns the rows with these keys as this instance sees them now."""

    def _crash(self) -> None: ...
    def _pause(self, paused: bool) -> None: ...

@disjoint_base
class Aio:
    """The compiled base class of ``aurora_engine.Aio``."""

    def __new__(cls, cluster: Cluster) -> Self: ...
    @property
    def cluster(self) -> Any:
        """The cluster."""
    def transaction(
        self,
        *,
        isolation: Isolation = "snapshot",
        read_only: bool = False,
        token: str | None = None,
        lock_timeout: LockTimeout = ...,
    ) -> AsyncTransaction:
        """Opens a transaction, like ``Cluster.transaction``: ``async with db.aio.transaction() as tx``."""
    @overload
    def get(self, table: Table[_R] | Index[_R] | str, key: Any, *, columns: None = None) -> Awaitable[_R | None]: ...
    @overload
    def get(self, table: Table[Any] | Index[Any] | str, key: Any, *, columns: Sequence[str]) -> Awaitable[Any]:
        """Returns the latest durable version of the row with this key, or ``None``. ``columns`` selects columns."""

    @overload
    def get_many(
        self, table: Table[_R] | str, keys: Iterable[Any], *, columns: None = None
    ) -> Awaitable[list[_R | None]]: ...
    @overload
    def get_many(self, table: Table[Any] | str, keys: Iterable[Any], *, columns: Sequence[str]) -> Awaitable[list[Any]]:
        """Returns the latest durable versions of the rows with these keys."""

@disjoint_base
class Cluster:
    """The compiled base class of ``aurora_engine.Cluster``."""

    def __new__(
        cls,
        path: str | None,
        *,
        create: bool = True,
        read_only: bool = False,
        takeover: bool = False,
        region: str | None = None,
        cache_bytes: int | None = None,
        memory_bytes: int | None = None,
        scan_cache_bytes: int | None = None,
        disk_cache_bytes: int | None = None,
        page_bytes: int | None = None,
        segment_bytes: int | None = None,
        window_s: float | None = None,
        nodes: Sequence[tuple[str, str | os.PathLike[str]]] | None = None,
        background_bytes_per_s: int | None = None,
        repair_bytes_per_s: int | None = None,
        replicas: int = 0,
        detection_s: float | None = None,
        conflict_bytes: int | None = None,
        transaction_spill_bytes: int | None = None,
        volume_bytes_max: int | None = None,
        clone_of: Cluster | None = None,
        clone_at: Commit | int | str | dt.datetime | None = None,
        backup: tuple[str, int | None, bytes | None, int | None, float | None] | None = None,
        backup_off: bool = False,
        restore_from: tuple[str, bytes | None, str | None] | None = None,
        restore_at: Commit | int | str | dt.datetime | None = None,
        restore_report: Callable[[int, int], None] | None = None,
        restore_at_once: bool = False,
        restore_rest: tuple[str, bytes | None] | None = None,
        restore_bytes_per_s: int | None = None,
        tails: bool | None = None,
        private: bool = True,
        shared_wal: bool | None = None,
        salvage: bool = False,
        repair_across_zones: bool = False,
        shared: tuple[str, str | None, int | None, int | None, float | None, bool, bool, str] | None = None,
        timeout_s: float | None = None,
        repack: bool = True,
        remote: tuple[str, float | None, str | None] | None = None,
        replace_after_s: float | None = None,
        narrow_after_s: float | None = None,
        recovery_wait_s: float | None = None,
        encryption_key: bytes | None = None,
        needs_no_key: bool = False,
    ) -> Self: ...
    def close(self) -> None:
        """Closes the cluster and releases its directory lock. Acknowledged commits are already durable."""
    @property
    def closed(self) -> bool:
        """Whether the cluster is closed."""
    @property
    def _tls(self) -> pathlib.Path | None:
        """The directory with the certificates of a distributed cluster."""
    @property
    def _is_member(self) -> bool:
        """Whether the cluster is shared, or this process reads it beside its owner."""
    @property
    def path(self) -> str | None:
        """The cluster's directory, or ``None`` for a cluster in memory."""
    @property
    def vdl(self) -> int:
        """The volume durable LSN. Read-only work sees all commits up to it."""
    def _drop_if_empty(self, table: Table[Any]) -> None:
        """Drops the table of this handle, atomically and only if it has no rows."""
    def drop_table(self, name: str) -> None:
        """Drops a table and frees its space."""
    def tables(self) -> list[str]:
        """Returns the names of the tables."""
    def transaction(
        self,
        *,
        isolation: Isolation = "snapshot",
        read_only: bool = False,
        token: str | None = None,
        lock_timeout: LockTimeout = ...,
    ) -> Transaction:
        """Opens a transaction: ``with db.transaction() as tx``.

        Args:
            isolation: The isolation level: ``"read committed"``, ``"snapshot"`` (also called ``"repeatable read"``) or
                ``"serializable"``.
            read_only: Read only durable data, and reject writes.
            token: An idempotency key, which is kept for 24 hours. ``committed(token)`` reports whether it committed.
            lock_timeout: How long an operation waits for a row lock before it raises ``LockTimeout``, in seconds or as
                a ``timedelta``. Defaults to 10 s. 0 does not wait, and ``None`` waits without a limit.
        """
    @overload
    def get(self, table: Table[_R] | Index[_R] | str, key: Any, *, columns: None = None) -> _R | None: ...
    @overload
    def get(self, table: Table[Any] | Index[Any] | str, key: Any, *, columns: Sequence[str]) -> Any:
        """Returns the latest durable version of the row with this key, or ``None``. ``columns`` selects columns."""

    @overload
    def get_many(self, table: Table[_R] | str, keys: Iterable[Any], *, columns: None = None) -> list[_R | None]: ...
    @overload
    def get_many(self, table: Table[Any] | str, keys: Iterable[Any], *, columns: Sequence[str]) -> list[Any]:
        """Returns the latest durable versions of the rows with these keys, all from one snapshot."""

    def sql(self, text: str, params: SqlParameters = None, *, dialect: SqlDialect = None) -> SqlResult:
        """Runs one SQL statement, and commits it.

        Args:
            text: The statement. ``BEGIN`` and ``SET`` need a ``sql_session``.
            params: The values of ``$1``, ``$2`` and so on. A ``str`` is read as the type that the statement expects.
                A list is an array, and a dict is ``jsonb``.
            dialect: ``"postgresql"``, which is the default, or ``"mysql"``, in which a parameter is written ``?``.

        Raises:
            SqlError: The statement is invalid or not supported, or it failed on a value.
            AuroraError: Other errors, such as ``DuplicateKey``, keep their classes. All have a ``sqlstate``.
        """
    def _set_function(self, name: str, definition: object) -> bool: ...
    def _set_table(self, name: str, definition: object) -> bool: ...
    def _block_file(self) -> BlockFile: ...
    def sql_session(
        self,
        *,
        autocommit: bool = True,
        database: str | None = None,
        user: str | None = None,
        dialect: SqlDialect = None,
    ) -> SqlSession:
        """Opens a SQL session, which has its own transaction and settings. The default database is ``aurora``.

        It acts as the superuser ``admin``. With ``user``, it is like a connection of that role to a server, but needs
        no password. With ``dialect="mysql"`` it is like a connection to MySQL.
        """
    def view(self, *, at: Commit | int | dt.datetime | None = None, after: Commit | int | None = None) -> View:
        """Opens a consistent, read-only view. By default it shows the latest durable state.

        Args:
            at: Read as of this LSN, commit or timezone-aware datetime.
            after: Read at the newest durable LSN that includes this commit or LSN.

        Raises:
            OutsideWindow: The point in time is older than the retention window, or is in the future.
        """
    def scan(
        self,
        table: Table[_R] | Index[_R] | str,
        lo: Any = None,
        hi: Any = None,
        *,
        prefix: Any = None,
        reverse: bool = False,
        at: Commit | int | dt.datetime | None = None,
        parallel_query: Literal["off", "auto", "force"] | None = None,
        memory_bytes: int | None = None,
        show_progress: bool | None = None,
    ) -> Scan[_R]:
        """Starts a lazy query over a table or a key range. Read the result as rows or as an Arrow stream.

        Args:
            table: The table, or one of its indexes. With an index, rows are in index order and bounds are index values.
            lo: The inclusive lower bound.
            hi: The exclusive upper bound.
            prefix: The leading values of the keys, instead of ``lo`` and ``hi``.
            reverse: Read in reverse order.
            at: Read as of this LSN, commit or timezone-aware datetime.
            parallel_query: Whether the query runs on the storage nodes. Defaults to the cluster's setting.
            memory_bytes: The approximate memory budget for groups, sorted rows and join keys, 1 GiB by default. Groups
                and rows beyond it spill to disk. Join keys beyond 1/64 of it are pushed down as a Bloom filter.
            show_progress: Whether to show a progress bar. By default it appears after a second if stderr is a terminal.

        Raises:
            OutsideWindow: ``at`` is older than the retention window, or is in the future.
        """
    def committed(self, token: str) -> Commit | None:
        """Returns the commit that used this token in the last 24 hours, or ``None``."""
    def _own_instance(self) -> tuple[str, bool, bool]: ...
    def _raised_lease(self) -> str | None: ...
    def _rest_while_role_is_stable(self, seconds: int) -> bool: ...
    def _quorum_fault(self) -> str | None: ...
    def _turn_statement_stats_off(self) -> None: ...
    def _kept_replicas(self) -> list[tuple[str, int, str]]: ...
    def _load(
        self,
        table: Table[Any],
        parts: Iterable[Any],
        report: Callable[[str, int, int], None],
        sort: bool | None,
        on_conflict: str,
        memory_bytes: int,
    ) -> tuple[int, int, int]: ...
    def _upgrade_catalog(self) -> list[str]: ...
    def _backtrack(self, to: Commit | int | str | dt.datetime, use_earliest: bool) -> dict[str, Any]: ...
    def _abandoned_timelines(self) -> list[dict[str, Any]]: ...
    def _find(self, to: Commit | int | str | dt.datetime) -> tuple[int, dt.datetime]: ...
    def _backup_status(self) -> dict[str, Any] | None: ...
    def _backup_wait(self, lsn: int | None, seconds: float) -> int: ...
    def _backup_await_start(self) -> bool: ...
    def _backup_confirm(self) -> None: ...
    def _backup_base(self, seconds: float) -> int: ...
    def _record_tables(self, snapshot: str, tables: list[tuple[str, int, str]]) -> None: ...
    def _copy_snapshot(
        self,
        name: str,
        to: tuple[str, bytes | None, bool],
        seconds: float,
        report: Callable[[int, int], None] | None,
    ) -> dict[str, Any]: ...
    def _restore_status(self) -> dict[str, Any] | None: ...
    def _restore_wait(self, seconds: float | None, report: Callable[[int, int], None] | None) -> None: ...
    def _note_drill(self, held: bool, detail: str, seconds: float) -> None: ...
    def _restored(self) -> dict[str, Any] | None: ...
    def _snapshot(self, name: str) -> dict[str, Any]: ...
    def _snapshots(self) -> list[dict[str, Any]]: ...
    def delete_snapshot(self, name: str) -> None:
        """Deletes a snapshot, so that its data can be garbage collected.

        Raises:
            UnknownSnapshot: No snapshot has this name.
        """
    def _add_node(self, az: str, path: str | os.PathLike[str]) -> int: ...
    def drain_node(self, node: str, *, undo: bool = False) -> None:
        """Moves all copies from a storage node to other nodes of its zone, in the background.

        The node keeps serving its remaining copies, and receives no new ones. Commits and reads continue.
        ``status().nodes`` shows how many ``groups`` it has left. At 0, ``db.events()`` reports ``node drained``, and
        you can call ``remove_node``.

        Args:
            node: The node's ``path`` as in ``status().nodes``, or its alias in ``faults.nodes``.
                A name passes to the next node after a removal, so use the directory in code that may be retried.
            undo: Cancel the drain. The node receives its share of copies again.

        Raises:
            InvalidOption: The node does not exist, or its zone would not keep two other nodes. With ``tails=True``, the
                zone must keep another node of the same kind.
        """

    def remove_node(self, node: str) -> None:
        """Removes a drained storage node, and empties its directory.

        Raises:
            InvalidOption: The node does not exist, or still has copies. Call ``drain_node`` first.
        """
    def _window(self) -> dict[str, Any]: ...
    def _set_window(self, seconds: float) -> None: ...
    def _set_parallel_query(self, mode: str, instance_class: str | None) -> None: ...
    def _parallel_query(self) -> tuple[str, str | None]: ...
    def _activity(self, seconds: int) -> dict[str, float]: ...
    def _pq_counters(self) -> dict[str, int]: ...
    def _status(self) -> dict[str, Any]: ...
    def _add_replica(
        self, name: str | None, tier: int | None, instance_class: str | None, region: str | None
    ) -> Instance: ...
    def remove_replica(self, name: str) -> None:
        """Removes a replica permanently. Views and transactions that are open on it can still be read."""
    def _instances(self) -> list[Instance]: ...
    def _instance(self, name: str) -> Instance: ...
    def _reader(self, names: list[str] | None = None) -> Instance: ...
    def _endpoint_rules(
        self,
    ) -> list[tuple[str, Literal["READER", "WRITER", "ANY"], list[str] | None, list[str]]]: ...
    def _set_endpoint_rules(self, rules: Sequence[tuple[str, str, Sequence[str] | None, Sequence[str]]]) -> None: ...
    def _failover(self, to: str | None, forced: bool) -> tuple[str, str, float]: ...
    def _set_choose(self, choose: Callable[[list[dict[str, Any]]], str | None] | None) -> None: ...
    def _events(self) -> list[dict[str, Any]]: ...

@final
class StorageNode:
    """A running storage node of a distributed cluster."""

    def __new__(
        cls,
        directory: str,
        *,
        zone: str,
        listen: str,
        advertise: str | None,
        url: str,
        tls: str,
        cache_bytes: int | None = None,
        encryption_key: bytes | None = None,
    ) -> Self: ...
    @property
    def address(self) -> str:
        """The address at which others reach the node."""
    @property
    def failed(self) -> bool:
        """Whether one of its threads has ended by a panic."""
    def events(self) -> list[tuple[bool, str]]:
        """Waits a moment for new lines for the log. Each says whether it is a warning."""
    def close(self) -> None:
        """Stops the node."""

@final
class MetadataServer:
    """Serves the manifest and the leases of a cluster from a directory, in place of etcd."""

    def __new__(cls, directory: str, tls: str) -> Self: ...
    @property
    def port(self) -> int:
        """Its port on 127.0.0.1."""
    def close(self) -> None:
        """Stops the server."""

def drop_distributed(url: str, tls: str, key: bytes | None = None) -> list[str]:
    """Deletes a distributed cluster. Returns the addresses of the nodes that did not answer."""

def make_certificates(directory: str, hosts: list[str], days: int | None = None) -> None:
    """Makes the certificates of a new distributed cluster."""

def describe_certificates(pem: bytes) -> list[tuple[int, list[str]]]:
    """The expiry time and the hosts of each certificate in a PEM file."""

def reload_certificates(directory: str) -> str | None:
    """Reads a cluster's certificates again. Returns the fault, if the previous ones stay in use."""

def certificate_expiry(directory: str) -> int | None:
    """When the certificate that this process has loaded from a directory expires."""

def recover_manifest(url: str, tls: str) -> tuple[int, int, list[str], list[str]]:
    """Rebuilds a lost manifest. Returns the newest copy's epoch, the new epoch, the snapshots and the absent nodes."""

def survey(url: str, tls: str) -> dict[str, Any]:
    """The writer, the epoch, the servers and the instances of a cluster, whether it has a quorum, and etcd's fault."""

@final
class AuditLog:
    """The file of an audit log. Fields are pairs of a name and a value as JSON."""

    def __new__(cls, path: pathlib.Path) -> Self: ...
    def attach(self, handle: Cluster) -> pathlib.Path:
        """Gives the log to a cluster's handle, unless that has one. Returns the path of the one that it has now."""
    def record(self, event: str, outcome: str, fields: list[tuple[str, str]]) -> None:
        """Appends a record."""
    def reopen(self) -> None:
        """Creates the file again after a rotation."""
    def next_fault(self) -> str | None:
        """Waits for a message about lost records. ``None`` after ``end_faults``."""
    def end_faults(self) -> None:
        """Ends the wait for faults."""

def audit_event(handle: Cluster, event: str, outcome: str, fields: list[tuple[str, str]], is_change: bool) -> None:
    """Writes a record to a handle's log. That of a change also goes to the log of the cluster's owner."""

def audit_schema_change(scope: Cluster | Transaction, outcome: str, fields: list[tuple[str, str]]) -> None:
    """Records a schema change. In a transaction, one that is ``committed`` waits for the outcome of that."""

def set_actor(
    acting: tuple[str, str | None, str | None] | None, is_counted: bool
) -> tuple[tuple[str, str | None, str | None] | None, bool]:
    """Replaces this thread's interface, user and address, and whether its statements count. Returns the old ones."""

@final
class Listener:
    """Serves PostgreSQL and MySQL clients on sockets that Python has made."""

    def __new__(
        cls,
        handle: Cluster,
        *,
        trust: bool,
        tls: tuple[bytes, bytes] | None,
        max_connections: int,
        max_message_bytes: int,
        login_timeout: float,
        slow_query: float | None,
    ) -> Self: ...
    def listen(self, fd: int, *, is_mysql: bool) -> None:
        """Accepts connections from a duplicate of a listening socket."""
    def adopt(self, fd: int, *, is_mysql: bool, client: tuple[str, int] | None = None) -> None:
        """Serves a duplicate of an accepted socket. ``client`` is the browser for which the console connects."""
    def switch_to(self, handle: Cluster) -> None:
        """Serves new connections from another handle of the same cluster. The others stay on theirs."""
    def uses_previous_handle(self) -> bool:
        """Whether a connection still uses the handle from before ``switch_to``."""
    def is_idle(self) -> bool:
        """Whether it has no connection, not even one that is logging in."""
    def next_event(self) -> tuple[str, int, str] | None:
        """Waits for ``("log", level, message)`` or ``("cancel", process id, secret)``. ``None`` after the stop."""
    def set_tls(self, tls: tuple[bytes, bytes]) -> None:
        """Shows this certificate to new connections."""
    def set_refusal(self, refusal: str | None) -> None:
        """With a reason, ends all connections and refuses logins. Without one, takes them again."""
    def cancel(self, process_id: int, secret: str) -> None:
        """Carries out a request to cancel that another instance has received."""
    def statistics(self) -> dict[str, int]:
        """The number of clients, and counts since the start."""
    def stop(self) -> None:
        """Ends every connection, and waits until their transactions are rolled back."""
