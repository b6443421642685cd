"""Instance classes, which determine the cache size and whether parallel query is available.

Names and memory sizes are those of Amazon's classes. As in Aurora, the buffer pool is three quarters of the memory.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from aurora_engine._util.arguments import invalid_option

GIB = 1 << 30

_SIZES_GIB = {
    "small": 2, "medium": 4, "large": 16, "xlarge": 32, "2xlarge": 64, "4xlarge": 128, "8xlarge": 256, "12xlarge": 384,
    "16xlarge": 512, "24xlarge": 768,
}  # fmt: skip
_BURSTABLE_GIB = {"small": 2, "medium": 4, "large": 8}
_FAMILIES = ("r3", "r4", "r5", "r6g", "r6i", "r7g", "r8g", "x2g")
_BURSTABLE = ("t2", "t3", "t4g")
_NO_PARALLEL_QUERY = ("t2", "t3")


@dataclass(frozen=True, slots=True)
class InstanceClass:
    """The properties of an instance class."""

    name: str
    cache_bytes: int
    parallel_query: bool


def instance(name: str) -> InstanceClass:
    """Looks up an instance class by name.

    Raises:
        InvalidOption: The class does not exist.
    """
    match = re.fullmatch(r"db\.(\w+)\.(\w+)", name)
    family, size = (match[1], match[2]) if match else ("", "")
    sizes = _BURSTABLE_GIB if family in _BURSTABLE else _SIZES_GIB
    if family not in (*_FAMILIES, *_BURSTABLE) or size not in sizes:
        expected = f"db.FAMILY.SIZE with a family of {', '.join((*_FAMILIES, *_BURSTABLE))}, such as db.r6g.large"
        raise invalid_option("instance_class", expected, name)
    return InstanceClass(name, sizes[size] * GIB * 3 // 4, family not in _NO_PARALLEL_QUERY)
