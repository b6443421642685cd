"""Region replicas: they end equal to their source, refuse writes, and take over."""

import datetime as dt
import json
import shutil
import socket
import subprocess
import sys
import threading

import psycopg
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from aurora_engine.replication import state
from tests.changes.workload import Workload, catch_up, contents, rows_of
from tests.cli.serving import get
from tests.server.certificates import self_signed
from tests.support import PATIENCE_S, QUICK, eventually, size

STATE = "select current_setting('transaction_read_only'), pg_is_in_recovery()"


@pytest.fixture
def source(tmp_path):
    with au.open(tmp_path / "us", region="us") as db:
        db.sql("create table t (id serial primary key, body text)")
        db.sql("insert into t (body) values ('seeded')")
        yield db


@pytest.fixture
def replica(source, tmp_path):
    with source.create_region_replica(tmp_path / "eu", region="eu") as db:
        yield db


def is_in_state(replica, expected):
    return eventually(lambda: replica.replication().state == expected, every_s=0.02)


def test_everything_arrives_and_a_promoted_replica_continues_it(source, replica):
    for statement in (
        "create type mood as enum ('low', 'high')",
        "create table moods (id bigint generated always as identity primary key, m mood, a int[], i interval)",
        "insert into moods (m, a, i) values ('high', '{1,2}', '1 day')",
        "create view high as select id from moods where m = 'high'",
        "create sequence tickets start 500",
        "select nextval('tickets')",
        "create role ann login password 'secret'",
        "grant select on high to ann",
        "insert into t (body) values ('gone')",
        "delete from t where body = 'gone'",
    ):
        source.sql(statement).to_dicts()
    with source.transaction(token="paid") as tx:
        tx.sql("update t set body = 'changed'")
    catch_up(replica, source)
    assert contents(replica) == contents(source)
    status = replica.status()
    assert (status.region, len(status.nodes), source.status().replication) == ("eu", 6, None)
    assert (status.replication.state, status.replication.lag.total_seconds()) == ("following", 0)
    assert status.replication.time == tx.committed.time
    assert "following at position" in repr(status)
    assert [metric.values for metric in replica.metrics() if metric.name == "AuroraBinlogReplicaLag"] == [{"": 0}]
    assert replica.promote() == source.change_log().position
    assert replica.replication() is None
    assert replica.committed("paid") is not None
    assert rows_of(replica, "select has_table_privilege('ann', 'high', 'select')") == [(True,)]
    assert rows_of(replica, "select nextval('tickets') > 500") == [(True,)]
    assert rows_of(replica, "insert into t (body) values ('new') returning id > 2") == [(True,)]
    assert rows_of(replica, "insert into moods (m) values ('low') returning id > 1") == [(True,)]


@pytest.mark.parametrize("is_open", [True, False], ids=["open source", "closed source"])
def test_a_promotion_first_applies_what_the_source_has(source, replica, is_open):
    place = replica.path
    replica.close()
    for _ in range(3):
        source.sql("insert into t (body) values ('late')")
    if not is_open:
        source.close()
    assert main(["promote", place]) == 0
    with au.open(place) as promoted:
        assert promoted.replication() is None
        assert rows_of(promoted, "select count(*) from t where body = 'late'") == [(3,)]


def test_a_promotion_without_its_source_must_be_confirmed(source, replica, capsys):
    place = replica.path
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        replica.follow(f"postgresql://admin@127.0.0.1:{unused.getsockname()[1]}/aurora")
        with pytest.raises(ex.ReplicationStopped, match="catch_up=False"):
            replica.promote()
        assert replica.replication() is not None
        replica.close()
        assert main(["promote", place]) != 0
        assert "--no-catch-up" in capsys.readouterr().err
        assert main(["promote", place, "--no-catch-up"]) == 0


def test_a_missing_directory_may_be_an_unmounted_disk(source, replica):
    place = source.path
    source.close()
    shutil.rmtree(place)
    with pytest.raises(ex.ReplicationStopped, match="catch_up=False"):
        replica.promote()
    replica.promote(catch_up=False)
    assert replica.replication() is None


