"""Dask worker processes read partitions of one table at one snapshot.

```
python examples/partitions_dask.py [FOLDER]
```

Needs ``dask`` and ``pandas``. ``scan.partitions(n)`` returns partitions that can be pickled, and each becomes a Dask
task. The workers must be on this machine. This example uses ``scheduler="processes"``; a ``LocalCluster`` also works.
"""

from __future__ import annotations

import sys

import dask
import pandas as pd

import aurora_engine as au
from aurora_engine import Partition, col

TRIPS = 60_000
PARTS = 4


class Trip(au.Row, key="id"):
    """A taxi trip."""

    id: int
    zone: str
    metres: int


def longest(part: Partition) -> pd.DataFrame:
    """Return the longest trip of each zone in one partition. Any data frame function would work here."""
    return part.to_pandas().groupby("zone", as_index=False)["metres"].max()


def main(path: str | None) -> None:
    """Find the longest trip of each zone."""
    with au.open(path) if path else au.open(memory=True) as db:
        trips = db.create_table("trips", Trip)
        zones = ("centre", "harbour", "airport")
        rows = (Trip(n, zones[n % 3], 500 + n * 7919 % (9_000 * (1 + n % 3))) for n in range(TRIPS))
        db.load(trips, rows, show_progress=False)
        scan = db.scan(trips).filter(col("metres") > 1_000).select("zone", "metres")
        with scan.partitions(PARTS) as parts:
            tasks = [dask.delayed(longest)(part) for part in parts]
            found = dask.compute(*tasks, scheduler="processes", num_workers=PARTS)
        best = pd.concat(found).groupby("zone")["metres"].max()
        here = db.scan(trips).group_by("zone").agg(metres=col("metres").max()).to_pandas().set_index("zone")["metres"]
        for zone, metres in best.items():
            print(f"  {zone:<8} {metres / 1000:6.1f} km")
        print(f"{len(found)} partitions, same result as the database: {best.to_dict() == here.to_dict()}")


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else None)
