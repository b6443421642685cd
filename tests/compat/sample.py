"""The workload that each release stores, and the rows that a later build must find.

The stored samples depend on this file, so only add to it.
"""

from __future__ import annotations

import aurora_engine as au
from aurora_engine import col
from tests.verifier.make_backups import Account, account

BACKUP_KEY = bytes(range(32))
SNAPSHOT = "before-updates"


class Order(
    au.Row,
    key="id",
    indexes=[au.index("by_account", "account", au.desc("amount")), au.index("by_code", "code", unique=True)],
    constraints=[au.check("positive", col("amount") > 0), au.foreign_key("account", parent="accounts")],
):
    account: int
    code: str
    amount: int = 1
    id: int = au.auto()


class Reading(au.Row, key=("day", "number")):
    day: int
    number: int
    text: str


ACCOUNTS_AT_SNAPSHOT = [account(number) for number in range(60)]
ACCOUNTS = [
    # The long name needs overflow pages.
    au.replace(row, name="long " * 9000) if row.id == 1 else row
    for row in ACCOUNTS_AT_SNAPSHOT
    if row.id < 50
]
ORDERS = [Order(number % 40, f"code-{number}", number, number) for number in range(1, 201)]
READINGS = [Reading(number // 1000, number, "x" * (number % 20)) for number in range(3000)]


# The table "loaded" of format version 3: id, price, color, note.
LOADED = [(n, n % 7 / 4, ("red", "green", None)[n % 3], f"the note of row {n}") for n in range(3_000)]


def write(db: au.Cluster) -> None:
    """Uses commits, a bulk load, indexes, constraints, a schema change, a snapshot and a backtrack."""
    accounts = db.create_table("accounts", Account)
    orders = db.create_table("orders", Order)
    db.load(db.create_table("readings", Reading), READINGS)
    with db.transaction() as tx:
        tx.insert_many(accounts, ACCOUNTS_AT_SNAPSHOT)
    db.snapshot(SNAPSHOT)
    before = db.vdl
    with db.transaction() as tx:
        tx.insert(accounts, account(1000))
    db.backtrack(to=before)
    accounts, orders = db.table("accounts", Account), db.table("orders", Order)
    with db.transaction() as tx:
        tx.upsert(accounts, ACCOUNTS[1])
        for number in range(50, 60):
            tx.delete(accounts, number)
    for order in ORDERS:
        with db.transaction() as tx:
            tx.insert(orders, order)
    db.add_column("readings", "unit", str | None, default="kWh")
