"""Undo an accidental delete in three ways: backtrack the cluster, copy rows from a clone, or restore selected rows.

Run ``python examples/undo.py``.
"""

from __future__ import annotations

import aurora_engine as au


class Account(au.Row, key="id"):
    """An account."""

    id: int
    owner: str


def wrong_delete(db: au.Cluster, accounts: au.Table[Account], of: str) -> au.Commit:
    """Fill the table, delete half of it by mistake, and return the last good commit."""
    with db.transaction() as tx:
        for n in range(10):
            tx.upsert(accounts, Account(n, f"owner {n} of {of}"))
    good = tx.committed
    assert good is not None
    with db.transaction() as tx:
        for n in range(5, 10):
            tx.delete(accounts, n)
    return good


def main() -> None:
    """Undo the same mistake three times."""
    with au.open(memory=True) as db:
        accounts = db.create_table("accounts", Account)

        # 1. Backtrack the whole cluster in place. A second backtrack can go forward again.
        good = wrong_delete(db, accounts, "one")
        print("a backtrack would do:", db.preview_backtrack(good))
        done = db.backtrack(to=good)
        print(f"backtrack: {done.status} in {done.seconds * 1000:.1f} ms, {db.scan(accounts).count()} rows")
        db.backtrack(to=done.from_lsn)
        print(f"forward again: {db.scan(accounts).count()} rows")

        # 2. Clone the earlier state and compare with it, while the cluster keeps running.
        good = wrong_delete(db, accounts, "two")
        with db.clone(memory=True, at=good) as then:
            old = then.table("accounts", Account)
            missing = [row for row in then.scan(old) if db.get(accounts, row.id) is None]
            with db.transaction() as tx:
                for row in missing:
                    tx.insert(accounts, row)
        print(f"clone and compare: {len(missing)} rows restored")

        # 3. Restore only some rows, in an ordinary transaction.
        good = wrong_delete(db, accounts, "three")
        with db.transaction() as tx:
            counts = tx.restore_rows(accounts, from_=good, where=lambda row: row.id in (5, 6))
        print(f"selective: {counts}, {db.scan(accounts).count()} rows")
        print("since then:", db.changes(accounts, good))


if __name__ == "__main__":
    main()
