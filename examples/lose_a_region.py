"""Lose a whole region, and continue on its replica.

Run ``python examples/lose_a_region.py``. A process takes orders in one region. It is killed, and all six copies of its
data are deleted. The replica in the other region is promoted, and takes the next order.
"""

from __future__ import annotations

import multiprocessing
import shutil
import tempfile
from multiprocessing.connection import Connection
from pathlib import Path

import aurora_engine as au

ORDERS = 200
ORDER = "INSERT INTO orders (item) VALUES ('book') RETURNING id"


def take_orders(path: Path, acknowledged: Connection) -> None:
    """The service in the first region."""
    with au.open(path) as db:
        while True:
            acknowledged.send(db.sql(ORDER).to_list()[0][0])


def count(db: au.Cluster) -> int:
    """The number of orders."""
    return db.scan("orders").count()


def main(folder: Path) -> None:
    """Create both clusters, lose one, and promote the other."""
    us, eu = folder / "us" / "shop", folder / "eu" / "shop"
    with au.open(us, region="us-east-1") as db:
        db.sql("CREATE TABLE orders (id serial PRIMARY KEY, item text)")
        replica = db.create_region_replica(eu, region="eu-west-1")

    spawn = multiprocessing.get_context("spawn")
    orders, sender = spawn.Pipe(duplex=False)
    service = spawn.Process(target=take_orders, args=(us, sender))
    service.start()
    sender.close()
    with replica:
        acknowledged = 0
        while count(replica) < ORDERS:
            orders.recv()
            acknowledged += 1
        print("before:", replica.replication())

        service.kill()
        service.join()
        shutil.rmtree(us.parent)
        try:
            while orders.recv():
                acknowledged += 1
        except EOFError:
            print(f"us-east-1 is gone, after it acknowledged {acknowledged} orders")

        # Replication is asynchronous, so the last few orders may not have arrived.
        replica.promote(catch_up=False)
        kept = count(replica)
        print(f"eu-west-1 is promoted with {kept} orders; lost: {max(0, acknowledged - kept)}")
        number = replica.sql(ORDER).to_list()[0][0]
        print(f"the next order has a new number: {number > acknowledged}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary))
