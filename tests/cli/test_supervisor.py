"""``aurora-engine serve --replicas``: the endpoints follow a failover, and members are restarted."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait

import psycopg
import pytest

from aurora_engine._supervisor import supervisor
from aurora_engine.cli import main
from tests.cli.serving import ask, connect, get, has_exited, serving
from tests.deadlines import command_with
from tests.sql.postgres import programs_or_skip
from tests.support import PATIENCE_S, QUICK, eventually, suspend

ROLES = ("writer", "replica", "replica")
IS_REPLICA = "SELECT pg_is_in_recovery()"
NUMBERED_SCRIPT = r"""
\set aid random(1, 1000)
\set tid random(1, 10)
\set delta random(-5000, 5000)
\set number :number + 1
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = 1;
INSERT INTO pgbench_history VALUES (:tid, 1, :aid, :delta, CURRENT_TIMESTAMP, ':run :client_id :number');
END;
"""
"""pgbench's default script, which also stores the run, the client and the number of that client's transaction."""


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("supervised") / "cluster"


@pytest.fixture(scope="module")
def supervised(directory):
    with serving(directory, "--replicas", "2", "--trust", "--http-port", "0") as served:
        ask(served.url, "CREATE TABLE notes (id int PRIMARY KEY)")
        yield served


@pytest.fixture
def served(supervised):
    supervised.instances(*ROLES)
    return supervised


def connections(served):
    """The number of open connections of each instance."""
    found = re.findall(
        r'^aurora_engine_server_connections{\w+="(.*)"} (\d+)', get(f"{served.http_url}/metrics")[1], re.M
    )
    return {name: int(count) for name, count in found}


def test_the_cluster_endpoint_reaches_the_writer_and_the_reader_endpoint_balances(served):
    names = [one["name"] for one in served.instances(*ROLES)]
    with connect(served.url) as writer, connect(served.reader_url) as one, connect(served.reader_url) as other:
        assert [each.execute(IS_REPLICA).fetchone()[0] for each in (writer, one, other)] == [False, True, True]
        assert eventually(lambda: connections(served) == dict.fromkeys(names, 1), every_s=0.1)
        status = "SELECT server_id, connections FROM aurora_replica_status()"
        assert eventually(lambda: dict(writer.execute(status).fetchall()) == dict.fromkeys(names, 1), every_s=0.1)
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            one.execute("INSERT INTO notes VALUES (0)")
    assert "\nAuroraReplicaLagMaximum " in get(f"{served.http_url}/metrics")[1]


@pytest.mark.parametrize("protocol", [{}, {"max_protocol_version": "3.2"}], ids=["short key", "long key"])
def test_a_cancel_request_finds_its_connection_on_another_replica(served, protocol):
    if protocol and psycopg.pq.version() < 180_000:
        pytest.skip("libpq is older than 18")
    with connect(served.reader_url, **protocol) as connection, ThreadPoolExecutor(1) as pool:
        sleeping = pool.submit(connection.execute, f"SELECT pg_sleep({PATIENCE_S})")
        while not sleeping.done():
            # The replicas take turns, so this goes to the other one, and the next connection to this one.
            connection.cancel_safe()
            ask(served.reader_url, "SELECT 1")
            wait([sleeping], 0.1)
        assert isinstance(sleeping.exception(), psycopg.errors.QueryCanceled)


@pytest.mark.crash
def test_the_first_connection_after_a_kill_reaches_the_new_writer(served):
    old = served.instances(*ROLES)[0]
    ask(served.url, "INSERT INTO notes VALUES (1)")
    served.kill(old)
    assert ask(served.url, "INSERT INTO notes SELECT 2 FROM notes WHERE id = 1 RETURNING id") == 2
    writer, *replicas = served.instances(*ROLES)
    assert writer["name"] != old["name"]
    assert old["name"] in [one["name"] for one in replicas]
    assert f"{old['name']} was killed by signal 9" in served.log


@pytest.mark.slow
@pytest.mark.crash
@pytest.mark.skipif(QUICK, reason="runs in the full tier")
def test_a_writer_that_hangs_is_replaced(tmp_path):
    program = command_with(supervisor.__name__, HOLD_S=PATIENCE_S)
    with serving(tmp_path / "cluster", "--replicas", "2", "--trust", "--http-port", "0", program=program) as served:
        old = served.instances(*ROLES)[0]
        suspend(old["pid"])
        assert ask(served.url, IS_REPLICA) is False
        assert has_exited(old["pid"])


@pytest.mark.slow
@pytest.mark.skipif(QUICK, reason="runs in the full tier")
def test_a_writer_that_hangs_is_unhealthy(tmp_path):
    program = command_with(supervisor.__name__, _UNANSWERED_PINGS_MAX=PATIENCE_S)
    with serving(tmp_path / "cluster", "--replicas", "2", "--trust", "--http-port", "0", program=program) as served:
        writer = served.instances(*ROLES)[0]
        suspend(writer["pid"])
        try:
            assert get(f"{served.http_url}/health")[0] == 503
        finally:
            os.kill(writer["pid"], signal.SIGCONT)


def test_the_reader_endpoint_passes_over_a_replica_that_hangs(served):
    _, hung, other = served.instances(*ROLES)
    logged = len(served.log)
    suspend(hung["pid"])
    try:
        warning = f"{hung['name']} does not answer, and gets no new connections"
        assert eventually(lambda: warning in served.log[logged:], every_s=0.1)
        assert [ask(served.reader_url, IS_REPLICA) for _ in range(3)] == [True] * 3
        # A connection that had gone to it would have waited until it was killed.
        assert not has_exited(hung["pid"])
    finally:
        os.kill(hung["pid"], signal.SIGCONT)

    def both_take_connections():
        with connect(served.reader_url), connect(served.reader_url):
            counts = connections(served)
        return counts.get(hung["name"]) == counts.get(other["name"]) == 1

    assert eventually(both_take_connections, every_s=0.1)


def test_a_second_supervisor_is_refused(served, directory, capsys):
    assert main(["serve", str(directory), "--pg-port", "0", "--replicas", "1"]) == 2
    assert "is served already, by instance-1, instance-2; stop that server" in capsys.readouterr().err


def test_a_failover_in_sql_answers_before_its_connection_ends(served):
    for prepare in (False, True):
        target = served.instances(*ROLES)[1]["name"]
        with connect(served.url) as connection:
            assert connection.execute(f"SELECT aurora_failover('{target}')", prepare=prepare).fetchone() == (target,)
            with pytest.raises(psycopg.OperationalError):
                eventually(lambda: not connection.execute("SELECT 1"))
        assert eventually(lambda name=target: served.instances(*ROLES)[0]["name"] == name, every_s=0.1)


def test_a_planned_failover_ends_the_connections_of_the_old_writer(served, directory):
    for key in (10, 11):
        old, _, target = served.instances(*ROLES)
        with connect(served.url) as stale:
            assert main(["failover", str(directory), "--to", target["name"]]) == 0
            with connect(served.url) as fresh:
                fresh.execute("INSERT INTO notes VALUES (%s)", [key])
                with pytest.raises(psycopg.errors.AdminShutdown):
                    eventually(lambda: not stale.execute("SELECT 1"))
                assert connections(served)[target["name"]] == 1
        writer, *replicas = served.instances(*ROLES)
        assert writer["pid"] == target["pid"]
        assert old["pid"] in [one["pid"] for one in replicas]


def test_a_replica_failure_holds_back_one_replica(served, directory):
    name = served.instances(*ROLES)[1]["name"]
    ask(served.url, f'ALTER SYSTEM SIMULATE 100 PERCENT READ REPLICA FAILURE TO "{name}" FOR INTERVAL 1 HOUR')
    ask(served.url, "INSERT INTO notes VALUES (20)")

    def seen():
        return sorted(ask(served.reader_url, "SELECT count(*) FROM notes WHERE id = 20") for _ in range(2))

    assert eventually(lambda: seen() == [0, 1], every_s=0.05)
    # The replica loses nothing when it is promoted, which also ends the fault.
    assert main(["failover", str(directory), "--to", name]) == 0
    assert ask(served.url, "SELECT count(*) FROM notes WHERE id = 20") == 1


@pytest.mark.crash
def test_a_lone_writer_serves_readers_is_restarted_and_does_not_outlive_the_supervisor(cluster_dir):
    with serving(cluster_dir, "--replicas", "0", "--http-port", "0", password="secret") as served:
        served.kill(served.instances("writer")[0])
        assert ask(served.reader_url, IS_REPLICA, password="secret") is False
        (writer,) = served.instances("writer")
        assert get(f"{served.http_url}/health")[0] == 200
        assert served.stop(signal.SIGKILL) == -signal.SIGKILL
        assert eventually(lambda: has_exited(writer["pid"]))


def test_several_writers_share_the_cluster_endpoint_and_all_stop_on_sigterm(cluster_dir):
    with serving(cluster_dir, "--replicas", "0", "--writers", "2", "--trust", "--http-port", "0") as served:
        writers = served.instances("writer", "writer")
        with connect(served.url) as one, connect(served.url) as other:
            one.execute("CREATE TABLE notes (id int PRIMARY KEY)")
            other.execute("INSERT INTO notes VALUES (1)")
            assert list(connections(served).values()) == [1, 1]
        assert served.stop() == 0
        assert all(has_exited(writer["pid"]) for writer in writers)


def test_a_member_that_cannot_start_ends_the_command(cluster_dir):
    cluster_dir.mkdir()
    (cluster_dir / "other.txt").touch()
    command = [sys.executable, "-m", "aurora_engine", "serve", cluster_dir, "--pg-port", "0", "--replicas", "1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert "instance-1 cannot run: cannot use" in done.stderr


@pytest.mark.slow
@pytest.mark.crash
@pytest.mark.skipif(QUICK, reason="runs in the full tier")
def test_pgbench_loses_no_acknowledged_transaction_when_the_writer_is_killed_five_times(served, tmp_path):
    programs = programs_or_skip()
    pgbench, script, clients = programs / "pgbench", tmp_path / "script.sql", 4
    script.write_text(NUMBERED_SCRIPT)
    subprocess.run([pgbench, "--initialize", "--init-steps=dtp", served.url], check=True, timeout=PATIENCE_S)
    for table, count in (("accounts", 1000), ("tellers", 10), ("branches", 1)):
        columns = f"{table[0]}id, {table[0]}balance"
        ask(served.url, f"INSERT INTO pgbench_{table} ({columns}) SELECT generate_series(1, {count}), 0")
    acknowledged = Counter()
    for run in range(5):
        command = [pgbench, "--no-vacuum", f"--client={clients}", f"--time={PATIENCE_S}", f"--file={script}"]
        command += [f"--define=run={run}", "--define=number=0", "--log", f"--log-prefix={tmp_path}/log{run}"]
        with subprocess.Popen([*command, served.url], stdout=subprocess.PIPE, text=True) as process:
            try:
                enough = f"SELECT count(*) >= 100 FROM pgbench_history WHERE filler LIKE '{run} %'"
                assert eventually(lambda query=enough: ask(served.url, query), every_s=0.1)
                served.kill(served.instances(*ROLES)[0])
                output, _ = process.communicate(timeout=PATIENCE_S)
            finally:
                process.kill()
        # The log has a line for each acknowledged commit, which begins with the client's number.
        lines = (tmp_path / f"log{run}.{process.pid}").read_text().splitlines()
        assert len(lines) == int(re.search(r"actually processed: (\d+)", output)[1]) > 0
        acknowledged.update((run, int(line.split()[0])) for line in lines)

    with connect(served.url) as connection:
        rows = connection.execute("SELECT filler FROM pgbench_history").fetchall()
    stored = Counter(tuple(map(int, filler.split())) for (filler,) in rows)
    promised = {(*client, number + 1) for client, count in acknowledged.items() for number in range(count)}
    assert promised - stored.keys() == set()
    assert set(stored.values()) == {1}
    # The acknowledgement of each client's last commit may have been lost.
    assert all(number == acknowledged[run, client] + 1 for run, client, number in stored.keys() - promised)
    for table, key in (("accounts", "aid"), ("tellers", "tid"), ("branches", "bid")):
        with connect(served.url) as connection:
            balances = connection.execute(
                f"SELECT {key}, {key[0]}balance FROM pgbench_{table} WHERE {key[0]}balance <> 0"
            )
            sums = connection.execute(
                f"SELECT {key}, sum(delta) FROM pgbench_history GROUP BY 1 HAVING sum(delta) <> 0"
            )
            assert dict(balances.fetchall()) == dict(sums.fetchall())
