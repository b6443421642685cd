"""The engine and the verifier find the same backup: prefixes, endpoints, regions and HTTP options."""

from __future__ import annotations

import datetime as dt
import ipaddress
import socket
import ssl
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.backup.readings import ROWS, back_up, fill, restored, verified
from tests.readings import content
from tests.s3 import S3, Response

PUNCTUATION = "a !\"$&'()+,-.:;<=>@\\^_`{|}"


@pytest.mark.parametrize(
    ("prefix", "keys"),
    [
        ("/kunden//müller/~#*[1]/100%/a%20b/", "kunden/müller/~#*[1]/100%/a%20b/"),
        (PUNCTUATION, f"{PUNCTUATION}/"),
        ("a/../ü", "a/%2E%2E/%C3%BC/"),
        ("", ""),
    ],
)
def test_any_prefix_is_backed_up_restored_and_verified(s3: S3, tmp_path: Path, prefix: str, keys: str) -> None:
    url = s3.url(prefix)
    with au.open(tmp_path / "db", backup=url) as db:
        fill(db)
    with au.open(tmp_path / "db", backup=url) as db:
        fill(db, {100: 1})
    assert restored(url) == verified(url) == ROWS | {100: 1}
    assert f"{keys}format" in s3.listing()
    assert all(key.startswith(keys) for key in s3.listing())


def test_a_backup_under_the_percent_encoded_prefix_is_found_and_continued(s3: S3, tmp_path: Path) -> None:
    """The first release wrote there."""
    prefix = f"kunden//müller/~#%*[1]/{PUNCTUATION}"
    encoded = "kunden/m%C3%BCller/%7E%23%25%2A%5B1%5D/a !%22$&'()+,-.:;%3C=%3E@%5C%5E_%60%7B%7C%7D/"
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place) as db:
        fill(db)
    for path in filter(Path.is_file, place.rglob("*")):
        s3.client.put_object(Bucket=s3.bucket, Key=f"{encoded}{path.relative_to(place)}", Body=path.read_bytes())
    assert restored(s3.url(prefix)) == verified(s3.url(prefix)) == ROWS
    with au.open(tmp_path / "db", backup=s3.url(prefix)) as db:
        fill(db, {100: 1})
    with au.restore(s3.url(prefix), tmp_path / "lazy") as db:
        assert content(db) == ROWS | {100: 1}
    assert all(key.startswith(encoded) for key in s3.listing())


def test_the_url_wins_over_the_environment(s3: S3, moto: int, monkeypatch: pytest.MonkeyPatch) -> None:
    with S3(moto) as other:
        for name in ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"):
            monkeypatch.setenv(name, other.endpoint)
        monkeypatch.setenv("AWS_REGION", "eu-west-1")
        url = f"{s3.url()}&region=eu-north-1"
        back_up(url)
        assert restored(url) == verified(url) == ROWS
        assert other.requests == []
    assert all("/eu-north-1/s3/" in request.headers["authorization"] for request in s3.requests)


@pytest.mark.parametrize("source", ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT", "profile", "services"])
def test_endpoint_and_region_come_from_the_environment(
    s3: S3, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, source: str
) -> None:
    monkeypatch.delenv("AWS_ENDPOINT_URL")
    if source.startswith("AWS_"):
        monkeypatch.setenv(source, s3.endpoint)
        monkeypatch.setenv("AWS_REGION", "eu-north-1")
        monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-west-1")
    else:
        section = "services = local\n[services local]\ns3 =\n  " if source == "services" else ""
        (tmp_path / "config").write_text(f"[default]\nregion = eu-north-1\n{section}endpoint_url = {s3.endpoint}\n")
        monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    # Even if the endpoint were ignored, no request would leave this machine.
    monkeypatch.setenv("AWS_PROXY_URL", s3.endpoint)
    url = f"s3://{s3.bucket}/backup"
    back_up(url)
    assert restored(url) == verified(url) == ROWS
    assert all("/eu-north-1/s3/" in request.headers["authorization"] for request in s3.requests)
    assert {f"http://{request.headers['host']}" for request in s3.requests} == {s3.endpoint}


def test_a_proxy_is_used(s3: S3, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        behind = f"http://127.0.0.1:{closed.getsockname()[1]}"
        monkeypatch.setenv("AWS_PROXY_URL", s3.endpoint)
        url = f"s3://{s3.bucket}/backup?endpoint={behind}"
        back_up(url)
        assert restored(url) == verified(url) == ROWS
        monkeypatch.setenv("AWS_PROXY_URL", behind)
        monkeypatch.setenv("AWS_PROXY_EXCLUDES", "127.0.0.1")
        assert restored(s3.url()) == verified(s3.url()) == ROWS


def self_signed(path: Path) -> ssl.SSLContext:
    """Writes a certificate for 127.0.0.1 to ``path``, and returns the context of a server that uses it."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=test")
    now, day = dt.datetime.now(dt.UTC), dt.timedelta(days=1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
    names = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
    pem = serialization.Encoding.PEM
    path.write_bytes(builder.add_extension(names, critical=False).sign(key, hashes.SHA256()).public_bytes(pem))
    secret = path.with_suffix(".key")
    secret.write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(path, secret)
    return context


def test_a_ca_bundle_is_trusted(moto: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with S3(moto, self_signed(tmp_path / "ca.pem")) as s3:
        with pytest.raises(ex.BackupFailed, match="certificate"):
            au.backups(s3.url())
        monkeypatch.setenv("AWS_CA_BUNDLE", str(tmp_path / "ca.pem"))
        back_up(s3.url())
        assert restored(s3.url()) == verified(s3.url()) == ROWS


@pytest.mark.parametrize(
    ("url", "variables", "cause"),
    [
        ("s3://b/p?endpoint=127.0.0.1:9", {}, "invalid endpoint"),
        ("s3://b/p?endpoint=http://127.0.0.1:9/a b", {}, "invalid endpoint"),
        ("s3://b/p?region=a b", {}, "invalid region"),
        ("s3://a b/p", {}, "invalid bucket"),
        ("s3://b/p", {"AWS_CA_BUNDLE": "/dev/null"}, "CA bundle /dev/null: it contains no PEM certificate"),
        ("s3://b/p", {"AWS_TIMEOUT": "soon"}, '"soon".*AWS_ environment variables'),
        ("s3://b/p", {"AWS_SECRET_ACCESS_KEY": ""}, "lack the secret access key"),
        ("s3://b/p", {"AWS_SESSION_TOKEN": "token\n"}, "line break"),
    ],
)
def test_an_unusable_configuration_fails_the_open(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, url: str, variables: dict[str, str], cause: str
) -> None:
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with pytest.raises(ex.BackupFailed, match=cause):
        au.open(tmp_path / "db", backup=url)
    assert not (tmp_path / "db").exists()


def test_a_bucket_in_another_region_fails_the_open(s3: S3) -> None:
    s3.fault = lambda _: Response(301)
    with pytest.raises(ex.BackupFailed, match=r"another region; add \?region="):
        au.open(memory=True, backup=s3.url())
