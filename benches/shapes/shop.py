"""The rows of the shop. At scale 1 it has a million order items. Low ids are the busy customers and products.

Rows are spread over the year 2024 in the order of their ids, whatever the scale.
"""

from __future__ import annotations

import hashlib
import random
from datetime import datetime, timedelta
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    Rows = Iterator[tuple[object, ...]]

SIZES = {
    "customers": 100_000,
    "products": 20_000,
    "orders": 250_000,
    "reviews": 100_000,
    "events": 200_000,
    "sessions": 50_000,
    "jobs": 200_000,
}
CATEGORIES, TAGS, WAREHOUSES = 200, 300, 5
LINES = (1, 2, 3, 4, 10)
"""The items of consecutive orders: four on average."""
YEAR_S = 365 * 86_400
COUNTRIES = "US DE GB FR IN BR CA JP ES IT NL SE PL MX NZ IS".split()
FIRST_NAMES = "Anna Ben Carla Dev Elif Femi Greta Hugo Ines Jon Kira Liam Mei Noor Omar Pia".split()
SYLLABLES = "mar son ber lin ko ta vi del ros han ley gu nor pe sha wick".split()
WORDS = "red blue steel oak soft large mini smart lamp chair kettle cable jacket table brush clock".split()


def _time(part: float, later_s: float = 0) -> str:
    return f"{datetime(2024, 1, 1) + timedelta(seconds=int(part * YEAR_S + later_s))}+00"


def _digest(kind: str, number: int) -> str:
    return hashlib.md5(f"{kind}{number}".encode(), usedforsecurity=False).hexdigest()


def _name(number: int) -> str:
    return "".join(SYLLABLES[number >> shift & 15] for shift in (0, 4, 8)).title()


def _email(customer: int) -> str:
    return f"{FIRST_NAMES[customer % 16]}.{customer}@example.com"


def _phone(customer: int) -> str:
    return f"+1555{customer * 7919 % 10**7:07}"


