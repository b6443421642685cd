"""The program of a member. Its argument is the descriptor of its channel to the supervisor."""

from __future__ import annotations

import dataclasses
import json
import logging
import socket
import sys
import threading
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any

from aurora_engine._supervisor.channel import Channel
from aurora_engine._supervisor.hangup import request_reload
from aurora_engine._supervisor.instance import InstanceOptions, open_instance, open_worker, prepare_process
from aurora_engine._util.text import for_commands
from aurora_engine.api import Cluster
from aurora_engine.exceptions import AuroraError
from aurora_engine.server.options import ServerOptions
from aurora_engine.server.probe import Probe
from aurora_engine.server.service import HEALTH_S, Service

_log = logging.getLogger("aurora_engine.server")


class _Member:
    """Serves what the supervisor sends."""

    def __init__(self, channel: Channel, db: Cluster, options: ServerOptions, *, must_own: bool) -> None:
        self._channel = channel
        self._writer = Probe(lambda: db.instances[0], HEALTH_S)
        self.service = Service(db, options, peers=self, must_own=must_own)

    def role_changed(self, *, is_writer: bool) -> None:
        self._channel.send("role", is_writer)

    def relay_cancel(self, process_id: int, secret: str) -> None:
        self._channel.send("cancel", process_id, secret)

    def run(self, instance: InstanceOptions) -> None:
        """Returns when the channel ends, or when it is asked to leave and has no clients."""
        self.role_changed(is_writer=self.service.is_writer)
        for message, attached in iter(self._channel.receive, None):
            match message:
                case ["connection", needs_writer, is_mysql]:
                    self._adopt(attached, needs_writer=needs_writer, is_mysql=is_mysql)
                case ["cancel", process_id, secret]:
                    self.service.cancel(process_id, secret)
                case ["leave"] if self.service.is_idle:
                    return
                case ["reload"]:
                    request_reload()
                case ["ping"]:
                    self.role_changed(is_writer=self.service.is_writer)
                case ["writer"]:
                    threading.Thread(target=self._name_writer, daemon=True).start()
                case ["console"] if attached is not None:
                    arguments = (attached, partial(open_worker, instance))
                    threading.Thread(target=self.service.answer_console, args=arguments, daemon=True).start()
                case [topic] if attached is not None:
                    # The status can take long during a failover, and connections must not wait for it.
                    threading.Thread(target=self._report, args=(topic, attached), daemon=True).start()

    def _adopt(self, client: socket.socket | None, *, needs_writer: bool, is_mysql: bool) -> None:
        def answer(is_taken: bool) -> None:
            self._channel.send("adopted", is_taken)

        if client is None:
            _log.warning("a connection was dropped: too many open files; raise the limit with ulimit -n")
            answer(is_taken=True)
            return
        with client:
            try:
                self.service.adopt(client.fileno(), needs_writer=needs_writer, is_mysql=is_mysql, answer=answer)
            except OSError as error:
                _log.warning("a connection was dropped: %s", error)

    def _name_writer(self) -> None:
        # During a failover there is none, and the supervisor asks again.
        with suppress(AuroraError, TimeoutError):
            self._channel.send("writer", self._writer())

    def _report(self, topic: str, caller: socket.socket) -> None:
        with caller, suppress(OSError, AuroraError):
            report: Any
            if topic == "health":
                report = self.service.health()
            else:
                metrics = self.service.metrics(of_cluster=self.service.is_writer)
                report = [dataclasses.astuple(metric) for metric in metrics]
            caller.sendall(json.dumps(report).encode())


def _main() -> int:
    channel = Channel(socket.socket(fileno=int(sys.argv[1])))
    received = channel.receive()
    if received is None:
        return 0
    (_, instance, server, log_level), _ = received
    try:
        prepare_process(log_level)
        with ExitStack() as stack:
            db = stack.enter_context(open_instance(InstanceOptions(**instance)))
            member = _Member(
                channel, db, ServerOptions(**server), must_own=instance["role"] not in ("writer", "worker")
            )
            stack.callback(member.service.stop)
            # First of all, so that the supervisor sends new connections elsewhere.
            stack.callback(channel.close)
            member.run(InstanceOptions(**instance))
    except KeyboardInterrupt:
        pass
    except (AuroraError, OSError) as error:
        _log.error("%s cannot run: %s", instance["name"], for_commands(str(error)))
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(_main())
