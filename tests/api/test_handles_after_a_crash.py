"""The handle of a renamed table led to another table after a crash of the writer.

What had become of a table was forgotten with what the writer had in memory, and the handle was looked up by the name
that it had been made with. Nobody had it any more - or a table that was created since.
"""

from __future__ import annotations

import datetime as dt

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class Count(au.Row, key="id"):
    id: int
    n: int


def test_a_handle_stays_with_its_table() -> None:
    with au.open(memory=True, detection=dt.timedelta(milliseconds=30)) as db:
        renamed, emptied = db.create_table("counts", Count), db.create_table("emptied", Count)
        db.insert_many(renamed, [Count(1, 1)])
        db.insert_many(emptied, [Count(1, 1)])
        db.rename_table(renamed, "old counts")
        db.truncate(emptied)
        db.faults.crash_writer()
        assert (renamed.name, db.get(renamed, 1)) == ("old counts", Count(1, 1))
        assert db.get(emptied, 1) is None
        another = db.create_table("counts", Count)
        db.run(lambda tx: tx.update(renamed, 1, n=2))
        assert db.get(renamed, 1) == Count(1, 2)
        assert db.get(another, 1) is None
        db.drop_table("emptied")
        db.create_table("emptied", Count)
        with pytest.raises(ex.TableDropped):
            db.get(emptied, 1)
