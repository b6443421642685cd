"""Native values: lists, ``timedelta``, enums and IP addresses.

Pages have no such types. A column stores an enum's value, and SQL's text for the others, so ``[1, 2]`` is ``{1,2}``.
Every handle can write native values to such a column. Only a handle whose class asks for them reads them.
"""

from __future__ import annotations

import ast
import contextlib
import datetime as dt
import enum
import functools
import json
import numbers
import typing
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any
from weakref import WeakKeyDictionary

from aurora_engine._engine import sql_text_of, sql_value_of
from aurora_engine._schema.types import ADDRESSES, Stored, declared_type, unwrap, zoned
from aurora_engine._schema.vectors import VECTOR_TYPE, VectorEncoder
from aurora_engine._util.arguments import describe
from aurora_engine._util.json_text import json_text
from aurora_engine.exceptions import AuroraError, InvalidValue, TypeMismatch, ValueOutOfRange

Convert = Callable[[Any], Any]

_ADDRESS_TYPES = ("inet", "cidr")
_JSON = Stored("json")
_ACCEPTED: dict[Any, Any] = {int: numbers.Integral, float: numbers.Real, Decimal: (Decimal, int)}
_NOT_ACCEPTED: dict[Any, Any] = {int: bool, float: bool, Decimal: bool, dt.date: dt.datetime}
_ANNOTATIONS: WeakKeyDictionary[type, dict[str, Any]] = WeakKeyDictionary()


def annotations_of(cls: type | None) -> dict[str, Any]:
    """Returns the annotations of the native columns of a row class or a pydantic model."""
    names = getattr(cls, "__pydantic_fields__", None) or getattr(cls, "__columns__", None)
    if cls is None or not names or "__generated__" in vars(cls):
        return {}
    if cls not in _ANNOTATIONS:
        hints = typing.get_type_hints(cls, include_extras=True)
        _ANNOTATIONS[cls] = {name: hints[name] for name in names if _is_native(hints[name], name)}
    return _ANNOTATIONS[cls]


class Encoder:
    """Converts the values of one column. The annotation is ``Any`` if only the column's SQL type is known."""

    def __init__(self, column: str, annotation: Any, sql_type: str | None) -> None:
        self._column, self._annotation, self._sql_type = column, annotation, sql_type
        # The handle validates text.
        self._keeps_text = annotation is Any and not str(sql_type).startswith(_ADDRESS_TYPES)

    def __call__(self, value: Any) -> Any:
        """Returns what the column stores for a native value."""
        if self._keeps_text and isinstance(value, str):
            return value
        return encode(self._column, self._annotation, self._sql_type, value)

    def check(self, stored: str | int) -> Any:
        """Validates a value that a file or a frame has in the stored form, and returns its usual spelling."""
        if isinstance(stored, str) and stored.startswith("[") and str(self._sql_type).endswith("[]"):
            stored = _array_literal(stored, is_json=str(self._sql_type).startswith("json"))
        return encode(self._column, Any, self._sql_type, stored) if self._sql_type else self(stored)


class SearchEncoder(Encoder):
    """Validates the text of a ``tsvector`` or a ``tsquery``. Searches need the lexemes of a vector in order."""

    def __call__(self, value: Any) -> Any:
        """Returns the text that SQL would store."""
        return self.check(value)


class NumberEncoder:
    """Converts numbers for a ``numeric`` column that is stored as text. A float gives the digits that it prints."""

    def __init__(self, column: str, sql_type: str) -> None:
        self._column, self._sql_type = column, sql_type

    def __call__(self, value: Any) -> Any:
        """Returns what the column stores for a number or its text."""
        if isinstance(value, bool) or not isinstance(value, str | Decimal | int | numbers.Real):
            raise _invalid(TypeMismatch, self._column, "a number or its text", value)
        # str() refuses an int with thousands of digits.
        return encode(self._column, Any, self._sql_type, str(Decimal(value) if isinstance(value, int) else value))


def encoder(cls: type | None, column: str, sql_type: str = "") -> Encoder | VectorEncoder | None:
    """Returns the encoder of a column, if it takes native values."""
    if VECTOR_TYPE.fullmatch(sql_type):
        return VectorEncoder(column, sql_type)
    if sql_type in ("tsvector", "tsquery"):
        return SearchEncoder(column, Any, sql_type)
    annotation = annotations_of(cls).get(column)
    if annotation is not None:
        return Encoder(column, annotation, sql_type or declared_type(annotation, column))
    if sql_type.endswith("[]") or sql_type.startswith(("interval", *_ADDRESS_TYPES)):
        return Encoder(column, Any, sql_type)
    return None


