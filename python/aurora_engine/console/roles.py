"""What the console needs to know about a role, at present or in the past."""

from __future__ import annotations

from hashlib import sha256
from typing import Any

from aurora_engine.cluster import ClusterCore

# It runs as admin. Without the schema, a user's function with closer argument types would be called instead.
_ROLE = (
    "SELECT oid, rolpassword, rolvaliduntil < pg_catalog.now(), rolsuper, "
    "pg_catalog.pg_has_role(oid, 'pg_monitor', 'USAGE') "
    "FROM pg_catalog.pg_authid WHERE rolname = $1 AND rolcanlogin"
)


def role_in(reader: ClusterCore, name: str) -> dict[str, Any] | None:
    """Returns the role, or ``None`` if it cannot log in. Its ``stamp`` changes with its password."""
    for oid, password, has_expired, is_superuser, is_monitor in reader.sql(_ROLE, [name]).to_list():
        return {
            "stamp": sha256(f"{oid} {password} {bool(has_expired)}".encode()).hexdigest(),
            "superuser": is_superuser,
            "monitor": is_superuser or is_monitor,
        }
    return None
