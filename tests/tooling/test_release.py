"""The places that name the version agree, and the wheel's check notices a wheel that is not portable."""

import re
import tomllib
from pathlib import Path

import pytest

from tests.compat.releases import MANUALS
from tools.check_wheel import CheckError, check_extension, missing_symbols

ROOT = Path(__file__).parents[2]
# Newest first.
DOCUMENTED = re.findall(r"^## (\d+\.\d+)$", (ROOT / "docs/reference/upgrading.md").read_text(), re.MULTILINE)


def test_the_version_has_upgrade_notes():
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    assert version.rpartition(".")[0] in DOCUMENTED


def test_the_names_in_the_manual_of_the_previous_release_are_stored():
    assert DOCUMENTED[1] in {shown.parent.name for shown in MANUALS}


def test_the_manifest_names_the_image_of_the_newest_release():
    (tag,) = set(re.findall(r"image: aurora-engine:?(.*)", (ROOT / "deploy/kubernetes.yaml").read_text()))
    assert tag.rpartition(".")[0] == DOCUMENTED[0]


def test_symbols_that_an_old_glibc_lacks_are_found():
    listing = """
         U PyList_New
         U _Py_Dealloc
         U read@GLIBC_2.2.5
         U statx@GLIBC_2.28
         w gettid
         U pow@GLIBC_2.29
         U close_range
    """
    assert missing_symbols(listing, 28) == ["pow@GLIBC_2.29", "close_range"]


def test_a_wheel_for_only_this_machine_is_refused(tmp_path):
    with pytest.raises(CheckError, match="not an abi3 manylinux wheel"):
        check_extension(Path("aurora_engine-1.0-cp311-abi3-linux_x86_64.whl"), tmp_path)