def test_a_session_learns_whether_its_cluster_follows_another(source, replica):
    with source.sql_session() as first, replica.sql_session() as second:

        def states():
            return [tuple(session.sql(STATE).to_dicts()[0].values()) for session in (first, second)]

        assert states() == [("off", False), ("on", True)]
        replica.promote()
        assert states() == [("off", False), ("off", False)]


@pytest.mark.parametrize("variable", ["", "other"])
def test_a_replica_is_served_with_the_password_of_its_source(source, replica, monkeypatch, variable):
    monkeypatch.setenv("AURORA_PASSWORD", variable)
    with replica.serve("127.0.0.1", 0) as server:
        source.sql("alter role admin password 'secret'")
        catch_up(replica, source)
        with psycopg.connect(server.url, password="secret") as connection:
            assert connection.execute("select body from t").fetchall() == [("seeded",)]


def test_a_replica_refuses_every_kind_of_write(source, replica):
    source.sql("create sequence s")
    catch_up(replica, source)
    before = contents(replica)
    for write in (
        lambda: replica.sql("insert into t values (7, 'x')"),
        lambda: replica.sql("insert into t (body) values ('x')"),
        lambda: replica.sql("select nextval('s')"),
        lambda: replica.sql("select setval('s', 9)"),
        lambda: replica.sql("create role bob"),
        lambda: replica.sql("alter table t add column n int"),
        lambda: replica.insert_many("t", [{"id": 7, "body": "x"}]),
        lambda: replica.load("t", pa.table({"id": range(7, 500)})),
        lambda: replica.create_index("t", "by_body", "body"),
        lambda: replica.truncate("t"),
        lambda: replica.drop_table("t"),
        lambda: replica.run(lambda tx: None, token="mine"),
    ):
        with pytest.raises(ex.ReadOnlyCluster, match="region replica; write to its source"):
            write()
    with pytest.raises(ex.ReadOnlyCluster) as error:
        replica.sql("delete from t")
    assert error.value.sqlstate == "25006"
    replica.analyze("t")
    replica.snapshot("allowed")
    assert contents(replica) == before


def test_its_region_differs_and_five_are_the_most(source, tmp_path):
    with pytest.raises(ex.RegionMismatch, match="another region"):
        source.create_region_replica(tmp_path / "same", region="us")
    (tmp_path / "full").mkdir()
    (tmp_path / "full" / "notes.txt").write_text("mine")
    with pytest.raises(ex.NotACluster):
        source.create_region_replica(tmp_path / "full", region="eu")
    assert (source.region_replicas(), (tmp_path / "full" / "notes.txt").read_text()) == ([], "mine")
    for number in range(5):
        source.create_region_replica(tmp_path / f"r{number}", region="eu").close()
    with pytest.raises(ex.InvalidOption, match="5 region replicas"):
        source.create_region_replica(tmp_path / "r5", region="ap")
    source.forget_region_replica(source.region_replicas()[0])
    source.create_region_replica(tmp_path / "r5", region="ap").close()
    assert [one.region for one in source.region_replicas()] == ["eu"] * 4 + ["ap"]
    with au.open(memory=True) as db, pytest.raises(ex.InvalidOption, match="in memory"):
        db.create_region_replica(tmp_path / "r6", region="eu")


@pytest.mark.skipif(QUICK, reason="runs in the full tier")
@pytest.mark.parametrize("step", [3, 96], ids=["row by row", "by a rebuild"])
def test_a_large_load_over_existing_rows_arrives(source, replica, step):
    source.sql("create index on t (length(body))")
    source.sql(f"insert into t select g, 'kept' from generate_series(2, 99, {step}) g")
    start = source.change_log().position
    # A smaller load would be an ordinary transaction.
    source.load("t", pa.table({"id": range(20, 54), "body": ["b" * 2**20] * 34}), on_conflict="replace")
    assert [commit.is_load for commit in source.change_stream(start, timeout=0)] == [True]
    catch_up(replica, source)
    for query in ("select id, length(body) from t", "select id from t where length(body) = 4"):
        assert rows_of(replica, query) == rows_of(source, query)
    replica.promote()
    assert rows_of(replica, "insert into t (body) values ('new') returning id > 98") == [(True,)]


