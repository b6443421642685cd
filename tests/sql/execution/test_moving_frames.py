"""An aggregate takes back the rows that leave its frame, and still answers as if it had read only the frame."""

import pytest

import aurora_engine as au

FILL = """
INSERT INTO t SELECT n, nullif(n * 37 % 23, 5),
    CASE n WHEN 30 THEN 'NaN' WHEN 50 THEN 'Infinity' WHEN 53 THEN '-Infinity' WHEN 70 THEN 1e40
        ELSE round(nullif(n * 11 % 7, 3) / 2.0, CASE WHEN n % 17 = 0 THEN 5 ELSE n % 3 END) END,
    CASE WHEN n % 20 = 0 THEN 1e20 ELSE n / 7.0 END
FROM generate_series(1, 120) n
"""
CALLS = [
    *(f"{name}({column})" for name in ("count", "sum", "avg", "min", "max", "var_pop", "stddev") for column in "idf"),
    *("sum(i::int8)", "sum(i * interval '1 mon -1 day 1 s')", "avg(i * interval '1 day')", "max(i::text)"),
    *("bool_and(i > 1)", "bool_or(i > 20)", "bit_xor(i)", "array_agg(i)", "sum(d) FILTER (WHERE id % 9 < 2)"),
]
FRAMES = {
    "id / 4 GROUPS 3 PRECEDING": "id / 4 BETWEEN o.id / 4 - 3 AND o.id / 4",
    "id ROWS 6 PRECEDING": "id BETWEEN o.id - 6 AND o.id",
    "id ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING": "id >= o.id",
    "id RANGE BETWEEN 3 FOLLOWING AND 9 FOLLOWING": "id BETWEEN o.id + 3 AND o.id + 9",
    "id GROUPS BETWEEN 8 PRECEDING AND 2 PRECEDING": "id BETWEEN o.id - 8 AND o.id - 2",
    "id ROWS BETWEEN 4 PRECEDING AND 2 FOLLOWING EXCLUDE CURRENT ROW": "id - o.id BETWEEN -4 AND 2 AND id <> o.id",
}


@pytest.fixture
def session():
    with au.open(memory=True) as db, db.sql_session() as session:
        yield session


@pytest.mark.parametrize("batches", ["off", "force"])
@pytest.mark.parametrize("frame", FRAMES)
def test_each_frame_has_the_value_and_the_scale_of_its_own_rows(session, frame, batches):
    session.sql("CREATE TABLE t (id int PRIMARY KEY, i int, d numeric, f float8)")
    session.sql(FILL)
    session.sql(f"SET aurora_batch_execution = {batches}")
    for call in CALLS:
        rows = f"SELECT * FROM t WHERE id / 90 = o.id / 90 AND {FRAMES[frame]} ORDER BY id"
        expected = list(session.sql(f"SELECT (SELECT {call} FROM ({rows}) r)::text FROM t o ORDER BY id"))
        moving = f"SELECT ({call} OVER (PARTITION BY id / 90 ORDER BY {frame}))::text FROM t ORDER BY id"
        assert list(session.sql(moving)) == expected, call


@pytest.mark.parametrize("memory", ["256kB", "256MB"])
def test_a_wide_frame_is_not_read_again_for_each_row(session, memory):
    # Reading each frame again would take 20 billion steps.
    count = 100_000
    session.sql(f"SET aurora_query_memory = '{memory}'")
    query = f"""
        SELECT sum(a), sum(b), sum(c), min(d) FROM (
            SELECT count(*) OVER w a, sum(n) OVER w b, sum(n * 1.0) OVER w c, max(n) OVER w d
            FROM generate_series(1, {count}) n WINDOW w AS (ORDER BY n RANGE BETWEEN CURRENT ROW AND {count} FOLLOWING)
        ) frames
    """
    squares = sum(n * n for n in range(count + 1))
    assert list(session.sql(query)) == [(sum(range(count + 1)), squares, squares, count)]
