"""Changes of owner, stopped processes, replicas and several writers."""

from __future__ import annotations

import contextlib
import time
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.shared.processes import Process, Processes, despite_retryable
from tests.support import PATIENCE_S, eventually


def owner_seen_by(process: Process) -> str:
    return despite_retryable(process, "db.instances[0]")


def status_of(process: Process, name: str) -> au.InstanceStatus:
    return {instance.name: instance for instance in process.run("db.status().instances")}[name]


def shows(process: Process, source: str, expected: Any) -> bool:
    """Whether a process that may lag comes to show this value."""
    return eventually(lambda: despite_retryable(process, source) == expected)


# -------------------------------------------------------------------------------------- clean exits


@pytest.mark.parametrize("how", ["exit", "close", "failover"])
def test_a_hand_over_keeps_transactions_locks_and_views(processes: Processes, how: str) -> None:
    processes.extend("lock claim")
    owner, holder, other = (processes.open() for _ in range(3))
    epoch = owner.run("put(1, 100); put(2, 100); db.status().epoch")
    holder.run("tx = begin(isolation='serializable'); tx.update(accounts, 1, balance=1)")
    other.run("view = db.view(); tx = begin(); tx.update(accounts, 2, balance=2)")
    if how == "exit":
        owner.exit()
    else:
        owner.run(f"db.{how}(); None")
    assert other.run("db.instances[0]") in {holder.worker_name, other.worker_name}
    assert other.run("db.status().epoch") > epoch
    with pytest.raises(ex.LockNotAvailable):
        other.run("tx.get(accounts, 1, for_update=True, nowait=True)")
    holder.run("tx.insert(accounts, Account(3, 3)); tx.commit(); None")
    assert other.run("tx.commit(); balances()") == {1: 1, 2: 2, 3: 3}
    assert other.run("[row.balance for row in view.range(accounts)]") == [100, 100]


def test_a_hand_over_keeps_conflicts(processes: Processes) -> None:
    processes.extend("lock claim")
    owner, writer, skewed = (processes.open() for _ in range(3))
    owner.run("put(1, 100)")
    writer.run("tx = begin(); tx.get(accounts, 1); None")
    skewed.run("tx = begin(isolation='serializable'); tx.get(accounts, 1); tx.upsert(accounts, Account(2, 2))")
    owner.run("put(1, 50)")
    owner.exit()
    with pytest.raises(ex.WriteConflict):
        writer.run("finish(tx, lambda: tx.update(accounts, 1, balance=101))")
    with pytest.raises(ex.SerializationFailure):
        skewed.run("tx.commit()")
    assert writer.run("balances()") == {1: 50}


def test_a_lock_wait_continues_across_a_hand_over(processes: Processes) -> None:
    processes.extend("lock claim")
    owner, holder, waiter = (processes.open() for _ in range(3))
    holder.run("tx = begin(); tx.upsert(accounts, Account(1, 1))")
    waiter.start("with db.transaction(lock_timeout=None) as tx: tx.update(accounts, 1, balance=col('balance') + 1)")
    assert not waiter.has_result(within_s=0.1)
    owner.exit()
    holder.run("db.status(); None")
    assert not waiter.has_result()
    holder.run("tx.commit(); None")
    waiter.result()
    assert holder.run("balances()") == {1: 2}


def test_busy_processes_see_no_error_while_owners_exit(processes: Processes) -> None:
    processes.extend("lock claim")
    leaving = [processes.open(name=f"w{tier}", tier=tier, writers=4) for tier in range(4)]
    leaving[0].run("put(1, 0)")
    workers = [processes.open() for _ in range(2)]
    for worker in workers:
        worker.run("""
            import threading
            from concurrent.futures import ThreadPoolExecutor

            def keep_adding():
                added = 0
                while not done.is_set():
                    with db.transaction(lock_timeout=None) as tx:
                        tx.update(accounts, 1, balance=col("balance") + 1)
                    added += 1
                    assert db.get(accounts, 1).balance >= added
                return added

            done, pool = threading.Event(), ThreadPoolExecutor(2)
            busy = [pool.submit(keep_adding) for _ in range(2)]
        """)
    for owner in leaving:
        goal = owner.run("balances()[1]") + 20
        has_moved = f"balances()[1] > {goal} or any(thread.done() for thread in busy)"
        assert shows(workers[0], has_moved, True)
        owner.exit()
        for worker in workers:
            worker.run("db.status(); None")
    added = sum(worker.run("done.set(); sum(thread.result() for thread in busy)") for worker in workers)
    assert workers[0].run("balances()") == {1: added}


