"""Crashes lose nothing and repeat no nonce, and tampered bytes are repaired from the other copies."""

import shutil
import struct
import subprocess
import sys

import pytest

import aurora_engine as au
from aurora_engine.verifier.cluster.manifest import Manifest
from aurora_engine.verifier.encoding.crc import crc32c
from tests.encryption.markers import KEY, MARKER, check_rows, check_verifies, files_with_marker
from tests.support import count, eventually, remove

HEADER_BYTES, UNIT_BYTES, BLOCK_BYTES = 32, 4096 + 28, 4096
FRAGMENT = struct.Struct("<IIHHIQ")
WRITER = f"""
import itertools, sys
import aurora_engine as au
db = au.open(sys.argv[1], encryption_key={KEY!r}, shared=sys.argv[2] == "shared")
db.sql("CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, text text)")
for n in itertools.count(db.sql("SELECT count(*) FROM t").to_list()[0][0]):
    db.sql("INSERT INTO t VALUES ($1, $2)", [n, "{MARKER}" * (n % 7 * 200)])
    print(n, flush=True)
"""


def write_until_killed(cluster, mode="exclusive"):
    """Returns how many rows were acknowledged."""
    with subprocess.Popen([sys.executable, "-c", WRITER, cluster, mode], stdout=subprocess.PIPE, text=True) as writer:
        lines = [writer.stdout.readline() for _ in range(40)]
        writer.kill()
        return int([*lines, *writer.stdout][-1]) + 1


def count_rows(db):
    return db.sql(f"SELECT count(*) FROM t WHERE text = repeat('{MARKER}', id % 7 * 200)").to_list()[0][0]


def first_fragments(wal):
    """Yields the offset and the body of each fragment that begins an append, in the first node's blocks."""
    data = wal.read_bytes()
    for block in range(0, len(data), 2 * BLOCK_BYTES):
        at = block + 40
        while at + FRAGMENT.size <= block + BLOCK_BYTES and (header := FRAGMENT.unpack_from(data, at))[2]:
            if header[4] == 0:
                yield at, data[at + FRAGMENT.size :][: header[2]]
            at += FRAGMENT.size + header[2]


@pytest.mark.parametrize("mode", ["exclusive", "shared"])
def test_kill_9_loses_no_commit(cluster_dir, mode):
    for _ in range(int(count(quick=2, full=10))):
        acknowledged = write_until_killed(cluster_dir, mode)
        with au.open(cluster_dir, encryption_key=KEY, read_only=True) as db:
            assert count_rows(db) >= acknowledged
    assert not files_with_marker(cluster_dir)
    with au.verify(cluster_dir, encryption_key=KEY, progress=False) as report:
        assert report.tables["t"].rows >= acknowledged


def test_two_copies_of_a_crashed_cluster_repeat_no_nonce(tmp_path):
    """Both continue from the same state, and so write to the same positions of the same files."""
    write_until_killed(tmp_path / "first")
    shutil.copytree(tmp_path / "first", tmp_path / "second", ignore=shutil.ignore_patterns("*.sock"))
    messages = {}
    for name in ("first", "second"):
        write_until_killed(tmp_path / name)
        for wal in (tmp_path / name).glob("az1/log/log-*"):
            for _, body in first_fragments(wal):
                assert messages.setdefault(body[16:28], body) == body
        for layer in (tmp_path / name).rglob("layer-*"):
            data = layer.read_bytes()
            for unit in (data[at : at + UNIT_BYTES] for at in range(HEADER_BYTES, len(data), UNIT_BYTES)):
                assert messages.setdefault(unit[:12], unit) == unit
    assert len(messages) > 80


