"""An index whose keys depend on Unicode, ICU or the time zones is rebuilt when their versions change.

Both samples are `create_sample`. The one in FORMAT_14 is from release 0.3, which stored no versions. The one in
FORMAT_15 is from an extension that was edited to have other versions of all three: it knows no cases in the script
Beria Erfe, and gives Vancouver the clocks of Los Angeles.
"""

import re
import tomllib
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from aurora_engine.verifier.tables.catalogue import tables
from tests.compat.copies import WAYS_BACK, brought_back
from tests.compat.releases import FORMAT_14, FORMAT_15, unpack
from tests.spilling import check_verifies

CAPITAL, SMALL = "\U00016ea0", "\U00016ebb"
ON_UNICODE = {
    "by_lower": "(lower(name))",
    "by_pattern": "(regexp_replace(name, '\\w', ''))",
    "by_citext": "(mail)",
    "by_words": "USING gin (to_tsvector('simple', name))",
    "by_trigrams": "USING gin (name gin_trgm_ops)",
    "by_function": "(shout(name))",
    "by_condition": "(id) WHERE name ILIKE 'a%'",
}
ON_OTHERS = {
    "by_icu": '(name COLLATE "de-x-icu")',
    "by_day": "(((at AT TIME ZONE 'America/Vancouver')::date))",
}
ON_NOTHING = {
    "by_name": "(name)",
    "by_utc_day": "(((at AT TIME ZONE 'UTC')::date))",
    "by_field": "((doc ->> 'a'))",
    "by_doc": "USING gin (doc)",
    "by_start": "((left(name, 2) || md5(name)))",
    "by_amount": "(amount)",
}
LOOKUPS = (
    f"SELECT id FROM t WHERE lower(name) = '{SMALL}'",
    "SELECT id FROM t WHERE (at AT TIME ZONE 'America/Vancouver')::date = '2030-01-02'",
    f"SELECT id FROM t WHERE mail = '{SMALL}'",
    f"SELECT id FROM t WHERE to_tsvector('simple', name) @@ '{SMALL}'",
)


def create_sample(db, *, collides):
    for statement in (
        "CREATE EXTENSION citext",
        "CREATE EXTENSION pg_trgm",
        "CREATE FUNCTION shout(t text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN upper(t); END'",
        "CREATE TABLE t (id int PRIMARY KEY, name text, mail citext, at timestamptz, doc jsonb, amount numeric)",
        f"INSERT INTO t VALUES (0, '{CAPITAL}', '{CAPITAL}', '2030-01-02 07:30Z', '{{}}', 0)",
        "INSERT INTO t SELECT g, 'n' || g, 'm' || g, to_timestamp(g * 1e5), '{}', g FROM generate_series(1, 300) g",
        *(f"CREATE INDEX {name} ON t {on}" for name, on in (ON_UNICODE | ON_OTHERS | ON_NOTHING).items()),
        "CREATE TABLE u (id int PRIMARY KEY, name text)",
        "CREATE UNIQUE INDEX one_name ON u (lower(name))",
        f"INSERT INTO u VALUES (1, '{CAPITAL}'), (2, '{SMALL if collides else 'b'}')",
    ):
        db.sql(statement)
    db.sql("CREATE TABLE m (name varchar(9) PRIMARY KEY)", dialect="mysql")
    db.create_index("t", "by_api", col("name").str.to_lowercase())


def logged(caplog, outcome):
    """The indexes for which an open has logged this outcome."""
    return set(re.findall(rf'index "(\w+)" .*{outcome}', caplog.text))


def check_lookups(db, *, uses_indexes):
    with db.sql_session() as session:
        session.sql("SET enable_seqscan = off")
        for query in LOOKUPS:
            assert session.sql(query).to_list() == [(0,)]
            assert (" by_" in str(session.sql(f"EXPLAIN {query}").to_list())) == uses_indexes


@pytest.fixture
def outdated(tmp_path):
    return unpack(FORMAT_15, "index_rules", tmp_path)


def test_a_read_only_handle_avoids_outdated_indexes(outdated):
    check_verifies(outdated)
    with au.open(outdated, read_only=True) as db:
        check_lookups(db, uses_indexes=False)
        table = db.table("t")
        with db.transaction() as tx:
            assert [row.id for row in tx.range(table.index("by_name"), CAPITAL)] == [0]
            with pytest.raises(ex.UnknownIndex, match="needs a REINDEX"):
                list(tx.range(table.index("by_api"), SMALL))


