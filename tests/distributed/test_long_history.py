"""A manifest that outgrows one etcd request is stored in parts."""

from __future__ import annotations

import re
import struct
from base64 import b64decode, b64encode
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from aurora_engine.verifier.cluster.manifest import Manifest
from aurora_engine.verifier.encoding.crc import crc32c
from aurora_engine.verifier.encoding.postcard import Postcard
from aurora_engine.verifier.history import History
from tests.distributed.deployment import Deployment, Etcd, insert, keys, wait_for_event, wait_until_whole
from tests.support import PATIENCE_S

pytestmark = [pytest.mark.crash, pytest.mark.parametrize("own_etcd", ["plain"], indirect=True)]
HINT = "aurora-engine recover-manifest"


class Stored:
    """A cluster's keys, through etcd's JSON gateway."""

    def __init__(self, cluster: Deployment, etcd: Etcd) -> None:
        self.etcd, self.key = etcd, f"/aurora/{cluster.name}/manifest".encode()

    def call(self, verb: str, **fields: bytes) -> list[dict[str, Any]]:
        encoded = {name: b64encode(value).decode() for name, value in fields.items()}
        return self.etcd.post(f"kv/{verb}", encoded).get("kvs", [])

    def value(self) -> bytes:
        return b64decode(self.call("range", key=self.key)[0]["value"])

    def parts(self) -> dict[bytes, str]:
        """The revision of each part, by key."""
        found = self.call("range", key=self.key + b"-parts/", range_end=self.key + b"-parts0")
        return {b64decode(entry["key"]): entry["mod_revision"] for entry in found}


def varints(*numbers: int) -> bytes:
    out = bytearray()
    for number in numbers:
        out.extend(number >> shift & 127 | 128 for shift in range(0, number.bit_length() or 1, 7))
        out[-1] &= 127
    return bytes(out)


def sized(*numbers: int) -> bytes:
    data = varints(*numbers)
    return varints(len(data)) + data


def with_intervals(manifest: bytes, count: int) -> bytes:
    """Adds intervals of about 10 bytes each before the only one of a closed cluster."""
    body = Postcard(manifest[24:], "a manifest")
    front = varints(*(body.varint(128) for _ in range(5)))
    (current,) = History.decode(body.sized()).intervals
    since, _ = body.varint(), body.varint()
    old = [field for number in range(count) for field in (number**3 | number % 2 << 55, 2, 1)]
    gap, vdl = current.first - 2 * count, int(re.search(rb"closed.[0-9a-f]{32} (\d+)", manifest)[1])
    # The nodes trust another timeline only if it resumes one that they had, as after a backtrack that was undone.
    nodes = [varints(node.id, node.incarnation) for node in Manifest.decode(manifest).nodes]
    resumed = sized(0, 0, count, 1, current.origin ^ old[-3], gap, vdl - current.first + 1)
    abandoned = resumed + varints(0, 0, len(nodes)) + b"".join(nodes) + sized(0, 0, 1, 0) + varints(0, 0, 0)
    data = front + sized(count + 1, *old, current.origin, gap, 0) + varints(since, 2) + abandoned + body.rest()
    header = manifest[:12] + struct.pack("<II", len(data), crc32c(data))
    return header + struct.pack("<I", crc32c(header)) + data


def age(cluster: Deployment, etcd: Etcd, recoveries: int, request_bytes: int) -> Stored:
    """Commits the keys 0 and 1, lengthens the timeline, and sets etcd's request limit."""

    def limit_requests(limit: int) -> None:
        etcd.stop()
        etcd.flags = {"max-request-bytes": limit}
        etcd.restart()

    stored = Stored(cluster, etcd)
    with cluster.open() as db:
        insert(db, range(2))
        wait_until_whole(db)
    assert not stored.parts()
    limit_requests(8 << 20)
    stored.call("put", key=stored.key, value=with_intervals(stored.value(), recoveries))
    limit_requests(request_bytes)
    return stored


@pytest.mark.parametrize(
    ("recoveries", "request_bytes"),
    [(20_000, 128 << 10), (200_000, 3 << 19)],
    ids=["low limit", "default limit"],
)
def test_a_history_may_exceed_the_request_limit(
    recoveries: int, request_bytes: int, cluster: Deployment, own_etcd: Etcd
) -> None:
    stored = age(cluster, own_etcd, recoveries, request_bytes)
    assert len(stored.value()) > request_bytes
    with cluster.open() as db:
        insert(db, range(2, 3))
    parts = stored.parts()
    assert len(parts) << 16 > request_bytes > len(stored.value())
    # To a reader of whole manifests, the index is too new rather than corrupt.
    with pytest.raises(ex.NewerFormat):
        Manifest.decode(stored.value())
    stored.call("put", key=stored.key + b"-parts/00", value=b"left by a writer that crashed")
    with cluster.open() as db:
        db.snapshot("three")
        insert(db, range(3, 4))
        db.backtrack("three")
        assert keys(db) == [0, 1, 2]
        assert cluster.survey()["problems"] == []
    assert stored.parts() == parts
    au.drop_cluster(cluster.url, tls=cluster.tls, name=cluster.name, skip_final_snapshot=True)
    assert not stored.parts()


@pytest.mark.parametrize("fault", ["lost part", "corrupt part", "corrupt index"])
def test_a_split_manifest_is_rebuilt_from_the_nodes(fault: str, cluster: Deployment, own_etcd: Etcd) -> None:
    stored = age(cluster, own_etcd, 20_000, 128 << 10)
    old = cluster.open()
    insert(old, range(2, 3))
    if fault == "lost part":
        stored.call("deleterange", key=min(stored.parts()))
    elif fault == "corrupt part":
        stored.call("put", key=min(stored.parts()), value=bytes(1 << 16))
    else:
        stored.call("put", key=stored.key, value=stored.value()[:-1])
    wait_for_event(old, "manifest lost")
    assert HINT in cluster.survey()["problems"][0]
    with pytest.raises(ex.Corrupt, match=HINT):
        old.snapshot("never")
    insert(old, range(3, 4))
    assert main(["recover-manifest", cluster.url, "--tls", str(cluster.tls)]) == 0
    with pytest.raises(ex.AuroraError, match="fenced"):
        insert(old, range(666, 667))
    assert keys(cluster.open(timeout=PATIENCE_S)) == [0, 1, 2, 3]
