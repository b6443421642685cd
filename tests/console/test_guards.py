"""Where the console listens, and which requests it answers at all."""

from __future__ import annotations

import re
import socket
import ssl
from contextlib import ExitStack
from importlib.resources import files
from pathlib import Path
from urllib.parse import urlsplit

import pytest

import aurora_engine as au
from aurora_engine import _http, console
from aurora_engine._util.reload import reload_all
from aurora_engine.cli import main
from aurora_engine.console.api import Api
from aurora_engine.exceptions import InvalidOption
from tests.console.client import PASSWORD, Client
from tests.server.certificates import self_signed
from tests.support import PATIENCE_S

STATIC = {file.name: file.read_text() for file in (files("aurora_engine.console") / "static").iterdir()}


def address_of(client: Client) -> tuple[str, int]:
    return urlsplit(client.url).hostname, urlsplit(client.url).port


def test_every_route_needs_a_session(visitor: Client) -> None:
    for token in (None, "made-up"):
        for method, path in Api.ROUTES:
            assert Client(visitor.url, token).request(method, path, {}).status == 401, path


def test_a_foreign_host_name_is_refused(admin: Client) -> None:
    for host in ("rebound.example", "rebound.example:80", "localhost.example", "127.0.0.1.example", "a@localhost", ""):
        for path in ("/", "/api/login", "/api/cluster"):
            assert admin.request("GET", path, headers={"Host": host}).status == 403, (host, path)
    for host in ("localhost:9000", "LOCALHOST", "127.0.0.1:1", "[::1]:8080"):
        assert admin.request("GET", "/api/cluster", headers={"Host": host}).status == 200, host


def test_a_request_from_another_site_changes_nothing(db: au.Cluster, admin: Client) -> None:
    foreign = [{"Origin": origin} for origin in ("http://other.example", "null", "http://127.0.0.1:1", "")]
    for headers in (*foreign, {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}):
        for method, path in (("POST", "snapshots"), ("POST", "login"), ("GET", "cluster"), ("OPTIONS", "sql")):
            answer = admin.request(method, f"/api/{path}", {"name": "s", "user": "admin"}, headers)
            assert answer.status == 403, (headers, path)
            assert "Access-Control-Allow-Origin" not in answer.headers
    for kind in ("text/plain", "application/x-www-form-urlencoded", "multipart/form-data"):
        assert admin.request("POST", "/api/snapshots", {"name": "s"}, {"Content-Type": kind}).status == 415
    assert db.snapshots() == []
    assert admin.request("POST", "/api/snapshots", {"name": "s"}, {"Origin": admin.url}).status == 200


def test_every_response_has_the_strict_policy_and_no_cookie(visitor: Client) -> None:
    answers = [visitor.request("GET", path) for path in ("/", "/main.js", "/missing", "/api/cluster")]
    for answer in (*answers, visitor.try_post("login", user="admin", password=PASSWORD)):
        policy = answer.headers["Content-Security-Policy"]
        assert all(part in policy for part in ("default-src 'none'", "frame-ancestors 'none'", "trusted-types 'none'"))
        assert "unsafe" not in policy
        assert answer.headers["X-Content-Type-Options"] == "nosniff"
        assert "Set-Cookie" not in answer.headers


def test_only_the_pages_own_files_are_served(visitor: Client) -> None:
    for name, content in STATIC.items():
        assert visitor.request("GET", f"/{name}".removesuffix("index.html")).body.decode() == content
        assert set(re.findall(r"https?://[^\s\"']+", content)) <= {"http://www.w3.org/2000/svg"}
    for path in ("/../web.py", "/%2e%2e/web.py", "/static/main.js", "/api/nothing"):
        assert visitor.request("GET", path).status == 404


def test_the_reference_describes_every_route() -> None:
    described = set(re.findall(r"`(GET|POST) (/api/[a-z/]+)`", console.__doc__))
    assert described == {*Api.ROUTES, ("GET", "/api/login"), ("POST", "/api/login")}


