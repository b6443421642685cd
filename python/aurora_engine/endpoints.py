"""Endpoints: stable names that route work to instances, as in Aurora.

| Endpoint | Served by |
|---|---|
| the cluster itself | The current writer: ``db.transaction()``, ``db.run()``, ``db.get()``. |
| ``db.reader`` | The least busy replica that keeps up, else the least lagging replica, else the writer. |
| ``db.instance(name)`` | That instance, whatever its role. |
| ``db.endpoints[name]`` | The listed instances, or all but the listed ones. At most 5 custom endpoints. |

Custom endpoints are stored with the cluster and survive a restart, as its instances do.
"""

# ruff: noqa: SLF001 - endpoints use the binding's private methods
from __future__ import annotations

import operator
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from threading import Lock
from typing import TYPE_CHECKING, Any, Literal, SupportsIndex, TypeVar

from aurora_engine import _engine
from aurora_engine._schema.rows import Row
from aurora_engine._util.arguments import invalid_option, seconds_of
from aurora_engine.change_log import ChangeStream
from aurora_engine.exceptions import InstanceGone, InvalidOption, ReplicaLag, UnknownEndpoint, UnknownInstance

if TYPE_CHECKING:
    import datetime as dt

R = TypeVar("R", bound=Row)

Kind = Literal["READER", "WRITER", "ANY"]
ENDPOINTS_MAX = 5
"""The maximum number of custom endpoints per cluster."""
_NAME_BYTES_MAX = 255
_KINDS = ("READER", "WRITER", "ANY")
_PICK_AGAIN_S = 0.02
"""So long one instance is waited for before the others are asked: one that keeps up shows a commit sooner."""


@dataclass(frozen=True, slots=True)
class Failover:
    """The result of a failover."""

    source: str
    """The previous writer."""
    target: str
    """The new writer."""
    gap_s: float
    """The seconds during which writes were unavailable."""


def failover_of(raw: tuple[str, str, float]) -> Failover:
    """Converts the binding's tuple to a ``Failover``."""
    return Failover(*raw)


def _lsn_of(moment: object) -> int | None:
    """The LSN of a commit or of an integer of any kind."""
    if isinstance(moment, _engine.Commit):
        return moment.lsn
    return operator.index(moment) if isinstance(moment, SupportsIndex) else None


