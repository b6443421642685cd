"""Feature level 13: a spilled commit, routines, triggers, policies, partitions and materialized views."""

import pytest

import aurora_engine as au
from tests.changes.workload import catch_up
from tests.compat.copies import closed_copies
from tests.compat.releases import FORMAT_11, unpack
from tests.spilling import SPILLING, check_verifies
from tests.sql.schema.test_schema import level, rows, state

SAMPLE = (
    "CREATE TABLE pairs (id int PRIMARY KEY, v int)",
    "CREATE INDEX ON pairs (v)",
    "INSERT INTO pairs SELECT n, n % 100 FROM generate_series(1, 3000) n",
    "UPDATE pairs SET v = v + 1",
    "CREATE FUNCTION plus(a int, b int DEFAULT 1) RETURNS int IMMUTABLE LANGUAGE sql RETURN a + b",
    "CREATE AGGREGATE total(int) (sfunc = plus, stype = int, initcond = '0')",
    "CREATE TABLE notes (id int PRIMARY KEY CHECK (plus(id) > 1), author text, edits int DEFAULT 0)",
    "CREATE INDEX ON notes (plus(id, 10))",
    "CREATE TABLE audit (note int, operation text)",
    """CREATE FUNCTION record_edit() RETURNS trigger LANGUAGE plpgsql AS $$
       BEGIN
           INSERT INTO audit VALUES (NEW.id, TG_OP);
           NEW.edits := NEW.edits + 1;
           RETURN NEW;
       END $$""",
    "CREATE TRIGGER edited BEFORE INSERT OR UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION record_edit()",
    "CREATE PROCEDURE add_note(int, text) LANGUAGE sql AS 'INSERT INTO notes VALUES ($1, $2)'",
    "CALL add_note(1, 'ann')",
    "CALL add_note(2, 'bob')",
    "CREATE ROLE ann",
    "GRANT SELECT (id, author) ON notes TO ann",
    "ALTER TABLE notes ENABLE ROW LEVEL SECURITY",
    "CREATE POLICY own ON notes USING (author = current_user)",
    "CREATE VIEW early WITH (security_barrier) AS SELECT id, author FROM notes WHERE id < 10 WITH CHECK OPTION",
    "CREATE MATERIALIZED VIEW tally AS SELECT count(*) FROM notes",
    "CREATE TABLE events (day int PRIMARY KEY) PARTITION BY RANGE (day)",
    "CREATE TABLE old_events PARTITION OF events FOR VALUES FROM (0) TO (10)",
    "CREATE TABLE new_events PARTITION OF events DEFAULT",
    "INSERT INTO events VALUES (1), (11)",
)


def create_sample(db):
    """The cluster must be open with ``SPILLING``."""
    for statement in SAMPLE:
        db.sql(statement)


def check_reads(db):
    assert rows(db, "SELECT count(*), total(v) FROM pairs") == [(3000, 151_500)]
    assert rows(db, "SELECT min(id) FROM pairs WHERE v = plus(6)") == [(6,)]
    assert rows(db, "SELECT id, edits FROM notes WHERE plus(id, 10) = 12") == [(2, 1)]
    assert rows(db, "SELECT * FROM audit ORDER BY note") == [(1, "INSERT"), (2, "INSERT")]
    assert rows(db, "SELECT * FROM tally") == rows(db, "SELECT count(*) FROM events") == [(2,)]
    with db.sql_session() as session:
        session.sql("SET ROLE ann")
        assert rows(session, "SELECT id FROM notes") == [(1,)]
        assert state(session, "SELECT edits FROM notes") == "42501"


def check_writes(db):
    db.sql("CALL add_note(3, 'ann')")
    assert rows(db, "SELECT edits, operation FROM notes JOIN audit ON note = id WHERE id = 3") == [(1, "INSERT")]
    assert state(db, "CALL add_note(0, 'ann')") == "23514"
    assert state(db, "INSERT INTO early VALUES (10, 'ann')") == "44000"
    assert state(db, "DROP FUNCTION record_edit") == "2BP01"
    db.sql("REFRESH MATERIALIZED VIEW tally")
    assert rows(db, "SELECT * FROM tally") == [(3,)]
    db.sql("INSERT INTO events VALUES (2)")
    assert rows(db, "SELECT day FROM old_events ORDER BY day") == [(1,), (2,)]


def check_stored(path):
    assert level(path) == 13
    check_verifies(path)
    with au.open(path, create=False) as db:
        check_reads(db)
        check_writes(db)


def test_the_stored_sample_opens_whole(tmp_path):
    check_stored(unpack(FORMAT_11, "closed", tmp_path))


def test_it_survives_a_restart_a_clone_and_a_restore(tmp_path):
    for path in closed_copies(tmp_path, create_sample, **SPILLING):
        check_stored(path)


def test_a_region_replica_receives_it_and_fires_triggers_only_once_promoted(tmp_path):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        for statement in SAMPLE:
            db.sql(statement)
            catch_up(replica, db)
            # The replica's catalog must follow each change, not only load the last state.
            assert rows(replica, "SELECT count(*) FROM pg_trigger") == rows(db, "SELECT count(*) FROM pg_trigger")
        check_reads(replica)
        replica.promote()
        check_writes(replica)


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE FUNCTION one() RETURNS int LANGUAGE sql RETURN 1",
        "ALTER TABLE t ENABLE ROW LEVEL SECURITY",
        "GRANT SELECT (n) ON t TO PUBLIC",
        "CREATE TABLE parent (n int) PARTITION BY LIST (n)",
        "CREATE MATERIALIZED VIEW copied AS TABLE t",
        "CREATE VIEW guarded WITH (security_invoker) AS TABLE t",
    ],
)
def test_each_feature_raises_the_level_of_a_cluster_and_of_its_region_replica(tmp_path, statement):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        for change, is_raised in [("CREATE TABLE t (n int PRIMARY KEY)", False), (statement, True)]:
            db.sql(change)
            catch_up(replica, db)
            assert [level(tmp_path / region) == 13 for region in ("us", "eu")] == [is_raised] * 2
