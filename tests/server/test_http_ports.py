"""The console, the health checks and the metrics bound their clients in the same way."""

import http.client
import socket
from collections.abc import Iterator
from contextlib import ExitStack, closing
from urllib.parse import urlsplit

import pytest

import aurora_engine as au
from aurora_engine import _http
from aurora_engine.exceptions import InvalidOption
from aurora_engine.server.binding import Binding
from aurora_engine.server.monitor import monitoring
from tests.support import PATIENCE_S

pytest.importorskip("prometheus_client")


@pytest.fixture(params=["console", "health", "metrics"])
def url(request: pytest.FixtureRequest) -> Iterator[str]:
    with au.open(memory=True) as db:
        if request.param == "metrics":
            yield db.serve_metrics(0).url
        else:
            server = db.serve(port=0, trust=True, http_port=0, console_port=0)
            yield f"{server.console_url}/" if request.param == "console" else f"{server.http_url}/health"


def ask(url: str, method: str = "GET", headers: dict[str, str] | None = None) -> tuple[int, bytes]:
    parts = urlsplit(url)
    with closing(http.client.HTTPConnection(parts.netloc, timeout=PATIENCE_S)) as connection:
        connection.request(method, parts.path, headers=headers or {})
        response = connection.getresponse()
        assert response.headers["Server"] == "aurora-engine"
        return response.status, response.read()


def test_a_bad_request_is_rejected_and_the_next_one_answered(url: str) -> None:
    assert ask(url, "POST", {"Content-Length": str(_http.BODY_BYTES_MAX + 1)})[0] == 413
    assert ask(url, "POST", {"Content-Length": "-1"})[0] == 411
    assert ask(url, "DELETE")[0] in (404, 501)
    assert ask(f"{url}nothing")[0] == 404
    status, body = ask(url, "TRACE")
    assert (status, b"<" in body) == (501, False)
    assert ask(url, "HEAD") == (200, b"")


def test_silent_connections_make_way_for_a_request(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_http, "CONNECTIONS_MAX", 4)
    address = ("127.0.0.1", urlsplit(url).port)
    with ExitStack() as stack:
        silent = [stack.enter_context(socket.create_connection(address, PATIENCE_S)) for _ in range(8)]
        assert ask(url)[0] == 200
        assert silent[0].recv(1) == b""


def test_a_probe_is_answered_while_its_port_is_handed_over() -> None:
    with Binding("127.0.0.1", 0) as binding, socket.create_connection(("127.0.0.1", binding.port), PATIENCE_S) as early:
        url = f"http://{binding.authority}/health"
        with monitoring(binding, lambda: {"status": "starting"}, list):
            # Connections are accepted in order, so this monitor has the early one too.
            assert ask(url)[0] == 503
        with monitoring(binding, lambda: {"status": "ok"}, list), early.makefile("rb") as answer:
            early.sendall(b"GET /health HTTP/1.1\r\n\r\n")
            assert answer.read().startswith(b"HTTP/1.1 503")
            assert ask(url)[0] == 200


def test_a_metrics_port_in_use_is_an_invalid_option() -> None:
    with au.open(memory=True) as db, db.serve_metrics(0) as first, pytest.raises(InvalidOption, match="cannot listen"):
        db.serve_metrics(urlsplit(first.url).port)
