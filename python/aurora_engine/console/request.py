"""An API request, and the checks of its arguments."""

from __future__ import annotations

import datetime as dt
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import Address

NAME_CHARS_MAX = 1000


@dataclass(frozen=True, slots=True)
class Request:
    """A request that has passed the guards. Its arguments come from the query of a GET, or the body of a POST."""

    method: str
    path: str
    arguments: dict[str, Any]
    token: str | None
    client: Address

    def has(self, name: str) -> bool:
        """Returns whether an argument is given, and not null."""
        return self.arguments.get(name) is not None

    def text(self, name: str, default: str | None = None, *, chars_max: int = NAME_CHARS_MAX) -> str:
        """Returns a string. A NUL would end it early in PostgreSQL's protocol."""
        value = self.arguments[name] if self.has(name) else default
        if not isinstance(value, str) or len(value) > chars_max or "\0" in value or not _is_unicode(value):
            raise invalid(name, f"a string of at most {chars_max:,} characters, without NUL")
        return value

    def optional_text(self, name: str) -> str | None:
        """Returns a string, or ``None`` if it is absent."""
        return self.text(name) if self.has(name) else None

    def integer(self, name: str, least: int, most: int) -> int:
        """Returns an integer."""
        value = self.arguments.get(name)
        if type(value) is not int or not least <= value <= most:
            raise invalid(name, f"an integer from {least:,} to {most:,}")
        return value

    def time(self, name: str) -> dt.datetime:
        """Returns a time."""
        try:
            time = dt.datetime.fromisoformat(self.text(name))
            if time.tzinfo is not None:
                return time.astimezone(dt.UTC)
        except (ValueError, OverflowError):
            pass
        raise invalid(name, "an ISO 8601 time with its zone, such as 2026-05-01T12:00:00Z")


def invalid(name: str, expected: str) -> ApiError:
    """Returns the error for a missing or invalid argument."""
    return ApiError(HTTPStatus.BAD_REQUEST, f'"{name}" is missing or invalid; pass {expected}')


def _is_unicode(text: str) -> bool:
    """JSON can hold half of a surrogate pair."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True