class Endpoint:
    """Routes read-only work to one of a set of instances.

    An endpoint object is a session with monotonic reads: it never shows older data than it has shown before.
    """

    __slots__ = ("_cluster", "_names", "_parallel_query", "_session", "name")

    def __init__(self, cluster: _engine.Cluster, name: str, names: Callable[[], list[str] | None]) -> None:
        self._cluster = cluster
        self._names = names
        self._session = _engine.ReadSession()
        self._parallel_query: Literal["off", "auto", "force"] | None = None
        self.name = name

    def set_parallel_query(self, mode: Literal["off", "auto", "force"] | None) -> None:
        """Sets this session's default parallel query mode. ``None`` uses the cluster's setting.

        Raises:
            InvalidOption: The mode is invalid.
        """
        if mode not in ("off", "auto", "force", None):
            raise invalid_option("parallel_query", '"off", "auto" or "force"', repr(mode))
        self._parallel_query = mode

    def pick(self) -> _engine.Instance:
        """Returns the instance for the next request: of those that keep up, the one with the fewest connections."""
        return self._cluster._reader(self._names())

    def view(
        self,
        *,
        after: _engine.Commit | int | None = None,
        at: _engine.Commit | int | dt.datetime | None = None,
        timeout: float | dt.timedelta | None = None,
    ) -> _engine.View:
        """Opens a consistent view on one of the endpoint's instances.

        Args:
            after: Wait until an instance has applied this commit, and read there. Use it to read your own writes.
            at: Read as of this LSN, commit or time instead. If no instance has reached it, wait without a time limit.
            timeout: The maximum wait for ``after``, in seconds or as a ``timedelta``. Unlimited by default.

        Raises:
            ReplicaLag: No instance of the endpoint reached ``after`` in time.
            OutsideWindow: ``after`` or ``at`` is before the retention window or after the newest commit.
            InstanceGone: The instances of a custom endpoint have crashed or are failing over. Try again.
            UnknownInstance: The endpoint has no instance in the required role. A failover can change roles.
        """
        timeout_s = seconds_of("timeout", timeout)
        lsn = 0 if after is None else _lsn_of(after)
        if at is None and lsn is not None:
            _, view = self._caught_up(lsn, timeout_s)
            self._session.saw(view.lsn)
        else:
            view = self._view_at(at, after)
        view.set_parallel_query(self._parallel_query)
        return view

    def _view_at(self, at: Any, after: Any) -> _engine.View:
        """A view of a moment; what is none the instance refuses, with what was expected."""
        while True:
            instance = self._pick_showing(_lsn_of(at) or self._cluster.vdl)
            with suppress(InstanceGone):
                return instance.view(at=at, after=after)

    def _caught_up(self, after: int, timeout_s: float) -> tuple[_engine.Instance, _engine.View]:
        """An instance that shows an LSN and all that this session has seen, and a view there."""
        deadline = time.monotonic() + timeout_s
        while True:
            seen = self._session.owed(self._cluster.vdl)
            instance = self._pick_showing(max(after, seen))
            owed = max(after, seen if instance.lsn < seen else 0)
            wait_s = min(max(deadline - time.monotonic(), 0), _PICK_AGAIN_S)
            try:
                return instance, instance.view(after=owed or None, timeout_s=wait_s)
            except InstanceGone:
                continue  # It was removed while it was waited for: another one answers.
            except ReplicaLag:
                if not wait_s:
                    raise

    def _pick_showing(self, lsn: int) -> _engine.Instance:
        """As :meth:`pick`, but an instance that shows an LSN comes before one that has to be waited for."""
        picked = self.pick()
        if picked.lsn >= lsn:
            return picked
        names = self._names()
        showing = [i for i in self._cluster._instances() if i.lsn >= lsn and i.role != "crashed"]
        showing = [i for i in showing if (i.role == "replica" if names is None else i.name in names)]
        return min(showing, key=lambda instance: instance.connections, default=picked)

    def get(
        self,
        table: _engine.Table[R] | str,
        key: Any,
        *,
        after: _engine.Commit | int | None = None,
        timeout: float | dt.timedelta | None = None,
    ) -> R | None:
        """Returns the row with this key, or ``None``. See ``view`` for ``after``, ``timeout`` and the errors."""
        with self.view(after=after, timeout=timeout) as view:
            return view.get(table, key)

    def get_many(
        self,
        table: _engine.Table[R] | str,
        keys: Iterable[Any],
        *,
        after: _engine.Commit | int | None = None,
        timeout: float | dt.timedelta | None = None,
    ) -> list[R | None]:
        """Returns the rows with these keys, all from one snapshot. Otherwise like ``get``."""
        with self.view(after=after, timeout=timeout) as view:
            return view.get_many(table, keys)

    def change_stream(self, after: int | None = None, *, timeout: float | dt.timedelta | None = None) -> ChangeStream:
        """Reads the change log on one of the instances. Otherwise like ``Cluster.change_stream``."""
        return ChangeStream(self._cluster, after, timeout, self.pick())

    @contextmanager
    def transaction(
        self, *, read_only: bool = True, token: str | None = None, timeout: float | dt.timedelta | None = None
    ) -> Iterator[_engine.Transaction]:
        """Opens a transaction on one of the instances, for a ``with`` block. Replicas accept only read-only ones.

        Entering the block waits up to ``timeout`` until an instance has everything that this session has read or
        written.

        Raises:
            ReplicaLag: No instance caught up in time.
            ReadOnlyInstance: The transaction is on a replica, and writes or has ``read_only=False``. The error names
                the writer.
        """
        timeout_s = seconds_of("timeout", timeout)
        instance = self.pick()
        # The writer has everything, and a replica need not catch up in order to refuse.
        if read_only and instance.lsn < self._session.owed():
            instance, view = self._caught_up(0, timeout_s)
            view.close()
        transaction = instance.transaction(read_only=read_only, token=token)
        transaction.set_parallel_query(self._parallel_query)
        try:
            with transaction:
                self._session.saw(instance.lsn)
                yield transaction
        finally:
            if transaction.committed is not None:
                self._session.saw(transaction.committed.lsn)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} of {self._cluster!r}>"


class Reader(Endpoint):
    """The reader endpoint: ``db.reader``."""

    __slots__ = ()

    def __init__(self, cluster: _engine.Cluster) -> None:
        super().__init__(cluster, "reader", lambda: None)

    def __repr__(self) -> str:
        return f"<Reader of {self._cluster!r}>"


@dataclass(frozen=True, slots=True)
class Rule:
    """The membership rule of a custom endpoint."""

    kind: Kind
    """``READER`` for replicas only, ``WRITER`` for the writer only, ``ANY`` for both."""
    static: tuple[str, ...] | None
    """If set, the only instances that belong to the endpoint."""
    exclude: tuple[str, ...]
    """Otherwise, the instances that do not belong to it. Instances that are added later do belong."""

    def names(self, instances: Iterable[_engine.Instance]) -> list[str]:
        """Returns the names of the instances that currently match the rule."""
        roles = {"READER": ("replica",), "WRITER": ("writer",), "ANY": ("writer", "replica")}[self.kind]
        return [instance.name for instance in instances if self.lists(instance.name) and instance.role in roles]

    def lists(self, name: str) -> bool:
        """Returns whether the rule includes this instance, regardless of its current role."""
        return name in self.static if self.static else name not in self.exclude


