"""The optional libraries that read Parquet files, data frames and arrays."""

from __future__ import annotations

import importlib
import importlib.util
from typing import Any

from aurora_engine.exceptions import MissingExtra


def library(name: str, task: str = "load") -> Any:
    """Imports a library, or raises ``MissingExtra`` with the name of the task that needs it."""
    try:
        return importlib.import_module(name)
    except ImportError as error:
        expected = f"{name}: pip install {name.partition('.')[0]}"
        raise MissingExtra(f"{task}: missing library {expected}", expected=expected) from error


def library_of(data: Any) -> str:
    """Returns the package that defines an object's class."""
    return type(data).__module__.partition(".")[0]


def parquet_library() -> str:
    """Returns the name of the installed library that reads Parquet."""
    for name in ("pyarrow", "polars"):
        if importlib.util.find_spec(name) is not None:
            return name
    expected = "pyarrow or polars: pip install pyarrow"
    raise MissingExtra(f"load: reading Parquet files needs {expected}", expected=expected)