def test_failover_moves_the_cluster_to_the_named_process(processes: Processes) -> None:
    first, second = processes.open(name="first", writers=2), processes.open(name="second", tier=0)
    worker = processes.open()
    moves = [(first, worker.worker_name), (first, "second"), (worker, "first"), (second, "second")]
    for key, (caller, to) in enumerate(moves):
        caller.run(f"db.failover({to!r}); None")
        assert [process.run("db.instances[0]") for process in (first, second, worker)] == [to] * 3
        caller.run(f"put({key}, 0)")
    with pytest.raises(ex.UnknownInstance, match="nobody"):
        worker.run("db.failover('nobody')")
    assert first.run("len(balances())") == len(moves)


# ------------------------------------------------------------------------------------------- kills


@pytest.mark.crash
def test_a_killed_owner_loses_no_commit_and_open_writes_are_retryable(processes: Processes) -> None:
    owner, first, second = (processes.open() for _ in range(3))
    for key, process in enumerate((owner, first, second)):
        process.run(f"put({key}, 100)")
    epoch = owner.run("tx = begin(); tx.update(accounts, 0, balance=0); db.status().epoch")
    first.run("tx = begin(); tx.update(accounts, 1, balance=0)")
    owner.kill()
    with pytest.raises(ex.Retryable) as ended:
        first.run("tx.commit()")
    assert "backtrack" not in str(ended.value)
    assert second.run("balances()") == {0: 100, 1: 100, 2: 100}
    second.run("put(0, 1); put(1, 1)")
    assert first.run("balances()") == {0: 1, 1: 1, 2: 100}
    assert first.run("db.status().epoch") > epoch
    assert "failover" in first.run("[event.what for event in db.events()]")


@pytest.mark.crash
def test_a_commit_in_flight_learns_its_outcome_from_the_successor(processes: Processes) -> None:
    owner, member = processes.open(), processes.open()
    member.run("put(1, 0); tx = begin(); tx.update(accounts, 1, balance=1)")
    owner.stop()
    member.start("tx.commit(); None")
    assert not member.has_result(within_s=0.1)
    owner.kill()
    with pytest.raises(ex.Retryable):
        member.result()
    assert member.run("balances()") == {1: 0}


@pytest.mark.crash
def test_the_successor_keeps_its_cache(processes: Processes) -> None:
    owner = processes.open()
    owner.run("db.load(accounts, [(key, key) for key in range(50_000)])")
    heir = processes.open()
    read_all = "sum(row.balance for row in db.get_many(accounts, range(0, 50_000, 100)))"
    total = heir.run(read_all)
    owner.kill()
    despite_retryable(heir, "put(-1, 0)")
    assert heir.run(read_all) == total
    assert status_of(heir, heir.worker_name).rejoins == 0


@pytest.mark.crash
def test_a_killed_member_loses_its_locks_and_stalls_nobody(processes: Processes) -> None:
    owner, doomed = processes.open(name="a", writers=3), processes.open(name="b")
    other = processes.open(name="c")
    epoch = doomed.run("tx = begin(); tx.upsert(accounts, Account(1, 1)); db.status().epoch")
    other.run("tx = begin(); tx.upsert(accounts, Account(2, 2))")
    owner.start("put(1, 5)")
    doomed.kill()
    owner.result()
    assert other.run("tx.commit(); balances(), db.status().epoch, db.instances") == ({1: 5, 2: 2}, epoch, ("a", "c"))


@pytest.mark.crash
def test_a_cluster_whose_processes_were_all_killed_opens_again(processes: Processes) -> None:
    everybody = [processes.open() for _ in range(3)]
    for key, process in enumerate(everybody):
        process.run(f"put({key}, 1)")
    for process in reversed(everybody):
        process.kill()
    assert processes.open(shared=False).run("balances()") == {0: 1, 1: 1, 2: 1}