def _distinct(names: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(names))


class Endpoints(Mapping[str, Endpoint]):
    """The custom endpoints of a cluster: ``db.endpoints["reports"].view()``."""

    def __init__(self, cluster: _engine.Cluster) -> None:
        self._cluster = cluster
        self._changing = Lock()
        self._rules = {
            name: Rule(kind, None if static is None else tuple(static), tuple(exclude))
            for name, kind, static, exclude in cluster._endpoint_rules()
        }

    def create(
        self,
        name: str,
        *,
        static: Iterable[str] | None = None,
        exclude: Iterable[str] = (),
        kind: Kind = "READER",
        exist_ok: bool = False,
    ) -> Endpoint:
        """Creates a custom endpoint, which exists until it is dropped.

        Args:
            name: The endpoint's name, of at most 255 bytes.
            static: Its instances. Instances that are added to the cluster later are not included.
            exclude: Include all instances except these. Instances that are added later are included.
            kind: ``READER``, ``WRITER`` or ``ANY``: the role that an instance must currently have to serve requests.
            exist_ok: If the endpoint exists, replace its rule with this one.

        Raises:
            InvalidOption: There are already 5 endpoints, the name is taken or too long, both lists are given, or
                ``kind`` is invalid.
            UnknownInstance: A listed instance does not exist.
        """
        if kind not in _KINDS:
            raise invalid_option("kind", " or ".join(_KINDS), repr(kind))
        for option, names in (("static", static), ("exclude", exclude)):
            if isinstance(names, str):
                raise invalid_option(option, "a list of instances", f"the string {names!r}")
        members = None if static is None else tuple(_engine.bounded("static", static))
        excluded = tuple(_engine.bounded("exclude", exclude))
        with self._changing:
            if not isinstance(name, str) or not name or (name in self._rules and not exist_ok):
                raise invalid_option("name", "an unused endpoint name", repr(name))
            if name not in self._rules and (size := len(name.encode(errors="replace"))) > _NAME_BYTES_MAX:
                raise invalid_option("name", f"at most {_NAME_BYTES_MAX} bytes", str(size))
            if name not in self._rules and len(self._rules) >= ENDPOINTS_MAX:
                raise invalid_option("endpoints", f"at most {ENDPOINTS_MAX}", str(ENDPOINTS_MAX + 1))
            expected = "a list of instances in either static= or exclude="
            if members is not None and excluded:
                message = "static and exclude cannot be combined; pass only one"
                raise InvalidOption(message, option="static", expected=expected, got="both")
            if members == ():
                raise invalid_option("static", expected, "an empty list")
            for member in (members or ()) + excluded:
                self._cluster._instance(member)
            self._keep({**self._rules, name: Rule(kind, members and _distinct(members), _distinct(excluded))})
        return self[name]

    def drop(self, name: str) -> None:
        """Removes a custom endpoint. Its instances are not affected."""
        with self._changing:
            self.rule(name)
            self._keep({other: rule for other, rule in self._rules.items() if other != name})

    def _keep(self, rules: dict[str, Rule]) -> None:
        self._cluster._set_endpoint_rules([(name, r.kind, r.static, r.exclude) for name, r in rules.items()])
        self._rules = rules

    def rule(self, name: str) -> Rule:
        """Returns the membership rule of a custom endpoint."""
        if name not in self._rules:
            hint = f"the endpoints are {', '.join(self._rules)}" if self._rules else "create it first"
            raise UnknownEndpoint(f"endpoint {name!r} does not exist; {hint}", endpoint=name)
        return self._rules[name]

    def _members(self, name: str) -> list[str]:
        rule, instances = self.rule(name), self._cluster._instances()
        names = rule.names(instances)
        if names:
            return names
        role = {"READER": "a replica", "WRITER": "the writer", "ANY": "a running instance"}[rule.kind]
        among = f" among {', '.join(rule.static)}" if rule.static else ""
        but = f" other than {', '.join(rule.exclude)}" if rule.exclude else ""
        got = ", ".join(f"{instance.name} ({instance.role})" for instance in instances)
        message = f"endpoint {name!r} has no usable instance: it needs {role}{among}{but}, and the cluster has {got}"
        for instance in instances:
            if rule.lists(instance.name) and instance.role in ("crashed", "fenced"):
                raise InstanceGone(f"{message}; retry when {instance.name} has restarted", instance=instance.name)
        raise UnknownInstance(message, instance=name, available=[instance.name for instance in instances])

    def __getitem__(self, name: str) -> Endpoint:
        self.rule(name)
        return Endpoint(self._cluster, name, lambda: self._members(name))

    def __iter__(self) -> Iterator[str]:
        return iter(tuple(self._rules))

    def __len__(self) -> int:
        return len(self._rules)

    def __repr__(self) -> str:
        return f"<Endpoints {', '.join(self._rules) or 'none'}>"
