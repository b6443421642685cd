"""What ``/health``, ``status`` and clients are told while an instance is cut off, here by stopping its peers."""

from __future__ import annotations

import json
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from aurora_engine.cli import main
from tests.cli.serving import ask, connect, get
from tests.distributed.deployment import COMMAND, NAMES, Deployment, announced, free_ports, kill
from tests.support import eventually, suspend


def serve(cluster: Deployment, name: str, *flags: str):
    where = [cluster.url, "--tls", str(cluster.tls), "--name", name, "--pg-port", "0", "--http-port", "0"]
    process = cluster.run(name, *COMMAND, "serve", *where, "--trust", "--json", *flags)
    return process, announced(process)


def is_told(served, expected: int) -> bool:
    """Whether the health is this, within a second. A busy machine may be late, so callers repeat it."""
    begun = time.monotonic()
    return get(f"{served['http_url']}/health")[0] == expected and time.monotonic() - begun < 1


def status(cluster: Deployment, *flags: str) -> int:
    return main(["status", cluster.url, "--tls", str(cluster.tls), *flags])


def test_cut_off_instances_are_unhealthy_and_fail_the_check(cluster, capsys):
    (process, writer), (_, replica) = (serve(cluster, name, "--lease", "600") for name in ("first", "second"))
    assert eventually(lambda: is_told(writer, 200) and is_told(replica, 200), every_s=0.1)
    assert eventually(lambda: status(cluster, "--check") == 0, every_s=0.1)
    assert "the writer is first (process" in capsys.readouterr().out
    status(cluster, "--json")
    listed = json.loads(capsys.readouterr().out)["instances"]
    assert [(one["name"], one["role"]) for one in listed] == [("first", "writer"), ("second", "replica")]

    suspend(process.pid)
    assert eventually(lambda: is_told(replica, 503))
    process.send_signal(signal.SIGCONT)
    assert eventually(lambda: is_told(replica, 200), every_s=0.1)

    cluster.signal(signal.SIGSTOP, *NAMES[:3])
    assert eventually(lambda: is_told(writer, 503) and is_told(replica, 503), every_s=0.1)
    assert "no write quorum" in get(f"{writer['http_url']}/health")[1]
    assert (status(cluster), status(cluster, "--check")) == (0, 1)
    assert "no write quorum" in capsys.readouterr().err
    cluster.signal(signal.SIGCONT, *NAMES[:3])
    assert eventually(lambda: is_told(writer, 200), every_s=0.1)


def test_a_replica_that_is_cut_off_stops_serving_until_it_has_caught_up(cluster):
    process, _ = serve(cluster, "writer", "--lease", "600")
    _, strict = serve(cluster, "strict", "--lease", "600", "--replica-timeout", "2")
    _, lenient = serve(cluster, "lenient", "--lease", "600", "--replica-timeout", "0")

    def refusal() -> str:
        try:
            ask(strict["url"], "SELECT 1")
        except psycopg.OperationalError as error:
            return str(error)
        return ""

    assert ask(lenient["url"], "SELECT 1") == 1
    assert eventually(lambda: not refusal(), every_s=0.1)
    with connect(strict["url"]) as connection:
        suspend(process.pid)
        assert eventually(lambda: "has not reached the writer" in refusal(), every_s=0.1)
        with pytest.raises(psycopg.OperationalError):
            connection.execute("SELECT 1")
    assert ask(lenient["url"], "SELECT 1") == 1
    process.send_signal(signal.SIGCONT)
    assert eventually(lambda: not refusal(), every_s=0.1)


@pytest.mark.parametrize("flags", [(), ("--replicas", "0")])
def test_an_instance_that_reaches_nothing_answers_at_once(cluster, own_etcd, flags):
    _, served = serve(cluster, "alone", *flags)
    cluster.signal(signal.SIGSTOP, *NAMES)
    suspend(own_etcd.process.pid)
    for _ in range(3):
        assert eventually(lambda: is_told(served, 503))
    cluster.signal(signal.SIGCONT, *NAMES)
    own_etcd.process.send_signal(signal.SIGCONT)
    assert eventually(lambda: is_told(served, 200), every_s=0.1)


