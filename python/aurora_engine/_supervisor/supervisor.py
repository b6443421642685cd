"""Routes the connections of both endpoints to the members, and restarts members that exit or hang."""

from __future__ import annotations

import logging
import selectors
import socket
import time
from collections import deque
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from typing import Any, Self

from aurora_engine._supervisor.child import Child, Client
from aurora_engine._supervisor.instance import InstanceOptions
from aurora_engine._util.reload import on_reload
from aurora_engine.console.instances import Instance
from aurora_engine.exceptions import InstanceGone
from aurora_engine.server.binding import Binding
from aurora_engine.server.options import ServerOptions
from aurora_engine.server.starting import HOLD_S
from aurora_engine.status.metrics import Metric

_TICK_S = 0.1
_PING_S = 1.0
_PINGS_BEFORE_PASSED_OVER = 3
_UNANSWERED_PINGS_MAX = 15
"""Counted in pings, so that a pause of the supervisor is not held against a member."""
_HELD_MAX = 1024
"""Further connections to an endpoint wait in the kernel's backlog."""
_OFFERED_MAX = 32
_RESTART_PAUSE_S = (0.1, 10.0)
_STOP_S = 30.0
_RELAY = "relay"
_log = logging.getLogger("aurora_engine.server")


class Supervisor:
    """Runs in one thread, except for reports and reloads. The end of its ``with`` block stops the members."""

    def __init__(
        self, cluster: Sequence[Binding], reader: Sequence[Binding], server: ServerOptions, log_level: str
    ) -> None:
        self._server, self._log_level = server, log_level
        self._selector = selectors.DefaultSelector()
        self._listening = {True: cluster, False: reader}
        """The endpoints, by whether they need a writer. Each has a port for each protocol."""
        self._held: dict[bool, deque[Client]] = {True: deque(), False: deque()}
        self._children: list[Child] = []
        """A change replaces the list, because other threads read it."""
        self._last_offer: dict[Child, int] = {}
        self._offers = 0
        self._restart_at: dict[Child, float] = {}
        self._restart_pause_s: dict[str | None, float] = {}
        self._ping_at = self._accept_at = 0.0
        self._registered = ExitStack()

    def start(self, instances: Sequence[InstanceOptions]) -> None:
        """Starts members, and returns when all serve.

        Raises:
            InstanceGone: One of them has exited. It has logged the reason.
        """
        for instance in instances:
            self._children = [*self._children, self._spawn(instance)]
        while not all(child.has_served for child in self._children):
            for key, _ in self._selector.select(_TICK_S):
                key.data()
            for child in self._children:
                if child.process.poll() is not None:
                    name = str(child.instance.name)
                    raise InstanceGone(f"{name} did not start; see the log for the reason", instance=name)

    def run(self) -> None:
        """Serves the endpoints until it is interrupted."""
        while True:
            for needs_writer, held in self._held.items():
                self._route(held)
                self._accept_if(needs_writer, len(held) < _HELD_MAX and time.monotonic() >= self._accept_at)
            for key, _ in self._selector.select(self._time_to_wait()):
                key.data()
            self._watch_children()

    def _time_to_wait(self) -> float:
        """Only the pings are due by the clock, unless a client or a restart waits."""
        is_waiting = any(self._held.values()) or any(child.role is None for child in self._children)
        return _TICK_S if is_waiting else max(self._ping_at - time.monotonic(), 0)

    def _reload_children(self) -> None:
        for child in self._children:
            child.channel.send("reload")

    def instances(self) -> list[dict[str, Any]]:
        """Returns the name, the role and the process ID of each member."""
        return [
            {"name": child.instance.name, "role": child.role or "down", "pid": child.process.pid}
            for child in self._children
            if not child.is_relay
        ]

    def for_console(self) -> list[Instance]:
        """Returns the members as the web console reaches them. Any thread may ask."""
        return [child.for_console() for child in self._children]

    def health(self) -> dict[str, Any]:
        """Returns the answer to a health check: the cluster is healthy while a writer is."""
        writer = next(iter(self._writers()), None)
        report = None if writer is None else writer.report("health")
        health = {key: report[key] for key in ("status", "backup", "replication") if key in report} if report else {}
        return {"status": "no writer answers", **health, "instances": self.instances()}

    def metrics(self) -> list[Metric]:
        """Returns the cluster's metrics from a writer, and the connection counters of every member."""
        merged: dict[str, Metric] = {}
        for child in self._children:
            for fields in (child.role and child.report("metrics")) or ():
                metric = Metric(*fields)
                merged.setdefault(metric.name, metric).values.update(metric.values)
        return list(merged.values())

    def __enter__(self) -> Self:
        self._registered.enter_context(on_reload("the instances' files", self._reload_children))
        return self

    def __exit__(self, *_exc: object) -> None:
        self._registered.close()
        self._selector.close()
        for clients in (*self._held.values(), *(child.offered for child in self._children)):
            for client in clients:
                client.socket.close()
        # The writers go last, so that no replica takes over in vain.
        for are_writers in (False, True):
            children = [child for child in self._children if (child.role == "writer") == are_writers]
            for child in children:
                child.channel.close()
                if not child.has_served:
                    child.process.terminate()
            for child in children:
                child.wait_or_kill(_STOP_S)

    def _spawn(self, instance: InstanceOptions) -> Child:
        child = Child(instance, self._server, self._log_level)
        self._selector.register(child.channel, selectors.EVENT_READ, partial(self._hear, child))
        return child

    def _accept_if(self, needs_writer: bool, is_wanted: bool) -> None:
        for binding in self._listening[needs_writer]:
            for listening in binding.sockets:
                is_registered = listening in self._selector.get_map()
                if is_wanted and not is_registered:
                    listening.setblocking(False)
                    accept = partial(self._accept, listening, needs_writer, binding.is_mysql)
                    self._selector.register(listening, selectors.EVENT_READ, accept)
                elif is_registered and not is_wanted:
                    self._selector.unregister(listening)

    def _accept(self, listening: socket.socket, needs_writer: bool, is_mysql: bool) -> None:
        try:
            self._held[needs_writer].append(Client(listening.accept()[0], needs_writer, is_mysql, time.monotonic()))
        except (BlockingIOError, ConnectionError):
            return
        except OSError as error:
            _log.warning("cannot accept a connection: %s", error)
            self._accept_at = time.monotonic() + _PING_S

    def _route(self, held: deque[Client]) -> None:
        while held:
            client = held[0]
            child = self._choose(client)
            offer = ("connection", client.needs_writer, client.is_mysql)
            if child is not None and child.channel.send(*offer, attached=client.socket):
                child.offered.append(held.popleft())
                self._offers += 1
                self._last_offer[child] = self._offers
            elif time.monotonic() - client.accepted > HOLD_S:
                wanted = "writer" if client.needs_writer else "instance"
                _log.warning("closed a connection that waited %.0f s for a %s", HOLD_S, wanted)
                held.popleft().socket.close()
            else:
                return

    def _choose(self, client: Client) -> Child | None:
        """Members take turns. One that is slow to answer is passed over."""
        replicas = [] if client.needs_writer else [child for child in self._children if child.role == "replica"]
        replicas = [child for child in replicas if child.unanswered_pings < _PINGS_BEFORE_PASSED_OVER]
        able = [child for child in replicas or self._writers() if len(child.offered) < _OFFERED_MAX]
        return min(able, key=lambda child: (len(child.offered), self._last_offer.get(child, 0)), default=None)

    def _writers(self) -> list[Child]:
        return [child for child in self._children if child.role == "writer" and not child.is_leaving]

    def _find_writer(self) -> None:
        """Asks for the writer's name while it is no member, and lets the relay end once it is one."""
        has_own_writer = any(not child.is_relay for child in self._writers())
        relays = [child for child in self._children if child.is_relay]
        for relay in relays:
            relay.is_leaving = has_own_writer
            if has_own_writer:
                relay.channel.send("leave")
        if not has_own_writer and not relays:
            for child in self._children:
                if child.role == "replica":
                    child.channel.send("writer")

    def _start_relay(self, writer: str, like: InstanceOptions) -> None:
        """Starts the process that serves the cluster endpoint while the writer belongs to another server."""
        if self._writers() or any(child.is_relay or child.instance.name == writer for child in self._children):
            return
        _log.info("the writer is %s, of another server; the cluster endpoint passes writes on to it", writer)
        try:
            self._children = [*self._children, self._spawn(replace(like, name=_RELAY, role="worker"))]
        except OSError as error:
            _log.error("cannot start the %s: %s", _RELAY, error)

    def _hear(self, child: Child) -> None:
        try:
            received = child.channel.receive()
        except BlockingIOError:
            return
        match received and received[0]:
            case ["role", is_writer]:
                child.role, child.has_served, child.unanswered_pings = "writer" if is_writer else "replica", True, 0
                if is_writer:
                    self._find_writer()
            case ["writer", name]:
                self._start_relay(name, child.instance)
            case ["adopted", True]:
                child.offered.popleft().socket.close()
            case ["adopted", False]:
                child.role = "replica"
                self._hold_again(child.offered.popleft())
            case ["cancel", process_id, secret]:
                for other in self._children:
                    if other is not child and other.role is not None:
                        other.channel.send("cancel", process_id, secret)
            case None:
                self._selector.unregister(child.channel)
                child.channel.close()
                child.role = None
                while child.offered:
                    self._hold_again(child.offered.pop())

    def _hold_again(self, client: Client) -> None:
        self._held[client.needs_writer].appendleft(client)

    def _watch_children(self) -> None:
        now = time.monotonic()
        is_ping_due = now >= self._ping_at
        if is_ping_due:
            self._ping_at = now + _PING_S
            self._find_writer()
        for child in self._children:
            has_exited = child.channel.fileno() < 0 and child.process.poll() is not None
            if has_exited and child.is_relay:
                self._last_offer.pop(child, None)
                self._children = [other for other in self._children if other is not child]
            elif has_exited:
                self._restart_when_due(child, now)
            elif is_ping_due and child.has_served:
                child.unanswered_pings += 1
                child.channel.send("ping")
                if child.unanswered_pings == _PINGS_BEFORE_PASSED_OVER and child.role == "replica":
                    _log.warning("%s does not answer, and gets no new connections", child.instance.name)
                elif child.unanswered_pings == _UNANSWERED_PINGS_MAX:
                    _log.error("%s does not answer, and is killed", child.instance.name)
                    child.process.kill()

    def _restart_when_due(self, child: Child, now: float) -> None:
        name, (least_s, most_s) = child.instance.name, _RESTART_PAUSE_S
        if child not in self._restart_at:
            pause_s = least_s if child.has_served else min(2 * self._restart_pause_s.get(name, least_s), most_s)
            self._restart_at[child], self._restart_pause_s[name] = now + pause_s, pause_s
            status = child.process.returncode
            how = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
            _log.log(logging.WARNING if status else logging.INFO, "%s %s, and restarts in %.1f s", name, how, pause_s)
        if now < self._restart_at[child]:
            return
        try:
            # A cluster that has been removed must not come back empty.
            successor = self._spawn(replace(child.instance, create=False))
        except OSError as error:
            _log.error("cannot restart %s: %s", name, error)
            self._restart_at[child] = now + most_s
            return
        del self._restart_at[child]
        self._last_offer.pop(child, None)
        self._children = [successor if other is child else other for other in self._children]
