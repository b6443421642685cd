"""The errors of a first attempt at a search index name their remedies."""

import pytest

import aurora_engine as au


@pytest.mark.parametrize(
    ("statement", "remedy"),
    [
        ("ALTER TABLE t ADD embedding vector(3)", 'CREATE EXTENSION "vector"'),
        ("ALTER TABLE t ADD EXCLUDE USING gist (room WITH =)", 'CREATE EXTENSION "btree_gist"'),
        ("CREATE INDEX ON t USING gin (name gin_trgm_ops)", 'CREATE EXTENSION "pg_trgm"'),
        ("CREATE INDEX ON t USING gin (name)", '"btree_gin", or name a class .*gin_trgm_ops'),
    ],
)
def test_a_missing_extension_or_class_is_named(db, statement, remedy):
    db.sql("CREATE TABLE t (room int, name text)")
    with pytest.raises(au.SqlError, match=remedy):
        db.sql(statement)
