"""Isolation levels and lock timeouts, for type checkers."""

from __future__ import annotations

import datetime as dt
from typing import Literal, TypeAlias

Isolation: TypeAlias = Literal["read committed", "snapshot", "repeatable read", "serializable"]
"""The isolation levels. ``"snapshot"`` is the default, and ``"repeatable read"`` is an alias of it."""

LockTimeout: TypeAlias = float | dt.timedelta | None
"""How long an operation waits for a row lock: seconds, a ``timedelta``, or ``None`` for no limit."""

LOCK_TIMEOUT_S = 10.0
"""The default lock timeout."""
