"""Restores wait out overloaded stores and slow links, but not mistakes."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.backup.readings import ROWS, Photo, add_photos, back_up, restored
from tests.readings import content
from tests.s3 import S3, Request, Response, s3_error
from tests.support import count

OUTAGE_S = count(quick=2, full=62)


def hang_up(_: Request) -> Response:
    raise ConnectionResetError


def slow_down(_: Request) -> Response:
    return s3_error(503, "SlowDown")


def outage(
    begins: Callable[[Request], bool], answer: Callable[[Request], Response] = slow_down
) -> Callable[[Request], Response | None]:
    """Fails every request for ``OUTAGE_S``, from the first one for which ``begins`` is true."""
    ends: list[float] = []

    def fault(request: Request) -> Response | None:
        if not ends and begins(request):
            ends.append(time.monotonic() + OUTAGE_S)
        return answer(request) if ends and time.monotonic() < ends[0] else None

    return fault


def test_every_kind_of_restore_waits_out_503s(s3: S3, moto: int, tmp_path: Path) -> None:
    back_up(s3.url())

    def into_directory(url: str, name: str, *, wait: bool) -> dict[int, int]:
        with au.restore(url, tmp_path / name, wait=wait) as db:
            db.wait()
            return content(db)

    def copy(source: str, target: str) -> dict[int, int]:
        au.copy_snapshot(source, "kept", target)
        return restored(target)

    def during_outage(begins: Callable[[Request], bool], call: Callable[[str], object]) -> object:
        with S3(moto) as proxy:
            proxy.bucket, proxy.fault = s3.bucket, outage(begins)
            result = call(proxy.url())
            assert any(map(begins, proxy.requests))
            return result

    def at_data(request: Request) -> bool:
        return "/base/" in request.path or "/log/" in request.path

    cases: list[tuple[Callable[[Request], bool], Callable[[str], object]]] = [
        (lambda _: True, restored),
        (lambda request: "list-type" in request.path, restored),
        (at_data, restored),
        (at_data, lambda url: into_directory(url, "waiting", wait=True)),
        (at_data, lambda url: into_directory(url, "lazy", wait=False)),
        (at_data, lambda url: au.drill(url, memory=True).error or ROWS),
        (at_data, lambda url: copy(url, str(tmp_path / "copy"))),
        (at_data, lambda url: copy(s3.url(), url.replace("/backup?", "/copy?"))),
    ]
    with ThreadPoolExecutor(len(cases)) as pool:
        assert list(pool.map(lambda case: during_outage(*case), cases)) == [ROWS] * len(cases)


def test_large_objects_wait_out_503s(s3: S3, tmp_path: Path) -> None:
    """One part of a multipart upload is repeated. A read of a lazy restore waits, unless the store is gone."""
    with au.open(tmp_path / "db", backup=tmp_path / "backup", backup_interval=3600) as db:
        photos = add_photos(db)
        db.snapshot("kept")
        db.backup_now()
    s3.fault = outage(lambda request: "partNumber=2" in request.path)
    au.copy_snapshot(tmp_path / "backup", "kept", s3.url())
    assert sum("partNumber=2" in request.path for request in s3.requests) > 1
    with au.restore(s3.url(), tmp_path / "lazy", bytes_per_s=1) as db:
        s3.fault = hang_up
        with pytest.raises(ex.RestoreIncomplete) as caught:
            list(db.scan(db.table("photos", Photo)))
        assert "gave up" not in str(caught.value)
        s3.requests.clear()
        s3.fault = outage(lambda _: True)
        assert list(db.scan(db.table("photos", Photo))) == photos
        assert s3.requests


def test_a_restore_waits_for_a_store_that_has_answered_before(s3: S3) -> None:
    back_up(s3.url())
    s3.fault = outage(lambda request: request.method == "GET" and "/base/" in request.path, hang_up)
    assert restored(s3.url()) == ROWS


def test_a_slow_download_has_no_time_limit(s3: S3, monkeypatch: pytest.MonkeyPatch) -> None:
    back_up(s3.url())
    name = max(au.explain_restore(s3.url()).objects, key=lambda found: found.bytes).name
    s3.fault = lambda request: replace(s3.forward(request), seconds=OUTAGE_S) if name in request.path else None
    s3.requests.clear()
    assert restored(s3.url()) == ROWS
    assert sum(name in request.path for request in s3.requests) == 1
    # With a limit from the environment, each request continues where the last one timed out.
    monkeypatch.setenv("AWS_TIMEOUT", "1")
    s3.fault = lambda request: (
        replace(s3.forward(request), seconds=5) if name in request.path and "range" not in request.headers else None
    )
    s3.requests.clear()
    assert restored(s3.url()) == ROWS
    assert any(name in request.path and "range" in request.headers for request in s3.requests)


def test_a_broken_download_continues_where_it_stopped(s3: S3) -> None:
    back_up(s3.url())
    s3.fault = lambda request: None if "list-type" in request.path else replace(s3.forward(request), cut_after=200)
    assert restored(s3.url()) == ROWS


def test_a_copy_survives_the_loss_of_its_last_answer(s3: S3, tmp_path: Path) -> None:
    back_up(str(tmp_path / "backup"))

    def fault(request: Request) -> Response | None:
        if request.method == "PUT" and "/manifests/" in request.path and s3.forward(request).status == 200:
            return s3_error(500, "InternalError")
        return None

    s3.fault = fault
    au.copy_snapshot(tmp_path / "backup", "kept", s3.url())
    assert restored(s3.url()) == ROWS


def test_wrong_keys_and_a_wrong_endpoint_are_not_waited_for(s3: S3) -> None:
    s3.fault = lambda _: s3_error(403, "InvalidAccessKeyId")
    with pytest.raises(ex.BackupFailed, match=r"access denied.*InvalidAccessKeyId"):
        au.restore(s3.url(), memory=True)
    assert len(s3.requests) == 1
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(ex.BackupFailed, match="Connection refused") as caught:
            au.restore(f"s3://b/p?endpoint=http://127.0.0.1:{closed.getsockname()[1]}", memory=True)
    assert "gave up" not in str(caught.value)


@pytest.mark.filterwarnings("ignore::aurora_engine.BackupWarning")
@pytest.mark.usefixtures("impatient_opens")
@pytest.mark.parametrize("trouble", ["overloaded", "silent", "wrong keys"])
def test_a_store_in_trouble_does_not_stop_the_open(s3: S3, trouble: str) -> None:
    answers = {
        "overloaded": s3_error(503, "SlowDown"),
        "silent": replace(s3_error(503, "SlowDown"), seconds=3.5),
        "wrong keys": s3_error(403, "InvalidAccessKeyId"),
    }
    s3.fault = lambda _: answers[trouble]
    with au.open(memory=True, backup=s3.url()) as db:
        s3.fault = lambda _: None
        assert db.backup_now() == db.vdl
