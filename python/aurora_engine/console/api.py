"""The routes of the JSON API, and who may call each. The package's docstring describes them."""

from __future__ import annotations

import datetime as dt
import logging
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from typing import Any, ClassVar

from aurora_engine.console import queries
from aurora_engine.console.editor import MODES
from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import READ_S, Address, Instances
from aurora_engine.console.outages import Outages
from aurora_engine.console.recorder import SAMPLE_S, Recorder
from aurora_engine.console.request import Request, invalid
from aurora_engine.console.sessions import DEFAULT_DATABASE, Session, Sessions, Tally
from aurora_engine.console.wire import ServerError

FAULT_S_MAX = 3600
_ACTION_S = 120.0
_OUTAGE_S = 5.0
"""A cluster that has not read a role within this time counts as being in an outage."""
_SCRIPT_CHARS_MAX = 1 << 20
_AUDITED_REFUSALS_MAX = 100
"""In a minute, from an address without a session. Other web pages can send requests, and must not fill the disk."""
_REFUSALS = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN, HTTPStatus.TOO_MANY_REQUESTS)
_log = logging.getLogger("aurora_engine.server")

Document = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Route:
    """A request that needs a session."""

    handle: Callable[[Api, Request, Session], Document]
    needs_superuser: bool = False
    works_in_outage: bool = False
    """Whether the role's last known privileges do while the cluster cannot read its roles."""


