"""The directories that storage servers of format version 6 wrote open whole."""

from pathlib import Path

import pyarrow as pa

import aurora_engine as au
from tests.compat.releases import FORMAT_6, unpack
from tests.distributed.deployment import check_wide, fill_wide, insert, keys, up


def create_sample(directory: Path) -> None:
    """Leaves blobs, layers and records in the WAL."""
    with up(directory, "--no-writer") as (_, at), au.open(at["cluster_url"], tls=at["tls"]) as db:
        db.load("big", pa.table({"id": range(20_000)}), key="id")
        fill_wide(db)
        insert(db, range(5))
        db.snapshot("five")
        insert(db, range(5, 10))


def test_stored_nodes_open_whole_and_take_writes(tmp_path: Path) -> None:
    directory = unpack(FORMAT_6, "distributed", tmp_path)
    with up(directory, "--no-writer") as (_, at), au.open(at["cluster_url"], tls=at["tls"], create=False) as db:
        check_wide(db)
        assert db.sql("SELECT count(*), max(id) FROM big").to_list() == [(20_000, 19_999)]
        insert(db, range(10, 12))
        assert keys(db) == list(range(12))
        db.backtrack(to="five")
        assert keys(db) == list(range(5))