def test_it_stops_after_a_backtrack_and_continues_when_that_is_undone(source, replica):
    source.snapshot("before")
    source.sql("insert into t (body) values ('undone')")
    catch_up(replica, source)
    position = replica.replication().position
    undone = source.backtrack("before")
    source.sql("insert into t (body) values ('other')")
    assert is_in_state(replica, "stopped")
    status = replica.status().replication
    assert (status.position, "ChangeLogRewound" in status.error) == (position, True)
    with pytest.raises(ex.ReplicationStopped, match="backtrack"):
        catch_up(replica, source)
    with pytest.raises(ex.ReplicationStopped, match="differs from its source"):
        replica.promote(at=source.change_log().position)
    assert rows_of(replica, "select body from t") == [("seeded",), ("undone",)]
    source.backtrack(undone.from_lsn)
    assert is_in_state(replica, "following")


@pytest.mark.parametrize("change", ["insert into t values (50, 'diverged')", "delete from t"])
def test_it_stops_at_the_commit_that_it_cannot_apply(source, replica, change):
    replica.promote()
    replica.sql(change)
    replica.demote()
    start = source.change_log().position
    for key in range(45, 55):
        with source.transaction() as tx:
            tx.sql("update t set body = 'y' where id = $1", [key - 49])
            tx.sql("insert into t values ($1, 'x')", [key])
    replica.follow(source.path, after=start)
    assert is_in_state(replica, "stopped")
    assert rows_of(replica, "select max(id) from t where body = 'x'") == [(49,)]
    assert "differs from the source's" in replica.replication().error


def test_a_copy_or_a_backtrack_of_a_replica_does_not_repeat_an_accident(source, replica, tmp_path):
    replica.snapshot("before")
    source.sql("delete from t")
    catch_up(replica, source)
    replica.clone(tmp_path / "copy", at="before").close()
    replica.backtrack("before")
    with au.open(tmp_path / "copy") as copy:
        for db in (copy, replica):
            with pytest.raises(ex.ReplicationStopped, match="copied or backtracked"):
                catch_up(db, source)
            assert rows_of(db, "select body from t") == [("seeded",)]
        copy.promote()
    replica.follow(source.path)
    catch_up(replica, source)
    assert rows_of(replica, "select body from t") == []


def test_a_switchover_is_the_sources_alone_and_can_be_resumed(source, replica, tmp_path):
    with source.clone(tmp_path / "staging") as clone, pytest.raises(ex.InvalidOption, match="of this cluster"):
        clone.switch_over(replica)
    replica.enable_change_log()
    replica.wait_for_replication(last := source.demote(), timeout=PATIENCE_S)
    replica.promote(at=last)
    replica.sql("insert into t (body) values ('meanwhile')")
    source.switch_over(replica)
    catch_up(source, replica)
    assert contents(replica) == contents(source)


def test_the_lag_shows_while_a_reader_holds_a_lock(source, replica):
    with replica.transaction() as tx:
        tx.sql("lock table t in access share mode")
        source.sql("delete from t")
        assert eventually(lambda: replica.replication().lag.total_seconds() > 0)
    catch_up(replica, source)
    assert eventually(lambda: replica.replication().lag.total_seconds() == 0)


@pytest.mark.skipif(QUICK, reason="runs in the full tier")
def test_whole_rows_may_exceed_the_size_of_a_transaction(source, replica):
    source.sql("alter table t add column n int")
    for first in (10, 80):
        source.sql("insert into t select g, repeat('x', 1 << 20) from generate_series($1::int, $1 + 69) g", [first])
    source.sql("update t set n = 1")
    catch_up(replica, source)
    assert rows_of(replica, "select count(n) from t") == [(141,)]


def test_a_switchover_under_writes_loses_nothing(source, replica):
    acknowledged, clusters = [], [source, replica]

    def write(stop):
        while not stop.is_set():
            try:
                acknowledged.extend(rows_of(clusters[0], "insert into t (body) values ('x') returning id"))
            except ex.ReadOnlyCluster:
                clusters.reverse()

    stop = threading.Event()
    writer = threading.Thread(target=write, args=(stop,))
    writer.start()
    try:
        for old, new in ((source, replica), (replica, source), (source, replica)):
            more = len(acknowledged) + 5
            assert eventually(lambda more=more: len(acknowledged) > more)
            old.switch_over(new, timeout=PATIENCE_S)
    finally:
        stop.set()
        writer.join()
    catch_up(source, replica)
    assert rows_of(replica, "select id from t where body = 'x'") == sorted(acknowledged, key=repr)
    assert contents(replica) == contents(source)
    assert source.region_replicas() == []
    assert replica.region_replicas() == [au.RegionReplica(source.status().cluster, "us", source.path)]


