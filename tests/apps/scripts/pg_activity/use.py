"""Runs pg_activity in a terminal, and finds one session that blocks another."""

import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pexpect
import psycopg
import pyte

screen = pyte.Screen(220, 40)
stream = pyte.ByteStream(screen)


def press(keys: str, wanted: str) -> None:
    """Waits until the screen matches `wanted`, and prints the match."""
    program.send(keys)
    deadline = time.monotonic() + 30
    while not (found := re.search(wanted, "\n".join(screen.display), re.DOTALL)):
        read = program.expect([".+", pexpect.TIMEOUT, pexpect.EOF], timeout=1)
        stream.feed(program.after if read == 0 else b"")
        if read == 2 or time.monotonic() > deadline:
            print("\n".join(line.rstrip() for line in screen.display), f"lacks {wanted}", file=sys.stderr, flush=True)
            os._exit(1)
    print(*found.groups(), flush=True)


waiter = psycopg.connect(autocommit=True)
waiter.execute("CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, 0)")
options = ["--refresh=0.5", "--db-size", "--tempfiles", "--walreceiver"]
program = pexpect.spawn("pg_activity", [*options, os.environ["DATABASE_URL"]], dimensions=(40, 220))
press("", r"(PostgreSQL 18).*(1 active).*(RUNNING QUERIES)")
for waiting in ("UPDATE stock SET n = 2", "TRUNCATE stock"):
    blocker = psycopg.connect()
    blocker.execute("UPDATE stock SET n = 1")
    with ThreadPoolExecutor() as pool:
        done = pool.submit(waiter.execute, waiting)
        press("1", rf"(1 waiting).*RUNNING QUERIES.*(idle in trans).*(active) +({waiting})")
        press("2", rf"WAITING QUERIES.* (transactionid|relation) +(ShareLock|\w*Exclusive).*({waiting})")
        press("3", r"BLOCKING QUERIES.* (transactionid|relation) +(ShareLock|\w*Exclusive).*(UPDATE stock SET n = 1)")
        press("j", r"(Terminate)")
        press("K", r"(Confirm terminate)")
        press("y", r"(terminated)")
        print(done.result().statusmessage)
    press("1", r"(0 waiting).*RUNNING QUERIES")
program.send("q")
program.expect(pexpect.EOF)
sys.exit(program.wait())
