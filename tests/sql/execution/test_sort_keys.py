"""A sort packs its keys into numbers. The order must be the one that comparisons give."""

import itertools

import pytest

import aurora_engine as au

COLUMNS = {
    "int8": "0, 1, -1, 9223372036854775807, -9223372036854775808",
    "int2": "3, 4, 5",
    "bool": "true, false",
    "float8": "0, '-0', 1.5, -1.5, -2, 'NaN', 'Infinity', '-Infinity', 1e-300",
    "numeric": "1, 1.00, 1.01, -0.5, 12345678901234567890.123, 12345678901234567890.124",
    "decimal": "1, 'NaN', 1e-40, 1e60",
    "date": "'2020-01-01', '1900-01-01', 'infinity', '-infinity'",
    "text": "'', 'a', 'ab', 'é', 'a long common start 1', 'a long common start 2'",
    "interval": "'1 day', '24 hours', '1 month'",
}


@pytest.mark.parametrize("kind", COLUMNS)
def test_packed_keys_give_the_order_of_comparisons(kind):
    values = ", ".join(f"(({value})::{kind})" for value in [*COLUMNS[kind].split(", "), "NULL"])
    with au.open(memory=True) as db:
        # The rank of a value is the number of smaller ones, which takes no sort.
        ranked = f"WITH v (x) AS (VALUES {values}), r AS (SELECT x, (SELECT count(*) FROM v o WHERE o.x < v.x) FROM v)"
        rows = "SELECT CASE WHEN x IS NOT NULL THEN count END, n FROM r, (VALUES (2), (0), (1)) numbers (n)"
        for sign, nulls in itertools.product((1, -1), ("FIRST", "LAST")):
            key = f"x {'DESC' if sign < 0 else 'ASC'} NULLS {nulls}"
            for order, step in ((f"{key}, n", 1), (f"n, {key}", -1)):
                found = db.sql(f"{ranked} {rows} ORDER BY {order}").to_list()
                null = -99 if nulls == "FIRST" else 99
                keys = [(null if rank is None else sign * rank, n)[::step] for rank, n in found]
                assert len(keys) == 3 * (COLUMNS[kind].count(",") + 2)
                assert keys == sorted(keys), order
