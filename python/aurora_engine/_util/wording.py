"""Messages whose remedy names an argument. They keep their parts, so that a command can name its flag instead."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Self


class _Part(NamedTuple):
    in_python: str
    option: str | None
    in_commands: str
    """The whole part, or with ``option`` what follows its flag."""


class Wording(str):
    """A text in Python's terms. Formatting it gives a plain string, so join texts with ``worded``."""

    __slots__ = ("parts",)
    parts: tuple[_Part, ...]

    @classmethod
    def of(cls, *parts: _Part) -> Self:
        """Returns the text that has these parts."""
        text = cls("".join(part.in_python for part in parts))
        text.parts = parts
        return text

    def with_flags(self, flags: Mapping[str, str]) -> str:
        """Returns the text for a command that has these flags, by the names of their arguments."""
        return "".join(
            in_commands if option is None else flags[option] + in_commands if option in flags else in_python
            for in_python, option, in_commands in self.parts
        )


def worded(*texts: str) -> Wording:
    """Joins texts. A plain string reads the same everywhere, whatever data it quotes."""
    parts = (text.parts if isinstance(text, Wording) else [_Part(text, None, text)] for text in texts)
    return Wording.of(*(part for some in parts for part in some))


def argument(name: str, value: str = "", *, after_flag: str | None = None) -> Wording:
    """Reads ``name=value`` in Python, and ``--name value`` in a command, or ``--name after_flag``."""
    shown = value if after_flag is None else after_flag
    return Wording.of(_Part(f"{name}={value}", name, shown and f" {shown}"))


def either(in_python: str, in_commands: str) -> Wording:
    """A text that a command words differently."""
    return Wording.of(_Part(in_python, None, in_commands))
