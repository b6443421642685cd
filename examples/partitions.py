"""Several processes read partitions of one table at one snapshot, while a service keeps writing.

```
python examples/partitions.py [FOLDER]
```

``scan.partitions(n)`` returns partitions that can be pickled. This example passes them to four ``multiprocessing``
workers. ``partitions_dask.py`` does the same with Dask. With Ray, use
``ray.get([count_words.remote(part) for part in parts])``.
"""

from __future__ import annotations

import collections
import multiprocessing
import sys
import threading

import aurora_engine as au
from aurora_engine import Partition, col

MESSAGES = 40_000
PROCESSES = 4
WORDS = ("red", "green", "blue", "grey", "black")


class Message(au.Row, key="id"):
    """One message."""

    id: int
    room: str
    text: str


def count_words(part: Partition) -> collections.Counter[str]:
    """Count the words in one partition. This stands for CPU-heavy work that needs its own process."""
    counts: collections.Counter[str] = collections.Counter()
    for batch in part.batches():
        for text in batch["text"].to_pylist():
            counts.update(text.split())
    return counts


def write_on(db: au.Cluster, messages: au.Table[Message], stop: threading.Event) -> None:
    """Keep inserting messages. The partitions do not include them."""
    number = MESSAGES
    while not stop.is_set():
        with db.transaction() as tx:
            tx.insert(messages, Message(number, "hall", "late late late"))
        number += 1


def main(path: str | None) -> None:
    """Count all words, in several processes."""
    with au.open(path) if path else au.open(memory=True) as db:
        messages = db.create_table("messages", Message)
        rows = (Message(n, ("hall", "attic")[n % 2], f"{WORDS[n % 5]} {WORDS[n * 7 % 3]}") for n in range(MESSAGES))
        db.load(messages, rows, show_progress=False)
        stop = threading.Event()
        writer = threading.Thread(target=write_on, args=(db, messages, stop))
        writer.start()
        scan = db.scan(messages).filter(col("room") == "hall", col("id") < MESSAGES).select("text")
        with scan.partitions(PROCESSES) as parts, multiprocessing.get_context("spawn").Pool(PROCESSES) as pool:
            print(f"{len(parts)} partitions")
            counts = sum(pool.map(count_words, parts), collections.Counter[str]())
        stop.set()
        writer.join()
        for word, count in sorted(counts.items()):
            print(f"  {word:<6} {count:>6,}")
        print(f"counted all words of {MESSAGES // 2:,} messages: {counts.total() == MESSAGES}")


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else None)
