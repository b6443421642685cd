"""The command ``serve``."""

from __future__ import annotations

import argparse
import logging
import os
import time
from contextlib import ExitStack
from dataclasses import fields, replace
from typing import Any

from aurora_engine._supervisor.instance import NAME, InstanceOptions, open_instance, prepare_process
from aurora_engine._supervisor.supervisor import Supervisor
from aurora_engine._util.arguments import REPLICAS_MAX, check_number
from aurora_engine.cli.common import Commands, add_command, add_directory, add_output, show
from aurora_engine.cluster.open import open as open_cluster
from aurora_engine.cluster.shared import WRITERS_MAX
from aurora_engine.exceptions import InvalidOption
from aurora_engine.server import Server
from aurora_engine.server.binding import PORT_MAX, Binding
from aurora_engine.server.options import HOST, LOGIN_TIMEOUT_S, MAX_CONNECTIONS, MAX_MESSAGE_BYTES, PORT, ServerOptions
from aurora_engine.server.password import VARIABLE, announcement, provide_password
from aurora_engine.status.server import live_status

_log = logging.getLogger("aurora_engine.server")


def add_commands(commands: Commands) -> None:
    """Adds ``serve``."""
    command = add_command(
        commands, "serve", _serve, "serve a cluster to PostgreSQL clients",
        "data/shop", "data/shop --replicas 2 --http-port 9187", "data/shop --pg-port 5440 --name reports --tier 15",
        "data/shop --host 0.0.0.0 --tls-cert server.crt --tls-key server.key",
    )  # fmt: skip
    add_directory(command, "the cluster's directory; a new cluster is created if there is none")
    add_output(command)
    levels = ["debug", "info", "warning", "error"]
    command.add_argument("--log-level", choices=levels, default="info", help="what to log (default: info)")

    add = command.add_argument_group("addresses", "Port 0 is any free port.").add_argument
    add("--host", default=HOST, help="the address to listen on (default: %(default)s)")
    add("--pg-port", type=int, default=PORT, metavar="PORT", help="the PostgreSQL port (default: %(default)s)")
    add("--reader-port", type=int, metavar="PORT", help="the reader endpoint of --replicas (default: the next port)")
    add("--http-port", type=int, metavar="PORT", help="serve /health and /metrics here, without authentication")
    add("--http-host", default=HOST, metavar="HOST", help="the address for --http-port (default: %(default)s)")

    add = command.add_argument_group("instances").add_argument
    add("--replicas", type=int, metavar="N", help="run a writer and N replicas as processes, and restart them")
    add("--name", help=f"the instance's name, or with --replicas the stem of all names (default: {NAME}-N)")
    add("--role", choices=["writer", "replica"], help="default: the writer if there is none, else a replica")
    add("--writers", type=int, metavar="N", help=f"admit N writers, up to {WRITERS_MAX}, and be one of them")
    add("--tier", type=int, metavar="N", help="the promotion priority, from 0 (first) to 15 (default: 1)")
    add("--cache-bytes", type=int, metavar="N", help="the size of each instance's buffer pool")
    add("--backup", metavar="URL", help="back up continuously to a directory or s3://bucket/prefix")
    add("--backup-key-file", metavar="FILE", help="a file that contains the backup's 32-byte encryption key")

    about = f"The password of admin comes from {VARIABLE}, or is generated and shown once."
    add = command.add_argument_group("security and limits", about).add_argument
    add("--trust", action="store_true", help="ask for no password; only on a loopback address")
    add("--tls-cert", metavar="FILE", help="the PEM certificate chain; required except on a loopback address")
    add("--tls-key", metavar="FILE", help="its PEM private key")
    add("--max-connections", type=int, default=MAX_CONNECTIONS, metavar="N", help="per instance (default: %(default)s)")
    add("--max-message-bytes", type=int, default=MAX_MESSAGE_BYTES, metavar="N", help="default: %(default)s")
    add("--login-timeout", type=float, default=LOGIN_TIMEOUT_S, metavar="SECONDS", help="default: %(default)s")
    add("--slow-query", type=float, metavar="SECONDS", help="log statements that take at least this long")


def _serve(options: argparse.Namespace) -> int:
    _check_flags(options)
    server, instance = (
        ServerOptions(**_given(ServerOptions, options)),
        InstanceOptions(**_given(InstanceOptions, options)),
    )
    if options.role is None and (options.writers or 1) > 1:
        instance = replace(instance, role="writer")
    server.read_tls()
    if options.replicas is not None:
        _check_not_served(options)
    try:
        with ExitStack() as stack:
            # The ports come first, so that a mistake there neither creates a cluster nor disturbs one.
            postgres = stack.enter_context(Binding(options.host, options.pg_port, server.check_exposed))
            http = None
            if options.http_port is not None:
                http = stack.enter_context(Binding(options.http_host, options.http_port))
            start = _run_instance if options.replicas is None else _run_supervisor
            start(options, server, instance, postgres, http)
    except KeyboardInterrupt:
        _log.info("stopped")
    return 0


