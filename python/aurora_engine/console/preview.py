"""What a backtrack would undo.

``Cluster.preview_backtrack`` holds every changed row in memory, and takes as long as the tables need. The console runs
within a server, so it only counts, keeps a few examples, and stops comparing at a deadline.
"""

from __future__ import annotations

import json
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from typing import Any

from aurora_engine import _engine
from aurora_engine._schema.rows import astuple
from aurora_engine._util.urls import is_url
from aurora_engine.console.operated import Operated
from aurora_engine.console.roles import role_in
from aurora_engine.exceptions import AuroraError, OutsideWindow
from aurora_engine.history.diff import Change, changes_in

COMPARE_S = 20.0
COPY_BYTES_MAX = 64 << 20
_NO_PREVIEW = {"tables": (), "objects": (), "more_objects": 0, "keeps_login": None}
_TABLE_S_MIN = 0.5
_EXAMPLES = 5
_VALUE_CHARS = 200
_OBJECTS_MAX = 200
_OWN = "n.nspname NOT IN ('pg_catalog', 'information_schema') AND n.nspname !~ '^pg_(temp|toast)'"
_RELATIONS = (
    "SELECT c.relkind::text, n.nspname, c.relname, c.relowner, c.relacl::text, c.relrowsecurity, "
    "CASE WHEN c.relkind IN ('v', 'm') THEN pg_catalog.pg_get_viewdef(c.oid) END FROM pg_catalog.pg_class c "
    f"JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE {_OWN}"
)
_ROUTINES = (
    "SELECT n.nspname, p.proname, p.prosrc, p.proacl::text FROM pg_catalog.pg_proc p "
    f"JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace WHERE {_OWN}"
)
_COLUMNS = (
    "SELECT n.nspname, c.relname, a.attname, a.atttypid, a.atttypmod, a.attacl::text "
    "FROM pg_catalog.pg_attribute a "
    "JOIN pg_catalog.pg_class c ON c.oid = a.attrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace "
    f"WHERE c.relkind = 'r' AND a.attnum > 0 AND NOT a.attisdropped AND {_OWN}"
)
_ROLES = "SELECT * FROM pg_catalog.pg_authid"
_MEMBERSHIPS = (
    "SELECT r.rolname, m.roleid, m.admin_option FROM pg_catalog.pg_auth_members m "
    "JOIN pg_catalog.pg_authid r ON r.oid = m.member ORDER BY m.roleid"
)
_POLICIES = "SELECT schemaname, tablename, policyname, permissive, roles::text, cmd, qual, with_check FROM pg_policies"
_DATABASES = "SELECT datname FROM pg_catalog.pg_database WHERE datallowconn"
_KINDS = {"r": "table", "p": "table", "m": "materialized view", "v": "view", "i": "index", "S": "sequence"}


@dataclass(frozen=True, slots=True)
class _Catalog:
    """What exists at a point in time."""

    tables: set[str]
    """The stored names of the relations that have rows."""
    objects: dict[tuple[str, str], list[object]]
    """The definition of each object, by kind and name."""


def preview(db: Operated, lsn: int, user: str) -> dict[str, Any]:
    """Compares the present with the commit at ``lsn``. ``keeps_login`` says whether ``user`` keeps its session."""
    with ExitStack() as stack:
        now = stack.enter_context(closing(db.view(at=db.vdl)))
        try:
            past, then = db, stack.enter_context(closing(db.view(at=lsn)))
        except OutsideWindow:
            if reason := _why_not_cloned(db):
                return {"from_lsn": now.lsn, **_NO_PREVIEW, "unavailable": reason}
            # Only a clone can read an abandoned timeline, or a snapshot from before the window.
            past = stack.enter_context(closing(db.clone(memory=True, at=lsn)))
            then = stack.enter_context(closing(past.view(at=past.vdl)))
        present, former = _catalog(db, now), _catalog(past, then)
        objects = list(_object_changes(present, former))
        return {
            "from_lsn": now.lsn,
            "tables": list(_table_changes(sorted(present.tables | former.tables), now, then)),
            "objects": objects[:_OBJECTS_MAX],
            "more_objects": max(len(objects) - _OBJECTS_MAX, 0),
            "keeps_login": role_in(then, user) == role_in(now, user),
            "unavailable": None,
        }


