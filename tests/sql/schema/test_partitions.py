"""What the recorded cases cannot show of partitioned tables: plans, other sessions, other interfaces and restarts."""

import random
import re
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

import aurora_engine as au
from tests.support import eventually, size

SCHEMA = """
    CREATE TABLE jobs (queue text, id int, state int DEFAULT 0, PRIMARY KEY (queue, id)) PARTITION BY LIST (queue);
    CREATE TABLE jobs_mail PARTITION OF jobs FOR VALUES IN ('mail') PARTITION BY RANGE (id);
    CREATE TABLE jobs_old PARTITION OF jobs_mail FOR VALUES FROM (MINVALUE) TO (10);
    CREATE TABLE jobs_new PARTITION OF jobs_mail FOR VALUES FROM (10) TO (20);
    CREATE TABLE jobs_rest PARTITION OF jobs DEFAULT;
    INSERT INTO jobs VALUES ('mail', 1), ('mail', 11), ('fax', 2);
"""
PLACES = {1: "jobs_old", 11: "jobs_new", 2: "jobs_rest"}


def run(session, script):
    for statement in script.strip().rstrip(";").split(";"):
        session.sql(statement)


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        run(db, SCHEMA)
        yield db


def places(db):
    return dict(db.sql("SELECT id, tableoid::regclass::text FROM jobs").to_list())


@pytest.mark.parametrize("verb", ["SELECT * FROM jobs", "UPDATE jobs SET state = 1", "DELETE FROM jobs"])
def test_a_plan_leaves_out_partitions_that_cannot_match(db, verb):
    for condition, expected in {
        "queue = 'mail'": {"old", "new"},
        "queue = 'mail' AND id >= 10": {"new"},
        "queue IN ('fax', 'post')": {"rest"},
        "id < 3 OR id > 30": {"old", "rest"},
    }.items():
        plan = str(db.sql(f"EXPLAIN {verb} WHERE {condition}").to_list())
        assert set(re.findall(r"Scan [\w ]*on jobs_(\w+)", plan)) == expected, plan


LAYOUTS = {
    "RANGE (a, b)": ["FROM (MINVALUE, MINVALUE) TO (1, 2)", "FROM (1, 2) TO (1, 4)", "FROM (2, 1) TO (4, MAXVALUE)"],
    "RANGE ((a + b))": ["FROM (0) TO (2)", "FROM (2) TO (3)", "FROM (5) TO (MAXVALUE)"],
    "LIST (a)": ["IN (0, 4)", "IN (2, NULL)", "IN (3)"],
    "HASH (a, b)": [f"WITH (MODULUS {m}, REMAINDER {r})" for m, r in [(2, 0), (4, 1), (4, 3)]],
}


def random_condition(rng, depth=2):
    if depth and rng.random() < 0.7:
        form = rng.choice(["({} AND {})", "({} AND {})", "({} OR {})", "NOT ({} OR {})"])
        return form.format(random_condition(rng, depth - 1), random_condition(rng, depth - 1))
    values = [*"012345", "NULL", "1.5", "2::bigint", "$1", "$1", "(SELECT 3)"]
    forms = ["= {}", "= {}", "< {}", "<= {}", "> {}", ">= {}", "<> {}", "IN ({}, {})", "NOT IN ({}, {})"]
    forms += ["IS NULL", "IS NOT NULL", "BETWEEN {} AND {}", "= ANY (ARRAY[{}, {}, 0])", "IS NOT DISTINCT FROM {}"]
    return f"{rng.choice(['a', 'a', 'b', 'a + b'])} {rng.choice(forms).format(*rng.choices(values, k=2))}"


@pytest.mark.parametrize("key", LAYOUTS)
def test_pruning_loses_no_row(db, key):
    db.sql("CREATE TABLE plain AS SELECT nullif(n / 7, 6) a, nullif(n % 7, 6) b FROM generate_series(0, 48) n")
    db.sql(f"CREATE TABLE parted (LIKE plain) PARTITION BY {key}")
    for number, bound in enumerate(LAYOUTS[key]):
        db.sql(f"CREATE TABLE part{number} PARTITION OF parted FOR VALUES {bound}")
    if not key.startswith("HASH"):
        db.sql("CREATE TABLE others PARTITION OF parted DEFAULT")
    db.sql("INSERT INTO parted TABLE plain")
    rng = random.Random(key)
    for _ in range(size(quick=40, full=400)):
        query = f"SELECT a, b, $1::int FROM {{}} WHERE {random_condition(rng)} ORDER BY 1, 2"
        for value in rng.sample([*range(6), None], 2):
            found, expected = (db.sql(query.format(name), [value]).to_list() for name in ("parted", "plain"))
            assert found == expected, (query, value)


