"""Path arguments, empty directories, and the permissions of what is created in them."""

from __future__ import annotations

import asyncio
import os
import shutil
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.__main__ import main
from aurora_engine.exceptions import InvalidOption, NotACluster

ZONES = ["az1", "az1", "az2", "az2", "az3", "az3"]


class Note(au.Row, key="id"):
    id: int
    text: str


def write(db: au.Cluster, number: int = 1) -> None:
    notes = db.create_table("notes", Note, exist_ok=True)
    with db.transaction() as tx:
        tx.insert(notes, Note(number, "secret"))


def has_note(db: au.Cluster) -> bool:
    with db.transaction() as tx:
        return tx.get(db.table("notes", Note), 1) == Note(1, "secret")


def fresh(directory: Path) -> Path:
    """Makes a directory like the root of a new file system that is under version control."""
    (directory / "lost+found").mkdir(parents=True, mode=0o700)
    (directory / ".gitkeep").touch(0o600)
    return directory


def modes(directory: Path) -> set[int]:
    entries = [directory, *directory.rglob("*")]
    return {stat.S_IMODE(entry.stat().st_mode) for entry in entries if not entry.is_socket()}


@pytest.fixture(autouse=True)
def usual_umask() -> Iterator[None]:
    before = os.umask(0o022)
    yield
    os.umask(before)


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The user's home directory. The working directory is another, empty one."""
    for name in ("home", "work"):
        (tmp_path / name).mkdir()
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path / "work")
    return tmp_path / "home"


def test_a_fresh_mount_point_is_empty_and_becomes_private(tmp_path: Path) -> None:
    nodes = [(az, fresh(tmp_path / f"disk{n}")) for n, az in enumerate(ZONES)]
    backup = fresh(tmp_path / "backup")
    with au.open(fresh(tmp_path / "bank"), nodes=nodes, backup=backup) as db:
        write(db)
        db.snapshot("one")
        db.copy_snapshot("one", fresh(tmp_path / "copy"))
        db.clone(fresh(tmp_path / "clone")).close()
        db.add_node("az1", fresh(tmp_path / "disk6"))
    au.restore(backup, fresh(tmp_path / "restored"), wait=True).close()
    for name in ("bank", "clone", "restored"):
        with au.open(tmp_path / name, create=False) as db:
            assert has_note(db)
    for name in ("bank", "backup", "copy"):
        with au.verify(tmp_path / name) as report:
            assert report.ok, report
    for place in tmp_path.iterdir():
        assert (place / "lost+found").is_dir()
        assert modes(place) == {0o700, 0o600}, place


def test_new_directories_are_private(tmp_path: Path) -> None:
    with au.open(tmp_path / "bank", backup=tmp_path / "backup") as db:
        write(db)
        db.backup_now()
        db.clone(tmp_path / "clone").close()
    with au.restore(tmp_path / "backup", tmp_path / "restored") as db:
        db.wait()
    (tmp_path / "bank" / "owner.lock").unlink()
    shutil.rmtree(tmp_path / "bank" / "az1")
    with au.open(tmp_path / "bank", backup=tmp_path / "backup", private=False) as db:
        write(db, 2)
        db.backup_now()
    for name in ("bank", "backup", "clone", "restored"):
        assert modes(tmp_path / name) == {0o700, 0o600}, name


def test_the_umask_decides_on_request_and_such_a_cluster_keeps_its_modes(tmp_path: Path) -> None:
    with au.open(tmp_path / "bank", backup=tmp_path / "backup", private=False) as db:
        write(db)
        db.snapshot("one")
        db.copy_snapshot("one", tmp_path / "copy", private=False)
        asyncio.run(db.aio.clone(tmp_path / "clone", private=False)).close()
    au.restore(tmp_path / "backup", tmp_path / "restored", wait=True, private=False).close()
    shutil.rmtree(tmp_path / "bank" / "az1")
    with au.open(tmp_path / "bank", backup=tmp_path / "backup") as db:
        write(db, 2)
        db.backup_now()
    for name in ("bank", "backup", "copy", "clone", "restored"):
        assert modes(tmp_path / name) == {0o755, 0o644}, name


