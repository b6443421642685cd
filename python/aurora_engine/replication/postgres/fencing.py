"""Makes a mirror's source refuse writes, so that its promotion can lose none.

Each table gets a trigger that fails. Unlike a default of read-only transactions, that binds the sessions that are open
too, and no client overrides it. It needs only the rights that a publication needs, and leaves the readers alone.
The triggers, and the schema of their function, have the name of the mirror's slot.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from aurora_engine.exceptions import AuroraError, ReplicationStopped
from aurora_engine.replication.postgres import source
from aurora_engine.replication.postgres.catalog import RELATIONS
from aurora_engine.replication.postgres.source import Database, literal, rows
from aurora_engine.replication.postgres.subscription import Subscription

WRITERS_WAIT = "1min"
"""How long the source's other writers may be kept out while a promotion waits for one transaction."""
_READERS_WAIT = "2s"
"""Readers too queue behind the lock that dropping one takes."""


def remedy(name: str) -> str:
    """The statement that removes a fence."""
    return f"DROP SCHEMA {name} CASCADE"


def _define(link: Database, name: str, action: str) -> None:
    body = literal(f"BEGIN {action}; END")
    link.query(f"CREATE OR REPLACE FUNCTION {name}.refuse() RETURNS trigger LANGUAGE plpgsql AS {body}")


@contextmanager
def fence(subscription: Subscription) -> Iterator[None]:
    """Creates the function for ``close_tables``. If the block fails, the source takes writes again."""
    name = subscription.slot or ""
    with source.connection(subscription.connect) as link:
        here = "subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())"
        if inbound := rows(link, f"SELECT quote_ident(subname) FROM pg_subscription WHERE subenabled AND {here}"):
            # Its workers fire no statement triggers.
            fault = "a fence cannot stop the writes of the source's own subscription"
            raise ReplicationStopped(f"{fault}; run there: ALTER SUBSCRIPTION {inbound[0][0]} DISABLE", position=None)
        # Whoever owns the schema could replace the function, which every writer runs.
        own = f"SELECT 1 FROM pg_namespace WHERE nspname = '{name}' AND pg_get_userbyid(nspowner) = current_user"
        if not rows(link, own):
            link.query(f"CREATE SCHEMA {name}")
        message = "this database has moved to another server; write to that one"
        hint = literal(f"To write here again, run: {remedy(name)}")
        _define(link, name, f"RAISE read_only_sql_transaction USING MESSAGE = '{message}', HINT = {hint}")
    try:
        yield
    except BaseException as error:
        try:
            with source.connection(subscription.connect) as link:
                # This needs no lock on the tables.
                _define(link, name, "RETURN NULL")
                link.query(f"SET lock_timeout = '{_READERS_WAIT}'")
                link.query(remedy(name))
        except AuroraError as other:
            error.add_note(f"The fence was not removed ({other}). Run at the source: {remedy(name)}")
        raise


def close_tables(subscription: Subscription) -> bool:
    """Fences the tables that are still open, each once its writers have ended. Returns whether there were any."""
    name = subscription.slot
    text = f"""SELECT c.oid::regclass FROM {RELATIONS} WHERE c.relkind IN ('r', 'p')
        AND c.oid NOT IN (SELECT tgrelid FROM pg_trigger WHERE tgname = '{name}') ORDER BY c.oid"""
    with source.connection(subscription.connect) as link:
        link.query(f"SET lock_timeout = '{WRITERS_WAIT}'")
        # With one lock at a time, it cannot be a part of a deadlock.
        for (table,) in (tables := rows(link, text)):
            link.query(
                f"CREATE TRIGGER {name} BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON {table} "
                f"EXECUTE FUNCTION {name}.refuse(); ALTER TABLE {table} ENABLE ALWAYS TRIGGER {name}"
            )
    return bool(tables)