def test_a_new_table_never_gets_the_id_of_a_replicated_one(source, replica):
    for number in range(size(quick=10, full=100)):
        source.sql(f"create table a{number} ()")
    catch_up(replica, source)
    replica.promote()
    for number in range(size(quick=10, full=100)):
        replica.sql(f"create table b{number} ()")
    assert rows_of(replica, "select count(*) - count(distinct oid) from pg_class") == [(0,)]


class Relay:
    """Passes connections on to a port, until they are cut."""

    def __init__(self, port):
        self.listener, self.sockets, self.is_cut = socket.create_server(("127.0.0.1", 0)), [], False
        threading.Thread(target=self.accept, args=(port,), daemon=True).start()

    def accept(self, port):
        while True:
            try:
                near, _ = self.listener.accept()
            except OSError:
                return
            if self.is_cut:
                near.close()
                continue
            far = socket.create_connection(("127.0.0.1", port))
            self.sockets += [near, far]
            for ends in ((near, far), (far, near)):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, origin, target):
        with origin:
            try:
                while data := origin.recv(1 << 16):
                    target.sendall(data)
                target.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def cut(self):
        self.is_cut = True
        while self.sockets:
            try:  # noqa: SIM105
                self.sockets.pop().shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def close(self):
        self.cut()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def test_over_a_network_link_that_breaks(source, tmp_path, monkeypatch):
    monkeypatch.setenv("PGPASSWORD", "secret")
    source.sql("insert into t values (0, '')")
    relay = Relay(source.serve(port=0, password="secret").port)
    url = f"postgresql://admin@127.0.0.1:{relay.listener.getsockname()[1]}/aurora"
    with pytest.raises(ex.InvalidOption, match="pgpass"):
        source.create_region_replica(tmp_path / "eu", region="eu", source=url.replace("admin", "admin:secret"))
    with source.create_region_replica(tmp_path / "eu", region="eu", source=url) as replica:
        for _ in range(3):
            for number in range(20):
                source.sql("update t set body = body || 'x' where id = 0")
                if number == 10:
                    relay.cut()
            assert is_in_state(replica, "disconnected")
            assert replica.replication().lag.total_seconds() > 0
            relay.is_cut = False
            catch_up(replica, source)
        assert contents(replica) == contents(source)
        assert is_in_state(replica, "following")
    relay.close()


def test_a_source_on_another_machine_must_prove_its_name(source, replica, tmp_path, monkeypatch):
    monkeypatch.setenv("PGPASSWORD", "secret")
    for name in ("PGSSLMODE", "PGSSLROOTCERT"):
        monkeypatch.delenv(name, raising=False)
    # This spelling of the loopback address counts as a name, which could mean any machine.
    host = "127.0.1"
    tls = self_signed(tmp_path, hosts=(host,))
    plain, secured = (
        f"postgresql://admin@{host}:{source.serve(port=0, password='secret', **options).port}/aurora"
        for options in ({}, tls)
    )
    for url, fault in ((plain, "does not support SSL"), (secured, "certificate")):
        replica.follow(url)
        eventually(lambda fault=fault: fault in (replica.replication().error or ""))
    for url in (f"{secured}?sslrootcert={tls['tls_cert']}", f"{plain}?sslmode=disable"):
        replica.follow(url)
        source.sql("insert into t (body) values ('sent')")
        catch_up(replica, source)
    with pytest.raises(ex.InvalidOption, match="would store its password"):
        replica.follow(f"{secured}?sslpassword=secret")


def test_a_replica_that_has_stopped_or_fallen_behind_fails_the_check(source, replica, capsys, monkeypatch):
    check = ["status", replica.path, "--check"]
    source.snapshot("before")
    source.sql("insert into t (body) values ('undone')")
    catch_up(replica, source)
    assert main(check) == 0
    undo = source.backtrack("before").from_lsn
    assert is_in_state(replica, "stopped")
    assert main(check) == 1
    assert "does not follow its source: ChangeLogRewound" in capsys.readouterr().err
    with replica.serve(port=0, http_port=0, trust=True) as server:
        status, body = get(f"{server.http_url}/health")
    assert (status, json.loads(body)["replication"]) == (200, "the replica does not follow its source")
    source.backtrack(undo)
    assert is_in_state(replica, "following")
    assert main(check) == 0
    source.close()
    assert is_in_state(replica, "disconnected")
    monkeypatch.setattr(state, "LAG_MAX", dt.timedelta())
    assert main(check) == 1
    assert "lacks its source's commits" in capsys.readouterr().err


