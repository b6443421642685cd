"""Rows go through FastAPI, pydantic, dataclasses and pickle."""

import dataclasses
import datetime as dt
import pickle
import pprint
import subprocess
import sys
from decimal import Decimal
from typing import Annotated, Any

import fastapi
import httpx
import pyarrow as pa
import pytest

import aurora_engine as au


class Order(au.Row, key="id"):
    day: dt.date
    total: Annotated[Decimal, au.precision(10, 2)]
    keys: au.Json = au.default(list)
    id: int = au.auto()


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.create_table("orders", Order)
        frame = pa.table({"id": [1], "unit price": [2.5], "class": ["a"]})
        db.insert_many(db.create_table("odd", frame, key="id"), frame)
        yield db


async def test_fastapi_takes_and_returns_rows(db):
    app, orders = fastapi.FastAPI(), db.table("orders", Order)

    @app.post("/orders")
    def create(order: Order) -> Order:
        return db.run(lambda tx: tx.insert(orders, order))

    @app.get("/typed")
    def typed() -> list[Order]:
        return [*db.scan(orders), *db.scan("orders")]

    @app.get("/plain/{table}")
    def plain(table: str):
        return db.get(table, 1)

    @app.get("/nested/{table}")
    def nested(table: str) -> dict[str, Any]:
        return {"row": db.get(table, 1), "part": db.get(table, 1, columns=["id"])}

    order = {"day": "2024-05-01", "total": "9.50", "keys": [], "id": 1}
    odd = {"id": 1, "unit price": 2.5, "class": "a"}
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test") as client:
        assert (await client.post("/orders", json={"day": "2024-05-01", "total": "9.5"})).json() == order
        refused = await client.post("/orders", json={"day": "soon", "total": 1})
        assert (refused.status_code, refused.json()["detail"][0]["loc"]) == (422, ["body", "day"])
        assert (await client.get("/typed")).json() == [order, order]
        assert (await client.get("/plain/orders")).json() == {**order, "total": 9.5}
        assert (await client.get("/plain/odd")).json() == odd
        assert (await client.get("/nested/orders")).json() == {"row": order, "part": {"id": 1}}
        assert (await client.get("/nested/odd")).json()["row"] == odd
    described = [schema for name, schema in app.openapi()["components"]["schemas"].items() if name.startswith("Order")]
    assert described
    assert all(list(schema["properties"]) == list(order) for schema in described)


def test_a_row_is_a_frozen_dataclass():
    order = Order(dt.date(2024, 5, 1), Decimal(1))
    assert dataclasses.asdict(order) == au.asdict(order)
    assert dataclasses.replace(order, id=2) == au.replace(order, id=2)
    assert pprint.pformat(order, width=10) == repr(order)


def test_rows_of_generated_classes_are_pickled(db):
    db.insert_many("orders", [Order(dt.date(2024, 5, 1), Decimal(1))])
    parts = [db.get(table, 1, columns=["id"]) for table in ("odd", db.table("orders", Order))]
    rows = [db.get("orders", 1), db.get("odd", 1), *parts]
    assert pickle.loads(pickle.dumps(rows)) == rows
    program = "import pickle, sys; print(pickle.load(sys.stdin.buffer))"
    done = subprocess.run(
        [sys.executable, "-c", program], input=pickle.dumps(rows[:3]), capture_output=True, check=True
    )
    assert done.stdout.decode().strip() == repr(rows[:3])