def test_bad_input_gets_a_clear_error(admin: Client) -> None:
    for body in (b"{", b"[]", b"\xff", b"[" * 100_000):
        assert "not a JSON object" in admin.request("POST", "/api/sql", body).message
    cases = [
        ("sql", {}), ("sql", {"sql": 1}), ("sql", {"sql": "SELECT '\0'"}), ("sql", {"sql": "SELECT '\ud800'"}),
        ("sql", {"sql": "SELECT 1", "mode": "other"}), ("sql", {"sql": " -- nothing"}),
        ("login", {"user": "ann\0user\0admin"}), ("snapshots", {"name": ""}), ("failover", {"to": []}),
        ("faults", {"target": "az1"}), ("faults", {"target": "az1", "seconds": True}),
        ("faults", {"target": "az1", "seconds": 10**9}), ("backtrack", {}), ("backtrack", {"lsn": -1}),
        ("backtrack", {"lsn": 1, "snapshot": "s"}), ("backtrack", {"time": "2026-01-01T00:00:00"}),
        ("backtrack", {"time": "2001-01-01T00:00:00Z"}), ("backtrack/preview", {"time": "9999-01-01T00:00:00Z"}),
        ("backtrack/preview", {"lsn": 2**62}), ("queries/cancel", {"instance": "instance-1", "pid": "1; DROP"}),
    ]  # fmt: skip
    for path, body in cases:
        assert admin.try_post(path, **body).status == 400, (path, body)
    unknown = [
        ("sql", {"sql": "SELECT 1", "instance": "none"}), ("faults", {"target": "az9", "seconds": 1}),
        ("faults/end", {"id": 7}), ("backtrack", {"snapshot": "none"}), ("snapshots/delete", {"name": "none"}),
    ]  # fmt: skip
    for path, body in unknown:
        assert admin.try_post(path, **body).status == 404, (path, body)
    assert admin.try_get("metrics?after=yesterday").status == 400
    assert admin.try_get("failover").status == 405
    assert admin.request("POST", "/api/sql", b"", {"Content-Length": str(_http.BODY_BYTES_MAX + 1)}).status == 413
    assert admin.request("POST", "/api/sql", b"", {"Content-Length": "-1"}).status == 411
    assert admin.rows("SELECT count(*) FROM secret") == [["2"]]


def test_silent_connections_do_not_keep_users_out(admin: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_http, "CONNECTIONS_MAX", 8)
    with ExitStack() as stack:
        silent = [stack.enter_context(socket.create_connection(address_of(admin), PATIENCE_S)) for _ in range(20)]
        assert admin.get("session")["user"] == "admin"
        assert silent[0].recv(1) == b""


def test_another_address_needs_tls_and_passwords(db: au.Cluster, tmp_path: Path, capsys) -> None:
    with pytest.raises(InvalidOption, match="needs TLS"):
        db.serve(port=0, console_port=0, console_host="0.0.0.0")
    with pytest.raises(InvalidOption, match="trust lets anybody log in"):
        db.serve(port=0, console_port=0, console_host="0.0.0.0", trust=True, **self_signed(tmp_path))
    shop = str(tmp_path / "shop")
    for command, fault in (
        (["serve", shop, "--pg-port=0", "--console-port=0", "--console-host=0.0.0.0"], "needs TLS"),
        (["serve", shop, "--console-host=localhost"], "also pass --console-port"),
        (["serve", shop, "--console-port=70000"], "console-port"),
        (["up", shop, "--console-port=0", "--no-writer"], "needs an instance"),
    ):
        assert main(command) == 2
        assert fault in capsys.readouterr().err
    assert not Path(shop).exists()


def test_tls_admits_the_certificates_names_and_reloads(db: au.Cluster, tmp_path: Path) -> None:
    def trusting(options: dict[str, str]) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=options["tls_cert"])

    first = self_signed(tmp_path, hosts=("*.shop.example",))
    with db.serve(port=0, console_port=0, password=PASSWORD, **first) as server:
        assert server.console_url.startswith("https://127.0.0.1:")
        admin = Client(server.console_url, tls=trusting(first)).log_in()
        assert admin.rows("SELECT 1") == [["1"]]
        for host, status in (("db.shop.example:443", 200), ("shop.example", 403), ("db.other.example", 403)):
            assert admin.request("GET", "/api/session", headers={"Host": host}).status == status
        plain = {"Origin": admin.url.replace("https", "http")}
        assert admin.request("GET", "/api/session", headers=plain).status == 403

        second = trusting(self_signed(tmp_path))
        assert reload_all() == []
        with pytest.raises(ssl.SSLCertVerificationError):
            admin.get("session")
        admin.tls = second
        assert admin.get("session")["user"] == "admin"

        self_signed(tmp_path, days=-1)
        assert any("the console's certificate" in failure for failure in reload_all())
        assert admin.get("session")["user"] == "admin"

        self_signed(tmp_path)
        Path(first["tls_key"]).write_text("not a key")
        assert any("the console's certificate" in failure for failure in reload_all())
        assert admin.get("session")["user"] == "admin"


def test_the_console_stops_with_its_server(db: au.Cluster) -> None:
    with db.serve(port=0, trust=True) as server:
        assert server.console_url is None
    with db.serve(port=0, console_port=0, trust=True) as server:
        visitor = Client(server.console_url)
        assert visitor.get("login") == {"needs_password": False}
        assert visitor.log_in("admin", "").rows("SELECT current_user") == [["admin"]]
        assert visitor.try_post("login", user="nobody").status == 401
    with db.serve(port=0, console_port=address_of(visitor)[1], password=PASSWORD):
        assert visitor.get("login") == {"needs_password": True}