def test_the_log_of_a_replica_is_not_deleted_by_accident(source, replica):
    with pytest.raises(ex.InvalidOption, match="forget_region_replica"):
        source.disable_change_log()
    source.sql("insert into t (body) values ('still sent')")
    catch_up(replica, source)
    source.forget_region_replica(replica.status().cluster)
    source.disable_change_log()
    assert source.change_log() is None


def test_only_a_superuser_reads_the_log_through_sql(source):
    source.enable_change_log()
    source.sql("create role ann")
    with pytest.raises(au.SqlError, match="no request"):
        source.sql("select aurora_read_change_log('nonsense')")
    with source.sql_session() as session:
        session.sql("set role ann")
        with pytest.raises(au.SqlError) as error:
            session.sql("select aurora_read_change_log($1)", [bytes([1, 0, 0, 0])])
    assert error.value.sqlstate == "42501"


WRITER = """
import sys, aurora_engine as au
db = au.open(sys.argv[1])
while True:
    with db.transaction() as tx:
        tx.sql("update counter set n = n + 1")
        n = tx.sql("insert into steps select n from counter returning n").to_dicts()[0]["n"]
    print(n, flush=True)
"""
FOLLOWER = """
import sys, time, aurora_engine as au
db, last = au.open(sys.argv[1]), None
while True:
    if (position := db.replication().position) != last:
        print(last := position, flush=True)
    time.sleep(0.001)
"""


def test_each_commit_is_applied_once_when_either_side_is_killed(tmp_path):
    paths = tmp_path / "us", tmp_path / "eu"
    with au.open(paths[0]) as source:
        source.sql("create table counter as select 0 as n")
        source.sql("create table steps (n int primary key)")
        source.create_region_replica(paths[1], region="eu").close()

    def start(side):
        program = (WRITER, FOLLOWER)[side]
        return subprocess.Popen([sys.executable, "-c", program, paths[side]], stdout=subprocess.PIPE)

    def kill(process):
        process.kill()
        process.communicate()

    processes = [start(0), start(1)]
    try:
        for turn in range(size(quick=2, full=16)):
            for _ in range(4):
                assert processes[1].stdout.readline()
            kill(processes[turn % 2])
            processes[turn % 2] = start(turn % 2)
            assert processes[turn % 2].stdout.readline()
    finally:
        for process in processes:
            kill(process)
    with au.open(paths[1]) as replica:
        assert is_in_state(replica, "disconnected")
        assert rows_of(replica, "select count(*) = (select n from counter), count(*) > 0 from steps") == [(True, True)]
        with au.open(paths[0]) as source:
            catch_up(replica, source)
            assert contents(replica) == contents(source)


def test_shared_clusters_and_the_commands(tmp_path, capsys):
    us, eu = str(tmp_path / "us"), str(tmp_path / "eu")
    with au.open(us, shared=True, name="us", lease=PATIENCE_S) as source:
        source.sql("create table t (id int primary key)")
        assert main(["create-region-replica", us, eu, "--region", source.status().region]) == 2
        assert main(["create-region-replica", us, eu, "--region", "eu"]) == 0
        with au.open(eu, shared=True, name="a", lease=PATIENCE_S) as first, au.open(eu, shared=True) as second:
            source.sql("insert into t values (1)")
            catch_up(second, source)
            with pytest.raises(ex.ReadOnlyCluster):
                second.sql("insert into t values (9)")
            first.close()
            source.sql("insert into t values (2)")
            assert main(["switch-over", us, eu, "--timeout", str(PATIENCE_S)]) == 0
            capsys.readouterr()
            assert main(["switch-over", us, eu]) == 2
            assert "the roles are exchanged already" in capsys.readouterr().err
            second.sql("insert into t values (3)")
            catch_up(source, second)
            assert rows_of(source, "select id from t") == [(1,), (2,), (3,)]
        assert main(["promote", us]) == 0
        source.sql("insert into t values (4)")
        assert main(["promote", us]) == 2
        capsys.readouterr()
        assert main(["region-replicas", eu, "--json"]) == 0
        (entry,) = json.loads(capsys.readouterr().out)
        assert main(["region-replicas", eu, "--forget", entry["cluster"]]) == 0
        assert (entry["place"], capsys.readouterr().out) == (us, "The cluster has no region replicas.\n")
        assert main(["change-log", us, "--on", "--retention-hours", "2", "--json"]) == 0
        assert json.loads(capsys.readouterr().out)["retention"] == 7200
        assert main(["change-log", us, "--off"]) == 0
        assert source.change_log() is None