def _why_not_cloned(db: Operated) -> str | None:
    """The clone of a distributed cluster is a full copy in the writer's memory."""
    status, (_, _, is_owner) = db.status(), db._own_instance()  # noqa: SLF001 - made for the server
    if not is_url(status.path):
        return None
    if not is_owner:
        return "only the writer's console can read that point in time"
    return "reading that point in time would copy the whole cluster" if status.used_bytes > COPY_BYTES_MAX else None


def _catalog(db: Operated, view: _engine.View) -> _Catalog:
    found = _Catalog(set(), {("role", role["rolname"]): [role] for role in view.sql(_ROLES).to_dicts()})
    for member, *membership in view.sql(_MEMBERSHIPS):
        found.objects["role", member].append(membership)
    existing = {name for (name,) in db.sql(_DATABASES)}
    for (database,) in view.sql(_DATABASES).to_list():
        found.objects["database", database] = []
        if database not in existing:
            continue
        with db.sql_session(database=database) as session:
            # The session is admin's, so it must call no function of a user.
            session.sql("SET search_path = pg_catalog")
            session.sql(f"SET aurora_read_at = '{view.lsn}'")
            for kind, schema, name, *definition in session.sql(_RELATIONS):
                if kind in _KINDS:
                    found.objects[_KINDS[kind], _shown(database, schema, name)] = [definition]
                if kind in "rm":
                    found.tables.add(_engine.stored_name(database, schema, name))
            for schema, name, *column in session.sql(_COLUMNS):
                found.objects["table", _shown(database, schema, name)].append(column)
            for schema, name, *routine in session.sql(_ROUTINES):
                found.objects.setdefault(("routine", _shown(database, schema, name)), []).append(routine)
            for schema, table, name, *policy in session.sql(_POLICIES):
                found.objects["policy", f"{name} on {_shown(database, schema, table)}"] = [policy]
    return found


def _shown(database: str, schema: str, name: str) -> str:
    if database != "aurora":
        return f"{database}.{schema}.{name}"
    return name if schema == "public" else f"{schema}.{name}"


def _object_changes(present: _Catalog, former: _Catalog) -> Iterator[dict[str, str]]:
    for kind, name in sorted(present.objects.keys() | former.objects.keys()):
        now, then = present.objects.get((kind, name)), former.objects.get((kind, name))
        if now != then:
            effect = "removed" if then is None else "restored" if now is None else "reverted"
            yield {"kind": kind, "name": name, "effect": effect}


def _table_changes(names: list[str], now: _engine.View, then: _engine.View) -> Iterator[dict[str, Any]]:
    end = time.monotonic() + COMPARE_S
    for done, name in enumerate(names):
        # A large table may take half of the time that is left, so that the tables after it are compared too.
        left_s = end - time.monotonic()
        share_s = left_s if done == len(names) - 1 else min(max(left_s / 2, _TABLE_S_MIN), left_s)
        table = _compare(name, now, then, time.monotonic() + share_s)
        if table["examples"] or not table["complete"]:
            yield table


def _compare(name: str, now: _engine.View, then: _engine.View, deadline: float) -> dict[str, Any]:
    def check_deadline() -> None:
        if time.monotonic() >= deadline:
            raise TimeoutError

    counts: Counter[str] = Counter()
    examples: list[dict[str, Any]] = []
    is_complete = True
    try:
        for change in changes_in((now, then), name, check_deadline):
            counts[change.kind] += 1
            if len(examples) < _EXAMPLES:
                examples.append(_example(change))
    except (TimeoutError, AuroraError, ValueError, OverflowError):
        # Python has no value for some of SQL's, such as an infinite date.
        is_complete = False
    return {
        "name": _shown(*_engine.full_name(name)),
        "restored": counts["insert"],
        "reverted": counts["update"],
        "removed": counts["delete"],
        "complete": is_complete,
        "examples": examples,
    }


def _example(change: Change) -> dict[str, Any]:
    def values(row: Any) -> dict[str, str | None] | None:
        if row is None:
            return None
        pairs = zip(type(row).__columns__, astuple(row), strict=True)
        return {column: None if value is None else _text(value)[:_VALUE_CHARS] for column, value in pairs}

    return {"now": values(change.before), "then": values(change.after)}


def _text(value: object) -> str:
    if isinstance(value, bytes):
        return f"\\x{value[:_VALUE_CHARS].hex()}"
    return json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, bool | dict | list) else str(value)
