"""Give every test its own copy of a filled database: ``pytest examples/test_with_clones.py``.

The template is filled once per session. Each test gets a clone in a millisecond or two, and can change it freely.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest

import aurora_engine as au
from aurora_engine import col


class Product(au.Row, key="sku"):
    """A product and its stock."""

    sku: int
    name: str
    stock: int


class SoldOutError(Exception):
    """The product is out of stock."""


def sell(db: au.Cluster, sku: int) -> None:
    """The code under test."""
    products = db.table("products", Product)

    def take_one(tx: au.Transaction) -> None:
        product = tx.get(products, sku, for_update=True)
        if product is None or product.stock == 0:
            raise SoldOutError(sku)
        tx.update(products, sku, stock=col("stock") - 1)

    db.run(take_one)


@pytest.fixture(scope="session")
def aurora_fill() -> Callable[[au.Cluster], object]:
    """Fill the template with 10,000 products, three of each. This fixture usually goes in ``conftest.py``."""

    def fill(db: au.Cluster) -> None:
        products = db.create_table("products", Product)
        db.insert_many(products, [Product(sku, f"product {sku}", 3) for sku in range(10_000)])

    return fill


@pytest.mark.parametrize("sku", range(100))
def test_three_are_sold_and_no_more(aurora_db: au.Cluster, sku: int) -> None:
    """Each of these hundred tests starts with three of every product."""
    for _ in range(3):
        sell(aurora_db, sku)
    with pytest.raises(SoldOutError):
        sell(aurora_db, sku)
    products = aurora_db.table("products", Product)
    assert aurora_db.scan(products).agg(left=col("stock").sum()).to_dicts() == [{"left": 29_997}]


def test_a_test_may_break_everything(aurora_db: au.Cluster) -> None:
    """Other tests do not see this test's changes."""
    aurora_db.drop_table("products")
    assert aurora_db.tables() == []
