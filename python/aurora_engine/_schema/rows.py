"""Typed rows: a class describes a table, and its instances are the table's rows.

```python
class Account(au.Row, key="id"):
    id: int
    owner: str
    balance: Annotated[Decimal, au.precision(18, 2)] = Decimal(0)
```

Rows are immutable, and they compare and hash by their column values. To change stored data, update it in a transaction.
A row's only public attributes are its columns, so no column name is reserved. For that reason ``asdict``, ``astuple``
and ``replace`` are functions.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import keyword
import operator
import typing
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, ClassVar, NoReturn, ParamSpec, Protocol, Self, TypeVar, cast, dataclass_transform
from weakref import WeakValueDictionary

from aurora_engine._engine import Schema
from aurora_engine._schema.constraints import Constraint, Default, IndexOn
from aurora_engine._schema.keys import Key, desc, key_parts
from aurora_engine._schema.serialization import Deferred, dataclass_attributes, pydantic_schema
from aurora_engine._schema.types import annotation_of, stored_type
from aurora_engine.exceptions import SchemaError

_P = ParamSpec("_P")

_JSON_NULLS = "__json_nulls__"
"""The slot in which the engine names the columns whose None it has read from JSON's null, and not from SQL's."""


def _own_columns(namespace: dict[str, Any]) -> list[str]:
    """The columns that a class body adds, in its order."""
    columns = [name for name, kind in _annotations(namespace).items() if not _is_class_variable(kind)]
    for name in columns:
        # What a class body calls so is Python's, or gets another name from it.
        if name.startswith("__") and name.isidentifier() and not namespace.get("__generated__"):
            raise SchemaError(
                f'column "{name}": Python mangles names that begin with __ in a class; choose another name',
                column=name, expected="a name that does not begin with __", got=name,
            )  # fmt: skip
    return columns


def _is_attribute(name: str) -> bool:
    """Whether a program can write ``row.name`` for a column of the name; others are read as ``row["name"]``."""
    return name.isidentifier() and not keyword.iskeyword(name) and not name.startswith("__")


def _slot_names(columns: list[str]) -> dict[str, str]:
    """The name of each column's slot: its own, where Python takes it for one."""
    taken = {name for name in columns if _is_attribute(name)}
    slots: dict[str, str] = {}
    for index, name in enumerate(columns):
        slot = name if _is_attribute(name) else f"column_{index}"
        while slot != name and slot in taken:
            slot = f"{slot}_"
        taken.add(slot)
        slots[name] = slot
    return slots


def _annotations(namespace: dict[str, Any]) -> dict[str, Any]:
    if "__annotations__" in namespace or "__annotate_func__" not in namespace:
        return dict(namespace.get("__annotations__", {}))
    # Python 3.14 and later keep annotations unevaluated.
    annotationlib = importlib.import_module("annotationlib")
    annotate = annotationlib.get_annotate_from_class_namespace(namespace)
    if annotate is None:
        return {}
    return dict(annotationlib.call_annotate_function(annotate, annotationlib.Format.FORWARDREF))


def _is_class_variable(kind: Any) -> bool:
    if isinstance(kind, str):
        return kind.removeprefix("typing.").startswith("ClassVar")
    return kind is ClassVar or typing.get_origin(kind) is ClassVar


def _schema_of(cls: type, names: Iterable[str], key: Key) -> Schema:
    try:
        hints = typing.get_type_hints(cls, include_extras=True)
    except NameError as error:
        raise SchemaError(
            f"row class {cls.__name__}: {error}; column annotations must use module-level names"
        ) from error
    columns = [(name, *stored_type(hints[name], name)) for name in names]
    return Schema(columns, key_parts(key, f"row class {cls.__name__}"))


class Model(Protocol):
    """A pydantic model (2.10 or newer). Its class can describe a table, and its instances can be rows."""

    __pydantic_fields__: ClassVar[dict[str, Any]]


class ArrowRows(Protocol):
    """Any object that exports Arrow record batches, such as a table, a data frame, a reader or a query result."""

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """The record batches as an Arrow PyCapsule."""


class ArrowArray(Protocol):
    """Any object that exports one Arrow array, such as a column or a record batch."""

    def __arrow_c_array__(self, requested_schema: object = None) -> object:
        """The array as two Arrow PyCapsules."""


RowInput = Mapping[str, Any] | tuple[Any, ...] | list[Any] | Model
"""The forms accepted in place of a typed row: values by column name, or in column order."""