def decoders(cls: type, columns: Sequence[str]) -> list[Convert | None]:
    """Returns for each column the function that gives its native value, or an empty list if no column has one."""
    found = {
        name: functools.partial(_decode, name, annotation, declared_type(annotation, name))
        for name, annotation in annotations_of(cls).items()
    }
    return [found.get(name) for name in columns] if found else []


def encode(column: str, annotation: Any, sql_type: str | None, value: Any) -> Any:
    """Returns what the column stores for a value."""
    try:
        plain = _plain(annotation, value)
        return sql_text_of(plain, sql_type) if sql_type and not isinstance(plain, int) else plain
    except AuroraError as error:
        kind = TypeMismatch if error.sqlstate == "42804" else ValueOutOfRange
        raise _invalid(kind, column, sql_type, value, f": {error.message}") from None
    except (TypeError, RecursionError):
        raise _invalid(TypeMismatch, column, annotation, value) from None
    except ValueError:
        raise _invalid(ValueOutOfRange, column, annotation, value) from None


def address_text(address: Any) -> str | None:
    """Returns the text that is stored for an object of ``ipaddress``."""
    return sql_text_of(str(address), ADDRESSES.get(type(address), "inet"))


def _array_literal(text: str, *, is_json: bool) -> str:
    """Rewrites a list as JSON or Python writes it, such as ``[1, 2]``, as SQL does. Other text stays as it is."""

    def literal(value: Any) -> str:
        if isinstance(value, list):
            return "{" + ",".join(map(literal, value)) + "}"
        item = json_text(value) if isinstance(value, dict) else str(value)
        return "NULL" if value is None else '"' + item.replace("\\", "\\\\").replace('"', '\\"') + '"'

    readers: list[Convert] = [functools.partial(json.loads, parse_float=Decimal), _python_list]
    for read in readers:
        with contextlib.suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
            return literal([json_text(item) for item in read(text)] if is_json else read(text))
    return text


def _python_list(text: str) -> Any:
    # NumPy writes ['a' 'b'], which Python would read as one string.
    if repr(value := ast.literal_eval(text)) != text:
        raise ValueError
    return value


def _is_native(annotation: Any, column: str) -> bool:
    kind, markers, _ = unwrap(annotation)
    return (isinstance(kind, enum.EnumType) and _JSON not in markers) or declared_type(annotation, column) is not None


def _decode(column: str, annotation: Any, sql_type: str | None, stored: Any) -> Any:
    try:
        return _native(annotation, sql_value_of(stored, sql_type) if sql_type else stored)
    except (AuroraError, TypeError, ValueError):
        remedy = " from the table; open the table without the class to read or correct the value"
        raise _invalid(ValueOutOfRange, column, annotation, stored, remedy) from None


def _plain(annotation: Any, value: Any) -> Any:
    """Checks a value against its annotation, and returns it as a parameter of SQL."""
    kind, markers, nullable = unwrap(annotation)
    if (value is None and nullable) or (kind is Any and not markers):
        return value
    if _JSON in markers:
        return json.dumps(value, allow_nan=False)
    if typing.get_origin(kind) is list:
        items = value.tolist() if hasattr(value, "tolist") else value
        if not isinstance(items, list | tuple):
            raise TypeError
        return [_plain(typing.get_args(kind)[0], item) for item in items]
    if isinstance(kind, enum.EnumType):
        return _native(kind, value).value
    if isinstance(kind, tuple) or kind in ADDRESSES:
        return str(_address(kind, value))
    if not isinstance(value, _ACCEPTED.get(kind, kind)) or isinstance(value, _NOT_ACCEPTED.get(kind, ())):
        raise TypeError
    if kind is dt.datetime and (value.utcoffset() is not None) != (zoned in markers):
        raise ValueError
    return value


def _native(annotation: Any, value: Any) -> Any:
    """Gives a value that SQL has read the classes of its annotation."""
    kind, markers, _ = unwrap(annotation)
    if _JSON in markers:
        return value
    if typing.get_origin(kind) is list:
        return [None if item is None else _native(typing.get_args(kind)[0], item) for item in value]
    if isinstance(kind, tuple) or kind in ADDRESSES:
        return _address(kind, value)
    return typing.cast("Convert", kind)(value) if isinstance(kind, enum.EnumType) else value


def _address(kind: Any, value: Any) -> Any:
    for cls in kind if isinstance(kind, tuple) else [kind]:
        with contextlib.suppress(ValueError):
            return cls(str(value))
    raise ValueError


def _invalid(kind: type[InvalidValue], column: str, wanted: Any, value: Any, more: str = "") -> InvalidValue:
    expected, got = wanted.__name__ if isinstance(wanted, type) else str(wanted), describe(value)
    return kind(f'column "{column}": expected {expected}, got {got}{more}', column=column, expected=expected, got=got)
