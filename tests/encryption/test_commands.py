"""``--encryption-key-file`` and ``change-encryption-key``."""

import shutil

import aurora_engine as au
from aurora_engine.cli import main
from tests.cli.serving import ask, serving
from tests.encryption.markers import (
    MARKER,
    OTHER_KEY,
    ROWS,
    TABLE,
    check_verifies,
    files_with_marker,
    key_file,
    plant,
)

FLAG = "--encryption-key-file"
COUNT = f"SELECT count(*) FROM {TABLE}"


def test_every_command_that_opens_files_needs_the_key(encrypted, tmp_path, capsys):
    (tmp_path / "rows.csv").write_text("id\n1\n")
    for name, *rest in (
        ["status"], ["sql", "-c", COUNT], ["sql", "--read-only", "-c", COUNT], ["verify"], ["snapshot"], ["backtrack"],
        ["change-log"], ["region-replicas"], ["load", "loaded", str(tmp_path / "rows.csv"), "--key", "id"],
        ["clone", str(tmp_path / "clone")],
    ):  # fmt: skip
        command = [name, str(encrypted), *rest]
        assert main(command) == 2
        assert f"is encrypted; pass its key as {FLAG}\n" in capsys.readouterr().err
        assert main([*command, FLAG, key_file(tmp_path, OTHER_KEY)]) == 2
        assert "wrong encryption key" in capsys.readouterr().err
        assert main([*command, FLAG, key_file(tmp_path)]) == 0, capsys.readouterr()


def test_a_faulty_key_file_creates_nothing(tmp_path, capsys):
    (tmp_path / "hex.key").write_text("ab" * 32)
    for name in ("serve", "up"):
        assert main([name, str(tmp_path / "cluster"), FLAG, str(tmp_path / "hex.key")]) == 2
        assert "must have exactly 32 bytes" in capsys.readouterr().err
        assert not (tmp_path / "cluster").exists()


def test_clone_and_restore_encrypt_a_plain_cluster(tmp_path):
    with au.open(tmp_path / "plain", backup=tmp_path / "backup") as db:
        plant(db)
        db.backup.wait()
    for command, source in (("clone", "plain"), ("restore", "backup")):
        assert main([command, str(tmp_path / source), str(tmp_path / command), FLAG, key_file(tmp_path)]) == 0
        check_verifies(tmp_path / command)


def test_the_key_of_a_supervised_cluster_changes_while_it_serves(encrypted, tmp_path, capsys):
    old, new = key_file(tmp_path), key_file(tmp_path, OTHER_KEY)
    change = ["change-encryption-key", str(encrypted), FLAG, old, "--new-key-file", new]
    flags = ("--replicas", "1", "--http-port", "0", "--trust", "--backup", str(tmp_path / "backup"), FLAG, old)
    with serving(encrypted, *flags) as served:
        writer, _ = served.instances("writer", "replica")
        assert main(change) == 0
        assert "Changed the key" in capsys.readouterr().out
        assert main(change) == 0, "the command can be repeated"
        assert "already has the key" in capsys.readouterr().out
        shutil.copy(new, old)
        served.kill(writer)
        served.instances("writer", "replica")
        ask(served.url, f"CREATE TABLE later AS SELECT '{MARKER}' AS a")
        assert ask(served.reader_url, COUNT) == ROWS + 10
    assert main(["restore", str(tmp_path / "backup"), str(tmp_path / "restored"), FLAG, new]) == 0
    check_verifies(tmp_path / "restored", OTHER_KEY)
    assert not files_with_marker(tmp_path)
