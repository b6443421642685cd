"""The clients of ``test_workloads``. They run in its child processes."""

from __future__ import annotations

import itertools
import json
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.shared.processes import Account
from tests.support import count

ACCOUNTS, OPENING_BALANCE = 8, 1000
LISTS, LIST_LENGTH = 5, 24
"""How many lists are in use at a time, and how long one gets."""
THREADS = 2
PAUSE_S = count(quick=0.04, full=0.01)
"""The longest pause of a thread between two transactions. It keeps the clients from taking all of the CPU."""


class Entry(au.Row, key="id"):
    attempt: str
    id: int = au.auto()


class Numbers(au.Row, key="id"):
    id: int
    numbers: str


def prepare(db: au.Cluster) -> None:
    db.create_table("ledger", Entry, exist_ok=True)
    db.create_table("lists", Numbers, exist_ok=True)
    rows = [Account(key, OPENING_BALANCE) for key in range(ACCOUNTS)]
    db.run(lambda tx: tx.insert_many(db.table("accounts", Account), rows), token="opening")


class Client:
    """Threads that run transactions. Any error but a retryable one ends them, ``CommitUnknown`` included."""

    def __init__(self, db: au.Cluster, workload: str, journal: Path, term: int = 0) -> None:
        self.db, self.work = db, getattr(self, workload)
        self.accounts, self.ledger = db.table("accounts", Account), db.table("ledger", Entry)
        self.lists, self.first_list = db.table("lists", Numbers), 0
        self.journal = journal.open("ab", buffering=0)
        self.numbers, self.committed = itertools.count(os.getpid() << 32 | term << 20), 0
        self.done, pool = threading.Event(), ThreadPoolExecutor(THREADS)
        self.threads = [pool.submit(self.keep_working, random.Random(f"{journal.name} {n}")) for n in range(THREADS)]

    def commits(self) -> int:
        """How many commits were acknowledged. Raises the error that has ended a thread."""
        for thread in self.threads:
            if thread.done():
                thread.result()
        return self.committed

    def stop(self) -> None:
        self.done.set()
        for thread in self.threads:
            thread.result()
        self.journal.close()

    def note(self, *entry: Any) -> None:
        self.journal.write(json.dumps(entry).encode() + b"\n")

    def keep_working(self, dice: random.Random) -> None:
        while not self.done.wait(dice.random() * PAUSE_S):
            # All processes share the monotonic clock.
            name, began = str(next(self.numbers)), time.monotonic_ns()
            isolation = dice.choice(["read committed", "snapshot", "serializable"])
            try:
                with self.db.transaction(isolation=isolation) as tx:
                    self.note(name, "committing", began, isolation, self.work(tx, name, dice))
            except ex.Retryable:
                self.note(name, "refused", time.monotonic_ns())
            else:
                self.note(name, "committed", time.monotonic_ns())
                self.committed += 1

    def bank(self, tx: au.Transaction, name: str, dice: random.Random) -> dict[str, Any]:
        locks = tx.isolation == "read committed"
        if not locks and dice.random() < 0.3:
            assert sum(tx.get(self.accounts, key).balance for key in range(ACCOUNTS)) == ACCOUNTS * OPENING_BALANCE
        (source, target), amount = dice.sample(range(ACCOUNTS), 2), dice.randint(1, 99)
        tx.update(self.accounts, source, balance=tx.get(self.accounts, source, for_update=locks).balance - amount)
        tx.update(self.accounts, target, balance=au.col("balance") + amount)
        tx.insert(self.ledger, Entry(name))
        return {"source": source, "target": target, "amount": amount}

    def append(self, tx: au.Transaction, name: str, dice: random.Random) -> dict[str, Any]:
        reads, appends = [], []
        for key in dice.sample(range(self.first_list, self.first_list + LISTS), dice.randint(1, 4)):
            writes = dice.random() < 0.6
            row = tx.get(self.lists, key, for_update=writes and tx.isolation == "read committed")
            numbers = [] if row is None else json.loads(row.numbers)
            reads.append((key, numbers))
            if len(numbers) >= LIST_LENGTH:
                self.first_list = max(self.first_list, key + 1)
            elif writes:
                value = next(self.numbers)
                tx.upsert(self.lists, Numbers(key, json.dumps([*numbers, value])))
                appends.append((key, value))
        return {"reads": reads, "appends": appends}