@pytest.mark.parametrize("shared", [False, True])
def test_a_writer_rebuilds_the_outdated_indexes_once(outdated, caplog, shared):
    with au.open(outdated, shared=shared) as db:
        assert logged(caplog, "was rebuilt") == {*ON_UNICODE, *ON_OTHERS, "by_api"}
        check_lookups(db, uses_indexes=True)
        db.sql("DELETE FROM t WHERE id = 0")
        db.sql("DROP TABLE u")
    caplog.clear()
    au.open(outdated).close()
    assert not logged(caplog, "")
    check_verifies(outdated)


@pytest.mark.parametrize("way", WAYS_BACK)
def test_outdated_indexes_that_come_back_are_rebuilt(outdated, way):
    with brought_back(outdated, way) as db:
        check_lookups(db, uses_indexes=True)
        db.sql("DELETE FROM t WHERE id = 0")
        db.sql("DROP TABLE u")
        path = db.path
    check_verifies(path)


def test_a_unique_index_that_now_has_duplicates_takes_no_new_keys(outdated, caplog):
    with au.open(outdated) as db:
        assert logged(caplog, "cannot be") == {"one_name"}
        assert db.sql(f"SELECT count(*) FROM u WHERE lower(name) = '{SMALL}'").to_list() == [(2,)]
        with pytest.raises(ex.AuroraError, match="needs a REINDEX"):
            db.sql("INSERT INTO u VALUES (3, 'c')")
        with pytest.raises(ex.DuplicateKey):
            db.sql("REINDEX INDEX one_name")
        db.sql("DELETE FROM u WHERE id = 1")
        db.sql("REINDEX INDEX one_name")
        db.sql("INSERT INTO u VALUES (3, 'c')")
        with pytest.raises(ex.DuplicateKey):
            db.sql(f"INSERT INTO u VALUES (4, '{CAPITAL}')")
    check_verifies(outdated)


@pytest.mark.parametrize("statement", ["REINDEX TABLE t", "REINDEX SCHEMA public", "REINDEX DATABASE aurora"])
def test_reindex_rebuilds_what_the_open_has_left(outdated, monkeypatch, statement):
    monkeypatch.setattr("aurora_engine.api.open.upgrade_catalog", lambda *_, **__: None)
    with au.open(outdated) as db:
        db.sql("TRUNCATE u")
        db.sql("INSERT INTO u VALUES (1, 'a')")
        db.sql("UPDATE t SET name = name || 'x' WHERE id = 0")
        db.sql("UPDATE t SET name = left(name, 1) WHERE id = 0")
        check_lookups(db, uses_indexes=False)
        db.sql(statement)
        check_lookups(db, uses_indexes=True)
    check_verifies(outdated)


def test_indexes_without_versions_get_them_if_the_compiler_decided_their_keys(tmp_path, caplog):
    path = unpack(FORMAT_14, "index_rules", tmp_path)
    with au.open(path, read_only=True) as db:
        check_lookups(db, uses_indexes=True)
    for expected in ({*ON_UNICODE, "by_api", "one_name"}, set()):
        caplog.clear()
        with au.open(path) as db:
            assert logged(caplog, "was rebuilt") == expected
            check_lookups(db, uses_indexes=True)


@pytest.mark.parametrize("key", ["width_bucket(x, 0, 100, 100)", "n ^ 10"])
def test_an_index_on_a_result_that_has_changed_records_its_version(tmp_path, monkeypatch, key):
    with au.open(tmp_path / "db") as db:
        db.sql("CREATE TABLE t (x float8, n numeric)")
        # The verifier lists no B-tree index that holds a SQL call.
        db.sql(f"CREATE INDEX ON t USING gin ((ARRAY[{key}]))")
    found = []

    def noting(volume):
        listed = tables(volume)
        found.extend(index.stamp for table in listed for index in table.indexes)
        return listed

    monkeypatch.setattr("aurora_engine.verifier.run.tables", noting)
    assert au.verify(tmp_path / "db").ok
    assert "forms=2" in found


def test_the_stored_versions_name_the_locked_libraries():
    """A new version of one of these needs a new one in rust/storage/scan/src/expr/rules.rs."""
    packages = tomllib.loads((Path(__file__).parents[2] / "Cargo.lock").read_text())["package"]
    known = {
        ("icu_collator_data", "2.4.0"),
        ("icu_normalizer_data", "2.4.0"),
        ("regex-syntax", "0.8.12"),
        ("rust-stemmers", "1.2.0"),
        ("snowball_stemmers_rs", "1.0.1"),
        ("unicode-normalization", "0.1.26"),
    }
    assert {(of["name"], of["version"]) for of in packages if of["name"] in dict(known)} == known
