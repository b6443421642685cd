"""Running statements and statement statistics, from every instance. The views hide what the role may not see."""

from __future__ import annotations

import datetime as dt
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus
from typing import Any

from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import Address, Instance
from aurora_engine.console.sessions import Session

RUNNING_MAX = 500
TOP_MAX = 50
STARTS = ("backend_start", "xact_start", "query_start")
"""When the connection, its transaction and its statement began. They tell each from a later one with the same pid."""
_RUNNING = (
    "SELECT pid, usename, datname, application_name, client_addr, state, wait_event_type, wait_event, "
    "backend_start, xact_start, query_start, "
    "extract(epoch FROM clock_timestamp() - query_start) AS statement_s, "
    "extract(epoch FROM clock_timestamp() - xact_start) AS transaction_s, "
    "CASE WHEN wait_event_type = 'Lock' THEN array_to_string(pg_catalog.pg_blocking_pids(pid), ' ') END AS blockers, "
    "query FROM pg_catalog.pg_stat_activity WHERE pid <> pg_catalog.pg_backend_pid() "
    "AND (state <> 'idle' OR state = 'idle' AND pid IN (SELECT unnest(pg_catalog.pg_blocking_pids(w.pid)) "
    "FROM pg_catalog.pg_stat_activity w WHERE w.wait_event_type = 'Lock')) "
    "ORDER BY coalesce(xact_start, query_start)"
)
_TOP = (
    "SELECT r.rolname, d.datname, s.queryid, left(s.query, 4000) AS query, s.calls, s.total_exec_time, "
    "s.max_exec_time, s.rows FROM pg_catalog.aurora_stat_statements s "
    "LEFT JOIN pg_catalog.pg_roles r ON r.oid = s.userid LEFT JOIN pg_catalog.pg_database d ON d.oid = s.dbid "
    "WHERE s.queryid IS NOT NULL ORDER BY s.total_exec_time DESC LIMIT 200"
)
_CONSTANT = re.compile(r"'[^']*'|\$?\b\d+\b")
_OWN = {_CONSTANT.sub("?", query) for query in (_RUNNING, _TOP)}
"""The console leaves its own queries out. Statistics have parameters in place of their constants."""


def running(session: Session, instances: list[Instance], client: Address) -> dict[str, Any]:
    """Returns the connections that run a statement, have a transaction open or block another, the oldest first."""
    errors: list[dict[str, str]] = []
    found = [
        {
            "instance": instance, "pid": int(row["pid"]), "user": row["usename"], "database": row["datname"],
            "application": row["application_name"], "client": row["client_addr"], "state": row["state"],
            "wait": row["wait_event"] and f"{row['wait_event_type']}: {row['wait_event']}",
            "statement_s": _seconds(row["statement_s"]), "transaction_s": _seconds(row["transaction_s"]),
            "blocked_by": [int(pid) for pid in (row["blockers"] or "").split()], "query": row["query"],
            **{name: row[name] and dt.datetime.fromisoformat(row[name]) for name in STARTS},
        }
        for instance, row in _gather(session, instances, client, _RUNNING, errors)
    ]  # fmt: skip
    found.sort(key=lambda one: -(one["transaction_s"] or one["statement_s"] or 0))
    return {"statements": found, "errors": errors}


def top(session: Session, instances: list[Instance], client: Address) -> dict[str, Any]:
    """Returns the statements that have taken the most time, summed over the instances."""
    errors: list[dict[str, str]] = []
    merged: dict[tuple[str, ...], dict[str, Any]] = {}
    for instance, row in _gather(session, instances, client, _TOP, errors):
        first = {"user": row["rolname"], "database": row["datname"], "query": row["query"], "instances": []}
        total = merged.setdefault(
            (row["rolname"], row["datname"], row["queryid"]),
            {**first, "calls": 0, "rows": 0, "total_ms": 0.0, "max_ms": 0.0},
        )
        total["instances"] = sorted({*total["instances"], instance})
        total["calls"] += int(row["calls"])
        total["rows"] += int(row["rows"])
        total["total_ms"] += float(row["total_exec_time"])
        total["max_ms"] = max(total["max_ms"], float(row["max_exec_time"]))
    return {"statements": sorted(merged.values(), key=lambda one: -one["total_ms"])[:TOP_MAX], "errors": errors}


def cancel(session: Session, instance: Instance, client: Address, pid: int, query_start: dt.datetime | None) -> None:
    """Cancels a connection's statement, if the role may. With ``query_start``, only the one that began then."""
    if query_start is None:
        _signal(session, instance, client, pid, "pg_cancel_backend")
        return
    query = f"SELECT pg_catalog.aurora_cancel_statement({pid:d}, '{query_start.isoformat()}') AS found"
    if session.ask(instance, client, query, 1)[0]["found"] != "t":
        raise ApiError(HTTPStatus.CONFLICT, "that statement has ended already, so nothing was canceled")


def terminate(session: Session, instance: Instance, client: Address, pid: int, starts: dict[str, dt.datetime]) -> None:
    """Ends a connection, if the role may, and if it still has those of ``STARTS`` that are given."""
    if not starts:
        _signal(session, instance, client, pid, "pg_terminate_backend")
        return
    same = "".join(f" AND {name} = '{time.isoformat()}'" for name, time in starts.items())
    query = f"SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity WHERE pid = {pid:d}{same}"
    if not session.ask(instance, client, query, 1):
        what = "transaction" if "xact_start" in starts else "connection"
        raise ApiError(HTTPStatus.CONFLICT, f"that {what} has ended already, so no connection was ended")


def _signal(session: Session, instance: Instance, client: Address, pid: int, function: str) -> None:
    if session.ask(instance, client, f"SELECT pg_catalog.{function}({pid:d}) AS found", 1)[0]["found"] != "t":
        raise ApiError(HTTPStatus.NOT_FOUND, f"{instance.name} has no connection {pid}; it may have ended already")


def _gather(
    session: Session, instances: list[Instance], client: Address, query: str, errors: list[dict[str, str]]
) -> Iterator[tuple[str, dict[str, Any]]]:
    with ThreadPoolExecutor(len(instances) or 1, "aurora-web") as pool:
        answers = [pool.submit(session.ask, instance, client, query, RUNNING_MAX) for instance in instances]
    for instance, answer in zip(instances, answers, strict=True):
        try:
            rows = answer.result()
        except ApiError as error:
            errors.append({"instance": instance.name, "message": str(error)})
            continue
        yield from ((instance.name, row) for row in rows if _CONSTANT.sub("?", row["query"] or "") not in _OWN)


def _seconds(text: str | None) -> float | None:
    return None if text is None else max(float(text), 0.0)
