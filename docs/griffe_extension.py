"""Prepares the package's stub and docstrings for the generated API pages."""

from __future__ import annotations

import re
from typing import Any

import griffe

ROLE = re.compile(r":(?:class|func|meth|mod|attr|data):`~?([^`]+)`")
CODE_BLOCK = re.compile(r"^\.\. code-block::.*\n\n", re.MULTILINE)
TABLE = re.compile(r"^(=+(?: +=+)+)\n.*\n\1\n(?:.+\n)+?\1$", re.MULTILINE)


class ApiPages(griffe.Extension):
    """Adds the methods that griffe skips, and turns reStructuredText markup into Markdown."""

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        """Adds methods that the stub declares only as overloads, with the first signature and the last docstring."""
        for name, overloads in cls.overloads.items():
            if overloads and name not in cls.members:
                method, last = overloads[0], overloads[-1]
                method.docstring = last.docstring
                for parameter, other in zip(method.parameters, last.parameters, strict=False):
                    if str(parameter.annotation) == "None":
                        parameter.annotation = f"{other.annotation} | None"
                cls.set_member(name, method)

    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        """Rewrites roles as inline code, and code directives and tables as code blocks."""
        if obj.docstring:
            text = CODE_BLOCK.sub("", ROLE.sub(r"`\1`", obj.docstring.value))
            obj.docstring.value = TABLE.sub(lambda table: f"```\n{table[0].replace('`', '')}\n```", text)
