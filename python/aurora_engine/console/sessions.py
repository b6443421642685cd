"""Logins, and when they end.

A session is a bearer token, not a cookie. A browser would send a cookie to every port of the host, and with requests
that other sites make.
"""

from __future__ import annotations

import secrets
import threading
import time
from contextlib import closing
from hashlib import sha256
from http import HTTPStatus
from typing import Any

from aurora_engine.console.editor import Editor
from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import READ_S, Address, Instance, Instances
from aurora_engine.console.wire import APPLICATION, Connection, Credentials, ServerError

DEFAULT_DATABASE = "aurora"
IDLE_S = 30 * 60
LIFETIME_S = 12 * 3600
FAILED_LOGINS_MAX = 10
"""In a minute, for one role from one address."""
_SESSIONS_PER_ROLE = 100
_CONNECTION_IDLE_S = 30
_TOO_MANY_CONNECTIONS, _NO_SUCH_DATABASE = "53300", "3D000"
_MONITOR = {
    # The server ends an idle connection of this name if it is in the way of `DROP DATABASE`.
    "application_name": f"{APPLICATION} monitor",
    # Another user's function in `public` could otherwise replace a built-in one, and run as this role.
    "search_path": "pg_catalog",
    "DateStyle": "ISO",
    "TimeZone": "UTC",
}


class Tally:
    """Counts by key within the current period."""

    PERIOD_S = 60

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._counts: dict[object, int] = {}
        self._reset_at = 0.0

    def add(self, key: object, count: int = 1) -> int:
        """Returns the key's new count."""
        with self._lock:
            if time.monotonic() >= self._reset_at:
                self._counts, self._reset_at = {}, time.monotonic() + self.PERIOD_S
            self._counts[key] = max(self._counts.get(key, 0) + count, 0)
            return self._counts[key]


class Session:
    """A role that has logged in."""

    def __init__(self, credentials: Credentials, database: str, role: dict[str, Any]) -> None:
        self._credentials, self.user, self.database = credentials, credentials.user, database
        self.role = role
        """As of the latest request."""
        self.editor = Editor()
        self.started = self.used = time.monotonic()
        self._lock = threading.Lock()
        self._kept: dict[str, tuple[Connection, float]] = {}
        """By instance. The page asks every few seconds, and a login each time would fill the audit log."""

    def connect(self, instance: Instance, client: Address, database: str | None = None, **settings: str) -> Connection:
        """Logs in to an instance as the session's role."""
        try:
            return Connection(instance, self._credentials, database or self.database, client, **settings)
        except ServerError as error:
            if error.sqlstate != _TOO_MANY_CONNECTIONS or not self.close_connections():
                raise
        return Connection(instance, self._credentials, database or self.database, client, **settings)

    def ask(self, instance: Instance, client: Address, query: str, rows_max: int) -> list[dict[str, Any]]:
        """Runs one of the console's own queries as the session's role."""
        with self._lock:
            kept, _ = self._kept.pop(instance.name, (None, 0))
        connection = kept or self._connect_monitor(instance, client)
        try:
            rows = connection.run(query, rows_max=rows_max, bytes_max=8 << 20, limit_s=READ_S).dicts()
        except ApiError as error:
            connection.close()
            # A failover ends the connections of the old writer.
            is_lost = error.status == HTTPStatus.SERVICE_UNAVAILABLE and not isinstance(error.__cause__, TimeoutError)
            if kept is None or not is_lost:
                raise
            return self.ask(instance, client, query, rows_max)
        with self._lock:
            is_kept = self._kept.setdefault(instance.name, (connection, time.monotonic()))[0] is connection
        if not is_kept:
            connection.close()
        return rows

    def _connect_monitor(self, instance: Instance, client: Address) -> Connection:
        try:
            return self.connect(instance, client, **_MONITOR)
        except ServerError as error:
            if error.sqlstate != _NO_SUCH_DATABASE:
                raise
        # The database of the login has been dropped or renamed. The views are the same in every database.
        return self.connect(instance, client, DEFAULT_DATABASE, **_MONITOR)

    def close_connections(self, idle_s: float = 0) -> bool:
        """Closes the kept connections that have been idle for so long, and returns whether there were any."""
        with self._lock:
            names = [name for name, (_, used) in self._kept.items() if time.monotonic() - used >= idle_s]
            idle = [self._kept.pop(name)[0] for name in names]
        for connection in idle:
            connection.close()
        return bool(idle)

    @property
    def has_expired(self) -> bool:
        """Whether it is too old, or has been unused for too long."""
        now = time.monotonic()
        return now - self.used > IDLE_S or now - self.started > LIFETIME_S


class Sessions:
    """The sessions of one console."""

    def __init__(self, instances: Instances) -> None:
        self._instances = instances
        self._lock = threading.Lock()
        self._by_hash: dict[bytes, Session] = {}
        self._attempts = Tally()

    def log_in(self, user: str, password: str, database: str, client: Address) -> tuple[str, Session]:
        """Has the SQL server check the login, and returns a new session with its token."""
        # An attempt counts before it is made, or many at once would all pass.
        if self._attempts.add((client[0], user)) > FAILED_LOGINS_MAX:
            raise ApiError(HTTPStatus.TOO_MANY_REQUESTS, "too many failed logins; try again in a minute")
        instance, credentials = self._instances.pick(), Credentials(user, password)
        # The role is read first. If its password changes during the login, the session then ends at once.
        role = instance.call("role", name=user)
        try:
            with closing(Connection(instance, credentials, database, client)):
                self._attempts.add((client[0], user), -1)
        except ServerError as error:
            if error.status != HTTPStatus.SERVICE_UNAVAILABLE:
                error.status = HTTPStatus.UNAUTHORIZED
            raise
        if role is None:
            raise ApiError(HTTPStatus.UNAUTHORIZED, f'the role "{user}" cannot log in; check its name')
        token, session = secrets.token_urlsafe(32), Session(credentials, database, role)
        with self._lock:
            self._by_hash[_hash(token)] = session
            of_role = sorted((one for one in self._by_hash.values() if one.user == user), key=lambda one: one.used)
        for oldest in of_role[:-_SESSIONS_PER_ROLE]:
            self.end(oldest)
        return token, session

    def find(self, token: str | None) -> Session:
        """Returns the session of a token. The caller must then ``refresh`` it."""
        session = self._by_hash.get(_hash(token or ""))
        if session is None or session.has_expired:
            raise ApiError(HTTPStatus.UNAUTHORIZED, "there is no session, or it has ended; log in")
        session.used = time.monotonic()
        return session

    def refresh(self, session: Session, limit_s: float = READ_S) -> bool:
        """Reads the role's present privileges. Returns false if the login that made the session would now fail."""
        role = self._instances.pick().call("role", limit_s, name=session.user)
        if role is None or role["stamp"] != session.role["stamp"]:
            return False
        session.role = role
        return True

    def end(self, session: Session) -> None:
        """Ends a session, and cancels its statement."""
        with self._lock:
            self._by_hash = {key: other for key, other in self._by_hash.items() if other is not session}
        session.editor.cancel()
        session.close_connections()

    def sweep(self, *, ends_all: bool = False) -> None:
        """Ends expired sessions, and closes the connections of those that nobody looks at."""
        with self._lock:
            sessions = list(self._by_hash.values())
        for session in sessions:
            if ends_all or session.has_expired:
                self.end(session)
            else:
                session.close_connections(_CONNECTION_IDLE_S)


def _hash(token: str) -> bytes:
    """The time of a look-up by hash reveals nothing about the tokens."""
    return sha256(token.encode()).digest()
