from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from aurora_engine.cli import main
from tests.distributed.deployment import NAMES, Deployment, Etcd


@pytest.fixture(scope="package")
def tls(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("tls") / "certs"
    assert main(["certs", str(directory)]) == 0
    return directory


@pytest.fixture(scope="package")
def etcd(tmp_path_factory: pytest.TempPathFactory, tls: Path) -> Iterator[Etcd]:
    etcd = Etcd(tmp_path_factory.mktemp("etcd") / "etcd", tls)
    yield etcd
    etcd.stop()


@pytest.fixture
def own_etcd(tmp_path: Path, tls: Path, request: pytest.FixtureRequest) -> Iterator[Etcd]:
    """For a test that stops it. The parameter ``"plain"`` turns TLS off."""
    etcd = Etcd(tmp_path / "etcd", None if getattr(request, "param", None) == "plain" else tls)
    yield etcd
    etcd.stop()


@pytest.fixture
def bare(tmp_path: Path, tls: Path, request: pytest.FixtureRequest) -> Iterator[Deployment]:
    """A deployment without nodes."""
    etcd = request.getfixturevalue("own_etcd" if "own_etcd" in request.fixturenames else "etcd")
    with closing(Deployment(tmp_path, etcd, tls)) as deployment:
        yield deployment


@pytest.fixture
def cluster(bare: Deployment) -> Deployment:
    """Six empty nodes."""
    bare.start(*NAMES)
    return bare


@pytest.fixture
def second(bare: Deployment, etcd: Etcd, tls: Path) -> Iterator[Deployment]:
    """Six empty nodes of another cluster."""
    (bare.directory / "second").mkdir()
    with closing(Deployment(bare.directory / "second", etcd, tls)) as deployment:
        deployment.start(*NAMES)
        yield deployment