@pytest.mark.parametrize("seed", range(100, 100 + size(quick=1, full=12)))
def test_a_random_workload_reaches_a_replica_and_its_own_replica(tmp_path, seed):
    workload = Workload(seed)
    with au.open(tmp_path / "us", replicas=1) as source:
        for _ in range(15):
            workload.step(source)
        with (
            source.create_region_replica(tmp_path / "eu", region="eu") as replica,
            replica.create_region_replica(tmp_path / "ap", region="ap") as chained,
        ):
            for number in range(1, size(quick=50, full=300) + 1):
                workload.step(source)
                if number % 40 == 0:
                    source.failover(force=number % 80 == 0)
                    replica.faults.crash_writer()
                if number % 50 == 0:
                    catch_up(replica, source)
                    assert contents(replica) == contents(source)
            catch_up(chained, replica)
            assert contents(chained) == contents(source)
    assert au.verify(tmp_path / "eu").ok


def test_rows_that_violate_a_constraint_which_is_not_valid_arrive(source, replica):
    for statement in (
        "create table u as select generate_series(1, 5000) as n",
        "alter table u add check (n < 0) not valid, add foreign key (n) references t not valid",
        "alter table u add primary key (n)",
        "create database copy template aurora",
    ):
        source.sql(statement)
    catch_up(replica, source)
    assert contents(replica) == contents(source)


def test_a_sequence_arrives_with_is_called(source, replica):
    states = "select last_value, is_called from s union all select last_value, is_called from t_id_seq"
    for statement in (
        "create sequence s start 5; select setval('t_id_seq', 7, false)",
        "select setval('s', 4); select setval('t_id_seq', 7)",
        "select setval('s', 40, false)",
        "alter sequence s restart with 20",
        "alter sequence t_id_seq restart with 30",
        # Rows would reserve a block of numbers, whose end a replica shows.
        "delete from t; alter table t alter body type int using 0",
    ):
        for part in statement.split(";"):
            source.sql(part).to_dicts()
        catch_up(replica, source)
        assert rows_of(replica, states) == rows_of(source, states), statement
    replica.promote()
    replica.sql("alter sequence s increment 10")
    assert rows_of(replica, "select nextval('s'), nextval('t_id_seq')") == [(20, 30)]


def test_rows_arrive_although_they_fail_a_check_by_now(source, replica):
    source.sql("create table seen (n int, at timestamptz default now() check (at = now()))")
    source.sql("insert into seen (n) select generate_series(1, 5000)")
    source.sql("alter table seen alter n type text")
    catch_up(replica, source)
    replica.promote()
    assert rows_of(replica, "select count(*) from seen") == [(5000,)]
    with pytest.raises(ex.CheckViolation):
        replica.sql("update seen set n = null")


def test_functions_and_policies_arrive(source, replica):
    for statement in (
        "create function initial(s text) returns text immutable language plpgsql as 'begin return left(s, 1); end'",
        "create unique index on t (initial(body))",
        "create user ann",
        "grant select (body) on t to ann",
        "create policy p on t using (initial(body) = 'a')",
        "alter table t enable row level security",
        "insert into t (body) values ('apple')",
    ):
        source.sql(statement)
    catch_up(replica, source)
    with replica.sql_session(user="ann") as ann:
        assert rows_of(ann, "select body from t") == [("apple",)]
    replica.promote()
    with pytest.raises(ex.DuplicateKey):
        replica.sql("insert into t (body) values ('acorn')")