def is_model(cls: Any) -> bool:
    """Returns whether a class is a pydantic model."""
    return isinstance(cls, type) and hasattr(cls, "__pydantic_fields__")


def model_schema(cls: type[Model], key: Key) -> Schema:
    """Returns the table schema for a pydantic model."""
    return _schema_of(cls, cls.__pydantic_fields__, key)


def _make_init(cls: RowType, annotations: dict[str, Any]) -> Any:
    """``__init__`` with one parameter per column, as a dataclass would have it.

    The class refuses ``setattr``, so each column is set by its slot.
    """
    columns = cls.__columns__
    if not all(map(_is_attribute, columns)):
        return _make_init_by_name(cls)
    scope: dict[str, Any] = {"_refuse": _refuse_without_columns}
    parameters = ["self"]
    made: dict[str, str] = {}
    seen: str | None = None
    for index, name in enumerate(columns):
        scope[f"_set_{index}"] = _slot(cls, name).__set__
        if name in cls.__defaults__:
            seen = name
            default = cls.__defaults__[name]
            scope[f"_default_{index}"] = default
            if isinstance(default, Default):
                scope[f"_make_{index}"] = default.make
                made[name] = f"_make_{index}() if {name} is _default_{index} else {name}"
            parameters.append(f"{name}=_default_{index}")
        elif seen is not None:
            raise SchemaError(
                f'column "{name}" has no default but follows "{seen}", which has one',
                column=name, expected="a default, or a place before the columns that have one", got="no default",
            )  # fmt: skip
        else:
            parameters.append(name)
    this = "_self" if "self" in columns else "self"
    parameters[0] = this
    values = [made.get(name, name) for name in columns]
    body = [f"    _set_{index}({this}, {value})" for index, value in enumerate(values)] or [f"    _refuse({this})"]
    exec("\n".join([f"def __init__({', '.join(parameters)}):", *body]), scope)
    init = scope["__init__"]
    init.__qualname__ = f"{cls.__qualname__}.__init__"
    init.__module__ = cls.__module__
    init.__annotations__ = {**annotations, "return": None}
    return init


def _make_init_by_name(cls: RowType) -> Any:
    """``__init__`` for names that no parameter can have: values in order, or by name as ``**{"my column": 1}``."""
    columns, defaults, name = cls.__columns__, cls.__defaults__, cls.__name__
    setters = {column: _slot(cls, column).__set__ for column in columns}

    def __init__(self: Any, /, *values: Any, **named: Any) -> None:  # noqa: N807 - it becomes the class's
        if len(values) > len(columns):
            raise TypeError(f"{name}() has too many values: expected at most {len(columns)}, got {len(values)}")
        given = dict(zip(columns, values, strict=False))
        for column, value in named.items():
            if column not in setters or column in given:
                raise TypeError(f"{name}() got {'a repeated' if column in given else 'an unknown'} column {column!r}")
            given[column] = value
        for column, put in setters.items():
            if column not in given and column not in defaults:
                raise TypeError(f"{name}() is missing the column {column!r}")
            value = given[column] if column in given else defaults[column]
            put(self, value.make() if isinstance(value, Default) else value)

    return __init__


def _auto_column(cls: RowType) -> str | None:
    """The column that is numbered."""
    autos = [name for name, of in cls.__defaults__.items() if isinstance(of, Default) and of.is_auto]
    if len(autos) > 1:
        got = ", ".join(autos)
        raise SchemaError(
            f"row class {cls.__name__}: only one column can use au.auto(), but {got} do",
            column=autos[1], expected="one", got=got,
        )  # fmt: skip
    return autos[0] if autos else None


def _refuse_without_columns(row: Any) -> NoReturn:
    name = type(row).__name__
    raise SchemaError(f"row class {name} has no columns")


def _slot(cls: type, name: str) -> Any:
    """The descriptor of a column's slot."""
    name = getattr(cls, "__slot_names__", {}).get(name, name)
    return next(base.__dict__[name] for base in cls.__mro__ if isinstance(base, RowType) and name in base.__dict__)


def _register_as_dataclass(cls: RowType) -> None:
    """``dataclasses`` reads columns with ``getattr``, so each slot also gets the name of its column."""
    for column in cls.__slot_names__:
        if column.startswith("__") and column.endswith("__"):
            # Such an attribute could change how the class behaves.
            return
        setattr(cls, column, _slot(cls, column))
    for name, value in dataclass_attributes(cls.__kinds__, cls.__defaults__).items():
        setattr(cls, name, value)


