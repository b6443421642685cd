"""Reads JSON that is nested too deeply for ``json.loads``."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Any

_TOKEN = re.compile(r"""[\[\]{}]|"(?:[^"\\]++|\\.)*+"|[^\s\[\]{},:"]+""")


def load_deep_json(text: str, load_scalar: Callable[[str], Any] = json.loads) -> Any:
    """Returns the value of a valid document, without recursion."""
    # The items of each open container. An object alternates keys and values.
    levels: list[list[Any]] = [[]]
    for match in _TOKEN.finditer(text):
        token = match[0]
        if token in ("[", "{"):
            levels.append([])
        elif token in ("]", "}"):
            items = levels.pop()
            levels[-1].append(items if token == "]" else dict(zip(items[::2], items[1::2], strict=True)))
        else:
            levels[-1].append(load_scalar(token))
    return levels[0][0]
