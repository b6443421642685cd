"""A payment service, and tests of its retry logic: ``pytest examples/test_retry_logic.py``.

Each test places the same order under a different fault, then checks that the customer was charged exactly once.
"""

from __future__ import annotations

import datetime as dt
import threading
from collections.abc import Callable, Iterator

import pytest

import aurora_engine as au
from aurora_engine import col, faults


class Account(au.Row, key="owner"):
    """A customer's balance."""

    owner: str
    balance: int


class Order(au.Row, key="number"):
    """A customer's purchase."""

    number: str
    owner: str
    price: int


class Shop:
    """The service. Its whole retry logic is one argument: the order number as ``token``."""

    def __init__(self, db: au.Cluster) -> None:
        self.db = db
        self.accounts = db.create_table("accounts", Account, exist_ok=True)
        self.orders = db.create_table("orders", Order, exist_ok=True)
        self.between: Callable[[], None] = lambda: None
        """A test hook that runs between the two statements of an order."""

    def order(self, number: str, owner: str, price: int) -> None:
        """Charge a customer and store the order atomically. Repeated calls charge only once."""

        def charge(tx: au.Transaction) -> None:
            tx.update(self.accounts, owner, balance=col("balance") - price)
            self.between()
            tx.insert(self.orders, Order(number, owner, price))

        self.db.run(charge, token=f"order/{number}")

    def order_carelessly(self, number: str, owner: str, price: int) -> None:
        """The wrong way: use no token, and retry even if the commit's outcome is unknown."""
        while True:
            try:
                with self.db.transaction() as tx:
                    tx.update(self.accounts, owner, balance=col("balance") - price)
                    tx.upsert(self.orders, Order(number, owner, price))
            except (au.Retryable, au.OutcomeUnknown):
                continue
            return


@pytest.fixture(params=["memory", "disk"])
def shop(request: pytest.FixtureRequest, tmp_path: object) -> Iterator[Shop]:
    """A shop with one customer, on a cluster that detects a writer crash within 50 ms."""
    detection = dt.timedelta(milliseconds=50)
    where = {"memory": True} if request.param == "memory" else {"path": tmp_path}
    with au.open(**where, detection=detection, replicas=1) as db:  # type: ignore[arg-type]
        shop = Shop(db)
        with db.transaction() as tx:
            tx.insert(shop.accounts, Account("Ann", 100))
        yield shop


def is_charged_once(shop: Shop) -> bool:
    """Whether order 1 exists, and its price of 30 was charged once."""
    order, account = shop.db.get(shop.orders, "1"), shop.db.get(shop.accounts, "Ann")
    return order == Order("1", "Ann", 30) and account == Account("Ann", 70)


def test_the_writer_dies_between_two_statements(shop: Shop) -> None:
    """The transaction fails with a ``Retryable`` error, and ``run`` repeats it on the new writer."""
    crashed = threading.Event()

    def crash_once() -> None:
        if not crashed.is_set():
            crashed.set()
            shop.db.faults.crash_writer()

    shop.between = crash_once
    shop.order("1", "Ann", 30)
    assert is_charged_once(shop)
    assert "failover" in [event.what for event in shop.db.events()]


@pytest.mark.parametrize("outcome", ["lost", "kept"])
def test_the_writer_dies_during_the_commit(shop: Shop, outcome: str) -> None:
    """The commit's outcome is unknown to the caller, so ``run`` looks up the token."""
    shop.db.faults.crash_writer(during_commit="lost" if outcome == "lost" else "kept")
    shop.order("1", "Ann", 30)
    assert is_charged_once(shop)
    shop.order("1", "Ann", 30)  # The customer presses the button again.
    assert is_charged_once(shop)


def test_without_a_token_a_customer_is_charged_twice(shop: Shop) -> None:
    """This is the bug that the tests above would catch in a careless service."""
    shop.db.faults.crash_writer(during_commit="kept")
    shop.order_carelessly("1", "Ann", 30)
    assert shop.db.get(shop.accounts, "Ann") == Account("Ann", 40)


def test_orders_survive_a_zone_outage_and_a_slow_disk(shop: Shop) -> None:
    """Four of six copies are enough. A commit waits for the fourth."""
    with shop.db.faults.az_down("az1"), shop.db.faults.disk_congestion(1, 5, node="az2/node3"):
        shop.order("1", "Ann", 30)
    assert is_charged_once(shop)


def test_a_lost_quorum_is_reported_and_nothing_is_charged(shop: Shop) -> None:
    """With a zone and one more node down, reads work, but orders fail until a node returns."""
    with shop.db.faults.az_down("az1"), shop.db.faults.node_down("az2/node3"):
        with pytest.raises(au.EnvironmentFault, match="3 of 6 copies left"):
            shop.order("1", "Ann", 30)
        assert shop.db.get(shop.accounts, "Ann") == Account("Ann", 100)
    shop.order("1", "Ann", 30)
    assert is_charged_once(shop)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_many_orders_under_random_faults(shop: Shop, seed: int) -> None:
    """Concurrent customers place orders under seeded random faults. The balance must match the orders."""
    with shop.db.transaction() as tx:
        tx.update(shop.accounts, "Ann", balance=1_000)
    failures = [
        faults.CrashWriter(),
        faults.CrashWriter(during_commit="lost"),
        faults.CrashWriter(during_commit="kept"),
        faults.NodeDown(),
        faults.Partition("az2"),
        faults.DiskFailure(percent=20),
    ]

    def customer(number: int) -> None:
        for order in range(10):
            shop.order(f"{number}/{order}", "Ann", 1)

    with shop.db.faults.schedule(failures, seed=seed, gap=(0.01, 0.05), lasting=(0.01, 0.1)) as schedule:
        threads = [threading.Thread(target=customer, args=(number,)) for number in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    with shop.db.view() as view:
        orders = list(view.range(shop.orders))
        assert view.get(shop.accounts, "Ann") == Account("Ann", 1_000 - len(orders))
    assert len(orders) == 40, f"after {schedule.done}"
