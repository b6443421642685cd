"""The command ``serve``."""

from __future__ import annotations

import argparse
import logging
import os
import time
from contextlib import ExitStack, suppress
from dataclasses import fields, replace
from functools import partial
from pathlib import Path
from typing import Any

from aurora_engine import audit
from aurora_engine._engine import default_memory_bytes
from aurora_engine._supervisor.instance import (
    NAME,
    InstanceOptions,
    despite_outages,
    open_instance,
    open_worker,
    prepare_process,
)
from aurora_engine._supervisor.supervisor import Supervisor
from aurora_engine._util.arguments import REPLICAS_MAX, check_number
from aurora_engine._util.urls import TLS_VARIABLE, is_url, tls_directory
from aurora_engine.api import Cluster
from aurora_engine.cli.common import (
    Commands,
    add_command,
    add_directory,
    add_log_level,
    add_memory,
    add_output,
    add_server_records,
    add_tls,
    encryption_key,
    opener,
    show,
)
from aurora_engine.cluster.shared import WRITERS_MAX
from aurora_engine.exceptions import AlreadyOpen, InvalidOption
from aurora_engine.server import Server
from aurora_engine.server.binding import PORT_MAX, Binding
from aurora_engine.server.options import (
    HOST,
    LOGIN_TIMEOUT_S,
    MAX_CONNECTIONS,
    MAX_MESSAGE_BYTES,
    PORT,
    REPLICA_TIMEOUT_S,
    ServerOptions,
)
from aurora_engine.server.password import (
    FILE_VARIABLE,
    VARIABLE,
    announcement,
    apply_password,
    configured_password,
    missing_password,
)
from aurora_engine.server.starting import starting
from aurora_engine.status.server import live_status, owner_pid

_SHARE_BYTES_MIN = 256 << 20
_log = logging.getLogger("aurora_engine.server")


def add_commands(commands: Commands) -> None:
    """Adds ``serve``."""
    command = add_command(
        commands, "serve", _serve, "serve a cluster to PostgreSQL and MySQL clients",
        "data/shop", "data/shop --replicas 2 --http-port 9187", "data/shop --pg-port 5440 --name reports --tier 15",
        "data/shop --mysql-port 3306", "data/shop --host 0.0.0.0 --tls-cert server.crt --tls-key server.key",
        "aurora://10.0.0.2:2379/shop --tls certs",
    )  # fmt: skip
    add_directory(command, "the cluster's directory or aurora:// URL; a new cluster is created if there is none")
    add_output(command)
    add_log_level(command)
    add_server_records(command)

    add = command.add_argument_group("addresses", "Port 0 is any free port.").add_argument
    add("--host", default=HOST, help="the address to listen on (default: %(default)s)")
    add("--pg-port", type=int, default=PORT, metavar="PORT", help="the PostgreSQL port (default: %(default)s)")
    add("--reader-port", type=int, metavar="PORT", help="the reader endpoint of --replicas (default: the next port)")
    add("--mysql-port", type=int, metavar="PORT", help="also serve MySQL clients, on this port")
    add("--mysql-reader-port", type=int, metavar="PORT", help="their reader endpoint (default: the next port)")
    add("--http-port", type=int, metavar="PORT", help="serve /health and /metrics here, without authentication")
    add("--http-host", default=HOST, metavar="HOST", help="the address for --http-port (default: %(default)s)")
    add("--console-port", type=int, metavar="PORT", help="serve the web console on this port")
    add("--console-host", metavar="HOST", help="the address for --console-port (default: --host)")

    instances = command.add_argument_group("instances")
    add = instances.add_argument
    add("--replicas", type=int, metavar="N", help="run a writer and N replicas as processes, and restart them")
    add("--name", help=f"the instance's name, or with --replicas the stem of all names (default: {NAME}-N)")
    add("--role", choices=["writer", "replica"], help="default: the writer if there is none, else a replica")
    add("--writers", type=int, metavar="N", help=f"admit N writers, up to {WRITERS_MAX}, and be one of them")
    add("--tier", type=int, metavar="N", help="the promotion priority, from 0 (first) to 15 (default: 1)")
    add("--takeover", action="store_true", help="replace a writer that has not answered for a lease, by killing it")
    text = "a replica that is cut off stops serving after this; 0 is never (default: %(default)s)"
    add("--replica-timeout", type=float, default=REPLICA_TIMEOUT_S, metavar="SECONDS", help=text)
    add_memory(instances)
    add("--cache-bytes", type=int, metavar="N", help="the size of each instance's buffer pool")
    add("--recovery-wait", type=float, metavar="SECONDS", help="after a crash, the wait for absent nodes (default: 30)")
    add("--backup", metavar="URL", help="back up continuously to a directory or s3://bucket/prefix")
    add("--backup-key-file", metavar="FILE", help="a file that contains the backup's 32-byte encryption key")

    add_tls(command)
    add("--lease", type=float, metavar="SECONDS", help="with a URL: a replica takes over after this (default: 5)")
    add("--listen", metavar="HOST:PORT", help="with a URL: where other instances reach this one (default: a free port)")
    add("--direct-commits", action="store_true", help="with a URL: each writer sends its own commits to the nodes")
    add("--share-queries", action="store_true", help="with a URL: the replicas share each large query")

    about = f"The password of admin comes from {VARIABLE} or {FILE_VARIABLE}, or is generated and shown once."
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
    # A faulty file must fail the command before it creates a cluster.
    server.read_tls()
    configured_password()
    encryption_key(options)
    audit.check(options.audit_log, options.directory)
    if is_url(options.directory):
        # The instances that this process starts inherit it.
        os.environ[TLS_VARIABLE] = tls_directory(options.tls)
    else:
        if options.takeover:
            _end_silent_owner(options)
        if options.replicas is not None:
            _check_not_served(options)
    try:
        with ExitStack() as stack:
            # The ports come first, so that a mistake there neither creates a cluster nor disturbs one.
            endpoint, http = _bind_writer(stack, options, server)
            options.console = _bind_console(stack, options, server)
            start = _run_instance if options.replicas is None else _run_supervisor
            start(options, server, instance, endpoint, http)
    except KeyboardInterrupt:
        _log.info("stopped")
    return 0


