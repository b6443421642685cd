"""Profiles, expiring tokens and the metadata service. All keys are dummies, and all services are on loopback."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.backup.readings import ROWS, back_up, fill, restored, verified
from tests.s3 import S3, MetadataService, s3_error
from tests.support import eventually


@pytest.fixture
def metadata(monkeypatch: pytest.MonkeyPatch) -> Iterator[MetadataService]:
    """A metadata service with a role, and no keys in the environment."""
    with MetadataService() as service:
        service.key_id = "of-the-machine"
        for name in ("AWS_METADATA_ENDPOINT", "AWS_EC2_METADATA_SERVICE_ENDPOINT"):
            monkeypatch.setenv(name, service.endpoint)
        for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
            monkeypatch.delenv(name)
        yield service


@pytest.fixture
def aws(metadata: MetadataService, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The directory ``~/.aws``. The test must not reach the metadata service."""
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.delenv(name)
    (tmp_path / ".aws").mkdir()
    yield tmp_path / ".aws"
    assert metadata.requests == []


def keys(key_id: str) -> str:
    return f"aws_access_key_id = {key_id}\naws_secret_access_key = secret\naws_session_token = token-of-{key_id}\n"


def signers(s3: S3) -> set[str]:
    """Restores and verifies the backup, and returns the keys that were used."""
    s3.requests.clear()
    assert restored(s3.url()) == verified(s3.url()) == ROWS
    return {request.key_id for request in s3.requests}


def test_profiles_are_read(s3: S3, aws: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (aws / "credentials").write_text(f"[default]\n{keys('default')}\n# A comment\n[work]\n{keys('work')}")
    (aws / "config").write_text(f"[profile work]\n{keys('overridden')}[profile other]\n{keys('other')}")
    back_up(s3.url())
    assert signers(s3) == {"default"}
    for profile in ("work", "other"):
        monkeypatch.setenv("AWS_PROFILE", profile)
        assert signers(s3) == {profile}
        assert {request.headers["x-amz-security-token"] for request in s3.requests} == {f"token-of-{profile}"}
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "environment")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
    for profile in ("work", "missing"):
        monkeypatch.setenv("AWS_PROFILE", profile)
        assert signers(s3) == {"environment"}


@pytest.mark.parametrize(
    ("config", "cause"),
    [
        ("[profile other]", r'profile "work" is in neither .*credentials nor .*config'),
        ("[profile work]\nsso_session = company", "uses sso_session, which is not supported"),
        ("[profile work]\ncredential_process = false", "uses credential_process"),
        (f"[profile work]\nrole_arn = role\n{keys('base')}", "uses role_arn"),
    ],
)
def test_an_unusable_profile_fails_the_open(
    s3: S3, aws: Path, monkeypatch: pytest.MonkeyPatch, config: str, cause: str
) -> None:
    (aws / "config").write_text(config)
    monkeypatch.setenv("AWS_PROFILE", "work")
    with pytest.raises(ex.BackupFailed, match=cause):
        au.open(memory=True, backup=s3.url())
    assert s3.requests == []


@pytest.mark.parametrize("source", ["environment", "file"])
def test_an_expired_token_is_replaced(s3: S3, aws: Path, monkeypatch: pytest.MonkeyPatch, source: str) -> None:
    def issue(key_id: str) -> None:
        if source == "file":
            (aws / "new").write_text(f"[default]\n{keys(key_id)}")
            (aws / "new").replace(aws / "credentials")
        else:
            monkeypatch.setenv("AWS_ACCESS_KEY_ID", key_id)
            monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
            monkeypatch.setenv("AWS_SESSION_TOKEN", f"token-of-{key_id}")
        valid = f"token-of-{key_id}"
        expired = s3_error(400, "ExpiredToken", "The provided token has expired.")
        s3.fault = lambda request: None if request.headers["x-amz-security-token"] == valid else expired

    issue("first")
    with au.open(memory=True, backup=s3.url()) as db:
        fill(db)
        issue("second")
        fill(db, {100: 1})
        assert "backup failed" not in [event.what for event in db.events()]
    assert restored(s3.url()) == ROWS | {100: 1}


@pytest.mark.filterwarnings("ignore::aurora_engine.BackupWarning")
def test_keys_that_disappear_are_not_replaced_by_the_role_of_the_machine(s3: S3, aws: Path) -> None:
    (aws / "credentials").write_text(f"[default]\n{keys('first')}")
    with au.open(memory=True, backup=s3.url()) as db:
        fill(db)
        (aws / "credentials").unlink()
        s3.fault = lambda _: s3_error(400, "ExpiredToken")
        db.snapshot("new")
        with pytest.raises(ex.BackupFailed):
            db.backup_now(timeout=0.5)
        s3.fault = lambda _: None
    assert {request.key_id for request in s3.requests} == {"first"}


def test_the_metadata_service_is_the_last_resort(s3: S3, metadata: MetadataService) -> None:
    back_up(s3.url())
    assert signers(s3) == {metadata.key_id}


@pytest.mark.filterwarnings("ignore::aurora_engine.BackupWarning")
def test_the_metadata_service_can_be_disabled(s3: S3, aws: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    with pytest.raises(ex.BackupFailed, match="no credentials were found, and AWS_EC2_METADATA_DISABLED is set"):
        au.restore(s3.url(), memory=True)
    with pytest.raises(ex.DiskFailed, match="credentials"):
        au.verify(s3.url())
    with au.open(memory=True, backup=s3.url()) as db:
        assert eventually(lambda: db.backup.status().last_error is not None)
        with pytest.raises(ex.BackupFailed, match="credentials"):
            db.backup_now(timeout=1)
        assert s3.requests == []
        (aws / "credentials").write_text(f"[default]\n{keys('late')}")
        fill(db)
