"""Loads that end early, after they have stored blobs."""

import os

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.storage.test_space import NO_WINDOW, Doc
from tests.support import eventually

# A small segment ends each blob early, so that several are on their way when the load ends.
OPTIONS = {"window": NO_WINDOW, "segment_bytes": 2 << 20}
ROWS = 1500


def rows(then):
    yield from (Doc(key, 0, os.urandom(16_000)) for key in range(ROWS))
    yield from then()


def fail_in_the_source(db):
    with pytest.raises(ZeroDivisionError):
        db.load(db.create_table("docs", Doc), rows(lambda: 1 / 0))


def drop_the_table(db):
    def drop():
        db.drop_table("docs")
        return []

    with pytest.raises(au.AuroraError):
        db.load(db.create_table("docs", Doc), rows(drop))


def cancel_a_copy(db):
    def send(cursor):
        with cursor.copy("COPY docs FROM STDIN") as copy:
            for key in range(ROWS):
                copy.write_row((key, os.urandom(8000).hex()))
            raise InterruptedError

    db.sql("CREATE TABLE docs (id int PRIMARY KEY, body text)")
    with serving(db) as running, running.connect() as connection, pytest.raises(InterruptedError):
        send(connection.cursor())


each_abort = pytest.mark.parametrize("abort", [fail_in_the_source, drop_the_table, cancel_a_copy])


def check_freed(db, abort, directory):
    def blobs():
        return list(directory.glob("*/*/blobs/*"))

    epoch = db.status().epoch
    abort(db)
    assert eventually(lambda: not blobs(), every_s=0.1), blobs()
    assert db.status().epoch == epoch
