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