def _picklable(cls: type) -> Any:
    """The class, or what pickles as it if it was generated."""
    return vars(cls).get("__deferred__", cls)


@dataclass_transform(eq_default=True, frozen_default=True, kw_only_default=False)
class RowType(type):
    """The metaclass of rows. It turns each annotation into a column with its own slot."""

    __schema__: Schema | None
    __columns__: tuple[str, ...]

    def __new__(
        cls,
        name: str,
        bases: tuple[type, ...],
        namespace: dict[str, Any],
        *,
        key: Key | None = None,
        indexes: Sequence[IndexOn] = (),
        constraints: Sequence[Constraint] = (),
        **extra: Any,
    ) -> RowType:
        """Creates a row class. ``key`` names the primary key. Without it, the class can only be a base class."""
        if extra:
            unknown = ", ".join(sorted(extra))
            raise SchemaError(f"row class {name}: unknown argument {unknown}; use key, indexes or constraints")
        own = _own_columns(namespace)
        defaults = {column: namespace.pop(column) for column in own if column in namespace}
        for column, default in defaults.items():
            if isinstance(default, (dict, list, set, bytearray)):
                expected, got = "an immutable default, or au.default(function)", repr(default)
                message = f'row class {name}, column "{column}": all rows would share the default {got}; use {expected}'
                raise SchemaError(message, column=column, expected=expected, got=got)
        slots = _slot_names(own)
        is_root = not any(isinstance(base, RowType) for base in bases)
        namespace["__slots__"] = (_JSON_NULLS,) if is_root else tuple(slots.values())
        made = super().__new__(cls, name, bases, namespace)
        inherited = next((base for base in made.__mro__[1:] if isinstance(base, RowType)), None)
        columns = (*inherited.__columns__, *own) if inherited else tuple(own)
        hidden = {column: slot for column, slot in slots.items() if slot != column}
        made.__slot_names__ = {**(inherited.__slot_names__ if inherited else {}), **hidden}
        made.__columns__ = columns
        type.__setattr__(made, "__match_args__", columns)
        made.__defaults__ = {**(inherited.__defaults__ if inherited else {}), **defaults}
        made.__indexes__ = (*(inherited.__indexes__ if inherited else ()), *indexes)
        made.__constraints__ = (*(inherited.__constraints__ if inherited else ()), *constraints)
        made.__auto__ = _auto_column(made)
        kinds = _annotations(namespace)
        made.__kinds__ = {**(inherited.__kinds__ if inherited else {}), **{column: kinds[column] for column in own}}
        made.__init__ = _make_init(made, made.__kinds__)  # type: ignore[misc]
        made.__schema__ = _schema_of(made, columns, key) if key is not None else None
        if columns:
            _register_as_dataclass(made)
        if "__doc__" not in namespace:
            made.__doc__ = f"{name}{inspect.signature(made)}".removesuffix(" -> None")
        return made

    __defaults__: dict[str, Any]
    __kinds__: dict[str, Any]
    __slot_names__: dict[str, str]
    """The slots of columns whose names are no attributes."""
    __indexes__: tuple[IndexOn, ...]
    __constraints__: tuple[Constraint, ...]
    __auto__: str | None

    def __init__(cls, *args: Any, **_kwargs: Any) -> None:
        super().__init__(*args)


