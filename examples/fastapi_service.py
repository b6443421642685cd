"""A bank API on FastAPI, with accounts, idempotent transfers, and a follow-up job for each transfer.

``python examples/fastapi_service.py [DIRECTORY]`` sends it requests through httpx, without opening a port. To serve it
from four processes::

    BANK_DIRECTORY=bank uvicorn --app-dir examples --factory fastapi_service:create_app --workers 4

Needs ``pip install fastapi httpx uvicorn``.
"""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from decimal import Decimal
from typing import Annotated, Any

import httpx
from fastapi import FastAPI, Header, HTTPException, Request, status
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

TRANSFERS = 200
Money = Annotated[Decimal, au.precision(18, 2)]


class Account(
    au.Row,
    key="id",
    indexes=[au.index("by_owner", "owner", unique=True)],
    constraints=[au.check("solvent", col("balance") >= 0)],
):
    """A bank account. The check constraint prevents a negative balance, whichever code writes to it."""

    owner: str
    id: int = au.auto()
    balance: Money = Decimal(0)


class Job(
    au.Row,
    key="id",
    indexes=[au.index("by_account", "account")],
    constraints=[au.foreign_key("account", parent="accounts", on_delete="cascade")],
):
    """A follow-up task. It commits in the same transaction as its transfer."""

    account: int
    task: str
    id: int = au.auto()


class NewAccount(BaseModel):
    """The request body for creating an account."""

    owner: str = Field(min_length=1)
    balance: Decimal = Decimal(0)


class Transfer(BaseModel):
    """The request body for a transfer."""

    source: int
    target: int
    amount: Decimal = Field(gt=0)


def service(db: au.Cluster) -> FastAPI:
    """Build the application on an open cluster. It closes the cluster when its server shuts down."""
    accounts = db.create_table("accounts", Account, exist_ok=True)
    jobs = db.create_table("jobs", Job, exist_ok=True)

    @asynccontextmanager
    async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
        with db:
            yield

    app = FastAPI(title="A bank", lifespan=lifespan)

    # Turn database errors into HTTP responses, for all routes.
    @app.exception_handler(ex.ConstraintViolation)
    @app.exception_handler(ex.DuplicateKey)
    async def conflict(_request: Request, error: Exception) -> JSONResponse:
        return JSONResponse({"detail": str(error)}, status.HTTP_409_CONFLICT)

    @app.exception_handler(ex.RowNotFound)
    async def missing(_request: Request, error: Exception) -> JSONResponse:
        return JSONResponse({"detail": str(error)}, status.HTTP_404_NOT_FOUND)

    @app.exception_handler(ex.InvalidValue)
    async def invalid(_request: Request, error: Exception) -> JSONResponse:
        return JSONResponse({"detail": str(error)}, 422)

    @app.post("/accounts", status_code=status.HTTP_201_CREATED)
    async def add(new: NewAccount) -> dict[str, Any]:
        async def insert(tx: au.AsyncTransaction) -> Account:
            return await tx.insert(accounts, Account(owner=new.owner, balance=new.balance))

        return au.asdict(await db.aio.run(insert))

    @app.get("/accounts/{number}")
    async def account(number: int) -> dict[str, Any]:
        row = await db.aio.get(accounts, number)
        if row is None:
            raise HTTPException(status.HTTP_404_NOT_FOUND, f"no account {number}")
        return au.asdict(row)

    # The idempotency key is the commit's token, so a request that is resent after a lost response has no effect.
    @app.post("/transfers")
    async def transfer(order: Transfer, idempotency_key: Annotated[str, Header(max_length=64)]) -> dict[str, bool]:
        async def move(tx: au.AsyncTransaction) -> bool:
            # Lock the rows in key order, so that transfers cannot deadlock.
            for number, change in sorted([(order.source, -order.amount), (order.target, order.amount)]):
                await tx.update(accounts, number, balance=col("balance") + change)
            await tx.insert(jobs, Job(account=order.target, task=f"announce {order.amount}"))
            return True

        return {"now": await db.aio.run(move, token=idempotency_key) is True}

    @app.get("/accounts/{number}/jobs")
    async def jobs_of(number: int, limit: int = 100) -> list[dict[str, Any]]:
        async with db.aio.transaction(read_only=True) as tx:
            return [au.asdict(row) async for row in tx.range(jobs.index("by_account"), prefix=number, limit=limit)]

    return app


def create_app() -> FastAPI:
    """Build the application in one of a server's worker processes, which all share the cluster."""
    return service(au.open(os.environ.get("BANK_DIRECTORY", "bank"), shared=True))


async def try_it(app: FastAPI) -> None:
    """Send requests to the application as its clients would."""
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://bank") as client:

        async def ask(method: str, path: str, expected: int = 200, **what: Any) -> Any:
            answer = await client.request(method, path, **what)
            assert answer.status_code == expected, answer.text
            return answer.json()

        owners = ("Ann", "Bob", "Cid")
        ids = [
            (await ask("POST", "/accounts", 201, json={"owner": owner, "balance": "1000.00"}))["id"] for owner in owners
        ]
        print("duplicate owner:", (await ask("POST", "/accounts", 409, json={"owner": "Ann"}))["detail"])

        async def pay(number: int) -> list[bool]:
            source, target = ids[number % 3], ids[(number + 1) % 3]
            order = {"source": source, "target": target, "amount": "1.25"}
            key = {"Idempotency-Key": f"pay-{number}"}
            # Send it twice concurrently, like a client that retries too early.
            both = (ask("POST", "/transfers", json=order, headers=key) for _ in range(2))
            return [answer["now"] for answer in await asyncio.gather(*both)]

        answers = await asyncio.gather(*(pay(number) for number in range(TRANSFERS)))
        print(f"transfers: {sum(map(sum, answers))} of {2 * TRANSFERS} requests, each once")

        big = {"source": ids[0], "target": ids[1], "amount": "5000"}
        refused = await ask("POST", "/transfers", 409, json=big, headers={"Idempotency-Key": "big"})
        print("rejected:", refused["detail"])
        await ask("POST", "/transfers", 404, json={**big, "source": 0}, headers={"Idempotency-Key": "nobody"})
        await ask("POST", "/transfers", 422, json=big)

        balances = [Decimal((await ask("GET", f"/accounts/{number}"))["balance"]) for number in ids]
        left = [await ask("GET", f"/accounts/{number}/jobs") for number in ids]
        print(f"money: {sum(balances)}; jobs: {sum(map(len, left))}, Bob's first: {left[1][0]['task']}")


def main() -> None:
    """Run the example in memory or in a directory."""
    directory = sys.argv[1] if len(sys.argv) > 1 else None
    with au.open(directory) if directory else au.open(memory=True) as db:
        asyncio.run(try_it(service(db)))


if __name__ == "__main__":
    main()
