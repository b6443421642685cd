"""A member's process, as the supervisor sees it."""

from __future__ import annotations

import json
import socket
import subprocess
from collections import deque
from contextlib import suppress
from dataclasses import asdict, dataclass
from typing import Any

from aurora_engine._supervisor.channel import Channel
from aurora_engine._supervisor.hangup import log_environment
from aurora_engine._supervisor.instance import InstanceOptions
from aurora_engine._util.interpreter import module_command
from aurora_engine.console.instances import Instance
from aurora_engine.server.options import ServerOptions
from aurora_engine.server.password import VARIABLE
from aurora_engine.server.service import HEALTH_S, METRICS_S

_REPORT_S = {"health": HEALTH_S + 0.15, "metrics": METRICS_S + 1}
"""The member's own limits, and the time for its answer."""


@dataclass(frozen=True, slots=True)
class Client:
    """An accepted connection that no member has taken yet."""

    socket: socket.socket
    needs_writer: bool
    is_mysql: bool
    accepted: float


class Child:
    """One run of a member. A restart makes a new one."""

    def __init__(self, instance: InstanceOptions, server: ServerOptions, log_level: str) -> None:
        self.instance = instance
        self.role: str | None = None
        """``writer`` or ``replica`` while it serves."""
        self.has_served = self.is_leaving = False
        self.is_relay = instance.role == "worker"
        """Whether it only stands in for a writer that is no member."""
        self.unanswered_pings = 0
        self.offered: deque[Client] = deque()
        """The clients that were sent to it. They go to another member unless this one answers that it took them."""
        command, environment = module_command("aurora_engine._supervisor")
        environment.pop(VARIABLE, None)
        environment.update(log_environment())
        ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self.channel = Channel(ours)
        with theirs:
            try:
                # In a session of its own, it misses the terminal's Ctrl-C. The supervisor stops the members in order.
                self.process = subprocess.Popen(
                    [*command, str(theirs.fileno())],
                    stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()], env=environment, start_new_session=True,
                )  # fmt: skip
            except OSError:
                ours.close()
                raise
        ours.setblocking(False)
        self.channel.send("start", asdict(instance), asdict(server), log_level)

    def report(self, topic: str) -> Any:
        """Asks for its ``health`` or its ``metrics``. Returns ``None`` if it does not answer. Any thread may ask."""
        ours, theirs = socket.socketpair()
        with ours, suppress(OSError, ValueError):
            with theirs:
                self.channel.send(topic, attached=theirs)
            ours.settimeout(_REPORT_S[topic])
            with ours.makefile("rb") as answer:
                return json.load(answer)
        return None

    def for_console(self) -> Instance:
        """Returns it as the web console reaches it."""
        # The cluster names a worker after its process.
        name = f"worker-{self.process.pid}" if self.is_relay else str(self.instance.name)
        return Instance(name, self.role or "down", lambda peer: self.channel.send("console", attached=peer))

    def wait_or_kill(self, seconds: float) -> None:
        """Waits for the process to exit, and kills it if it does not."""
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
