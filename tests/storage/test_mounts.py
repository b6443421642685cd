"""Clusters on real mount points, and in processes that lack permissions or file descriptors.

Each scenario runs in a process of its own, in a user namespace. Its mounts are tmpfs, and end with it.
"""

from __future__ import annotations

import gc
import os
import resource
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.exceptions import DiskFailed, DiskFull
from tests.storage.test_paths import ZONES, has_note, write
from tests.support import PATIENCE_S, eventually

WITH_MOUNTS = ["unshare", "--user", "--map-root-user", "--mount"]
WITHOUT_PRIVILEGES = ["unshare", "--user"] if os.geteuid() == 0 else []


def mount(point: Path) -> Path:
    point.mkdir(parents=True, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "none", point], check=True)
    (point / "lost+found").mkdir()
    return point


def unmount(point: Path) -> None:
    subprocess.run(["umount", "--lazy", point], check=True)


def replace(point: Path) -> None:
    """Puts an empty file system with another device number in the place of one."""
    spare = mount(point.with_name("spare"))
    assert spare.stat().st_dev != point.stat().st_dev
    old = os.open(point, os.O_RDONLY)
    unmount(point)
    subprocess.run(["mount", "--move", spare, point], check=True)
    # An open cluster would go on using the detached file system, which unlike a failed disk still works.
    os.unlink("identity", dir_fd=old)
    os.close(old)


def names(directory: Path) -> list[str]:
    return sorted(entry.name for entry in directory.iterdir())


def is_healthy(db: au.Cluster) -> bool:
    return all(node.health == "healthy" for node in db.status().nodes)


def on_six_disks(root: Path) -> list[Path]:
    disks = [mount(root / f"disk{n}") for n in range(6)]
    with au.open(root / "bank", nodes=list(zip(ZONES, disks, strict=True))) as db:
        write(db)
    return disks


def replaced_disks_are_rebuilt_and_unmounted_ones_are_not(root: Path) -> None:
    disks = on_six_disks(root)
    for disk in disks[:3]:
        replace(disk)
    with au.open(root / "bank") as db:
        write(db, 2)
        assert eventually(lambda: is_healthy(db))
        replace(disks[3])
        assert eventually(lambda: (disks[3] / "identity").exists() and is_healthy(db))
    for disk in disks[4:]:
        unmount(disk)
    with au.open(root / "bank") as db:
        write(db, 3)
        assert has_note(db)
        assert len(db.status().missing) == 2
    assert names(disks[4]) == names(disks[5]) == []


def disks_that_are_mixed_up_are_left_alone(root: Path) -> None:
    first, second, *_ = on_six_disks(root)
    (spare := root / "spare").mkdir()
    for source, target in ((first, spare), (second, first), (spare, second)):
        subprocess.run(["mount", "--move", source, target], check=True)
    identities = [(disk / "identity").read_bytes() for disk in (first, second)]
    with au.open(root / "bank") as db:
        assert len(db.status().missing) == 2
    assert [(disk / "identity").read_bytes() for disk in (first, second)] == identities


def a_damaged_node_on_a_mount_point_is_rebuilt_and_dropped(root: Path) -> None:
    disks = on_six_disks(root)
    (disks[0] / "identity").write_bytes(b"damaged")
    with au.open(root / "bank") as db:
        assert eventually(lambda: is_healthy(db))
        assert db.status().devices == 1, "all are in the same memory"
    assert (disks[0] / ".damaged-1" / "identity").read_bytes() == b"damaged"
    with au.open(au.drop_cluster(root / "bank", name="bank"), create=False) as db:
        assert has_note(db)
    assert [names(disk) for disk in disks] == [["lost+found"]] * 6


def a_cluster_on_a_mount_point_is_cloned_and_dropped(root: Path) -> None:
    with au.open(mount(root / "bank")) as db:
        write(db)
        db.load(db.table("notes"), [{"id": n, "text": f"{n:0400}"} for n in range(2, 20_000)])
        db.clone(mount(root / "clone")).close()
    final = au.drop_cluster(root / "bank", name="bank")
    assert names(root / "bank") == ["lost+found"]
    for copy in (final, root / "clone"):
        with au.open(copy, create=False) as db:
            assert has_note(db)
            assert db.scan(db.table("notes")).count() == 19_999


def a_cluster_around_a_mount_point_is_dropped(root: Path) -> None:
    au.open(root / "bank").close()
    node = mount(root / "bank" / "az1" / "node1")
    au.drop_cluster(root / "bank", name="bank", skip_final_snapshot=True)
    assert sorted((root / "bank").rglob("*")) == [node.parent, node, node / "lost+found"]


def a_node_that_cannot_be_read_is_not_lost(root: Path) -> None:
    with au.open(root / "bank") as db:
        write(db)
    node = root / "bank" / "az1" / "node1"
    for path in (
        node,
        node / "identity",
        node / "state",
        node / "layers",
        node.parent / "log",
        max(node.glob("manifest-*")),
        root / "bank",
    ):
        mode = path.stat().st_mode
        path.chmod(0)
        with pytest.raises(DiskFailed, match="Permission denied"):
            au.open(root / "bank")
        path.chmod(mode)
    assert not list(root.rglob("*damaged*"))


def no_node_is_lost_for_lack_of_file_descriptors(root: Path) -> None:
    with au.open(root / "bank") as db:
        write(db)
    del db
    gc.collect()
    identities = {path: path.read_bytes() for path in root.rglob("identity")}
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    refusals = 0
    for limit in range(len(names(Path("/proc/self/fd"))) - 1, soft):
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
        try:
            au.open(root / "bank").close()
            break
        except DiskFull as error:
            assert "too many open files" in str(error)  # noqa: PT017 - the last attempt succeeds
            refusals += 1
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert refusals > 6, refusals
    with au.open(root / "bank") as db:
        assert has_note(db)
    assert {path: path.read_bytes() for path in root.rglob("identity")} == identities


def run(prefix: list[str], scenario: Callable[[Path], None], root: Path) -> None:
    if subprocess.run(["env", *prefix, "true"], check=False).returncode != 0:
        pytest.skip("needs user namespaces")
    command = [*prefix, sys.executable, "-m", __name__, scenario.__name__, str(root)]
    subprocess.run(command, check=True, timeout=4 * PATIENCE_S, cwd=Path(__file__).parents[2])


@pytest.mark.parametrize(
    "scenario",
    [
        replaced_disks_are_rebuilt_and_unmounted_ones_are_not,
        disks_that_are_mixed_up_are_left_alone,
        a_damaged_node_on_a_mount_point_is_rebuilt_and_dropped,
        a_cluster_on_a_mount_point_is_cloned_and_dropped,
        a_cluster_around_a_mount_point_is_dropped,
    ],
)
def test_with_mounts(scenario: Callable[[Path], None], tmp_path: Path) -> None:
    run(WITH_MOUNTS, scenario, tmp_path)


@pytest.mark.parametrize(
    "scenario", [a_node_that_cannot_be_read_is_not_lost, no_node_is_lost_for_lack_of_file_descriptors]
)
def test_without_privileges(scenario: Callable[[Path], None], tmp_path: Path) -> None:
    run(WITHOUT_PRIVILEGES, scenario, tmp_path)


if __name__ == "__main__":
    globals()[sys.argv[1]](Path(sys.argv[2]))