def test_copy_routes_its_rows(db, tmp_path):
    db.sql(f"COPY (TABLE jobs) TO '{tmp_path}/jobs'")
    db.sql("TRUNCATE jobs")
    assert db.sql(f"COPY jobs FROM '{tmp_path}/jobs'").status == "COPY 3"
    assert places(db) == PLACES


def test_workers_skip_the_jobs_of_each_other(db):
    take = """
        WITH next AS (SELECT id FROM jobs WHERE queue = $1 AND state = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
        UPDATE jobs j SET state = 1 FROM next WHERE queue = $1 AND j.id = next.id RETURNING j.id
    """
    with db.sql_session() as worker:
        worker.sql("BEGIN")
        assert [one.sql(take, ["mail"]).to_list() for one in (worker, db, db)] == [[(1,)], [(11,)], []]


def test_an_update_follows_a_row_into_another_partition(db):
    with ThreadPoolExecutor(1) as pool, db.sql_session() as mover:
        run(mover, "BEGIN; UPDATE jobs SET id = 5 WHERE id = 11")
        updating = pool.submit(db.sql, "UPDATE jobs SET state = state + 1")
        assert eventually(lambda: not db.sql("SELECT id FROM jobs_old FOR UPDATE SKIP LOCKED").to_list())
        mover.sql("COMMIT")
        updating.result()
    assert dict(db.sql("SELECT id, state FROM jobs").to_list()) == {1: 1, 2: 1, 5: 1}


@pytest.mark.parametrize("form", ["{}", "BEGIN; {}; COMMIT"])
def test_a_writer_that_has_waited_sees_the_new_partitions(db, form):
    with ThreadPoolExecutor(1) as pool, db.sql_session() as writer, db.sql_session() as owner:
        run(owner, "BEGIN; ALTER TABLE jobs_mail DETACH PARTITION jobs_new")
        owner.sql("CREATE TABLE jobs_newer PARTITION OF jobs_mail DEFAULT")
        writing = pool.submit(run, writer, form.format("INSERT INTO jobs VALUES ('fax', 3), ('mail', 12)"))
        wait([writing], timeout=0.2)
        owner.sql("COMMIT")
        writing.result()
    assert places(db)[12] == "jobs_newer"


def test_attaching_a_table_with_a_new_foreign_key_does_not_deadlock_with_a_writer(db):
    run(db, "CREATE TABLE queues (name text PRIMARY KEY); INSERT INTO queues VALUES ('fax')")
    db.sql("ALTER TABLE jobs_rest ADD FOREIGN KEY (queue) REFERENCES queues")
    with ThreadPoolExecutor(1) as pool, db.sql_session() as writer, db.sql_session() as owner:
        run(owner, "BEGIN; CREATE TABLE post (LIKE jobs); ALTER TABLE post ADD FOREIGN KEY (queue) REFERENCES queues")
        writing = pool.submit(run, writer, "BEGIN; INSERT INTO jobs VALUES ('fax', 3); COMMIT")
        wait([writing], timeout=0.2)
        run(owner, "ALTER TABLE jobs ATTACH PARTITION post FOR VALUES IN ('post'); COMMIT")
        writing.result()
    assert places(db)[3] == "jobs_rest"


def test_partitions_are_added_beside_writers(db):
    def add_queue(name):
        run(db, f"CREATE TABLE {name} (LIKE jobs); ALTER TABLE jobs ATTACH PARTITION {name} FOR VALUES IN ('{name}')")
        for key in range(5):
            db.sql("INSERT INTO jobs VALUES ($1, $2)", [name, key])
            db.sql("UPDATE jobs SET state = state + 1 WHERE queue = 'fax'")

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(add_queue, "abcdef"))
    assert db.sql("SELECT count(*) FROM jobs WHERE queue = tableoid::regclass::text").to_list() == [(30,)]
    assert db.sql("SELECT state FROM jobs_rest").to_list() == [(30,)]


def test_mysql_reads_and_writes_through_the_parent(db):
    db.sql("INSERT INTO jobs (queue, id) VALUES ('mail', 3)", dialect="mysql")
    db.sql("UPDATE jobs SET id = 13 WHERE id = 3", dialect="mysql")
    assert places(db) == {**PLACES, 13: "jobs_new"}
    assert db.sql("SELECT count(*) FROM jobs", dialect="mysql").to_list() == [(4,)]
    db.sql("TRUNCATE jobs", dialect="mysql")
    assert places(db) == {}


