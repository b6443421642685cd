"""What a boot is to do, and how it reports back."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Literal

from tests.power.scenarios import SCENARIOS, Scenario

Facts = dict[str, Any]
"""The latest value of each name that the workload has reported. Most are promises of the database."""

WRITER = "writer "
"""With a writer's number, names its last acknowledged commit."""
PHASE = "phase"
"""Names what the workload is doing."""
SHARES_FLUSH = "shares flush"

LOST, CANNOT_BOOT = 10, 11
"""The exit statuses for a broken promise, and for a failure of the test's own setup."""


class Lost(AssertionError):  # noqa: N818 - reads as the verdict
    """The database lacks something that it had acknowledged."""


@dataclass(frozen=True)
class Task:
    scenario_name: str
    scratch: str
    action: Literal["work", "check", "check and verify"]
    facts: Facts
    """Those from before this boot."""
    seed: int = 0
    recording: int = 0

    @property
    def scenario(self) -> Scenario:
        return SCENARIOS[self.scenario_name]

    @property
    def mounts(self) -> list[Path]:
        """The cluster's disk, and then those of its nodes."""
        return [Path(self.scratch, f"mount{disk}") for disk in range(self.scenario.disks)]

    @property
    def cluster(self) -> Path:
        return self.mounts[0] / "db"

    @property
    def reports(self) -> Path:
        """A JSON line for each fact of this boot. The file is not on a simulated disk."""
        return Path(self.scratch, "reports")

    def to_json(self) -> str:
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> Task:
        return cls(**json.loads(text))


class Reporter:
    """The workload's end of ``Task.reports``. Threads may share it."""

    def __init__(self, task: Task) -> None:
        self._file = task.reports.open("ab", buffering=0)
        # A workload that was killed has left its facts there.
        self.facts: Facts = task.facts | dict(map(json.loads, task.reports.read_bytes().splitlines()))

    def report(self, name: str, value: Any) -> None:
        self._file.write(json.dumps([name, value]).encode() + b"\n")
        self.facts[name] = value
