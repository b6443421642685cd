"""Maps Python annotations to stored column types, and back.

| Annotation | Stored type |
|---|---|
| ``bool``, ``str``, ``bytes``, ``float`` | bool, text, bytes, float64 |
| ``int`` | int64 |
| ``Int8``, ``Int16``, ``Int32``, ``Float32`` | the narrower type |
| ``Annotated[Decimal, precision(18, 2)]`` | decimal(18, 2) |
| ``date``, ``time``, ``uuid.UUID`` | date, time, uuid |
| ``datetime`` | timestamp (no time zone) |
| ``Annotated[datetime, zoned]`` or ``Instant`` | timestamp with zone (UTC) |
| ``Json`` | json |
| ``list[T]``, ``timedelta``, the classes of ``ipaddress`` | text, which SQL reads as an array, interval or address |
| An ``Enum`` | text or int64, as its values are |
| ``Optional[X]`` | X, nullable |
"""

from __future__ import annotations

import datetime as dt
import enum
import ipaddress
import re
import types
import typing
import uuid
from dataclasses import dataclass
from decimal import Decimal
from typing import Annotated, Any

from aurora_engine.exceptions import SchemaError


@dataclass(frozen=True, slots=True)
class Stored:
    """An ``Annotated`` marker that selects the stored type."""

    type: str


@dataclass(frozen=True, slots=True)
class Precision:
    """The total digits of a decimal column, and the digits after the point."""

    digits: int
    scale: int


def precision(digits: int, scale: int = 0) -> Precision:
    """Sets the total ``digits`` (at most 38) of a ``Decimal`` column, and the ``scale``: the digits after the point."""
    return Precision(digits, scale)


zoned = Stored("timestamp with zone")
"""Marks a timezone-aware ``datetime`` column: ``Annotated[datetime, zoned]``. Values are read back in UTC."""

Int8 = Annotated[int, Stored("int8")]
"""A signed 8-bit integer."""
Int16 = Annotated[int, Stored("int16")]
"""A signed 16-bit integer."""
Int32 = Annotated[int, Stored("int32")]
"""A signed 32-bit integer."""
Int64 = Annotated[int, Stored("int64")]
"""A signed 64-bit integer, the same as ``int``."""
Float32 = Annotated[float, Stored("float32")]
"""A 32-bit float."""
Float64 = Annotated[float, Stored("float64")]
"""A 64-bit float, the same as ``float``."""
Instant = Annotated[dt.datetime, zoned]
"""A timezone-aware ``datetime``."""
Json = Annotated[Any, Stored("json")]
"""Any value that ``json.dumps`` accepts."""

_PLAIN: dict[Any, str] = {
    bool: "bool",
    int: "int64",
    float: "float64",
    str: "text",
    bytes: "bytes",
    dt.date: "date",
    dt.time: "time",
    dt.datetime: "timestamp",
    uuid.UUID: "uuid",
}

_STORABLE_AS: dict[Any, tuple[str, ...]] = {
    int: ("int8", "int16", "int32", "int64"),
    float: ("float32", "float64"),
    dt.datetime: ("timestamp", "timestamp with zone"),
}

_ANNOTATIONS: dict[str, Any] = {
    **{name: kind for kind, name in _PLAIN.items()},
    "int8": Int8,
    "int16": Int16,
    "int32": Int32,
    "float32": Float32,
    "timestamp with zone": Instant,
    "json": Json,
}

ADDRESSES: dict[type, str] = {
    ipaddress.IPv4Address: "inet",
    ipaddress.IPv6Address: "inet",
    ipaddress.IPv4Interface: "inet",
    ipaddress.IPv6Interface: "inet",
    ipaddress.IPv4Network: "cidr",
    ipaddress.IPv6Network: "cidr",
}

_SQL_NAMES = {
    "bool": "boolean",
    "int8": "smallint",
    "int16": "smallint",
    "int32": "integer",
    "int64": "bigint",
    "float32": "real",
    "float64": "double precision",
    "bytes": "bytea",
    "time": "time without time zone",
    "timestamp": "timestamp without time zone",
    "timestamp with zone": "timestamp with time zone",
    "json": "jsonb",
}
"""The stored types that SQL calls by another name."""

_DECIMAL = re.compile(r"decimal\((\d+), (\d+)\)")


