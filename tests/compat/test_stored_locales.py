"""A locale of the operating system keeps the order with which it was stored. The sample is `create_sample`."""

import aurora_engine as au
from tests.compat.releases import FORMAT_8, unpack
from tests.spilling import check_verifies

# glibc would put "ab" first.
ORDER = ["a c", "a d", "ab", "ac"]


def fill(session, table, column, key):
    session.sql(f"CREATE TABLE {table} ({column})")
    session.sql(f"CREATE INDEX ON {table} ({key})")
    session.sql(f"INSERT INTO {table} VALUES ('ab'), ('a c'), ('a b')")


def create_sample(db):
    db.sql("CREATE DATABASE d TEMPLATE template0 LOCALE 'en_US.UTF-8'")
    fill(db, "t", 'w text COLLATE "en_US"', "w")
    fill(db, "x", "w text", 'w COLLATE "en_US"')
    with db.sql_session(database="d") as session:
        fill(session, "t", "w text", "w")


def check_order(session, table, key):
    """With the stored keys, with keys that are computed again, and without an index."""
    session.sql(f"INSERT INTO {table} VALUES ('a d'), ('ac')")
    session.sql(f"DELETE FROM {table} WHERE w = 'a b'")
    for _ in range(2):
        for value in (key, f"{key} || ''"):
            found = session.sql(f"SELECT w FROM {table} WHERE {value} > '{ORDER[0]}' ORDER BY {value}").to_list()
            assert [word for (word,) in found] == ORDER[1:]
        session.sql(f"REINDEX TABLE {table}")


def test_columns_indexes_and_databases_keep_their_order(tmp_path):
    path = unpack(FORMAT_8, "locales", tmp_path)
    check_verifies(path)
    with au.open(path, create=False) as db:
        db.sql("CREATE DATABASE e TEMPLATE d LOCALE 'en_US.UTF-8'")
        check_order(db, "x", 'w COLLATE "en_US"')
        for database in ("aurora", "d", "e"):
            with db.sql_session(database=database) as session:
                check_order(session, "t", "w")
    check_verifies(path)
