"""A backup in a bucket of a real S3 protocol server, verified from there."""

from __future__ import annotations

from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.s3 import S3
from tests.verifier.backup_writer import BackupWriter


class Account(au.Row, key="id"):
    id: int
    owner: str


def test_a_backup_in_a_bucket(s3: S3, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_ENDPOINT_URL", s3.endpoint)
    with au.open(tmp_path / "c", page_bytes=16384) as db:
        db.insert_many(db.create_table("accounts", Account), [Account(number, "Ann") for number in range(50)])
    BackupWriter(tmp_path / "b").backup(tmp_path / "c")
    paths = [path for path in (tmp_path / "b").rglob("*") if path.is_file()]
    for path in paths:
        key = f"a/prefix/{path.relative_to(tmp_path / 'b')}"
        s3.client.put_object(Bucket=s3.bucket, Key=key, Body=path.read_bytes())
    with au.verify(f"s3://{s3.bucket}/a/prefix") as report:
        assert report.ok, report
        assert len(report.rows("accounts")) == 50
        assert report.bytes == sum(path.stat().st_size for path in paths)
    log = next(name for name in (f"{path.relative_to(tmp_path / 'b')}" for path in paths) if name.startswith("log/"))
    s3.client.put_object(Bucket=s3.bucket, Key=f"a/prefix/{log}", Body=b"something else")
    assert {problem.object for problem in au.verify(f"s3://{s3.bucket}/a/prefix").problems} == {log}
    s3.client.delete_object(Bucket=s3.bucket, Key=f"a/prefix/{log}")
    assert {problem.object for problem in au.verify(f"s3://{s3.bucket}/a/prefix").problems} == {log}
    with pytest.raises(ex.NotACluster, match=f"s3://{s3.bucket}/elsewhere is not a backup"):
        au.verify(f"s3://{s3.bucket}/elsewhere")
    with pytest.raises(ex.DiskFailed, match=r"s3://nowhere/x: .*NoSuchBucket"):
        au.verify("s3://nowhere/x")


def test_a_cluster_is_backed_up_into_a_bucket_and_verified_from_there(s3: S3) -> None:
    url = f"{s3.url()}&region=eu-central-1"
    with au.open(memory=True, backup=url, backup_key=bytes(32), page_bytes=16384) as db:
        accounts = db.create_table("accounts", Account)
        db.insert_many(accounts, [Account(number, "Ann") for number in range(50)])
        lsn = db.backup_now()
        with au.verify(url, bytes(32)) as report:
            assert report.ok, report
            assert report.lsn == lsn
            assert report.rows("accounts")[49] == {"id": 49, "owner": "Ann"}
    for wrong in ("s3:///prefix", "s3://bank/live?secret=1"):
        with pytest.raises(ex.InvalidOption, match="option url: expected s3://bucket/prefix"):
            au.verify(wrong)
