"""Finds and unpacks the stored releases. Release 1 is commit 6fd96ab."""

import tarfile
from pathlib import Path

import pytest

RELEASES = sorted((Path(__file__).parents[1] / "data" / "releases").iterdir())
each_release = pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)


def unpack(release: Path, name: str, folder: Path) -> Path:
    with tarfile.open(release / f"{name}.tar.xz") as archive:
        archive.extractall(folder / name, filter="data")
    return folder / name
