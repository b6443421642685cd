"""Each function, type and system column of a real PostgreSQL exists here, or is refused by name."""

import pytest

import aurora_engine as au
from tests.sql.schema.test_catalog_relations import reference  # noqa: F401 - a fixture

SCHEMAS = "('pg_catalog', 'information_schema')"
FUNCTIONS = f"""
    SELECT nspname, proname, prokind, aggkind, aggnumdirectargs, provariadic <> 0,
        ARRAY(SELECT format_type(oid, NULL) FROM unnest(proargtypes) WITH ORDINALITY a (oid, n) ORDER BY n)
    FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace LEFT JOIN pg_aggregate ON aggfnoid = p.oid
    WHERE nspname IN {SCHEMAS}"""
# The types of a function's inputs and outputs, and the names of the outputs.
SIGNATURES = f"""
    SELECT nspname, proname, oidvectortypes(proargtypes), CASE WHEN 'o' = ANY (proargmodes) THEN ARRAY(
        SELECT name || ' ' || format_type(oid, NULL)
        FROM unnest(proargnames, proallargtypes, proargmodes) WITH ORDINALITY a (name, oid, mode, n)
        WHERE mode = 'o' ORDER BY n) ELSE ARRAY[format_type(prorettype, NULL)] END
    FROM pg_proc JOIN pg_namespace n ON n.oid = pronamespace WHERE nspname IN {SCHEMAS} AND proname ~ '^_?pg_'"""
# Only the OIDs below 10000 are fixed.
TYPES = f"""
    SELECT nspname, typname, CASE WHEN t.oid < 10000 AND typrelid = 0 AND typelem NOT IN (SELECT reltype FROM pg_class
        WHERE reltype <> 0) THEN t.oid END, typlen, typtype, typcategory, typdelim
    FROM pg_type t JOIN pg_namespace n ON n.oid = typnamespace WHERE nspname IN {SCHEMAS} AND typname !~ 'aurora_'"""
SYSTEM_COLUMNS = """
    SELECT relname, attnum, attname, atttypid, attlen, attbyval, attalign, attstorage, attnotnull
    FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace
    WHERE attnum < 0 AND nspname = 'pg_catalog'"""
# An argument for each type that no null can be cast to.
ARGUMENTS = {
    **dict.fromkeys(['"any"', "anyelement", "anynonarray", "anycompatible"], "NULL::integer"),
    **dict.fromkeys(["anyarray", "anycompatiblearray"], "NULL::integer[]"),
    **dict.fromkeys(["anyrange", "anycompatiblerange"], "NULL::int4range"),
    **dict.fromkeys(["anymultirange", "anycompatiblemultirange"], "NULL::int4multirange"),
    "anyenum": "NULL::mood",
    "record": "ROW(1)",
    "pg_node_tree": "NULL::text",
    "pg_attribute": "ROW(1)",
    "pg_type": "ROW(1)",
}
# The manual lists these differences.
AS_TEXT = {"void": "text", "aclitem[]": "text[]", "pg_node_tree": "text"}


def call_of(function, pseudo_types):
    schema, name, kind, aggregate_kind, direct_count, is_variadic, types = function
    arguments = [ARGUMENTS.get(ty, "NULL" if ty in pseudo_types else f"NULL::{ty}") for ty in types]
    if is_variadic and types[-1].endswith("[]"):
        arguments[-1] = f"VARIADIC {arguments[-1]}"
    ending = " OVER ()" if kind == "w" else ""
    if aggregate_kind in ("o", "h"):
        arguments, ending = arguments[:direct_count], f" WITHIN GROUP (ORDER BY {arguments[-1]})"
    return f'{schema}."{name}"({", ".join(arguments) or ("*" if kind == "a" else "")}){ending}'


def state_of(session, expression):
    try:
        session.sql(f"EXPLAIN SELECT {expression}").to_list()
    except au.SqlError as error:
        return error.sqlstate
    return None


@pytest.fixture(scope="module")
def session():
    with au.open(memory=True) as db, db.sql_session() as opened:
        opened.sql("CREATE TYPE mood AS ENUM ('ok')")
        yield opened