def _bind_writer(
    stack: ExitStack, options: argparse.Namespace, server: ServerOptions
) -> tuple[list[Binding], Binding | None]:
    """Binds the writer endpoint, and the HTTP port if there is one."""
    endpoint = _bind(stack, options.host, [options.pg_port, options.mysql_port], server)
    has_http = options.http_port is not None
    return endpoint, stack.enter_context(Binding(options.http_host, options.http_port)) if has_http else None


def _bind_console(stack: ExitStack, options: argparse.Namespace, server: ServerOptions) -> Binding | None:
    if options.console_port is None:
        return None
    host = options.console_host or options.host
    return stack.enter_context(Binding(host, options.console_port, server.check_exposed))


def _bind(stack: ExitStack, host: str, ports: list[int | None], server: ServerOptions) -> list[Binding]:
    """Binds an endpoint's port for PostgreSQL, and its port for MySQL if it has one."""
    return [
        stack.enter_context(Binding(host, port, server.check_exposed, is_mysql=is_mysql))
        for port, is_mysql in zip(ports, (False, True), strict=True)
        if port is not None
    ]


def _given(kind: type[ServerOptions | InstanceOptions], options: argparse.Namespace) -> dict[str, Any]:
    return {field.name: getattr(options, field.name) for field in fields(kind) if field.name in options}


def _check_flags(options: argparse.Namespace) -> None:
    for flag in () if is_url(options.directory) else ("tls", "lease", "listen", "direct_commits", "share_queries"):
        if getattr(options, flag) is not None and getattr(options, flag) is not False:
            message = f"--{flag.replace('_', '-')} applies only to an aurora:// URL; leave it out"
            raise InvalidOption(message, option=flag, expected="an aurora:// URL", got=options.directory)
    if options.replicas and options.listen and not options.listen.endswith(":0"):
        message = "the instances of --replicas cannot share a port; pass --listen HOST:0"
        raise InvalidOption(message, option="listen", expected="HOST:0", got=options.listen)
    for flag in ("pg_port", "reader_port", "mysql_port", "mysql_reader_port", "http_port", "console_port"):
        if (port := getattr(options, flag)) is not None:
            check_number(flag, port, 0, PORT_MAX)
    if options.mysql_reader_port is not None and options.mysql_port is None:
        message = "--mysql-reader-port needs a writer endpoint too; also pass --mysql-port"
        raise InvalidOption(message, option="mysql_reader_port", expected="--mysql-port", got="none")
    if options.console_host is not None and options.console_port is None:
        message = "--console-host needs a port too; also pass --console-port"
        raise InvalidOption(message, option="console_host", expected="--console-port", got="none")
    if options.writers is not None:
        check_number("writers", options.writers, 1, WRITERS_MAX)
    if options.replicas is not None:
        check_number("replicas", options.replicas, 0, REPLICAS_MAX)
        if options.role is not None:
            message = "--role and --replicas cannot be combined; use --writers to set the number of writers"
            raise InvalidOption(message, option="role", expected="no role with --replicas", got=options.role)
    elif (options.reader_port, options.mysql_reader_port) != (None, None):
        message = "only a supervised cluster has a reader endpoint; also pass --replicas"
        raise InvalidOption(message, option="reader_port", expected="--replicas", got="none")


def _end_silent_owner(options: argparse.Namespace) -> None:
    """Kills an owner that has not answered for a lease. It may have the ports, so that cannot wait for the open."""
    if owner_pid(Path(options.directory)) is None:
        return
    # An owner that answers may still refuse this process. The instance's own open reports that.
    with suppress(AlreadyOpen):
        opener(options)(options.directory, create=False, shared=True, takeover=True).close()


