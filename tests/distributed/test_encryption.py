"""Encryption at rest on storage servers."""

import contextlib
import pickle
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.cli import main
from aurora_engine.exceptions import ClusterUnreachable
from tests.cli.serving import ask
from tests.distributed.deployment import COMMAND, NAMES, corrupt, is_corrupted, up, wait_until_whole
from tests.encryption.markers import (
    KEY,
    MARKER,
    OTHER_KEY,
    ROWS,
    SPILLING,
    TABLE,
    check_rows,
    check_verifies,
    files_with_marker,
    fingerprint,
    key_file,
    kinds,
    plant,
    refused,
    spills_with_marker,
)
from tests.support import eventually


def use_key(cluster, key):
    """Sets the key of the nodes that start from now on."""
    flags = [] if key is None else ["--encryption-key-file", key_file(cluster.directory, key)]
    cluster.node_command = lambda name, port: [*type(cluster).node_command(cluster, name, port), *flags]


@pytest.mark.parametrize("key", [KEY, None], ids=["encrypted", "plain"])
@pytest.mark.usefixtures("own_etcd")
def test_no_file_has_the_marker(bare, tmp_path, monkeypatch, key):
    monkeypatch.setenv("AURORA_TEMP_DIR", str(tmp_path))
    use_key(bare, key)
    bare.start(*NAMES)
    db = bare.open(encryption_key=key, **SPILLING)
    plant(db)
    assert spills_with_marker(db, tmp_path) == dict.fromkeys(("transaction", "sort", "load"), key is None)
    with db.scan(TABLE).partitions(2) as parts:
        assert sum(pickle.loads(pickle.dumps(part)).to_arrow().num_rows for part in parts) == ROWS + 10
    assert eventually(lambda: any(tmp_path.rglob("layer-*")), every_s=0.1)
    db.close()
    found = files_with_marker(tmp_path)
    assert not found if key else kinds(found) >= {"log", "layer", "blob", "volume"}
    assert any(file.startswith("etcd") for file in found) == (key is None)


def test_the_key_changes_while_a_node_is_down_and_repairs_go_on(bare, tmp_path, capsys):
    use_key(bare, KEY)
    bare.start(*NAMES)
    db = bare.open(encryption_key=KEY, shared=True)
    plant(db)
    wait_until_whole(db)
    bare.kill("az1-a")
    db.change_encryption_key(OTHER_KEY)
    for key in (None, KEY):
        with refused("encrypt"):
            bare.open(encryption_key=key, shared=True)
    before = fingerprint(tmp_path / "az1-a")
    for key, fault in ((None, "is encrypted; pass its key"), (b"x" * 32, "wrong encryption key")):
        use_key(bare, key)
        assert main(bare.node_command("az1-a", 0)[len(COMMAND) :]) == 2
        assert fault in capsys.readouterr().err
    assert fingerprint(tmp_path / "az1-a") == before
    use_key(bare, OTHER_KEY)
    bare.start("az1-a")
    bare.wipe("az2-a")
    tampered = corrupt(bare, "az3-a", "blobs/blob-*")
    assert eventually(lambda: not any(map(is_corrupted, tampered)), every_s=0.1)
    assert eventually(lambda: any((tmp_path / "az2-a").rglob("blob-*")), every_s=0.1)
    wait_until_whole(db)
    db.clone(tmp_path / "clone").close()
    db.close()
    bare.kill(*NAMES)
    bare.start(*NAMES)
    check_rows(bare.open(encryption_key=OTHER_KEY))
    check_verifies(tmp_path / "clone", OTHER_KEY)
    assert not files_with_marker(tmp_path)


def test_a_spare_from_before_the_cluster_replaces_a_node_after_a_change_of_the_key(bare):
    use_key(bare, KEY)
    bare.start(*NAMES, "az1-c")
    db = bare.open(encryption_key=KEY, replace_after=0.5)
    plant(db)
    (spare,) = (name for name in bare.nodes if not (bare.directory / name / "volume").exists())
    threads = Path(f"/proc/{bare.nodes[spare].pid}/task")

    def has_unwrapped():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return all(name.read_text() != "aurora-keys\n" for name in threads.glob("*/comm"))

    assert eventually(has_unwrapped, every_s=0.1)
    db.change_encryption_key(OTHER_KEY)
    bare.kill("az1-b" if spare == "az1-a" else "az1-a")
    assert eventually(lambda: any((bare.directory / spare).rglob("blob-*")), every_s=0.1)
    db.close()
    for key in (None, KEY):
        with refused("encrypt"):
            au.drop_cluster(bare.url, name=bare.name, tls=bare.tls, skip_final_snapshot=True, encryption_key=key)
    check_rows(bare.open(encryption_key=OTHER_KEY))


def test_a_restore_encrypts_a_plain_cluster_onto_servers(bare, tmp_path_factory):
    plain = tmp_path_factory.mktemp("plain")
    with au.open(plain / "cluster", backup=plain / "backup") as db:
        plant(db)
        db.backup.wait()
    use_key(bare, KEY)
    bare.start(*NAMES)
    with au.restore(plain / "backup", bare.url, tls=bare.tls, encryption_key=KEY) as db:
        check_rows(db)
        wait_until_whole(db)
    bare.kill(*NAMES)
    assert not files_with_marker(bare.directory)
    check_verifies(bare.directory / "az1-a")


def test_servers_without_the_key_store_nothing(cluster):
    with pytest.raises(ClusterUnreachable, match="is encrypted; pass its key"):
        cluster.open(encryption_key=KEY)
    assert not list(cluster.directory.rglob("log-*"))


def test_up_passes_the_key_to_all_its_processes(tmp_path):
    flags = ("--trust", "--replicas", "0", "--encryption-key-file", key_file(tmp_path))
    with up(tmp_path / "up", *flags) as (_, announced):
        ask(announced["url"], f"CREATE TABLE {TABLE} AS SELECT '{MARKER}' AS a")
        with pytest.raises(Exception, match=MARKER):
            ask(announced["url"], f"SELECT a::int FROM {TABLE}")
        assert ask(announced["url"], f"SELECT a FROM {TABLE}") == MARKER
    assert not files_with_marker(tmp_path)
