"""A job queue in a table. Workers skip locked jobs, and each job is done exactly once.

Run ``python examples/job_queue.py [DIRECTORY]``. Without a directory, the cluster is in memory.
"""

from __future__ import annotations

import sys
import threading

import aurora_engine as au

JOBS = 200
WORKERS = 8


class Job(au.Row, key="id"):
    """A pending job."""

    id: int
    task: str


class Result(au.Row, key="id"):
    """The result of a job, and the worker that ran it."""

    id: int
    answer: str
    worker: int


def main() -> None:
    """Fill the queue, let the workers empty it, and count the results."""
    directory = sys.argv[1] if len(sys.argv) > 1 else None
    with au.open(directory) if directory else au.open(memory=True) as db:
        jobs = db.create_table("jobs", Job, exist_ok=True)
        results = db.create_table("results", Result, exist_ok=True)
        with db.transaction() as tx:
            for number in range(JOBS):
                tx.upsert(jobs, Job(number, f"greet {number}"))

        def take_one(tx: au.Transaction, worker: int) -> bool:
            # Take the first job that no other worker has locked, and hold its lock until the commit.
            # If this worker fails, the lock is released and another worker takes the job.
            job = next(tx.range(jobs, limit=1, for_update=True, skip_locked=True), None)
            if job is None:
                return False
            tx.insert(results, Result(job.id, job.task.replace("greet", "hello"), worker))
            tx.delete(jobs, job.id)
            return True

        def work(worker: int) -> None:
            while db.run(lambda tx: take_one(tx, worker), isolation="read committed"):
                pass

        threads = [threading.Thread(target=work, args=(worker,)) for worker in range(WORKERS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        done = list(db.scan(results))
        print(f"jobs done: {len(done)} of {JOBS}, each once; left: {db.scan(jobs).count()}")


if __name__ == "__main__":
    main()