def order_of_promotion(template: Process, path: Path, end) -> list[str]:
    """Ends one owner after the other, and returns the successors. They have joined in the wrong order."""
    with Processes(template, path) as processes:
        processes.extend("head start")
        owner, worker = processes.open(writers=3), processes.open()
        named = {
            "replica": processes.open(role="replica", name="replica", tier=0),
            "low": processes.open(name="low", tier=9),
            "high": processes.open(name="high", tier=2),
        }
        order = []
        while named and owner is not worker:
            # Everybody has joined this owner, and has heard its rank.
            assert shows(worker, "len(db.instances)", len(named) + 2)
            for process in (worker, *named.values()):
                despite_retryable(process, "db.status(); None")
            end(owner)
            order.append(owner_seen_by(worker))
            owner = named.pop(order[-1], worker)
        return order


@pytest.mark.parametrize("end", [Process.exit, pytest.param(Process.kill, marks=pytest.mark.crash)])
def test_writers_are_promoted_by_tier_then_replicas_then_workers(template: Process, tmp_path: Path, end) -> None:
    assert order_of_promotion(template, tmp_path / "cluster", end) == ["high", "low", "replica"]


# ------------------------------------------------------------------------------- stopped processes


def test_a_stopped_member_loses_its_locks_and_rejoins(processes: Processes) -> None:
    owner, member = processes.open_with_short_lease(name="main"), processes.open_with_short_lease()
    despite_retryable(member, "early = None; early = begin(); early.upsert(accounts, Account(2, 1))")
    despite_retryable(member, "tx = None; tx = begin(); tx.upsert(accounts, Account(1, 1))")
    member.stop()
    despite_retryable(owner, "put(1, 2)")
    assert shows(owner, "db.instances", ("main",))
    events = despite_retryable(owner, "[(event.what, event.who) for event in db.events()]")
    assert ("lease expired", member.worker_name) in events
    member.resume()
    # This commit may start before the member has noticed. Its outcome is unknown if the owner misses its lease too.
    with pytest.raises((ex.Retryable, ex.CommitUnknown)) as failed:
        member.run("early.commit()")
    assert isinstance(failed.value, ex.Retryable) or "has not answered" in str(failed.value)
    assert shows(member, "db.instances", ("main", member.worker_name))
    with pytest.raises(ex.Retryable):
        member.run("tx.commit()")
    assert despite_retryable(member, "balances()") == {1: 2}
    despite_retryable(member, "put(1, 3)")
    assert despite_retryable(owner, "balances()") == {1: 3}


def test_a_member_that_was_dropped_does_not_read_its_old_state(processes: Processes) -> None:
    owner, member = processes.open_with_short_lease(name="main"), processes.open_with_short_lease()
    despite_retryable(owner, "put(1, 1)")
    assert despite_retryable(member, "balances()") == {1: 1}
    member.stop()
    assert shows(owner, "db.instances", ("main",))
    despite_retryable(owner, "put(1, 2)")
    # The member cannot rejoin before it reads.
    owner.stop()
    member.resume()
    with pytest.raises(ex.OwnerUnavailable):
        member.run("balances()")
    owner.resume()
    assert despite_retryable(member, "balances()") == {1: 2}


def test_a_stopped_owner_is_named_in_errors_until_it_continues(processes: Processes) -> None:
    owner, member = processes.open_with_short_lease(name="main"), processes.open_with_short_lease()
    despite_retryable(member, "put(1, 1)")
    owner.stop()
    for source in ("put(1, 2)", "db.status()", "db.create_table('notes', Note)"):
        with pytest.raises(ex.OwnerUnavailable, match=rf"\b{owner.pid}\b") as unavailable:
            member.run(source)
        assert str(owner.pid) in unavailable.value.owner
    with pytest.raises(ex.OwnerUnavailable, match=rf"\b{owner.pid}\b"):
        processes.open()
    owner.resume()
    assert despite_retryable(member, "put(2, 2); balances()") == {1: 1, 2: 2}
    assert despite_retryable(member, "db.instances[0], db.tables()") == ("main", ["accounts"])


@pytest.mark.crash
@pytest.mark.parametrize("who", ["member", "newcomer"])
def test_takeover_replaces_a_stopped_owner(processes: Processes, who: str) -> None:
    owner = processes.open_with_short_lease(name="main")
    despite_retryable(owner, "put(1, 1)")
    if who == "member":
        heir = processes.open_with_short_lease(takeover=True)
    owner.stop()
    if who == "newcomer":
        heir = processes.open_with_short_lease(takeover=True)
    assert despite_retryable(heir, "put(2, 2); balances()") == {1: 1, 2: 2}
    assert owner.has_ended(PATIENCE_S)
    assert owner_seen_by(heir) == heir.worker_name