def test_python_writes_find_their_partition(db):
    jobs = db.table("jobs")
    with db.transaction() as tx:
        tx.insert(jobs, {"queue": "mail", "id": 3})
        tx.upsert(jobs, {"queue": "mail", "id": 11, "state": 5})
        tx.insert_many(jobs, [{"queue": "post", "id": 4}])
    assert places(db) == {**PLACES, 3: "jobs_old", 4: "jobs_rest"}
    assert db.sql("SELECT state FROM jobs_new").to_list() == [(5,)]
    with pytest.raises(au.AuroraError, match="partition"), db.transaction() as tx:
        tx.insert(db.table("jobs_old"), {"queue": "mail", "id": 15})


def test_python_truncates_and_loads_through_the_parent(db):
    db.truncate("jobs")
    with pytest.raises(au.AuroraError, match="no partition"):
        db.load("jobs", [("fax", 2, 0), ("mail", 20, 0)])
    assert places(db) == {}
    assert db.load("jobs", [("mail", 11, 0), ("fax", 2, 0), ("mail", 1, 0)]) == 3
    assert places(db) == PLACES


def test_a_row_that_mysql_moves_keeps_its_children(db):
    key = "FOREIGN KEY (queue, id) REFERENCES jobs ON UPDATE CASCADE ON DELETE CASCADE"
    run(db, f"CREATE TABLE notes (queue text, id int, {key}); INSERT INTO notes VALUES ('mail', 1)")
    db.sql("UPDATE jobs SET id = 12 WHERE id = 1", dialect="mysql")
    assert db.sql("TABLE notes").to_list() == [("mail", 12)]


def test_python_never_reads_the_parent_as_empty(db):
    jobs = db.table("jobs")
    for read in (
        lambda tx: tx.get(jobs, ("mail", 1)),
        lambda tx: list(tx.range(jobs)),
        lambda _: db.scan(jobs).to_list(),
    ):
        with pytest.raises(au.AuroraError, match="partitioned table"), db.transaction() as tx:
            read(tx)


def test_partitions_survive_a_restart_and_a_copy_of_their_database(tmp_path):
    with au.open(tmp_path / "db") as db:
        db.sql("CREATE DATABASE first")
        with db.sql_session(database="first") as session:
            run(session, SCHEMA + "CREATE TABLE notes (queue text, id int, FOREIGN KEY (queue, id) REFERENCES jobs)")
        db.sql("CREATE DATABASE second TEMPLATE first")
    with au.open(tmp_path / "db") as db:
        for name in ("first", "second"):
            with db.sql_session(database=name) as session:
                run(session, "INSERT INTO jobs VALUES ('mail', 12); INSERT INTO notes VALUES ('mail', 12)")
                assert places(session) == {**PLACES, 12: "jobs_new"}
                with pytest.raises(au.AuroraError, match="foreign key"):
                    session.sql("DELETE FROM jobs")
            db.sql(f"DROP DATABASE {name}")


def test_an_inherited_foreign_key_is_altered_only_through_the_parent(db):
    run(db, "CREATE TABLE states (id int PRIMARY KEY); INSERT INTO states VALUES (0)")
    db.sql("ALTER TABLE jobs ADD CONSTRAINT known FOREIGN KEY (state) REFERENCES states")
    with pytest.raises(au.SqlError, match="inherited constraint"):
        db.sql("ALTER TABLE jobs_old ALTER CONSTRAINT known DEFERRABLE")
    db.sql("ALTER TABLE jobs ALTER CONSTRAINT known DEFERRABLE")
    assert db.sql("SELECT DISTINCT condeferrable FROM pg_constraint WHERE conname = 'known'").to_list() == [(True,)]


def test_a_partition_keeps_the_virtual_expression_of_its_parent(db):
    db.sql("CREATE TABLE whole (k int, v int GENERATED ALWAYS AS (k * 2) VIRTUAL) PARTITION BY LIST (k)")
    db.sql("CREATE TABLE same (v int GENERATED ALWAYS AS (k * 2) VIRTUAL, k int)")
    db.sql("CREATE TABLE other (k int, v int GENERATED ALWAYS AS (k * 3) VIRTUAL)")
    db.sql("ALTER TABLE whole ATTACH PARTITION same FOR VALUES IN (1)")
    for statement in (
        "ALTER TABLE whole ATTACH PARTITION other FOR VALUES IN (2)",
        "ALTER TABLE same ALTER v SET EXPRESSION AS (k * 3)",
        "ALTER TABLE ONLY whole ALTER v SET EXPRESSION AS (k * 3)",
    ):
        with pytest.raises(au.AuroraError) as caught:
            db.sql(statement)
        assert caught.value.sqlstate == "0A000"