@pytest.mark.parametrize("flags", [(), ("--replicas", "0")])
def test_a_server_that_waits_for_its_nodes_is_unhealthy(bare, flags):
    (port,) = free_ports(1)
    where = [bare.url, "--tls", str(bare.tls), "--pg-port", "0", "--http-port", str(port)]
    process = bare.run("server", *COMMAND, "serve", *where, "--trust", "--json", *flags)
    assert eventually(lambda: bare.survey()["writer"], every_s=0.1), bare.log("server")
    code, body = get(f"http://127.0.0.1:{port}/health")
    assert (code, "starting up" in body) == (503, True)
    bare.start(*NAMES)
    served = announced(process)
    assert eventually(lambda: is_told(served, 200), every_s=0.1)


LOSES_NODES = """
import os, runpy, signal
from aurora_engine.cli import serve

def apply_password(*arguments, apply=serve.apply_password, pids={pids}):
    while pids:
        os.kill(pids.pop(), signal.SIGKILL)
    apply(*arguments)

serve.apply_password = apply_password
runpy.run_module("aurora_engine", run_name="__main__", alter_sys=True)
"""
"""The command, which kills some nodes just after it has opened its cluster."""


@pytest.mark.crash
@pytest.mark.parametrize("flags", [(), ("--replicas", "0")])
@pytest.mark.parametrize("password", [None, "secret"])
def test_a_server_waits_for_a_quorum_that_is_lost_as_it_starts(cluster, monkeypatch, flags, password):
    monkeypatch.setenv("AURORA_PASSWORD", password or "")
    program = LOSES_NODES.format(pids=[cluster.nodes[name].pid for name in NAMES[:3]])
    where = [cluster.url, "--tls", str(cluster.tls), "--pg-port", "0", "--lease", "600"]
    process = cluster.run("server", sys.executable, "-c", program, "serve", *where, "--json", *flags)
    assert eventually(lambda: "waiting: " in cluster.log("server") or process.poll() is not None, every_s=0.1)
    assert process.poll() is None
    cluster.kill(*NAMES[:3])
    cluster.start(*NAMES[:3])
    served = announced(process)
    assert ask(served["url"], "SELECT 1", password=password or served["password"]) == 1


def test_the_status_names_a_promoted_replica(cluster):
    cluster.open(shared=True, role="replica", name="first")
    cluster.open(shared=True, role="replica", name="second").failover("second")
    roles = [("second", "writer"), ("first", "replica")]
    assert eventually(lambda: [(it["name"], it["role"]) for it in cluster.survey()["instances"]] == roles, every_s=0.1)


def test_a_wrong_name_fails_only_the_check(bare, capsys):
    assert (status(bare), status(bare, "--check")) == (0, 1)
    assert "check the name" in capsys.readouterr().err


@pytest.mark.slow
def test_a_writer_without_a_quorum_does_not_collide_with_its_own_port(cluster):
    _, served = serve(cluster, "writer", "--lease", "2", "--listen", f"127.0.0.1:{free_ports(1)[0]}")
    rival, _ = serve(cluster, "rival", "--lease", "2")
    ask(served["url"], "CREATE TABLE t (n int)")
    errors = []

    def commits() -> bool:
        try:
            ask(served["url"], "INSERT INTO t VALUES (1)")
        except psycopg.Error as error:
            errors.append(str(error))
            return False
        return True

    # The rival gets the lease, so the writer begins a close that waits for the commit. Then the lease is free again.
    first = cluster.survey()["writer"]
    cluster.signal(signal.SIGSTOP, *NAMES[:4])
    with ThreadPoolExecutor(1) as pool:
        in_flight = pool.submit(commits)
        assert eventually(lambda: cluster.survey()["writer"] not in (first, None), every_s=0.1)
        kill(rival)
        in_flight.result()
    cluster.signal(signal.SIGCONT, *NAMES[:4])
    assert eventually(commits, every_s=0.1), errors
    assert not [error for error in errors if "in use" in error]
