"""maturin's build backend. It first lets rustc's wrapper be executed, which a source distribution forgets."""

import os
import shutil
from pathlib import Path

from maturin import (  # type: ignore[import-untyped]
    build_editable,
    build_sdist,
    build_wheel,
    get_requires_for_build_editable,
    get_requires_for_build_sdist,
    get_requires_for_build_wheel,
    prepare_metadata_for_build_editable,
    prepare_metadata_for_build_wheel,
)

__all__ = [
    "build_editable",
    "build_sdist",
    "build_wheel",
    "get_requires_for_build_editable",
    "get_requires_for_build_sdist",
    "get_requires_for_build_wheel",
    "prepare_metadata_for_build_editable",
    "prepare_metadata_for_build_wheel",
]

_WRAPPER = Path(__file__).with_name("rustc_with_profile.sh")
if not os.access(_WRAPPER, os.X_OK):
    _WRAPPER.chmod(0o755)
if shutil.which("bash") is None:
    # The wrapper cannot run, so the build does without the profile.
    os.environ.setdefault("RUSTC_WRAPPER", "")
os.environ["MATURIN_NO_MISSING_BUILD_BACKEND_WARNING"] = "1"
