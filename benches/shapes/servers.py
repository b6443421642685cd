"""`aurora-engine serve` and PostgreSQL, each with the shop."""

from __future__ import annotations

import shutil
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

import psycopg

from benches import report
from benches.peers.servers import FOR_SSD, Single, our_server
from benches.shapes import shop
from benches.shapes.compare import Client

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


@contextmanager
def clients(folder: Path, scale: float, timeout_s: float) -> Iterator[tuple[Client, Client]]:
    """Start both servers in a folder, and load the shop unless it is there. Yields our client and PostgreSQL's."""
    folder.chmod(0o755)
    loaded = folder / "scale"
    if not loaded.exists():
        for interrupted in ("ours", "postgresql"):
            shutil.rmtree(folder / interrupted, ignore_errors=True)
    elif float(loaded.read_text()) != scale:
        raise SystemExit(f"{folder} holds a shop of scale {loaded.read_text()}; pass that scale, or another folder")
    with ExitStack() as stack:
        urls = stack.enter_context(our_server(folder / "ours"))[0], stack.enter_context(Single(folder, *FOR_SSD)).url
        ours, theirs = (stack.enter_context(psycopg.connect(url, autocommit=True)) for url in urls)
        if loaded.exists():
            # Earlier runs have left dead rows.
            theirs.execute("vacuum")
        else:
            report.progress(f"loading the shop into {folder}")
            shop.load((ours, theirs), scale)
            theirs.execute("checkpoint")
            loaded.write_text(str(scale))
        yield Client(ours, timeout_s), Client(theirs, max(timeout_s, 10))