def test_a_backup_does_not_close_a_directory_with_other_contents(tmp_path: Path) -> None:
    shared = tmp_path / "shared"
    shared.mkdir()
    (shared / "readme").touch()
    with au.open(tmp_path / "bank", backup=shared) as db:
        write(db)
        db.backup_now()
    assert stat.S_IMODE(shared.stat().st_mode) == 0o755
    assert modes(shared / "manifests") == {0o700, 0o600}


def test_a_tilde_is_the_home_directory(home: Path) -> None:
    nodes = [(az, f"~/disk{n}") for n, az in enumerate(ZONES)]
    with au.open("~/bank", nodes=nodes, backup="~/backup") as db:
        write(db)
        (home / "notes.csv").write_text("id,text\n2,loaded\n")
        assert db.load(db.table("notes"), "~/*.csv") == 1
        (home / "notes.csv").unlink()
        db.snapshot("one")
        db.copy_snapshot("one", "~/copy")
        db.clone(Path("~/clone")).close()
        assert db.add_node("az1", "~/disk6").path == str(home / "disk6")
    au.copy_snapshot("~/backup", "one", "~/second")
    assert [snapshot.name for snapshot in au.backups("~/second").snapshots] == ["one"]
    assert au.explain_restore("~/copy").objects
    with au.restore("~/backup", "~/restored", wait=True) as db:
        assert has_note(db)
    with au.verify("~/backup") as report:
        assert report.ok
    assert main(["status", "~/clone"]) == 0
    assert au.drop_cluster("~/bank", name="bank", final_snapshot="~/final") == home / "final"
    assert {entry.name for entry in home.iterdir()} == {"backup", "copy", "clone", "second", "restored", "final"}
    assert not any(Path().iterdir())


def test_data_at_a_literal_path_stays_there(home: Path) -> None:
    nodes = [(az, f"./~/disk{n}") for n, az in enumerate(ZONES)]
    with au.open("./~/bank", nodes=nodes, backup="./~/backup") as db:
        write(db)
        db.backup_now()
        db.clone("./:memory:").close()
    with au.open("~/bank", nodes=[(az, path[2:]) for az, path in nodes], backup="~/backup") as db:
        assert has_note(db)
    with au.open(":memory:") as db:
        assert has_note(db)
    assert not any(home.iterdir())


@pytest.mark.usefixtures("home")
def test_the_memory_path_of_sqlite_names_the_option() -> None:
    with au.open(memory=True) as db:
        for call in (au.open, db.clone, lambda path: au.restore("backup", path)):
            with pytest.raises(InvalidOption, match="memory=True"):
                call(":memory:")
    assert not any(Path().iterdir())


@pytest.mark.parametrize("opened", ["p", "p/x", "p/x/bank/az1", "p/x/bank/az1/node1", "q", "q/flat"])
def test_a_directory_near_a_cluster_is_refused_and_left_alone(tmp_path: Path, opened: str) -> None:
    au.open(tmp_path / "p/x/bank").close()
    au.open(tmp_path / "other", nodes=[(az, tmp_path / f"q/flat/n{n}") for n, az in enumerate(ZONES)]).close()
    before = sorted(tmp_path.rglob("*"))
    with pytest.raises(NotACluster):
        au.open(tmp_path / opened)
    assert sorted(tmp_path.rglob("*")) == before


def test_a_node_behind_a_link_is_rebuilt_behind_it(tmp_path: Path) -> None:
    disk, link = tmp_path / "disk", tmp_path / "link"
    disk.mkdir()
    link.symlink_to(disk)
    au.open(tmp_path / "bank", nodes=[(az, f"n{n}" if n else link) for n, az in enumerate(ZONES)]).close()
    (disk / "identity").write_bytes(b"damaged")
    with au.open(tmp_path / "bank") as db:
        assert not db.status().missing
    assert link.is_symlink()
    assert (disk / ".damaged-1" / "identity").read_bytes() == b"damaged"