class Row(metaclass=RowType):
    """The base class of typed rows. Subclass it with annotated columns and ``key=``. Rows are immutable."""

    __schema__: ClassVar[Schema | None]
    __columns__: ClassVar[tuple[str, ...]]

    def __init_subclass__(
        cls, *, key: Key | None = None, indexes: Sequence[IndexOn] = (), constraints: Sequence[Constraint] = ()
    ) -> None:
        """``key`` is a column name or a tuple of them. Wrap a name in ``desc`` for descending order.

        With ``key=()``, the table has no primary key.

        ``indexes`` takes results of ``au.index``, and ``constraints`` takes results of ``au.check`` and
        ``au.foreign_key``.
        """
        super().__init_subclass__()

    def __setattr__(self, name: str, value: Any) -> NoReturn:
        raise AttributeError(
            f"rows are immutable: cannot set {type(self).__name__}.{name}; change the stored row with tx.update(), "
            "or make a modified copy with au.replace()"
        )

    def __delattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"rows are immutable: cannot delete {type(self).__name__}.{name}")

    def __repr__(self) -> str:
        columns = ", ".join(f"{name}={value!r}" for name, value in asdict(self).items())
        return f"{type(self).__name__}({columns})"

    # One row is not many: without this, Python would ask it for its items 0, 1, 2.
    __iter__ = None

    def __getitem__(self, column: str) -> Any:
        """Returns a column's value by name. Use this for names that are not Python identifiers."""
        if column not in type(self).__columns__:
            raise KeyError(column)
        return _value(self, column)

    def __eq__(self, other: object) -> bool:
        if type(other) is not type(self):
            return NotImplemented
        return all(mine == theirs for mine, theirs in zip(astuple(self), astuple(other), strict=True))

    def __hash__(self) -> int:
        return hash((type(self), *astuple(self)))

    def __reduce__(self) -> tuple[Any, ...]:
        cls = _picklable(type(self))
        return (cls, astuple(self)) if cls is type(self) else (operator.call, (cls, *astuple(self)))

    @classmethod
    def __get_pydantic_core_schema__(cls, _source: Any, handler: Any) -> Any:
        return pydantic_schema(cls, handler, Row, asdict)

    def __copy__(self) -> Self:
        return self

    def __deepcopy__(self, _memo: Any) -> Self:
        return self

    def __replace__(self, **changes: Any) -> Self:
        """Returns a copy with some columns changed. ``copy.replace`` calls this from Python 3.13."""
        return replace(self, **changes)


AnyRow = Row | dict[str, Any] | tuple[Any, ...] | Model
"""The types that reads can return, depending on how the table was opened."""

R = TypeVar("R", bound=Row)


def _value(row: Row, column: str) -> Any:
    return getattr(row, type(row).__slot_names__.get(column, column))


def astuple(row: Row) -> tuple[Any, ...]:
    """Returns the row's values in column order."""
    if type(row).__slot_names__:
        return tuple([_value(row, name) for name in type(row).__columns__])
    return tuple([getattr(row, name) for name in type(row).__columns__])


def asdict(row: Row) -> dict[str, Any]:
    """Returns the row's values by column name."""
    return {name: _value(row, name) for name in type(row).__columns__}


def replace(row: R, **changes: Any) -> R:
    """Returns a copy of the row with the given columns changed."""
    copy = type(row)(**{**asdict(row), **changes})
    if kept := tuple(name for name in getattr(row, _JSON_NULLS, ()) if name not in changes):
        object.__setattr__(copy, _JSON_NULLS, kept)
    return copy


def _while_in_use(make: Callable[_P, type[Row]]) -> Callable[_P, type[Row]]:
    """Gives the same class for the same arguments for as long as it is in use, or is one of the latest.

    A class takes tens of kilobytes, so those of dropped tables must go.
    """
    alive: WeakValueDictionary[object, type[Row]] = WeakValueDictionary()

    @functools.lru_cache(maxsize=64)
    @functools.wraps(make)
    def cached(*args: _P.args, **kwargs: _P.kwargs) -> type[Row]:
        key = (args, *kwargs.items())
        known = alive.get(key)
        return alive.setdefault(key, make(*args, **kwargs)) if known is None else known

    return cast("Callable[_P, type[Row]]", cached)


@_while_in_use
def part_class(cls: RowType, columns: tuple[str, ...]) -> type[Row]:
    """Returns the row class for a subset of columns, which reads with ``columns=`` use."""
    namespace = {
        "__annotations__": {column: cls.__kinds__[column] for column in columns},
        "__module__": cls.__module__,
        "__deferred__": Deferred(part_class, _picklable(cls), columns),
        "__generated__": True,
        "__doc__": f"Some columns of {cls.__name__}: {', '.join(columns)}.",
    }
    return cast("type[Row]", RowType(cls.__name__, (Row,), namespace))


@_while_in_use
def row_class(name: str, schema: Schema) -> type[Row]:
    """Generates the row class for a table that was created from an Arrow schema, or opened without a class."""
    title = "".join(part.capitalize() for part in name.split("_")) or "Record"
    annotations = {column: annotation_of(kind, nullable=nullable) for column, kind, nullable in schema.columns}
    key = tuple(desc(column) if descending else column for column, descending in schema.key)
    namespace = {
        "__annotations__": annotations, "__module__": __name__, "__doc__": f"A row of table {name!r}.",
        # A table's handle may replace this class when the table's columns change.
        "__generated__": True,
        "__deferred__": Deferred(row_class, name, Deferred(Schema, schema.columns, schema.key)),
    }  # fmt: skip
    if not title.isidentifier():
        title = "Record"
    return cast("type[Row]", RowType(title, (Row,), namespace, key=key))
