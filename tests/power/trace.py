"""Disks that record their writes and flushes, in one order with the workload's reports."""

import errno
import json
import random
import time
from collections.abc import Sequence
from typing import Any, BinaryIO, NamedTuple

from tests.power.image import Image
from tests.power.task import WRITER

_FLUSH_S = 0.001
"""A flush takes time, so that an acknowledgement which does not wait for it comes first in the trace."""
_COMMITS_BEFORE_ERRORS = 40


class Write(NamedTuple):
    disk: int
    offset: int
    data: bytes


class Flush(NamedTuple):
    disk: int


class Report(NamedTuple):
    name: str
    value: Any

    @property
    def is_commit(self) -> bool:
        return self.name.startswith(WRITER)


Event = Write | Flush | Report


class Disks:
    """Disks that start with copies of some images."""

    def __init__(self, images: Sequence[Image]) -> None:
        self.images = [image.copy() for image in images]

    def write(self, disk: int, offset: int, data: bytes) -> None:
        self.images[disk].write(offset, data)

    def flush(self, disk: int) -> None:
        pass


class RecordingDisks(Disks):
    def __init__(self, images: Sequence[Image], reports: BinaryIO, error_rate: float, seed: int) -> None:
        super().__init__(images)
        self.trace: list[Event] = []
        self.commits = self.errors = 0
        self._reports, self._unfinished_line = reports, b""
        self._error_rate, self._chance = error_rate, random.Random(seed)

    def write(self, disk: int, offset: int, data: bytes) -> None:
        self._record(Write(disk, offset, data))
        super().write(disk, offset, data)

    def flush(self, disk: int) -> None:
        time.sleep(_FLUSH_S)
        self._record(Flush(disk))

    def collect_reports(self) -> None:
        *lines, self._unfinished_line = (self._unfinished_line + self._reports.read()).split(b"\n")
        for line in lines:
            report = Report(*json.loads(line))
            self.trace.append(report)
            self.commits += report.is_commit

    def _record(self, event: Write | Flush) -> None:
        # The kernel is still waiting for this request, so no report so far can rely on it.
        self.collect_reports()
        if self.commits >= _COMMITS_BEFORE_ERRORS and self._chance.random() < self._error_rate:
            self.errors += 1
            raise OSError(errno.EIO, "injected")
        self.trace.append(event)
