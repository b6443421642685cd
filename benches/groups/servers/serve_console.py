"""What watching costs: pgbench with the console open and the statement statistics on, against neither."""

from __future__ import annotations

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from http.client import HTTPConnection
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlsplit

from benches.measure import in_turns
from benches.peers.servers import our_command, our_server, pgbench, transaction_rate
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context

CLIENTS = 8
POLL_S = 2
"""As in the console's main.js."""


def _watch(url: str, stopped: threading.Event) -> None:
    """Ask what two open tabs do, one on the page Cluster and one on Queries."""
    headers = {"Content-Type": "application/json"}
    with closing(HTTPConnection(urlsplit(url).netloc)) as connection:

        def ask(path: str, body: object = None) -> Any:
            connection.request("POST" if body else "GET", f"/api/{path}", body and json.dumps(body), headers)
            response = connection.getresponse()
            answer = json.load(response)
            if response.status != 200 or answer.get("errors"):
                raise RuntimeError(f"the console has failed to answer {path}: {answer}")
            return answer

        headers["Authorization"] = f"Bearer {ask('login', {'user': 'admin'})['token']}"
        after = ""
        while not stopped.is_set():
            for path in ("cluster", "cluster", "queries/running", "queries/top"):
                ask(path)
            if samples := ask(f"metrics{after}")["samples"]:
                after = f"?after={quote(samples[-1]['time'])}"
            stopped.wait(POLL_S)
        ask("logout", {"user": "admin"})


def _watched(url: str, turn: Callable[[], float]) -> float:
    """The page is open only during this turn, so that the other server's turn does not pay for it."""
    stopped = threading.Event()
    with ThreadPoolExecutor() as pool:
        watching = pool.submit(_watch, url, stopped)
        try:
            return turn()
        finally:
            stopped.set()
            watching.result()


def run(context: Context) -> Iterator[Row]:
    """Fill both, with a branch for each client, and let them take turns."""

    def filled(url: str) -> Callable[[], float]:
        pgbench(url, "--initialize", f"--scale={context.scaled(CLIENTS)}")
        return partial(transaction_rate, url, context.server_seconds, CLIENTS)

    with (
        our_command("serve", str(context.folder / "watched"), "--log-level=error", "--console-port=0") as (served, _),
        our_server(context.folder / "plain", "--no-statement-stats") as (plain, _),
    ):
        ours = partial(_watched, served["console_url"], filled(served["url"]))
        what = f"pgbench with {CLIENTS} clients, with the console open and statement statistics on"
        yield in_turns(
            "serve_console", what, "/s", ours, ("neither", filled(plain), Budget(">=", 0.95)), context.rounds
        )
