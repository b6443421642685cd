"""The model of a power cut. It needs no privileges, unlike the scenarios that rely on it."""

import io
import random

from tests.power.cuts import SECTOR_BYTES, Cut, State, choose_cuts, states_after
from tests.power.image import BLOCK_BYTES, DISK_BYTES, Image
from tests.power.task import PHASE
from tests.power.trace import Flush, RecordingDisks, Report, Write

SUPERBLOCK = 64 << 10


def after(trace, *cuts, disks=1):
    start = State([Image() for _ in range(disks)], {})
    return list(states_after(start, trace, cuts, SUPERBLOCK, random.Random(1)))


def test_an_image_reads_what_was_written_at_any_offset(tmp_path):
    chance, image, model = random.Random(1), Image(), bytearray(8 * BLOCK_BYTES)
    for _ in range(200):
        offset, size = chance.randrange(5 * BLOCK_BYTES), chance.randrange(3 * BLOCK_BYTES)
        assert image.read(offset, size) == model[offset : offset + size]
        model[offset : offset + size] = data = chance.choice([chance.randbytes(size), bytes(size)])
        image.write(offset, data)
    image.write(DISK_BYTES - 3, b"end")
    image.save(tmp_path / "disk")
    assert Image.load(tmp_path / "disk") == image


def test_a_flush_keeps_only_the_earlier_writes_of_its_own_disk():
    trace = [Write(0, 0, b"a"), Write(1, 0, b"b"), Flush(0), Write(0, 0, b"c"), Flush(1)]
    cuts = Cut(2, "all"), Cut(2, "none"), Cut(4, "all"), Cut(4, "none"), Cut(5, "none")
    found = [b"".join(image.read(0, 1) for image in state.images) for state in after(trace, *cuts, disks=2)]
    assert found == [b"ab", b"\0\0", b"cb", b"a\0", b"ab"]


def test_cached_writes_survive_in_any_combination():
    trace = [Write(0, 0, b"a" * 1024), Write(0, 1024, b"b" * 1024)]
    found = {state.images[0].read(0, 2048) for state in after(trace, *[Cut(2, "some writes")] * 100)}
    assert found == {first * 1024 + second * 1024 for first in (b"\0", b"a") for second in (b"\0", b"b")}


def test_a_write_tears_between_sectors_unless_it_is_the_superblock():
    trace = [Write(0, offset, b"a" * 2 * SECTOR_BYTES) for offset in (0, SUPERBLOCK)]
    images = [state.images[0] for state in after(trace, *[Cut(2, "some sectors")] * 100)]
    old, new = bytes(SECTOR_BYTES), b"a" * SECTOR_BYTES
    assert {image.read(0, 2 * SECTOR_BYTES) for image in images} == {old + old, old + new, new + old, new + new}
    assert {image.read(SUPERBLOCK, 2 * SECTOR_BYTES) for image in images} == {old + old, new + new}


def test_a_cut_has_only_the_promises_before_it():
    trace = [Report("writer 0", 1), Flush(0), Report("writer 0", 2)]
    states = after(trace, Cut(0, "none"), Cut(2, "none"), Cut(3, "none"))
    assert [state.facts for state in states] == [{}, {"writer 0": 1}, {"writer 0": 2}]


def test_an_acknowledgement_that_does_not_wait_for_its_flush_precedes_it():
    disks = RecordingDisks([Image()], io.BytesIO(b'["writer 0", 1]\n["writer 1"'), error_rate=0, seed=1)
    disks.flush(0)
    assert disks.trace == [Report("writer 0", 1), Flush(0)]


def test_rare_promises_and_rare_flushes_are_cut_among_many_commits():
    commits = [event for number in range(1000) for event in (Write(0, 0, b"a"), Flush(0), Report("writer 0", number))]
    trace = [*commits, Report(PHASE, "snapshot"), Write(0, 0, b"a"), Flush(0), Report("snapshot_0", {})]
    cuts = choose_cuts(trace, 40, random.Random(1))
    assert Cut(len(trace), "none") in cuts
    assert trace.index(Flush(0), len(commits)) in {cut.position for cut in cuts}
    assert cuts == sorted(cuts)