def test_a_newcomer_with_takeover_waits_for_the_clusters_lease_not_its_own(processes: Processes) -> None:
    owner, newcomer = processes.open(), processes.new()
    owner.stop()
    newcomer.start_open(takeover=True, lease=0.5)
    assert not owner.has_ended(within_s=1.5)
    owner.resume()
    with pytest.raises(ex.InvalidOption, match="lease"):
        newcomer.result()
    assert owner.run("put(1, 1); db.instances") == (owner.worker_name,)


def test_takeover_spares_an_owner_whose_lease_has_not_ended(processes: Processes) -> None:
    owner, member = processes.open(), processes.open(takeover=True)
    owner.stop()
    member.start("put(1, 1)")
    assert not member.has_result(within_s=0.3)
    owner.resume()
    member.result()
    assert owner.run("db.instances[0], balances()") == (owner.worker_name, {1: 1})


# ---------------------------------------------------------------------------------------- replicas


def test_a_replica_follows_commits_schema_changes_loads_and_backtracks(processes: Processes) -> None:
    processes.open()
    writer, replica = processes.open(), processes.open(role="replica")
    good = writer.run("put(1, 1)")
    assert replica.run(f"with db.view(after={good}) as view: row = view.get(accounts, 1)\nrow.balance") == 1
    writer.run("db.create_table('notes', Note); db.add_column('notes', 'stars', int, default=3); None")
    writer.run("db.insert_many('notes', [{'id': 1, 'text': 'a', 'stars': 5}])")
    assert shows(replica, "'notes' in db.tables() and db.scan('notes').count()", 1)
    assert replica.run("db.get('notes', 1).stars") == 5
    writer.run("db.load(accounts, [(key, key) for key in range(2, 5000)])")
    assert shows(replica, "db.scan(accounts).count()", 4999)
    writer.run(f"db.backtrack(to={good}); put(2, 0)")
    assert shows(replica, "balances(), db.tables()", ({1: 1, 2: 0}, ["accounts"]))


def test_status_shows_the_lag_of_a_replica(processes: Processes) -> None:
    owner, replica = processes.open(), processes.open(role="replica", name="reports", tier=4)
    first = owner.run("put(1, 1)")
    assert eventually(lambda: status_of(owner, "reports").readable >= first)
    replica.stop()
    last = owner.run("put(1, 2)")
    assert eventually(lambda: status_of(owner, "reports").lag_ms > 0)
    behind = status_of(owner, "reports")
    assert (behind.role, behind.tier) == ("replica", 4)
    assert behind.lag_lsns >= last - behind.readable > 0
    replica.resume()
    assert eventually(lambda: status_of(owner, "reports").lag_lsns == 0)
    assert status_of(replica, "reports").lag_ms == 0


def test_the_lag_of_a_replica_counts_from_the_first_of_many_commits(processes: Processes) -> None:
    owner, _ = processes.open(), processes.open(role="replica", name="reports")
    first = owner.run("put(1, 1)")
    assert eventually(lambda: status_of(owner, "reports").readable >= first)
    owner.run("fault = db.faults.replica_failure('reports'); fault.__enter__(); put(1, 2)")
    committed = time.time()
    for _ in range(10):
        owner.run("for balance in range(500): put(1, balance)")
    elapsed_ms = (time.time() - committed) * 1000
    assert status_of(owner, "reports").lag_ms >= elapsed_ms


@pytest.mark.parametrize("how", ["failover", "exit", pytest.param("kill", marks=pytest.mark.crash)])
def test_a_replica_refuses_writes_until_it_is_promoted(processes: Processes, how: str) -> None:
    owner, replica = processes.open(name="main"), processes.open(role="replica", name="standby")
    for write in ("put(2, 0)", "db.create_table('notes', Note)", "db.load(accounts, [(3, 3)])"):
        with pytest.raises(ex.ReadOnlyInstance, match="main"):
            replica.run(write)
    owner.run("put(1, 1)")
    if how == "failover":
        owner.run("db.failover('standby'); None")
    else:
        getattr(owner, how)()
    assert owner_seen_by(replica) == "standby"
    assert status_of(replica, "standby").role == "writer"
    assert replica.run("put(2, 2); balances()") == {1: 1, 2: 2}