def _check_not_served(options: argparse.Namespace) -> None:
    """Refuses a supervisor whose instances would have names that are in use."""
    view = live_status(options.directory, opener(options))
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
    endpoint: list[Binding],
    http: Binding | None,
) -> None:
    prepare_process(options.log_level, options.log_file)
    with ExitStack() as stack:
        with starting(endpoint, http, tls_cert=server.tls_cert, tls_key=server.tls_key):
            db = stack.enter_context(open_instance(instance))
            despite_outages(options.directory, partial(apply_password, db, None))
        name, _, _ = db._own_instance()  # noqa: SLF001 - made for the server
        # Applications know the port of a directory's first server as that of the cluster, also after it has restarted.
        is_first = (options.name, options.role, name) == (None, None, f"{NAME}-1") and not is_url(options.directory)
        extras = {"console": options.console, "open_worker": partial(open_worker, instance), "relays": is_first}
        stack.enter_context(Server(db, server, endpoint[0], http, *endpoint[1:], **extras))
        _announce_own(options, db, endpoint, http)
        while True:
            time.sleep(1)


def _generate_password(options: argparse.Namespace, db: Cluster) -> str | None:
    """Each attempt sets the same password, because one that has failed may still take effect."""
    missing = partial(missing_password, db, trust=options.trust, log_file=options.log_file)
    if (password := despite_outages(options.directory, missing)) is not None:
        despite_outages(options.directory, partial(apply_password, db, password))
    return password


def _announce_own(options: argparse.Namespace, db: Cluster, endpoint: list[Binding], http: Binding | None) -> None:
    password = _generate_password(options, db)
    name, is_writable, _ = db._own_instance()  # noqa: SLF001 - made for the server
    own = {"name": name, "role": "writer" if is_writable else "replica", "pid": os.getpid()}
    _announce(options, [own], endpoint, [], http, password)


def _run_supervisor(
    options: argparse.Namespace,
    server: ServerOptions,
    instance: InstanceOptions,
    endpoint: list[Binding],
    http: Binding | None,
) -> None:
    writers = options.writers or 1
    # A single writer has no fixed role, so that it becomes a replica in a failover.
    roles = [instance.role] * writers + [None if writers == 1 else "replica"] * options.replicas
    names = _member_names(options)
    if instance.memory_bytes is None and instance.cache_bytes is None:
        # The instances share this machine and its cgroup.
        instance = replace(instance, memory_bytes=max(default_memory_bytes() // len(names), _SHARE_BYTES_MIN))
    first, *others = (replace(instance, name=name, role=role) for name, role in zip(names, roles, strict=True))
    pairs = [(options.reader_port, options.pg_port), (options.mysql_reader_port, options.mysql_port)]
    ports = [given if given is not None else of_writer and of_writer + 1 for given, of_writer in pairs]
    with ExitStack() as stack:
        reader = _bind(stack, options.host, ports, server)
        prepare_process(options.log_level, options.log_file)
        supervisor = stack.enter_context(Supervisor(endpoint, reader, server, options.log_level))
        with starting(endpoint + reader, http, tls_cert=server.tls_cert, tls_key=server.tls_key):
            supervisor.start([first])
            supervisor.start(others)
            join = partial(opener(options), options.directory, create=False, shared=True)
            with despite_outages(options.directory, join) as db:
                despite_outages(options.directory, partial(apply_password, db, None))
                password = _generate_password(options, db)
        if http is not None:
            from aurora_engine.server.monitor import monitoring  # noqa: PLC0415 - importing HTTP takes 20 ms

            stack.enter_context(monitoring(http, supervisor.health, supervisor.metrics))
        if options.console is not None:
            from aurora_engine.console.web import console  # noqa: PLC0415 - importing HTTP takes 20 ms

            stack.enter_context(console(options.console, server, supervisor.for_console))
        _announce(options, supervisor.instances(), endpoint, reader, http, password)
        supervisor.run()


def _announce(  # noqa: PLR0917 - the parts of one message
    options: argparse.Namespace,
    instances: list[dict[str, Any]],
    endpoint: list[Binding],
    reader: list[Binding],
    http: Binding | None,
    password: str | None,
) -> None:
    """Prints how to connect. The log goes to standard error, so it never has the password."""
    result = {
        "url": endpoint[0].url,
        "reader_url": reader[0].url if reader else None,
        **dict(
            zip(("mysql_url", "mysql_reader_url"), (one.url for one in endpoint + reader if one.is_mysql), strict=False)
        ),
        "http_url": http and f"http://{http.authority}",
        "instances": instances,
        "password": password,
    }
    names = ", ".join(f"{one['name']} ({one['role']})" for one in instances)
    lines = [f"Serving {options.directory} as {names}. Press Ctrl-C to stop."]
    lines += [f"  connect  {binding.shell_command}" for binding in endpoint]
    lines += [f"  read     {binding.shell_command}" for binding in reader]
    if http is not None:
        lines.append(f"  monitor  {result['http_url']}/health and /metrics")
    if options.console is not None:
        result["console_url"] = options.console.web_url(has_tls=options.tls_cert is not None)
        lines.append(f"  console  {result['console_url']}")
    if password is not None:
        lines.append(announcement(password))
    _log.info("ready for connections on %s", " and ".join(binding.authority for binding in endpoint))
    show(options, result, "\n".join(lines))
