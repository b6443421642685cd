import asyncio
from datetime import timedelta

import asyncpg
from pgqueuer import AsyncpgDriver, Job, Queries, QueueManager
from pgqueuer.types import QueueExecutionMode


async def main() -> None:
    connection = await asyncpg.connect()
    queries = Queries(AsyncpgDriver(connection))
    manager = QueueManager(queries)
    results = []

    @manager.entrypoint("invert", concurrency_limit=2)
    async def invert(job: Job) -> None:
        results.append(1 / int(job.payload))

    jobs = await queries.enqueue(["invert"] * 4, [b"0", b"2", b"4", b"8"], [0, 1, 2, 3])
    await queries.mark_job_as_cancelled(jobs[3:])
    print(await queries.queue_size())
    await manager.run(dequeue_timeout=timedelta(seconds=1), mode=QueueExecutionMode.drain)
    print(sorted(results), sorted(await queries.job_status(jobs)))
    print(sorted((entry.priority, entry.status, entry.count) for entry in await queries.log_statistics(100)))
    await connection.close()


asyncio.run(main())
