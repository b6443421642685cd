"""An update checks the limits of the columns that it sets, and every CHECK constraint."""

import pytest

import aurora_engine as au


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, n int, k int, short varchar(3), wide char(300), code char(4))")
        db.sql("CREATE INDEX ON t (k)")
        db.sql("INSERT INTO t VALUES (1, -1, 0, 'abc', 'ä', 'äö')")
        yield db


@pytest.mark.parametrize("others", [{}, {"n": 5}, {"k": 5}])
def test_the_row_api_keeps_to_the_length_of_a_column(db, others):
    with pytest.raises(au.exceptions.CheckViolation):
        db.run(lambda tx: tx.update("t", 1, short="abcd", **others))
    db.run(lambda tx: tx.update("t", 1, short="äöü", **others))
    assert db.sql("SELECT short FROM t").to_list() == [("äöü",)]


def test_a_check_that_is_not_valid_applies_to_an_update_of_another_column(db):
    db.sql("ALTER TABLE t ADD CHECK (n > 0) NOT VALID")
    with pytest.raises(au.exceptions.CheckViolation):
        db.run(lambda tx: tx.update("t", 1, short="x"))


def test_padding_counts_characters(db):
    assert db.sql("SELECT code, wide, code::text FROM t").to_list() == [("äö  ", "ä".ljust(300), "äö")]
