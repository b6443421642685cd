"""What every test may use: directories for clusters, hypothesis profiles, a seed that is printed."""

from __future__ import annotations

import contextlib
import gc
import os
import signal
import subprocess
import tomllib
from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path

import hypothesis
import pytest

import aurora_engine as au
from aurora_engine._engine import replace_deadline
from tests import deadlines
from tests.distributed.in_process import Storage
from tests.follower import opening_followers, ways_to_open
from tests.s3 import S3, MetadataService, isolate_from_aws, moto_server
from tests.support import PATIENCE_S, QUICK

UNTIMED = hypothesis.settings(deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow], print_blob=True)
hypothesis.settings.register_profile("quick", UNTIMED, max_examples=32, derandomize=True)
hypothesis.settings.register_profile("full", UNTIMED, max_examples=100)
hypothesis.settings.register_profile("long", UNTIMED, max_examples=2_000)
hypothesis.settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "quick" if QUICK else "full"))


# A shell that starts the tests in the background has them ignore Ctrl-C, and Python leaves it so. Those that press
# it waited for ever.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Marks the tests that full_tier.toml lists, before ``-m`` selects by marks."""
    listed = tomllib.loads(Path(__file__).with_name("full_tier.toml").read_text())
    for item in items:
        file, _, name = item.nodeid.removeprefix("tests/").partition("::")
        function = name.partition("[")[0]
        if any(entry == function or fnmatchcase(name, entry.replace("[", "[[]")) for entry in listed.get(file, ())):
            item.add_marker(pytest.mark.full_tier)


def pytest_collection_finish() -> None:
    # The modules and the list of tests live to the end. Every full collection would walk through them again.
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def patient_opens() -> Iterator[None]:
    """Lets an open wait for the first upload round however busy the machine is, because its warnings depend on that."""
    with deadlines.extended("backup start"):
        yield


@pytest.fixture
def impatient_opens() -> Iterator[None]:
    """Restores the product's limits on that wait, for a test whose store does not answer."""
    replace_deadline("backup start", None)
    yield
    deadlines.extend("backup start")


@pytest.fixture(autouse=True)
def keys_are_heard(request: pytest.FixtureRequest) -> Iterator[None]:
    """Leaves the garbage collector out of tests that press Ctrl-C.

    hypothesis has it call a function, and an interrupt that comes within that is printed and forgotten.
    """
    pressed = "ctrl_c" in request.node.name
    if pressed:
        gc.disable()
    yield
    if pressed:
        gc.enable()


@pytest.fixture(scope="session", autouse=True)
def metadata_service() -> Iterator[MetadataService]:
    """Keeps all tests and their subprocesses away from the machine's AWS account and its metadata service."""
    with MetadataService() as service, pytest.MonkeyPatch.context() as patch:
        isolate_from_aws(patch, service)
        yield service


@pytest.fixture(scope="session")
def moto() -> Iterator[int]:
    """The port of an S3 server on loopback."""
    with moto_server() as port:
        yield port


@pytest.fixture
def s3(moto: int) -> Iterator[S3]:
    """An empty bucket behind a proxy that can inject faults."""
    with S3(moto) as store:
        yield store


@pytest.fixture
def cluster_dir(tmp_path: Path) -> Path:
    """A path at which no cluster exists yet."""
    return tmp_path / "cluster"


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    ways = ways_to_open(metafunc.definition.nodeid)
    if len(ways) > 1 and {"module_db", "query_db"}.isdisjoint(metafunc.fixturenames):
        metafunc.parametrize("opened_as", ways, indirect=True)


@pytest.fixture(scope="module", params=["exclusive"] if QUICK else ["exclusive", "follower", "distributed"])
def module_db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[au.Cluster]:
    """A cluster for all tests of a module. It outlives ``opened_as``, so it becomes a follower by itself."""
    if request.param == "exclusive":
        with au.open(memory=True) as db:
            yield db
        return
    path = tmp_path_factory.mktemp("followed")
    with Storage(path) as storage:
        where = {"path": path} if request.param == "follower" else {"path": storage.url_for(path), "tls": storage.tls}
        with au.open(**where, shared=True, lease=PATIENCE_S), au.open(**where, shared=True) as db:
            yield db


@pytest.fixture(scope="module", params=["exclusive"] if QUICK else ["exclusive", "distributed"])
def query_db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[au.Cluster]:
    """The same at the writer, which has parallel query and its counters."""
    with Storage(tmp_path_factory.mktemp("queried")) as storage:
        is_embedded = request.param == "exclusive"
        where = (
            {"memory": True} if is_embedded else {"path": storage.url_for(""), "tls": storage.tls, "lease": PATIENCE_S}
        )
        with au.open(**where) as db:
            yield db


@pytest.fixture(autouse=True)
def opened_as(request: pytest.FixtureRequest) -> Iterator[str]:
    way = getattr(request, "param", "exclusive")
    if way == "exclusive":
        yield way
        return
    scratch = request.getfixturevalue("tmp_path_factory").mktemp("followed")
    with (
        Storage(scratch) as storage,
        pytest.MonkeyPatch.context() as patch,
        opening_followers(patch, scratch, storage if way == "distributed" else None, owns=way == "owner"),
    ):
        yield way


@pytest.fixture
def mount_small_disk() -> Iterator[Callable[[Path], Path]]:
    """Mounts a tmpfs of 160 MB on a new directory."""
    with contextlib.ExitStack() as mounts:

        def mount(disk: Path) -> Path:
            disk.mkdir()
            command = ["mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", str(disk)]
            try:
                subprocess.run(command, check=True, capture_output=True)
            except (OSError, subprocess.CalledProcessError) as error:
                pytest.skip(f"no small disk can be mounted here: {error}")
            mounts.callback(subprocess.run, ["umount", "-l", str(disk)], check=True)
            return disk

        yield mount


@pytest.fixture
def small_disk(tmp_path: Path, mount_small_disk: Callable[[Path], Path]) -> Path:
    return mount_small_disk(tmp_path / "disk")


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    """An empty cluster in memory."""
    with au.open(memory=True) as cluster:
        yield cluster
