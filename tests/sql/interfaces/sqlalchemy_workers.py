"""An application on SQLAlchemy. uvicorn serves ``app``; as a program, it forks workers after it has used its engine."""

import asyncio
import multiprocessing
import os
import sys

import sqlalchemy as sa
from sqlalchemy.ext.asyncio import create_async_engine

from tests.sql.dialect import register

register()
URL = os.environ["DATABASE_URL"]
CREATE = "CREATE TABLE IF NOT EXISTS visits (id serial PRIMARY KEY, process int)"
VISIT = "INSERT INTO visits (process) VALUES (%s) RETURNING (to_regclass('scratch') IS NOT NULL)::int"
engine = sa.create_engine(URL)
async_engine = create_async_engine(URL, pool_pre_ping=True)


def execute(statement, *parameters):
    with engine.begin() as connection:
        result = connection.exec_driver_sql(statement, parameters)
        return result.scalar() if result.returns_rows else None


async def execute_async(statement, *parameters):
    async with async_engine.begin() as connection:
        result = await connection.exec_driver_sql(statement, parameters)
        return result.scalar() if result.returns_rows else None


async def app(scope, receive, send):
    if scope["type"] == "lifespan":
        await receive()
        await execute_async(CREATE)
        await execute_async(VISIT, os.getpid())
        await send({"type": "lifespan.startup.complete"})
        await receive()
        await async_engine.dispose()
        await send({"type": "lifespan.shutdown.complete"})
        return
    execute(VISIT, os.getpid())
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": b""})


def work(run, disposes):
    if disposes:
        engine.dispose()
        asyncio.run(async_engine.dispose())
    for _ in range(5):
        assert run(VISIT, os.getpid()) == 0, "it has the parent's session"


def fork_workers(run):
    run(CREATE)
    run("CREATE TEMP TABLE scratch ()")
    workers = [multiprocessing.get_context("fork").Process(target=work, args=[run, n == 0]) for n in range(3)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert [worker.exitcode for worker in workers] == [0, 0, 0]
    assert run(VISIT, os.getpid()) == 1, "a worker has ended the parent's session"


if __name__ == "__main__":
    fork_workers(execute if sys.argv[1] == "sync" else lambda *arguments: asyncio.run(execute_async(*arguments)))
