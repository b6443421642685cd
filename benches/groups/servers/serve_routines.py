"""PL/pgSQL through `aurora-engine serve` and in PostgreSQL: loops, row triggers and a stored procedure."""

from __future__ import annotations

import time
from functools import partial
from typing import TYPE_CHECKING

import psycopg

from benches.measure import in_turns
from benches.peers.servers import Single, our_server, pgbench, transaction_rate
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

GROUP = "serve_routines"
CLIENTS = 16
TURN_S = 5

SCHEMA = """
CREATE FUNCTION integer_loop(rounds int) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE total bigint := 0;
BEGIN
  FOR i IN 1..rounds LOOP
    IF i % 3 = 0 THEN total := total - i; ELSE total := (total + i * 7) % 1000003; END IF;
  END LOOP;
  RETURN total;
END $$;
CREATE FUNCTION decimal_loop(rounds int) RETURNS numeric LANGUAGE plpgsql AS $$
DECLARE total numeric := 0; root float8 := 0;
BEGIN
  FOR i IN 1..rounds LOOP total := total + i * 0.25; root := root + sqrt(i); END LOOP;
  RETURN total + root::bigint;
END $$;
CREATE FUNCTION fibonacci(n int) RETURNS int LANGUAGE plpgsql AS $$
BEGIN
  IF n < 2 THEN RETURN n; END IF;
  RETURN fibonacci(n - 1) + fibonacci(n - 2);
END $$;

CREATE TABLE stamped (id int PRIMARY KEY, name text, updated_at timestamptz);
CREATE TABLE audited (id int PRIMARY KEY, name text);
CREATE TABLE audit (id int PRIMARY KEY, operation text);
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.updated_at := now(); RETURN NEW; END $$;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO audit VALUES (NEW.id, TG_OP); RETURN NULL; END $$;
CREATE TRIGGER stamp BEFORE INSERT ON stamped FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE TRIGGER note AFTER INSERT ON audited FOR EACH ROW EXECUTE FUNCTION note();

CREATE PROCEDURE pay(account int, teller int, branch int, amount int, INOUT balance int) LANGUAGE plpgsql AS $$
BEGIN
  UPDATE pgbench_accounts SET abalance = abalance + amount WHERE aid = account;
  SELECT abalance INTO balance FROM pgbench_accounts WHERE aid = account;
  UPDATE pgbench_tellers SET tbalance = tbalance + amount WHERE tid = teller;
  UPDATE pgbench_branches SET bbalance = bbalance + amount WHERE bid = branch;
  INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (teller, branch, account, amount, now());
END $$;
"""
SCRIPT = rf"""
\set account random(1, {CLIENTS * 100_000})
\set teller random(1, {CLIENTS * 10})
\set branch random(1, {CLIENTS})
\set amount random(-5000, 5000)
CALL pay(:account, :teller, :branch, :amount, NULL);
"""
ROWS = "SELECT i, 'name ' || i FROM generate_series(1, 100000) i"
STATEMENTS = {
    "PL/pgSQL, 5 million rounds of integer arithmetic": "SELECT integer_loop(5000000)",
    "PL/pgSQL, 1 million rounds of numeric and float arithmetic": "SELECT decimal_loop(1000000)",
    "PL/pgSQL, 243,000 recursive calls": "SELECT fibonacci(25)",
    "100,000 inserts with a BEFORE trigger that sets a column": f"INSERT INTO stamped {ROWS}",
    "100,000 inserts with an AFTER trigger that writes an audit row": f"INSERT INTO audited {ROWS}",
}


def _milliseconds(url: str, statement: str, answers: set[object]) -> float:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("TRUNCATE stamped, audited, audit")
        began = time.perf_counter()
        cursor = connection.execute(statement.encode())
        elapsed = time.perf_counter() - began
        answers.add(cursor.fetchone() if cursor.description else cursor.rowcount)
    if len(answers) > 1:
        raise AssertionError(f"the answers to {statement} differ: {answers}")
    return elapsed * 1e3


def run(context: Context) -> Iterator[Row]:
    """Give both servers the same routines, then let them take turns."""
    context.folder.chmod(0o755)
    script = context.folder / "pay.sql"
    script.write_text(SCRIPT)
    with our_server(context.folder / "ours") as (our_url, _), Single(context.folder) as server:
        urls = our_url, server.url
        for url in urls:
            pgbench(url, "--initialize", f"--scale={CLIENTS}")
            with psycopg.connect(url, autocommit=True) as connection:
                connection.execute(SCHEMA)
        for what, statement in STATEMENTS.items():
            answers: set[object] = set()
            ours, theirs = (partial(_milliseconds, url, statement, answers) for url in urls)
            yield in_turns(GROUP, what, "ms", ours, ("PostgreSQL", theirs, Budget("<=", 1.5)), context.rounds)
        ours, theirs = (partial(transaction_rate, url, TURN_S, CLIENTS, f"--file={script}") for url in urls)
        what = f"pgbench's transaction as a procedure, {CLIENTS} clients"
        yield in_turns(GROUP, what, "/s", ours, ("PostgreSQL", theirs, Budget(">=", 1)), context.rounds)