class _Shop:
    """Has a method for each table, which yields its rows."""

    def __init__(self, scale: float) -> None:
        self.size = {table: max(int(rows * scale), 100) for table, rows in SIZES.items()}
        self.dice = random.Random(1).random

    def skewed(self, most: int) -> int:
        """Return a number from 1. A tenth of the draws fall on the first thousandth of the numbers."""
        return int(most * self.dice() ** 3) + 1

    def pick(self, choices: Sequence[Any]) -> Any:
        return choices[self.skewed(len(choices)) - 1]

    def sometimes(self, chance: float, value: object) -> object:
        return value if self.dice() < chance else None

    def price(self, most: int) -> str:
        return f"{self.skewed(most * 100) / 100 + 1:.2f}"

    def ids(self, table: str) -> Iterator[tuple[int, float]]:
        """Yield each id, and how much of the year has passed at its creation."""
        return ((n, n / self.size[table]) for n in range(1, self.size[table] + 1))

    def customers(self) -> Rows:
        for n, at in self.ids("customers"):
            contact = _digest("customer", n), _email(n), _phone(n) if n % 3 or n % 10 == 0 else None
            person = FIRST_NAMES[n % 16], _name(self.skewed(4096)), self.pick(COUNTRIES)
            referrer = self.sometimes(0.2 * (n > 1), self.skewed(n - 1))
            login, deleted = self.sometimes(0.99, _time(at + (1 - at) * self.dice())), _time(at, 86_400)
            flags = n % 20 != 7, n % 500 == 3
            yield n, *contact, *person, *flags, referrer, _time(at), login, deleted if n % 100 == 51 else None

    def addresses(self) -> Rows:
        customers = self.size["customers"]
        for n in range(1, customers * 6 // 5):
            owner = n if n <= customers else self.skewed(customers)
            yield n, owner, _name(self.skewed(500)), f"{self.skewed(90_000) + 9_999}", n <= customers

    def categories(self) -> Rows:
        paths = {0: ""}
        for n in range(1, CATEGORIES + 1):
            paths[n] = f"{paths[n // 6]}/{n}"
            yield n, n // 6 or None, f"category-{n}", paths[n]

    def products(self) -> Rows:
        for n, at in self.ids("products"):
            name = f"{WORDS[n % 8].title()} {WORDS[8 + n // 8 % 8]} {n}"
            brand, text = self.sometimes(0.97, f"Brand {self.skewed(400)}"), " ".join(map(self.pick, [WORDS] * 30))
            yield n, self.skewed(CATEGORIES), f"sku-{n:06}", name, brand, self.price(900), n % 10 != 9, _time(at), text

    def tags(self) -> Rows:
        return ((n, f"tag-{n}") for n in range(1, TAGS + 1))

    def product_tags(self) -> Rows:
        return ((n, tag) for n, _ in self.ids("products") for tag in sorted({self.skewed(TAGS) for _ in range(3)}))

    def stock(self) -> Rows:
        for warehouse in range(1, WAREHOUSES + 1):
            yield from ((warehouse, n, int(self.dice() * 500), self.skewed(5) - 1) for n, _ in self.ids("products"))

    def orders(self) -> Rows:
        for n, at in self.ids("orders"):
            customer = self.skewed(self.size["customers"])
            status = self.pick(("shipped", "paid", "pending")) if at > 0.98 else "delivered"
            status = "cancelled" if n % 97 == 0 else "refunded" if n % 997 == 0 else status
            shipped = _time(at, self.skewed(400_000)) if status in {"shipped", "delivered", "refunded"} else None
            owner = _digest("order", n), customer, self.sometimes(0.95, customer)
            sale = status, self.price(3_000), self.sometimes(0.03, f"SAVE{self.skewed(300)}"), n % 25 == 0
            yield n, *owner, *sale, _time(at), shipped, shipped or _time(at), 0

    def order_items(self) -> Rows:
        lines = ((order, line + 1) for order, _ in self.ids("orders") for line in range(LINES[order % len(LINES)]))
        for n, (order, line) in enumerate(lines, 1):
            yield n, order, line, self.skewed(self.size["products"]), self.skewed(6), self.price(900)

    def payments(self) -> Rows:
        for n, at in self.ids("orders"):
            if n % 5 != 1:
                provider, state = ("card", "card", "wallet", "bank")[n % 4], "failed" if n % 101 == 0 else "captured"
                yield _digest("payment", n), n, provider, f"ref-{n:07}", self.price(3_000), state, _time(at, 30)

    def reviews(self) -> Rows:
        for n, at in self.ids("reviews"):
            about = self.skewed(self.size["products"]), self.skewed(self.size["customers"])
            body = self.sometimes(0.7, " ".join(map(self.pick, [WORDS] * 8)))
            yield n, *about, 6 - self.skewed(5), n % 12 != 0, body, _time(at)

    def events(self) -> Rows:
        for n, at in self.ids("events"):
            table = self.pick(("orders", "customers", "products"))
            subject = table[:-1].title(), self.skewed(self.size[table])
            actor = self.sometimes(0.8, self.skewed(self.size["customers"]))
            yield n, *subject, self.pick(("update", "create", "view", "destroy")), actor, _time(at)

    def sessions(self) -> Rows:
        for n, at in self.ids("sessions"):
            customer = self.sometimes(0.6, self.skewed(self.size["customers"]))
            yield _digest("session", n), customer, _digest("data", n) * 3, _time(at)

    def jobs(self) -> Rows:
        """The older half is done, and the newer half is a backlog."""
        for n, at in self.ids("jobs"):
            if at < 0.5:
                state = "failed" if n % 50 == 0 else "completed"
            else:
                state = "running" if n % 1000 == 0 else "scheduled" if n % 20 == 1 else "available"
            work = self.pick(("default", "mail", "search", "reports", "billing")), f"Job{self.skewed(30)}", state
            run_at = _time(at, 70 * YEAR_S * (state == "scheduled"))
            lock = (_time(at, 5), f"worker-{n // 1000 % 8}") if state == "running" else (None, None)
            finished, key = _time(at, 60) if at < 0.5 else None, f"key-{n}" if n % 10 == 0 else None
            yield n, *work, self.skewed(10) - 1, self.skewed(4) - 1, run_at, *lock, finished, key, f'{{"order": {n}}}'


def _statements(file: str) -> list[str]:
    return Path(__file__).with_name(file).read_text().split(";\n")[:-1]


def _text(rows: Rows) -> Iterator[str]:
    """Yield chunks in COPY's text format."""
    lines = ("\t".join([r"\N" if value is None else str(value) for value in row]) + "\n" for row in rows)
    return iter(lambda: "".join(islice(lines, 1_000)), "")


def load(connections: Sequence[Any], scale: float = 1.0) -> None:
    """Create the same shop through each of these psycopg connections, which must be in autocommit mode."""
    shop = _Shop(scale)
    for statement in _statements("tables.sql"):
        _, kind, name, *_ = statement.split()
        chunks = list(_text(getattr(shop, name)())) if kind == "table" else []
        for connection in connections:
            connection.execute(statement)
            if chunks:
                with connection.cursor().copy(f"copy {name} from stdin") as copy:
                    for chunk in chunks:
                        copy.write(chunk)
    for connection in connections:
        for statement in [*_statements("indexes.sql"), "vacuum analyze"]:
            connection.execute(statement)


def values(scale: float = 1.0) -> dict[str, object]:
    """Return what the shapes call `$name`: keys of ordinary rows, and long lists of keys."""
    size = _Shop(scale).size
    customer, order = size["customers"] // 200 * 10 or 10, size["orders"] // 100 * 60 + 4
    found: dict[str, object] = {
        "customer": customer,
        "email": _email(customer),
        "lower_email": _email(customer).lower(),
        "phone": _phone(customer + 10),
        "customer_uuid": _digest("customer", customer),
        "order": order,
        "order_uuid": _digest("order", order),
        "payment_uuid": _digest("payment", order),
        "reference": f"ref-{order:07}",
        "product": size["products"] // 4,
        "sku": f"sku-{size['products'] // 4:06}",
        "item": order * 4,
        "job": size["jobs"] // 4 * 3 + 2,
        "session": _digest("session", size["sessions"] // 2),
    }

    def spread(table: str, count: int) -> list[int]:
        return [n * 7919 % size[table] + 1 for n in range(1, count + 1)]

    for count in (20, 100, 1_000, 10_000):
        customers, orders = spread("customers", count), spread("orders", count)
        lists = {
            "customers": customers,
            "orders": orders,
            "products": spread("products", count),
            "emails": [f"'{_email(n)}'" for n in customers],
            "order_uuids": [f"'{_digest('order', n)}'" for n in orders],
            "lines": [(n, n % 2 + 1) for n in orders],
            "stock_keys": [(n % WAREHOUSES + 1, n) for n in spread("products", count)],
            "new_events": [(10**7 + n, "Order", n, "view", None, _time(1)) for n in range(count)],
        }
        found |= {f"{name}_{count}": ", ".join(map(str, keys)).replace("None", "null") for name, keys in lists.items()}
        found[f"or_lines_{count}"] = " or ".join(f"(order_id = {n} and line = 1)" for n in orders)
    return found
