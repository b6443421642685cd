"""Feature level 14: search indexes, exclusion constraints, and MySQL's collations, values and programs."""

import pytest

import aurora_engine as au
from tests.changes.workload import catch_up
from tests.compat.copies import closed_copies
from tests.compat.releases import FORMAT_12, unpack
from tests.mysql.servers import ask, refusal, serving
from tests.spilling import check_verifies
from tests.sql.schema.test_schema import level, rows, state

POSTGRES_SAMPLE = (
    *(f"CREATE EXTENSION {name}" for name in ("pg_trgm", "btree_gist", "vector")),
    """CREATE TABLE docs (id int PRIMARY KEY, body text, meta jsonb, tags int[], v vector(2), h halfvec(2),
       words tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED)""",
    """INSERT INTO docs SELECT n, CASE n WHEN 7 THEN 'Running foxes' ELSE 'page ' || n END, jsonb_build_object('n', n),
       ARRAY[n, 0], ARRAY[n, 1]::vector, ARRAY[1, n]::halfvec FROM generate_series(1, 200) n""",
    "CREATE INDEX by_meta ON docs USING gin (meta)",
    "CREATE INDEX by_path ON docs USING gin ((meta - 'x') jsonb_path_ops)",
    "CREATE INDEX by_tag ON docs USING gin (tags)",
    "CREATE INDEX by_word ON docs USING gin (words)",
    "CREATE INDEX by_trigram ON docs USING gin (body gin_trgm_ops)",
    "CREATE INDEX by_graph ON docs USING hnsw (v vector_l2_ops)",
    "CREATE INDEX by_list ON docs USING ivfflat (h halfvec_l2_ops) WITH (lists = 2)",
    "CREATE TABLE stays (id int PRIMARY KEY, room int, days int4range, EXCLUDE USING gist (room WITH =, days WITH &&))",
    "INSERT INTO stays VALUES (1, 1, '[1,5)'), (2, 2, '[1,5)')",
)
MYSQL_SAMPLE = (
    "SET sql_mode = ''",
    """CREATE TABLE posts (id int KEY, general varchar(9) COLLATE utf8mb4_general_ci UNIQUE,
       uca varchar(9) COLLATE utf8mb4_unicode_ci UNIQUE, swedish varchar(9) CHARSET latin1 UNIQUE,
       day date, took time, flags set('a', 'b'), body text, FULLTEXT (body))""",
    "CREATE TRIGGER flagged BEFORE INSERT ON posts FOR EACH ROW SET NEW.flags = 'b,a'",
    "CREATE PROCEDURE add_post(n int) BEGIN INSERT INTO posts (id, day, body) VALUES (n, '2020-05-00', 'later'); END",
    "INSERT INTO posts VALUES (1, 'maße', 'maße', 'ü', '0000-00-00', '-838:59:59', '', 'Quick foxes')",
    "CALL add_post(2)",
)
# For each index, a search that finds row 7.
SEARCHES = {
    "by_meta": """WHERE meta @> '{"n": 7}'""",
    "by_path": """WHERE meta - 'x' @> '{"n": 7}'""",
    "by_tag": "WHERE tags && '{7}'",
    "by_word": "WHERE words @@ phraseto_tsquery('english', 'runs fox')",
    "by_trigram": "WHERE body ILIKE '%NING%'",
    "by_graph": "ORDER BY v <-> '[7,1]' LIMIT 1",
    "by_list": "ORDER BY h <-> '[1,7]' LIMIT 1",
}


def create_sample(db):
    for statement in POSTGRES_SAMPLE:
        db.sql(statement)
    with serving(db) as server, server.connect() as connection:
        for statement in MYSQL_SAMPLE:
            ask(connection, statement)


def check_searches(db, expected):
    with db.sql_session() as session:
        session.sql("SET enable_seqscan = off")
        for index, search in SEARCHES.items():
            assert index in str(rows(session, f"EXPLAIN SELECT id FROM docs {search}"))
            assert rows(session, f"SELECT id FROM docs {search}") == [(expected,)]


def check_mysql(connection):
    stored = ask(connection, "SELECT CONCAT_WS(' ', day, took, flags) FROM posts ORDER BY id")
    assert stored == [("0000-00-00 -838:59:59 a,b",), ("2020-05-00 a,b",)]
    for column, equal in [("general", "MASE "), ("uca", "MASSE "), ("swedish", "Y ")]:
        assert refusal(connection, f"INSERT INTO posts (id, {column}) VALUES (9, '{equal}')") == 1062
    ask(connection, "CALL add_post(3)")
    found = ask(connection, "SELECT CONCAT(id, flags) FROM posts WHERE MATCH (body) AGAINST ('later') ORDER BY id")
    assert found == [("2a,b",), ("3a,b",)]


def check_sample(db):
    check_searches(db, 7)
    db.sql("UPDATE docs SET id = 1007 WHERE id = 7")
    check_searches(db, 1007)
    assert state(db, "INSERT INTO stays VALUES (3, 1, '[4,9)')") == "23P01"
    db.sql("INSERT INTO stays VALUES (3, 1, '[5,9)')")
    with serving(db) as server, server.connect() as connection:
        check_mysql(connection)


def check_stored(path):
    assert level(path) == 14
    check_verifies(path)
    with au.open(path, create=False) as db:
        check_sample(db)


def test_the_stored_sample_opens_whole(tmp_path):
    check_stored(unpack(FORMAT_12, "closed", tmp_path))


def test_it_survives_a_restart_a_clone_and_a_restore(tmp_path):
    for path in closed_copies(tmp_path, create_sample):
        check_stored(path)


def test_a_region_replica_receives_it(tmp_path):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        create_sample(db)
        catch_up(replica, db)
        replica.promote()
        check_sample(replica)


@pytest.mark.parametrize(
    ("dialect", "statement"),
    [
        ("postgresql", "CREATE INDEX ON t USING gin (tags)"),
        ("postgresql", "ALTER TABLE t ADD words tsvector"),
        ("postgresql", "CREATE EXTENSION vector"),
        ("postgresql", "CREATE TABLE u (days int4range, EXCLUDE USING gist (days WITH &&))"),
        ("mysql", "CREATE TABLE u (k varchar(9) COLLATE utf8mb4_general_ci)"),
        ("mysql", "CREATE TABLE u (flags set('a'))"),
        ("mysql", "CREATE TABLE u (body text, FULLTEXT (body))"),
        ("mysql", "CREATE PROCEDURE p() SELECT 1"),
    ],
)
def test_each_feature_raises_the_level_of_a_cluster_and_of_its_region_replica(tmp_path, dialect, statement):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        db.sql("CREATE TABLE t (n int PRIMARY KEY, tags int[])")
        assert level(tmp_path / "us") < 14
        db.sql(statement, dialect=dialect)
        catch_up(replica, db)
        assert level(tmp_path / "us") == level(tmp_path / "eu") == 14
