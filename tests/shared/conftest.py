"""Child processes for the tests of shared mode."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.shared.processes import Process, Processes, template_process


@pytest.fixture(scope="module")
def template() -> Iterator[Process]:
    with template_process() as process:
        yield process


@pytest.fixture
def processes(template: Process, cluster_dir: Path) -> Iterator[Processes]:
    """Starts processes on one cluster, and kills them after the test."""
    with Processes(template, cluster_dir) as group:
        yield group