class Api:
    """Answers requests. Any thread may call it."""

    def __init__(self, instances: Instances, *, trust: bool) -> None:
        self._instances, self._trust = instances, trust
        self.sessions, self.recorder, self.outages = Sessions(instances), Recorder(instances), Outages(instances)
        self._refusals = Tally()
        self._last_backtrack: Document | None = None

    def answer(self, request: Request) -> Document:
        """Returns the body of a successful response, or raises ``ApiError``."""
        user = None
        try:
            if (request.method, request.path) == ("GET", "/api/login"):
                return {"needs_password": not self._trust}
            if (request.method, request.path) == ("POST", "/api/login"):
                user = request.text("user")
                return self._log_in(request, user)
            route = _route(request)
            session = self.sessions.find(request.token)
            user = session.user
            self._authorize(session, route)
            return route.handle(self, request, session)
        except ApiError as error:
            # The SQL server records its own refusals.
            if error.status in _REFUSALS and not isinstance(error, ServerError):
                self.record_refusal(f"{request.method} {request.path}", user, request.client, error)
            raise

    def record_refusal(self, request: str, user: str | None, client: Address, error: ApiError) -> None:
        """Writes a refused request to the audit log."""
        has_session = user is not None and error.status == HTTPStatus.FORBIDDEN
        if has_session or self._refusals.add(client[0]) <= _AUDITED_REFUSALS_MAX:
            self._audit(client, user, "request", "refused", action=request[:200], reason=error.status.phrase.lower())

    def _audit(self, client: Address, user: str | None, event: str, outcome: str = "succeeded", **fields: Any) -> None:
        """The engine itself records logins, statements, failovers, snapshots and backtracks."""
        try:
            self._instances.pick().call("act", action="audit", user=user, client=client, arguments={
                "event": event, "outcome": outcome, "fields": fields,
            })  # fmt: skip
        except ApiError as error:
            _log.warning("an audit record of the console is lost (%s, %s): %s", event, outcome, error)

    def _authorize(self, session: Session, route: Route) -> None:
        try:
            is_valid = self.sessions.refresh(session, _OUTAGE_S if route.works_in_outage else READ_S)
        except ApiError as error:
            if not route.works_in_outage or error.status != HTTPStatus.SERVICE_UNAVAILABLE:
                raise
            is_valid = True
        if not is_valid:
            self.sessions.end(session)
            message = "the role was dropped, may no longer log in, or has another password; log in again"
            raise ApiError(HTTPStatus.UNAUTHORIZED, message)
        if route.needs_superuser and not session.role["superuser"]:
            raise ApiError(HTTPStatus.FORBIDDEN, f'"{session.user}" is not a superuser; log in as one to do this')

    def _act(self, request: Request, session: Session, operation: str, **arguments: Any) -> Document:
        done: Document = self._instances.pick().call(
            "act", _ACTION_S, action=operation, user=session.user, client=request.client, arguments=arguments
        )
        return done

    def _log_in(self, request: Request, user: str) -> Document:
        password, database = request.text("password", ""), request.text("database", DEFAULT_DATABASE)
        token, session = self.sessions.log_in(user, password, database, request.client)
        return {"token": token, **self._session(request, session)}

    def _log_out(self, _request: Request, session: Session) -> Document:
        self.sessions.end(session)
        return {}

    def _session(self, _request: Request, session: Session) -> Document:
        privileges = {name: session.role[name] for name in ("superuser", "monitor")}
        return {"user": session.user, "database": session.database, **privileges}

    def _cluster(self, request: Request, session: Session) -> Document:
        cluster: Document = self._instances.pick().call(
            "overview", settled_lsn=self.recorder.settled_lsn(), own_faults=self.outages.pending(),
            details=session.role["monitor"],
        )  # fmt: skip
        self.recorder.note_lsn(cluster["lsn"])
        own = {instance.name: instance for instance in self._instances.all()}
        for name in sorted(own.keys() - {instance["name"] for instance in cluster["instances"]}):
            unknown = dict.fromkeys(("tier", "lag_ms", "connections", "cache_bytes"))
            cluster["instances"].append({"name": name, "role": "down", **unknown})
            cluster["problems"].append(f"{name} is down")
        if cluster["problems"] and cluster["health"] == "healthy":
            cluster["health"] = "degraded"
        for instance in cluster["instances"]:
            instance["served"] = instance["name"] in own and instance["role"] != "down"
        return {"now": dt.datetime.now(dt.UTC), **cluster, "session": self._session(request, session)}

    def _metrics(self, request: Request, session: Session) -> Document:
        samples = self.recorder.samples(request.time("after") if request.has("after") else None)
        self.recorder.read_events()
        events = self.recorder.events(details=session.role["monitor"])
        return {"now": dt.datetime.now(dt.UTC), "interval_s": SAMPLE_S, "samples": samples, "events": events}

    def _running(self, request: Request, session: Session) -> Document:
        return queries.running(session, self._instances.serving(), request.client)

    def _top(self, request: Request, session: Session) -> Document:
        return queries.top(session, self._instances.serving(), request.client)

    def _cancel_statement(self, request: Request, session: Session) -> Document:
        return self._signal(request, session, terminate=False)

    def _end_connection(self, request: Request, session: Session) -> Document:
        return self._signal(request, session, terminate=True)

    def _signal(self, request: Request, session: Session, *, terminate: bool) -> Document:
        instance, pid = self._instances.pick(request.text("instance")), request.integer("pid", 1, 2**31 - 1)
        starts = {name: request.time(name) for name in queries.STARTS if request.has(name)}
        if terminate:
            queries.terminate(session, instance, request.client, pid, starts)
        else:
            queries.cancel(session, instance, request.client, pid, starts.get("query_start"))
        self._audit(
            request.client, session.user, "request", action=f"POST {request.path}", target=f"{instance.name} {pid}"
        )
        return {}

    def _sql(self, request: Request, session: Session) -> Document:
        script, mode = request.text("sql", chars_max=_SCRIPT_CHARS_MAX), request.text("mode", "run")
        if mode not in MODES:
            raise invalid("mode", f"one of {', '.join(MODES)}")
        instance = self._instances.pick(request.optional_text("instance"))
        connect = partial(session.connect, instance, request.client, request.optional_text("database"))
        return session.editor.run(connect, script, mode)

    def _cancel_sql(self, _request: Request, session: Session) -> Document:
        return {"canceled": session.editor.cancel()}

    def _history(self, _request: Request, session: Session) -> Document:
        history = self._instances.pick().call("history", details=session.role["monitor"])
        return {**history, "last_backtrack": self._last_backtrack}

    def _failover(self, request: Request, session: Session) -> Document:
        # The events of a distributed cluster end with its writer.
        self.recorder.read_events()
        done = self._act(
            request, session, "failover", to=request.optional_text("to"), source=request.optional_text("from")
        )
        self._instances.await_writer(done["to"])
        return done

    def _snapshot(self, request: Request, session: Session) -> Document:
        return self._act(request, session, "snapshot", name=request.text("name"))

    def _delete_snapshot(self, request: Request, session: Session) -> Document:
        return self._act(request, session, "delete_snapshot", name=request.text("name"))

    def _preview(self, request: Request, _session: Session) -> Document:
        found: Document = self._instances.pick().call("preview", _ACTION_S, **_target(request))
        return found

    def _backtrack(self, request: Request, session: Session) -> Document:
        seen_lsn = request.integer("from_lsn", 0, 2**63 - 1) if request.has("from_lsn") else None
        done = self._last_backtrack = self._rewind(request, session, _target(request), seen_lsn)
        return done

    def _go_forward(self, request: Request, session: Session) -> Document:
        last = self._last_backtrack
        if last is None:
            raise ApiError(HTTPStatus.CONFLICT, "there is no backtrack to reverse; backtrack to a time or a snapshot")
        if request.has("from_lsn") and request.integer("from_lsn", 0, 2**63 - 1) != last["from_lsn"]:
            raise ApiError(HTTPStatus.CONFLICT, "there has been another backtrack since; look at the history again")
        done = self._rewind(request, session, {"lsn": last["from_lsn"]})
        self._last_backtrack = None
        return done

    def _rewind(self, request: Request, session: Session, target: Document, seen_lsn: int | None = None) -> Document:
        done = self._act(request, session, "backtrack", seen_lsn=seen_lsn, **target)
        event = {"time": done["requested"], "kind": "backtrack", "subject": f"to LSN {done['lsn']:,}"}
        self.recorder.add_events([{**event, "detail": f"by {session.user}", "took_s": None}])
        return done

    def _take_down(self, request: Request, session: Session) -> Document:
        target, seconds = request.text("target"), request.integer("seconds", 1, FAULT_S_MAX)
        started = self._act(request, session, "take_down", target=target)
        self._audit(request.client, session.user, "fault", action="take down", target=target, seconds=seconds)
        return self.outages.add(started, seconds)

    def _end_fault(self, request: Request, session: Session) -> Document:
        ended = self._act(request, session, "end_fault", number=request.integer("id", 0, 2**53))
        self._audit(request.client, session.user, "fault", action="end", fault=ended["description"])
        return ended

    ROUTES: ClassVar[dict[tuple[str, str], Route]] = {
        ("POST", "/api/logout"): Route(_log_out, works_in_outage=True),
        ("GET", "/api/session"): Route(_session, works_in_outage=True),
        ("GET", "/api/cluster"): Route(_cluster, works_in_outage=True),
        ("GET", "/api/metrics"): Route(_metrics, works_in_outage=True),
        ("GET", "/api/history"): Route(_history),
        ("GET", "/api/queries/running"): Route(_running),
        ("GET", "/api/queries/top"): Route(_top),
        ("POST", "/api/queries/cancel"): Route(_cancel_statement),
        ("POST", "/api/queries/terminate"): Route(_end_connection),
        ("POST", "/api/sql"): Route(_sql),
        ("POST", "/api/sql/cancel"): Route(_cancel_sql, works_in_outage=True),
        ("POST", "/api/failover"): Route(_failover, needs_superuser=True),
        ("POST", "/api/snapshots"): Route(_snapshot, needs_superuser=True),
        ("POST", "/api/snapshots/delete"): Route(_delete_snapshot, needs_superuser=True),
        ("POST", "/api/backtrack/preview"): Route(_preview, needs_superuser=True),
        ("POST", "/api/backtrack"): Route(_backtrack, needs_superuser=True),
        ("POST", "/api/backtrack/forward"): Route(_go_forward, needs_superuser=True),
        ("POST", "/api/faults"): Route(_take_down, needs_superuser=True),
        ("POST", "/api/faults/end"): Route(_end_fault, needs_superuser=True, works_in_outage=True),
    }


def _route(request: Request) -> Route:
    if route := Api.ROUTES.get((request.method, request.path)):
        return route
    for method, path in Api.ROUTES:
        if path == request.path:
            raise ApiError(HTTPStatus.METHOD_NOT_ALLOWED, f"{path} does not take {request.method}; use {method}")
    raise ApiError(HTTPStatus.NOT_FOUND, "the API has no such path; see its reference")


def _target(request: Request) -> Document:
    match [name for name in ("lsn", "time", "snapshot") if request.has(name)]:
        case ["lsn"]:
            return {"lsn": request.integer("lsn", 0, 2**63 - 1)}
        case ["time"]:
            return {"time": request.time("time")}
        case ["snapshot"]:
            return {"snapshot": request.text("snapshot")}
    raise ApiError(HTTPStatus.BAD_REQUEST, 'the target is unclear; pass one of "lsn", "time" and "snapshot"')
