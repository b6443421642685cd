"""SIGHUP makes ``serve`` read its certificate again and reopen its log, while clients go on."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from tests.cli.serving import PROGRAM, Served, ask, committing, complaints, connect, get, serving
from tests.server.certificates import self_signed
from tests.support import PATIENCE_S, eventually

RELOADED = "reloaded the certificates"
PASSWORD = "secret"
BOTH_WAYS = pytest.mark.parametrize(
    ("flags", "processes"), [((), 1), (("--replicas", "1"), 3)], ids=["one", "replicas"]
)


def is_trusted(url: str, certificate: Path) -> bool:
    """Whether the server shows this certificate, and binds a login to it."""
    try:
        options = {"sslmode": "verify-full", "sslrootcert": certificate, "channel_binding": "require"}
        return ask(url, "SELECT true", password=PASSWORD, **options)
    except psycopg.OperationalError as error:
        if "certificate verify failed" not in str(error):
            raise
        return False


def hang_up(served: Served, text: str, times: int) -> None:
    goal = served.log.count(text) + times
    served.process.send_signal(signal.SIGHUP)
    assert eventually(lambda: served.log.count(text) == goal, every_s=0.05), served.log


def days_left(served: Served) -> int:
    metrics = get(f"{served.http_url}/metrics")[1]
    expires = re.search(r'certificate_expiry_timestamp_seconds{certificate="sql"} (.+)', metrics)[1]
    return round((float(expires) - time.time()) / 86_400)


@BOTH_WAYS
def test_the_certificate_changes_under_load_and_a_bad_one_is_not_taken(tmp_path: Path, flags, processes) -> None:
    files, cert, key = self_signed(tmp_path), tmp_path / "cert", tmp_path / "key"
    first, first_key = Path(shutil.copy(cert, tmp_path / "first")), key.read_bytes()
    flags = (*flags, "--tls-cert", files["tls_cert"], "--tls-key", files["tls_key"], "--http-port", "0")
    instances = max(processes - 1, 1)
    with (
        serving(tmp_path / "shop", *flags, password=PASSWORD) as served,
        committing(served.url, password=PASSWORD, sslmode="require") as wait_for_commits,
    ):
        urls = [url for url in (served.url, served.reader_url) if url]
        assert days_left(served) == 365
        self_signed(tmp_path, days=90)
        second = Path(shutil.copy(cert, tmp_path / "second"))
        assert all(is_trusted(url, first) for url in urls)
        hang_up(served, RELOADED, processes)
        assert all(is_trusted(url, second) and not is_trusted(url, first) for url in urls)
        assert (days_left(served), complaints(served.log)) == (90, [])

        faults = {
            "belongs to another": lambda: key.write_bytes(first_key),
            "not in PEM format": lambda: cert.write_text("half a file"),
            "cannot read the TLS file": cert.unlink,
            "expired on": lambda: self_signed(tmp_path, days=-1),
        }
        for text, spoil in faults.items():
            spoil()
            hang_up(served, text, instances)
            assert "the previous one stays in use" in complaints(served.log)[-1]
            assert all(is_trusted(url, second) for url in urls)
            wait_for_commits()

        self_signed(tmp_path, days=3)
        hang_up(served, "WARNING: the SQL server's certificate expires on", instances)
        assert days_left(served) == 3


@BOTH_WAYS
def test_the_log_is_reopened(tmp_path: Path, flags, processes) -> None:
    log = tmp_path / "server.log"
    with serving(tmp_path / "shop", "--trust", "--slow-query", "0", "--log-file", str(log), *flags) as served:
        rotated = log.rename(tmp_path / "server.log.1")
        served.process.send_signal(signal.SIGHUP)
        assert eventually(lambda: log.exists() and log.read_text().count(RELOADED) == processes)
        ask(served.url, "SELECT 'after the rotation'")
        assert eventually(lambda: "after the rotation" in log.read_text())
        assert "ready for connections" in rotated.read_text()
        assert "after the rotation" not in rotated.read_text()

        log.rename(rotated)
        log.mkdir()
        served.process.send_signal(signal.SIGHUP)
        assert eventually(lambda: rotated.read_text().count("cannot reload the log file") == processes)
        assert ask(served.url, "SELECT 1") == 1


@BOTH_WAYS
@pytest.mark.parametrize("output_name", ["output", "server.log"])
def test_a_generated_password_stays_out_of_the_log_file(tmp_path: Path, flags, processes, output_name: str) -> None:
    log, output = tmp_path / "server.log", tmp_path / output_name
    command = [*PROGRAM, "serve", tmp_path / "shop", "--pg-port", "0", "--slow-query", "0", "--log-file", log, *flags]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("AURORA_PASSWORD")}
    with output.open("a") as both, subprocess.Popen(command, stdout=both, stderr=both, env=environment) as process:
        try:
            if output == log:
                assert process.wait(PATIENCE_S) != 0
                assert "set AURORA_PASSWORD" in log.read_text()
            else:
                eventually(lambda: "The password of admin is" in output.read_text())
                assert "ready for connections" in log.read_text()
        finally:
            process.terminate()
    assert "The password of admin is" not in log.read_text()
    assert not any(password in log.read_text() for password in re.findall(r"admin is (\w+)", output.read_text()))


def test_a_program_reloads_its_server(tmp_path: Path) -> None:
    with au.open(memory=True) as db, db.serve(port=0, password=PASSWORD, **self_signed(tmp_path)) as server:
        with connect(server.url, password=PASSWORD, sslmode="require") as earlier:
            self_signed(tmp_path)
            assert not is_trusted(server.url, tmp_path / "cert")
            assert server.reload() == []
            assert is_trusted(server.url, tmp_path / "cert")
            assert earlier.execute("SELECT 1").fetchone() == (1,)
        (tmp_path / "key").write_text("")
        (failure,) = server.reload()
        assert "the key is not" in failure