def rows(source, query):
    found = source.sql(query).to_list() if hasattr(source, "sql") else source.execute(query)
    return {tuple(tuple(value) if isinstance(value, list) else value for value in row) for row in found}


def test_no_function_of_postgresql_is_unknown(reference, session):  # noqa: F811
    pseudo = "SELECT format_type(oid, NULL) FROM pg_type WHERE typtype = 'p' OR typname = '_cstring'"
    pseudo_types = {name for (name,) in reference.execute(pseudo)}
    calls = [call_of(function, pseudo_types) for function in reference.execute(FUNCTIONS)]
    # Implement such a function, or add it to `refused_functions.txt`.
    assert [call for call in calls if state_of(session, call) in ("42883", "42704")] == []
    assert state_of(session, "no_such_function(1)") == state_of(session, "lower(1, 2)") == "42883"


def test_the_functions_of_the_catalog_have_the_results_of_postgresql(reference, session):  # noqa: F811
    def results(source):
        def as_text(output):
            name, _, ty = output.rpartition(" ")
            return f"{name} {AS_TEXT[ty]}".strip() if ty in AS_TEXT else output

        return {row[:3]: list(map(as_text, row[3])) for row in rows(source, SIGNATURES)}

    theirs, ours = results(reference), results(session)
    assert len(theirs.keys() & ours.keys()) > 250
    assert {key: (ours[key], theirs[key]) for key in theirs.keys() & ours.keys() if ours[key] != theirs[key]} == {}


def test_every_type_is_listed_and_can_be_named(reference, session):  # noqa: F811
    assert sorted(rows(session, TYPES) ^ rows(reference, TYPES), key=str) == []
    names = [f'{schema}."{name}"' for schema, name, _, _, kind, category, _ in rows(reference, TYPES) if kind in "bdrm"]
    unknown = [name for name in names if name.split('"')[1][0] != "_" and state_of(session, f"NULL::{name}") == "42704"]
    assert unknown == []


def test_the_key_words_are_those_of_postgresql(reference, session):  # noqa: F811
    assert rows(session, "SELECT * FROM pg_get_keywords()") == rows(reference, "SELECT * FROM pg_get_keywords()")


def test_the_settings_are_those_of_postgresql(reference, session):  # noqa: F811
    query = "SELECT name, category, context, vartype, unit FROM pg_settings WHERE name !~ '^aurora_'"
    assert sorted(rows(session, query) ^ rows(reference, query), key=str) == []


def test_the_versions_are_those_of_postgresql(reference, session):  # noqa: F811
    query = """
        SELECT split_part(version(), '.', 1), split_part(current_setting('server_version'), '.', 1),
            current_setting('server_version_num')::int / 10000"""
    assert rows(session, query) == rows(reference, query)
    query = "SELECT name, default_version FROM pg_available_extensions WHERE name <> 'vector'"
    # An installation can lack an extension that needs another library.
    theirs = dict(rows(reference, query))
    assert {name: version for name, version in rows(session, query) if theirs.get(name, version) != version} == {}


def test_every_table_of_the_catalog_has_system_columns(reference, session):  # noqa: F811
    listed = rows(reference, SYSTEM_COLUMNS)
    assert rows(session, SYSTEM_COLUMNS) == listed
    for table in {row[0] for row in listed}:
        counts = f"SELECT count(*), count(tableoid), count(ctid), count(xmin), count(xmax) FROM {table}"
        assert len(set(*rows(session, counts))) == 1, table


def test_the_xmin_of_a_row_of_the_catalog_changes_with_the_row(db):
    def versions():
        return dict(db.sql("SELECT relname, xmin::text FROM pg_class WHERE relname IN ('a', 'b')").to_list())

    db.sql("CREATE TABLE a (n int)")
    db.sql("CREATE TABLE b (n int)")
    before = versions()
    db.sql("ALTER TABLE b ADD m int")
    assert [versions()[name] == before[name] for name in "ab"] == [True, False]
    # A tool that reads only what is newer than its last visit must not miss the change.
    [(visit,)] = db.sql("SELECT txid_current()::text").to_list()
    newer = "SELECT age(xmin) <= age($1::text::xid) FROM pg_class WHERE relname = 'b'"
    assert db.sql(newer, [visit]).to_list() == [(True,)]
