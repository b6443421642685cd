"""A table of two integers, for tests that need any table."""

import aurora_engine as au


class Reading(au.Row, key="id"):
    id: int
    value: int


def put(db: au.Cluster, table: au.Table[Reading], rows: dict[int, int]) -> au.Commit:
    with db.transaction() as tx:
        for key, value in rows.items():
            tx.upsert(table, Reading(key, value))
    assert tx.committed is not None
    return tx.committed


def content(db: au.Cluster) -> dict[int, int]:
    return {row.id: row.value for row in db.scan(db.table("readings", Reading))}
