"""Describes the names, parameters and flags that the manual shows, so that a later build can be held to them."""

from __future__ import annotations

import inspect
import pkgutil
import re
from pathlib import Path

from aurora_engine.cli import build_parser

PACKAGE = "aurora_engine"
DOCS = Path(__file__).parents[2] / "docs"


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


def describe(value) -> dict:
    """What an API page shows of a function or a class."""
    if not inspect.isclass(value):
        return {"parameters": parameters(value)} if inspect.isroutine(value) else {}
    own = [base for base in value.__mro__ if base.__module__.startswith(PACKAGE)]
    names = {name for base in own for name in (*vars(base), *inspect.get_annotations(base))}
    members = {name: getattr(value, name, None) for name in sorted(names) if not name.startswith("_")}
    return {
        "bases": [base.__name__ for base in value.__mro__[1:]] if issubclass(value, BaseException) else [],
        "members": {name: parameters(one) if inspect.isroutine(one) else None for name, one in members.items()},
    }


def commands() -> dict[str, list[str]]:
    """The flags of each command."""
    (choices,) = (action.choices for action in build_parser()._actions if action.choices)
    return {name: sorted(parser._option_string_actions) for name, parser in choices.items()}


def _entries(path: str, chosen: str) -> list[str]:
    """The entries that one directive of an API page generates."""
    target = pkgutil.resolve_name(path)
    if not inspect.ismodule(target):
        return [path]
    own = [name for name, value in vars(target).items() if getattr(value, "__module__", None) == path]
    names = chosen.split(", ") if chosen else getattr(target, "__all__", own)
    return [f"{path}.{name}" for name in names if not name.startswith("_")]


def shown() -> dict[str, dict]:
    """The entries of this checkout's API pages, and the flags, for which the manual refers to ``--help``."""
    text = "\n".join(page.read_text() for page in sorted(DOCS.rglob("*.md")))
    directives = re.findall(r"^::: (\S+)(?:\n +options: \{members: \[(.*)\])?", text, re.MULTILINE)
    paths = sorted({entry for directive in directives for entry in _entries(*directive)})
    return {"names": {path: describe(pkgutil.resolve_name(path)) for path in paths}, "commands": commands()}