@pytest.mark.parametrize("role", ["writer", "replica"])
def test_a_sixteenth_replica_is_refused(processes: Processes, role: str) -> None:
    """A replica that owns the cluster is its writer, and does not count."""
    processes.open().exit()
    owner = processes.open(name="main", role=role)
    replicas = [processes.open(role="replica") for _ in range(15)]
    assert owner.run("db.instances") == ("main", *(f"replica-{number}" for number in range(1, 16)))
    late = processes.new()
    with pytest.raises(ex.InvalidOption, match="at most 15 replicas"):
        late.open(role="replica")
    owner.run("put(1, 1)")
    assert all(shows(replica, "balances()", {1: 1}) for replica in replicas)
    replicas[0].exit()
    assert shows(owner, "len(db.instances)", 15)
    assert late.open(role="replica").run("balances()") == {1: 1}


# ----------------------------------------------------------------------------------- several writers


@pytest.mark.parametrize("writers", [1, 2, 4])
def test_the_limit_of_writers_holds_under_the_next_owner_too(processes: Processes, writers: int) -> None:
    named = [processes.open(writers=writers), *(processes.open(role="writer") for _ in range(writers - 1))]
    worker, late = processes.open(), processes.new()
    assert worker.run("db.instances[:-1]") == tuple(f"writer-{number + 1}" for number in range(writers))
    with pytest.raises(ex.InvalidOption, match=f"at most {writers} writer"):
        late.open(role="writer")
    named[0].exit()
    assert shows(worker, "len(db.instances)", writers)
    late.open(role="writer").run("put(1, 1)")
    with pytest.raises(ex.InvalidOption, match=f"at most {writers} writer"):
        processes.open(role="writer")


@pytest.mark.parametrize("writers", [1, 2])
def test_a_newcomer_does_not_displace_a_writer_that_has_yet_to_rejoin(processes: Processes, writers: int) -> None:
    owner, heir = processes.open(role="worker", writers=writers), processes.open()
    slow = processes.open(role="writer")
    slow.stop()
    owner.exit()
    heir.run("put(1, 1)")
    newcomer = processes.new()
    if writers == 1:
        # The newcomer may be admitted or refused, as long as the writer can return.
        with contextlib.suppress(ex.InvalidOption):
            newcomer.open(role="writer")
    else:
        newcomer.open(role="writer")
    slow.resume()
    assert slow.run("put(2, 2); balances()") == {1: 1, 2: 2}
    names = heir.run("db.instances")
    assert "writer-1" in names
    assert len(set(names)) == len(names)


def test_five_writers_and_a_name_in_use_are_refused(processes: Processes) -> None:
    with pytest.raises(ex.InvalidOption, match="1 to 4"):
        processes.open(writers=5)
    processes.open(writers=2, name="east")
    with pytest.raises(ex.InvalidOption, match="east"):
        processes.open(name="east")


def test_a_conflict_names_the_table_the_key_and_the_other_writer(processes: Processes) -> None:
    writers = {name: processes.open(name=name, writers=3) for name in ("east", "west", "north")}
    writers["east"].run("put(7, 0); put(8, 0)")
    for balance, (winner, loser) in enumerate([("east", "west"), ("west", "east"), ("west", "north")], 1):
        writers[loser].run("tx = begin(); tx.get(accounts, 7); None")
        writers[winner].run(f"put(7, {balance})")
        # A neighbour on the same page is no conflict.
        writers[loser].run("tx.update(accounts, 8, balance=1)")
        with pytest.raises(ex.WriteConflict, match=winner) as conflict:
            writers[loser].run("finish(tx, lambda: tx.update(accounts, 7, balance=2))")
        assert (conflict.value.table, conflict.value.key, conflict.value.writer) == ("accounts", "(7)", winner)


def test_a_conflict_on_a_unique_value_names_the_other_writer(processes: Processes) -> None:
    processes.open(name="main", writers=3).run("db.create_index(accounts, 'by_balance', 'balance', unique=True); None")
    east, west = processes.open(name="east"), processes.open(name="west")
    east.run("tx = begin(); tx.insert(accounts, Account(1, 5)); None")
    west.run("tx = begin(); tx.insert(accounts, Account(2, 5)); None")
    east.run("tx.commit(); None")
    with pytest.raises(ex.WriteConflict) as conflict:
        west.run("tx.commit()")
    assert conflict.value.writer == "east"
    assert west.run("balances()") == {1: 5}