def _given(kind: type[ServerOptions | InstanceOptions], options: argparse.Namespace) -> dict[str, Any]:
    return {field.name: getattr(options, field.name) for field in fields(kind) if field.name in options}


def _check_flags(options: argparse.Namespace) -> None:
    for flag in ("pg_port", "reader_port", "http_port"):
        if (port := getattr(options, flag)) is not None:
            check_number(flag, port, 0, PORT_MAX)
    if options.writers is not None:
        check_number("writers", options.writers, 1, WRITERS_MAX)
    if options.replicas is not None:
        check_number("replicas", options.replicas, 0, REPLICAS_MAX)
        if options.role is not None:
            message = "--role and --replicas cannot be combined; use --writers to set the number of writers"
            raise InvalidOption(message, option="role", expected="no role with --replicas", got=options.role)
    elif options.reader_port is not None:
        message = "only a supervised cluster has a reader endpoint; also pass --replicas"
        raise InvalidOption(message, option="reader_port", expected="--replicas", got="none")


def _check_not_served(options: argparse.Namespace) -> None:
    """Refuses a supervisor whose instances would have names that are in use."""
    view = live_status(options.directory, open_cluster)
    running = {one["name"] for one in view["instances"]} if view else set()
    if taken := [name for name in _member_names(options) if name in running]:
        message = (
            f"{options.directory} is served already, by {', '.join(taken)}; "
            "stop that server first, or add one instance with serve on another port and without --replicas"
        )
        raise InvalidOption(message, option="replicas", expected="a cluster that is not served", got=taken[0])


def _member_names(options: argparse.Namespace) -> list[str]:
    return [f"{options.name or NAME}-{n + 1}" for n in range((options.writers or 1) + options.replicas)]


def _run_instance(
    options: argparse.Namespace,
    server: ServerOptions,
    instance: InstanceOptions,
    postgres: Binding,
    http: Binding | None,
) -> None:
    prepare_process(options.log_level)
    with open_instance(instance) as db, Server(db, server, postgres, http):
        password = provide_password(db, None, trust=server.trust)
        name, is_writable, _ = db._own_instance()  # noqa: SLF001 - made for the server
        own = {"name": name, "role": "writer" if is_writable else "replica", "pid": os.getpid()}
        _announce(options, [own], postgres, None, http, password)
        while True:
            time.sleep(1)


def _run_supervisor(
    options: argparse.Namespace,
    server: ServerOptions,
    instance: InstanceOptions,
    postgres: Binding,
    http: Binding | None,
) -> None:
    writers = options.writers or 1
    # A single writer has no fixed role, so that it becomes a replica in a failover.
    roles = [instance.role] * writers + [None if writers == 1 else "replica"] * options.replicas
    names = _member_names(options)
    first, *others = (replace(instance, name=name, role=role) for name, role in zip(names, roles, strict=True))
    port = options.reader_port if options.reader_port is not None else options.pg_port and options.pg_port + 1
    with ExitStack() as stack:
        reader = stack.enter_context(Binding(options.host, port, server.check_exposed))
        prepare_process(options.log_level)
        supervisor = stack.enter_context(Supervisor(postgres, reader, server, options.log_level))
        supervisor.start([first])
        supervisor.start(others)
        with open_cluster(options.directory, create=False, shared=True) as db:
            password = provide_password(db, None, trust=server.trust)
        if http is not None:
            from aurora_engine.server.monitor import monitoring  # noqa: PLC0415 - importing HTTP takes 20 ms

            stack.enter_context(monitoring(http, supervisor.health, supervisor.metrics))
        if all(one["role"] != "writer" for one in supervisor.instances()):
            _log.warning("another process is the writer; only the reader endpoint answers until a failover")
        _announce(options, supervisor.instances(), postgres, reader, http, password)
        supervisor.run()


def _announce(  # noqa: PLR0917 - the parts of one message
    options: argparse.Namespace,
    instances: list[dict[str, Any]],
    postgres: Binding,
    reader: Binding | None,
    http: Binding | None,
    password: str | None,
) -> None:
    """Prints how to connect. The log goes to standard error, so it never has the password."""
    result = {
        "url": postgres.postgres_url,
        "reader_url": reader and reader.postgres_url,
        "http_url": http and f"http://{http.authority}",
        "instances": instances,
        "password": password,
    }
    names = ", ".join(f"{one['name']} ({one['role']})" for one in instances)
    lines = [f"Serving {options.directory} as {names}. Press Ctrl-C to stop.", f"  connect  psql {result['url']}"]
    if reader is not None:
        lines.append(f"  read     psql {result['reader_url']}")
    if http is not None:
        lines.append(f"  monitor  {result['http_url']}/health and /metrics")
    if password is not None:
        lines.append(announcement(password))
    _log.info("ready for connections on %s", postgres.authority)
    show(options, result, "\n".join(lines))