def stored_type(annotation: Any, column: str) -> tuple[str, bool]:
    """Returns the stored type of an annotation, and whether it is nullable.

    Raises:
        SchemaError: The annotation is not supported. The message names the column.
    """
    inner, markers, nullable = unwrap(annotation)
    if nullable and inner is None:
        raise _unknown(column, annotation)
    named = [marker for marker in markers if isinstance(marker, Stored | Precision)]
    if len(named) > 1:
        raise SchemaError(
            f'column "{column}": expected one marker of its stored type, got {len(named)}',
            column=column, expected="one marker", got=repr(named),
        )  # fmt: skip
    if inner is Decimal:
        return _decimal(named, column), nullable
    if named:
        return _marked(inner, named[0], column), nullable
    if isinstance(inner, enum.EnumType):
        return _enum(inner, column), nullable
    if declared_type(inner, column):
        return "text", nullable
    if inner not in _PLAIN:
        raise _unknown(column, annotation)
    return _PLAIN[inner], nullable


def declared_type(annotation: Any, column: str) -> str | None:
    """Returns the SQL type of a list, a ``timedelta`` or an IP address, and ``None`` for any other annotation."""
    inner, markers, _ = unwrap(annotation)
    if any(isinstance(marker, Stored) for marker in markers):
        return None
    if isinstance(inner, tuple):
        return "cidr" if {ADDRESSES[kind] for kind in inner} == {"cidr"} else "inet"
    if typing.get_origin(inner) is list and len(items := typing.get_args(inner)) == 1:
        item = "numeric" if unwrap(items[0])[:2] == (Decimal, []) else sql_name(items[0], column)
        return f"{item.removesuffix('[]')}[]"
    return "interval" if inner is dt.timedelta else ADDRESSES.get(inner)


def sql_name(annotation: Any, column: str) -> str:
    """Returns the type that SQL sees in a column with this annotation."""
    stored, _ = stored_type(annotation, column)
    return declared_type(annotation, column) or _SQL_NAMES.get(stored) or _DECIMAL.sub(r"numeric(\1,\2)", stored)


def _enum(kind: Any, column: str) -> str:
    kinds = {type(member.value) for member in kind}
    if kinds not in ({str}, {int}):
        expected = "an enum whose values are all str or all int"
        message = f'column "{column}": expected {expected}, got {kind.__name__}'
        raise SchemaError(message, column=column, expected=expected, got=kind.__name__)
    return _PLAIN[kinds.pop()]


def annotation_of(stored: str, *, nullable: bool) -> Any:
    """Returns the annotation for a stored type. This is the inverse of ``stored_type``."""
    match = _DECIMAL.fullmatch(stored)
    kind = Annotated[Decimal, precision(int(match[1]), int(match[2]))] if match else _ANNOTATIONS[stored]
    return typing.Optional[kind] if nullable else kind  # noqa: UP045 - built at run time


def unwrap(annotation: Any) -> tuple[Any, list[Any], bool]:
    """Takes ``Annotated`` and ``| None`` off, in any order. A union of IP address classes becomes a tuple."""
    origin = typing.get_origin(annotation)
    if origin is Annotated:
        inner, *markers = typing.get_args(annotation)
        kind, more, nullable = unwrap(inner)
        return kind, [*more, *markers], nullable
    if origin in (typing.Union, types.UnionType):
        rest = [arg for arg in typing.get_args(annotation) if arg is not types.NoneType]
        if len(rest) == 1:
            kind, markers, _ = unwrap(rest[0])
            return kind, markers, True
        if all(arg in ADDRESSES for arg in rest):
            return tuple(rest), [], types.NoneType in typing.get_args(annotation)
        return None, [], True
    return annotation, [], False


def _decimal(named: list[Any], column: str) -> str:
    if not named or not isinstance(named[0], Precision):
        expected = "Annotated[Decimal, au.precision(digits, scale)]"
        raise SchemaError(
            f'column "{column}": Decimal needs a precision; use {expected}',
            column=column, expected=expected, got="Decimal",
        )  # fmt: skip
    return f"decimal({named[0].digits}, {named[0].scale})"


def _marked(inner: Any, marker: Any, column: str) -> str:
    """The type a marker names, if it belongs to the annotation it stands on."""
    if isinstance(marker, Stored) and (marker.type == "json" or marker.type in _STORABLE_AS.get(inner, ())):
        return marker.type
    name = getattr(inner, "__name__", repr(inner))
    raise SchemaError(
        f'column "{column}": expected a marker for {name}, got {marker}',
        column=column, expected=f"a marker for {name}", got=repr(marker),
    )  # fmt: skip


def _unknown(column: str, annotation: Any) -> SchemaError:
    expected = (
        "bool, int, float, str, bytes, Decimal, date, time, datetime, timedelta, UUID, an enum, an IP address, "
        "list[T], au.Json, or one of them | None"
    )
    got = annotation.__name__ if isinstance(annotation, type) else repr(annotation)
    return SchemaError(f'column "{column}": expected {expected}, got {got}', column=column, expected=expected, got=got)
