"""The failure of an API request."""

from __future__ import annotations

from http import HTTPStatus
from typing import Any


class ApiError(Exception):
    """It becomes a response with this status. ``fields`` go into its ``error`` object, after the message."""

    def __init__(self, status: HTTPStatus, message: str, **fields: Any) -> None:
        super().__init__(message)
        self.status, self.fields = status, fields

    def document(self) -> dict[str, Any]:
        """Returns the ``error`` object."""
        return {"message": str(self), **self.fields}
