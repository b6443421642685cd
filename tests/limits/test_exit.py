"""Daemon threads that are inside the engine when the interpreter exits do not change its exit status."""

from __future__ import annotations

from pathlib import Path

import pytest

import aurora_engine as au
from tests.limits.child import run_capped

PROGRAM = """
import itertools, os, sys, threading, time
import aurora_engine as au

class Item(au.Row, key="id"):
    id: int
    doc: au.Json | None = None

db = au.open(sys.argv[1])
items, other = db.create_table("items", Item), db.create_table("other", Item)
db.insert_many(items, [Item(n, [n]) for n in range(200)])
inside = threading.Semaphore(0)

def slowly(make):
    inside.release()
    for n in itertools.count():
        time.sleep(0.001)
        yield make(n)

def repeatedly(call):
    # The first call imports libraries, which is slow beside busy threads.
    call()
    def work():
        inside.release()
        while True:
            call()
    return work

class Finalized:
    # Lets the threads run while the interpreter is being finalized, and uses the engine itself.
    def __del__(self, sleep=time.sleep, write=os.write, db=db, items=items):
        sleep(0.3)
        write(1, b"%d" % db.scan(items).count())

sys.modules["holder"] = type(sys)("holder")
sys.modules["holder"].finalized = Finalized()
works = eval(sys.argv[2])
for work in works:
    threading.Thread(target=work, daemon=True).start()
for work in works:
    inside.acquire()
sys.exit(7)
"""


@pytest.mark.parametrize(
    "works",
    [
        pytest.param(
            """[lambda: db.load(other, slowly(Item)),
            lambda: db.transaction().__enter__().insert_many(other, slowly(Item)),
            lambda: au.col("id").is_in(slowly(int))]""",
            id="callbacks",
        ),
        pytest.param(
            """[repeatedly(lambda: db.scan(items).to_arrow()),
            repeatedly(lambda: list(db.scan(items))),
            repeatedly(lambda: db.upsert_many(other, [Item(1, {})]))]""",
            id="queries and commits",
        ),
    ],
)
def test_the_process_exits_with_its_own_status(cluster_dir: Path, works: str) -> None:
    child = run_capped(PROGRAM, str(cluster_dir), works)
    assert (child.returncode, child.stdout, child.stderr) == (7, "200", "")
    with au.open(cluster_dir) as db:
        assert db.scan(db.table("items")).count() == 200


FIRST_CALL = """
import builtins, sys, threading, time
import aurora_engine as au

db = au.open(memory=True)
db.sql("CREATE TABLE t (id int PRIMARY KEY)")
db.sql("INSERT INTO t VALUES (1)")
scan, result, inside = db.scan("t"), db.sql("SELECT 1"), threading.Semaphore(0)
batches = scan.batches()

def slow_import(name, *rest, real=builtins.__import__, **more):
    # Keeps a thread in Python code that the engine has called.
    if name in ("pyarrow", "polars"):
        inside.release()
        while True:
            time.sleep(0.001)
    return real(name, *rest, **more)

class Finalized:
    def __del__(self, sleep=time.sleep):
        sleep(0.1)

sys.modules["holder"] = type(sys)("holder")
sys.modules["holder"].finalized = Finalized()
builtins.__import__ = slow_import
threading.Thread(target=eval(sys.argv[1]), daemon=True).start()
inside.acquire()
sys.exit(7)
"""


@pytest.mark.parametrize("call", ["scan.to_arrow", "scan.to_polars", "batches.__next__", "result.to_arrow"])
def test_a_thread_in_its_first_call(call: str) -> None:
    child = run_capped(FIRST_CALL, call)
    assert (child.returncode, child.stderr) == (7, "")
