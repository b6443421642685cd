"""Describes the public API as plain data, so that a later build can be compared with a release."""

from __future__ import annotations

import argparse
import importlib
import inspect
import pkgutil
from unittest import mock

import aurora_engine

PACKAGE = aurora_engine.__name__


def parameters(function) -> list[str] | None:
    """Each parameter as ``KIND name`` or ``KIND name=default``. None if there is no signature."""
    try:
        found = inspect.signature(function).parameters.values()
    except (TypeError, ValueError):
        return None
    return [f"{one.kind.name} {one.name}{_default(one.default)}" for one in found if one.name != "self"]


def _default(value) -> str:
    if value is inspect.Parameter.empty:
        return ""
    # The repr of other objects names a module or an address, and those may change.
    return f"={value!r}" if isinstance(value, int | float | str | bytes | tuple | None) else "=..."


def members(cls: type) -> set[str]:
    """Public attributes, special methods and annotated instance attributes, with inherited ones."""
    own = [base for base in cls.__mro__ if base.__module__.startswith(PACKAGE)]
    names = {name for base in own for name in (*vars(base), *inspect.get_annotations(base))}
    special = {name for name in names if name.endswith("__") and inspect.isroutine(getattr(cls, name, None))}
    return {name for name in names if not name.startswith("_")} | special


def describe(value) -> dict:
    if not inspect.isclass(value):
        return {"parameters": parameters(value)} if inspect.isroutine(value) else {}
    methods = {name: getattr(value, name, None) for name in sorted(members(value))}
    return {
        "parameters": parameters(value),
        "bases": [base.__name__ for base in value.__mro__[1:]] if issubclass(value, BaseException) else [],
        "members": {name: parameters(one) if inspect.isroutine(one) else None for name, one in methods.items()},
    }


def _exported(module) -> list[str]:
    if hasattr(module, "__all__"):
        return sorted(module.__all__)
    source = inspect.getsource(module)
    return sorted(
        name
        for name, value in vars(module).items()
        if not name.startswith("_")
        and (getattr(value, "__module__", None) == module.__name__ or (name.isupper() and f"\n{name}" in source))
    )


def modules() -> dict[str, dict]:
    """What the package and each module directly in it define."""
    names = [one.name for one in pkgutil.iter_modules(aurora_engine.__path__) if not one.name.startswith("_")]
    found = map(importlib.import_module, [PACKAGE, *(f"{PACKAGE}.{name}" for name in names)])
    return {one.__name__: {name: describe(getattr(one, name)) for name in _exported(one)} for one in found}


def commands() -> dict[str, list[str]]:
    """The flags of each command of ``python -m aurora_engine``."""
    from aurora_engine.__main__ import main

    parsers = []

    def capture(parser, *_):
        parsers.append(parser)
        raise StopIteration

    with mock.patch.object(argparse.ArgumentParser, "parse_args", capture):
        try:
            main([])
        except StopIteration:
            (choices,) = (action.choices for action in parsers[0]._actions if action.choices)
    return {name: sorted(parser._option_string_actions) for name, parser in choices.items()}
