"""Feature level 17: a publication, slots with a backlog and a disabled subscription, beside what level 16 has."""

from pathlib import Path

import aurora_engine as au
from tests.compat import test_stored_accounts
from tests.compat.releases import FORMAT_15, unpack
from tests.logical.consumers import changes
from tests.logical.test_publication_order import published
from tests.server.running import serving
from tests.spilling import check_verifies
from tests.sql.schema.test_schema import level

DEFINITIONS = (
    "CREATE TABLE items (id int PRIMARY KEY, name text, secret text)",
    "CREATE PUBLICATION shop FOR TABLE items (id, name) WHERE (id > 1)",
    "CREATE SUBSCRIPTION far CONNECTION 'host=127.0.0.1 port=1' PUBLICATION p WITH (connect = false, origin = none)",
    "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')",
    "SELECT pg_create_logical_replication_slot('shop', 'pgoutput')",
)
# Together they have each kind of step, and a journal in an attachment.
BACKLOG = (
    "INSERT INTO items (id) VALUES (1), (2)",
    "INSERT INTO items (id) VALUES (4), (3); UPDATE items SET id = 5 WHERE id = 1; DELETE FROM items WHERE id = 2",
    """CREATE TABLE split (id int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF split DEFAULT;
       INSERT INTO split VALUES (6); TRUNCATE items CASCADE""",
    "SELECT pg_logical_emit_message(true, 'long', repeat('x', 1100000))",
)


def create_sample(path: Path) -> None:
    with au.open(path) as db, serving(db) as served, served.connect() as sql:
        test_stored_accounts.create_sample(db)
        for statement in (*DEFINITIONS, *BACKLOG):
            sql.execute(statement)


def test_the_stored_sample_opens_whole(tmp_path: Path) -> None:
    path = unpack(FORMAT_15, "slots", tmp_path)
    assert level(path) == 17
    check_verifies(path)
    with au.open(path, create=False) as db, serving(db) as served, served.connect() as sql:
        nulls = " name[text]:null secret[text]:null"
        sql.execute("INSERT INTO items (id) VALUES (7); DELETE FROM items")
        assert [line.removeprefix("table public.").removesuffix(nulls) for line in changes(sql)] == [
            *(f"items: INSERT: id[integer]:{key}" for key in (1, 2, 4, 3)),
            "items: UPDATE: old-key: id[integer]:1 new-tuple: id[integer]:5",
            "items: DELETE: id[integer]:2",
            "part: INSERT: id[integer]:6",
            "items: TRUNCATE: cascade",
            "message: transactional: 1 prefix: long, sz: 1100000 content:" + "x" * 1_100_000,
            "items: INSERT: id[integer]:7",
            "items: DELETE: id[integer]:7",
        ]
        messages = published(sql, "shop")
        assert b"".join(message[:1] for message in messages) == b"BICBIIIDCBTCBMCBIDC"
        assert not any(b"secret" in message for message in messages)
        subscriptions = sql.execute("SELECT subname, subenabled, suborigin FROM pg_subscription")
        assert subscriptions.fetchall() == [("far", False, "none")]
        test_stored_accounts.check_sample(db)
