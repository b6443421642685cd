"""Stores that need or lack a feature hold a backup, or fail the open with the cause."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.backup.readings import ROWS, add_photos, back_up, fill, restored, verified
from tests.s3 import S3, Request, Response, s3_error
from tests.support import eventually

NOT_IMPLEMENTED = s3_error(501, "NotImplemented", "A header you provided implies functionality that is not implemented")


def events(db: au.Cluster) -> list[str]:
    return [event.what for event in db.events()]


def has_checksum(request: Request) -> bool:
    return any(name.startswith("x-amz-checksum-") for name in request.headers)


def test_an_ordinary_bucket_gets_conditional_puts_and_no_leftovers(s3: S3) -> None:
    with au.open(memory=True, backup=s3.url()) as db:
        fill(db)
        assert "backup not fenced" not in events(db)
    manifests = [request for request in s3.requests if request.method == "PUT" and "/manifests/" in request.path]
    assert {request.headers["if-none-match"] for request in manifests} == {"*"}
    assert not any(map(has_checksum, s3.requests)), "some stores reject checksums"
    assert not any("probe" in key for key in s3.listing())


def test_an_object_lock_bucket_gets_checksums(s3: S3) -> None:
    message = "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock"
    refusal = s3_error(400, "InvalidRequest", message)
    s3.fault = lambda request: refusal if request.method == "PUT" and not has_checksum(request) else None
    with au.open(memory=True, backup=s3.url(), backup_interval=3600) as db:
        fill(db)
        add_photos(db)
        db.snapshot("kept")
        db.copy_snapshot("kept", s3.url("copy"))
        assert not {"backup failed", "backup not fenced"} & set(events(db))
    assert any("partNumber=2" in request.path for request in s3.requests)
    assert restored(s3.url()) == restored(s3.url("copy")) == ROWS


@pytest.mark.parametrize("treatment", ["refused", "ignored"])
def test_a_store_without_conditional_puts_holds_a_backup(s3: S3, tmp_path: Path, treatment: str) -> None:
    def fault(request: Request) -> Response | None:
        is_conditional = request.headers.pop("if-none-match", None) is not None
        return NOT_IMPLEMENTED if is_conditional and treatment == "refused" else None

    s3.fault = fault
    with au.open(tmp_path / "db", backup=s3.url()) as db:
        fill(db)
        assert eventually(lambda: "backup not fenced" in events(db))
        assert "backup failed" not in events(db)
    assert restored(s3.url()) == verified(s3.url()) == ROWS
    # A second writer's `format` and manifests must not replace the first one's.
    before = s3.client.get_object(Bucket=s3.bucket, Key="backup/format")["Body"].read()
    back_up(str(tmp_path / "other"))
    with pytest.raises(ex.BackupFailed, match="another cluster's backup"):
        au.copy_snapshot(tmp_path / "other", "kept", s3.url())
    assert s3.client.get_object(Bucket=s3.bucket, Key="backup/format")["Body"].read() == before


def make_manifests_obsolete(db: au.Cluster) -> None:
    """Every 64th manifest is complete, and the third complete one makes the first 64 obsolete."""
    for number in range(130):
        fill(db, {1000 + number: 0})


def test_objects_are_deleted_without_bulk_deletes(s3: S3) -> None:
    s3.fault = lambda request: NOT_IMPLEMENTED if "?delete" in request.path else None
    back_up(s3.url())
    assert any(request.method == "DELETE" for request in s3.requests)
    assert not any("probe" in key for key in s3.listing())


@pytest.mark.slow
def test_denied_deletes_do_not_fail_the_backup(s3: S3) -> None:
    s3.fault = lambda request: s3_error(403, "AccessDenied") if request.method == "DELETE" else None
    first = f"backup/manifests/{1:020}"
    with au.open(memory=True, backup=s3.url()) as db:
        make_manifests_obsolete(db)
        assert eventually(lambda: "backup cannot delete" in events(db))
        fill(db)
        assert first in s3.listing()
        s3.fault = lambda _: None
        assert eventually(lambda: first not in s3.listing())
        assert events(db).count("backup cannot delete") == 1
        assert "backup failed" not in events(db)
    assert restored(s3.url()).items() >= ROWS.items()


def test_a_store_that_rejects_every_write_fails_the_open(s3: S3, tmp_path: Path) -> None:
    refusal = s3_error(400, "MissingContentMD5", "Missing required header for this request: Content-Md5.")
    s3.fault = lambda request: refusal if request.method == "PUT" else None
    with pytest.raises(ex.BackupFailed, match=r"cannot be used.*MissingContentMD5"):
        au.open(tmp_path / "db", backup=s3.url())
    assert not (tmp_path / "db").exists()


NO_LINKS = """
#include <errno.h>
int link(const char *from, const char *to) { errno = EPERM; return -1; }
int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags) { errno = EPERM; return -1; }
"""


def test_a_directory_without_hard_links_fails_the_open(tmp_path: Path) -> None:
    """The preloaded library answers as exFAT does."""
    library = tmp_path / "no_links.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], input=NO_LINKS, text=True, check=True)
    program = "import sys, aurora_engine; aurora_engine.open(memory=True, backup=sys.argv[1])"
    done = subprocess.run(
        [sys.executable, "-c", program, tmp_path / "backup"],
        env=os.environ | {"LD_PRELOAD": str(library)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "BackupFailed" in done.stderr
    assert "the file system does not support hard links" in done.stderr
    assert list((tmp_path / "backup").iterdir()) == []
