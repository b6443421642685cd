"""Makes the README's picture of the console: ``make screenshot``.

It runs a shop's orders against ``serve --replicas 2``, fails over, and takes a zone down.
"""

from __future__ import annotations

import random
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import chdir, contextmanager, suppress
from pathlib import Path

import psycopg
from playwright.sync_api import expect

from tests.cli.serving import connect, serving
from tests.console.browser import chromium, log_in, visit
from tests.console.client import PASSWORD, Client

STEP_S = 95
"""Three steps fill the five minutes that the first page's charts show."""
CLIENTS = 6


@contextmanager
def orders(url: str) -> Iterator[None]:
    """Clients place orders within the block, and connect again after a failover."""
    stopped = threading.Event()

    def place() -> None:
        while not stopped.is_set():
            with suppress(psycopg.Error), connect(url, password=PASSWORD) as connection:
                while not stopped.wait(random.random() / 50):
                    connection.execute("INSERT INTO orders (cents) VALUES (%s)", [random.randrange(10_000)])

    with connect(url, password=PASSWORD) as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, cents int)")
    clients = [threading.Thread(target=place) for _ in range(CLIENTS)]
    for client in clients:
        client.start()
    try:
        yield
    finally:
        stopped.set()
        for client in clients:
            client.join()


def main(picture: Path) -> None:
    flags = ("--replicas", "2", "--console-port", "0", "--backup", "backup")
    with (
        tempfile.TemporaryDirectory() as directory,
        chdir(directory),
        serving("shop", *flags, password=PASSWORD) as served,
        orders(served.url),
    ):
        admin = Client(served.announced["console_url"]).log_in()
        time.sleep(STEP_S * 1.4)
        admin.post("failover")
        time.sleep(STEP_S)
        admin.post("faults", target="az3", seconds=900)
        time.sleep(STEP_S * 0.7)
        window = {"viewport": {"width": 1280, "height": 940}, "device_scale_factor": 1.5}
        with chromium() as browser, visit(browser, admin.url, **window) as page:
            log_in(page)
            expect(page.get_by_role("region", name="Copies")).to_contain_text("4 of 6")
            charts = page.locator(".charts").bounding_box()
            page.screenshot(
                path=picture, clip={"x": 0, "y": 0, "width": 1280, "height": charts["y"] + charts["height"] + 12}
            )


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())