def test_a_torn_append_spares_the_earlier_ones_in_its_block(cluster_dir):
    acknowledged = write_until_killed(cluster_dir)
    for wal in cluster_dir.glob("az?/log/log-00000002"):
        at, body = list(first_fragments(wal))[-1]
        with wal.open("r+b") as file:
            for block in (0, BLOCK_BYTES):
                file.seek(block + at + FRAGMENT.size + len(body) // 2)
                file.write(bytes(len(body) - len(body) // 2))
    with au.open(cluster_dir, encryption_key=KEY) as db:
        assert count_rows(db) >= acknowledged - 1


def test_a_forged_append_with_valid_checksums_is_repaired_from_another_wal(cluster_dir):
    acknowledged = write_until_killed(cluster_dir)
    wal = cluster_dir / "az1/log/log-00000002"
    salt = Manifest.decode(max(cluster_dir.glob("manifest-*")).read_bytes()).cluster & (1 << 64) - 1
    at, body = list(first_fragments(wal))[-5]
    data, forged = bytearray(wal.read_bytes()), body[:-1] + bytes([body[-1] ^ 1])
    seed = crc32c(struct.pack("<QQH", salt, at // (2 * BLOCK_BYTES), at % BLOCK_BYTES))
    header = struct.pack("<I", crc32c(forged, seed)) + data[at + 8 : at + FRAGMENT.size]
    fragment = struct.pack("<I", crc32c(header, seed)) + header + forged
    for start in (at, at + BLOCK_BYTES):
        data[start : start + len(fragment)] = fragment
    wal.write_bytes(data)
    with au.verify(cluster_dir, encryption_key=KEY, progress=False) as report:
        assert any("authentication" in problem.got for problem in report.problems), report
    with au.open(cluster_dir, encryption_key=KEY) as db:
        assert count_rows(db) >= acknowledged
        assert any("fail authentication" in (event.detail or "") for event in db.events()), db.events()
    with au.verify(cluster_dir, encryption_key=KEY, progress=False) as report:
        assert report.ok, report


def flip(data, at):
    data[at] ^= 1


def swap_units(data):
    first, second = (slice(HEADER_BYTES + n * UNIT_BYTES, HEADER_BYTES + (n + 1) * UNIT_BYTES) for n in (1, 2))
    data[first], data[second] = data[second], data[first]


@pytest.mark.parametrize(
    ("kind", "tamper"),
    [
        pytest.param("blob", lambda data: flip(data, len(data) // 2), id="blob"),
        pytest.param("blob", swap_units, id="swapped units"),
        pytest.param("blob", lambda data: flip(data, 10), id="blob header"),
        pytest.param("layer", lambda data: flip(data, -1), id="layer tag"),
        pytest.param("layer", lambda data: flip(data, 10), id="layer header"),
    ],
)
def test_a_tampered_file_is_found_and_repaired(encrypted, tmp_path, kind, tamper):
    with au.open(encrypted, encryption_key=KEY) as source:
        # A clone starts with a layer, which its source would write only after a pause.
        source.clone(tmp_path / "clone").close()
    encrypted = shutil.copytree(tmp_path / "clone", tmp_path / "without links")
    path = max((encrypted / "az1/node1").rglob(f"{kind}-*"), key=lambda path: path.stat().st_size)
    data = bytearray(path.read_bytes())
    tamper(data)
    path.write_bytes(data)
    with au.verify(encrypted, encryption_key=KEY, progress=False) as report:
        assert {problem.object for problem in report.problems} == {str(path.relative_to(encrypted))}

    def is_replaced():
        try:
            return path.read_bytes() != data
        except FileNotFoundError:
            return True

    with au.open(encrypted, encryption_key=KEY) as db:
        check_rows(db)
        assert eventually(is_replaced, every_s=0.05), db.events()
        assert eventually(lambda: all(node.state == "healthy" for node in db.status().nodes), every_s=0.05)
    check_verifies(encrypted)


def test_a_lost_zone_is_rebuilt_encrypted(encrypted):
    remove(encrypted / "az2")
    with au.open(encrypted, encryption_key=KEY) as db:
        assert eventually(lambda: all(node.state == "healthy" for node in db.status().nodes), every_s=0.05)
    assert not files_with_marker(encrypted)
    check_verifies(encrypted / "az2/node3")
