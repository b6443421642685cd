"""The directory of an export. Its files get their final names only when all of them are complete."""

from __future__ import annotations

import hashlib
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from aurora_engine._export.tables import Relation

_UNFINISHED = ".partial"
_NAME_BYTES_MAX = 200


def file_name(name: str) -> str:
    """Escapes all but letters, digits, ``_`` and ``-`` as in a URL. Different names give different results."""
    safe = "".join(c if c.isalnum() or c in "_-" else "".join(f"%{byte:02X}" for byte in c.encode()) for c in name)
    if len(safe.encode()) <= _NAME_BYTES_MAX:
        return safe
    start = safe.encode()[: _NAME_BYTES_MAX // 2].decode(errors="ignore")
    return f"{start}~{hashlib.sha256(name.encode()).hexdigest()[:32]}"


def relative_path(relation: Relation) -> Path:
    """Returns the place of a table's file within an export."""
    database, schema, name = map(file_name, relation)
    return Path(database, schema, f"{name}.parquet")


class Folder:
    """An export that is being written."""

    def __init__(self, target: Path) -> None:
        self._target, self._staging = target, target / _UNFINISHED

    def new_file(self, relation: Relation) -> Path:
        """Creates the file of a table under a name that no reader of Parquet files looks for."""
        path = self._staging / f"{relative_path(relation)}{_UNFINISHED}"
        path.parent.mkdir(parents=True, exist_ok=True)
        # Two names can be the same to a file system that ignores case.
        path.touch(exist_ok=False)
        return path

    def publish(self) -> None:
        """Makes the files durable, and gives them their names."""
        for directory, _, names in os.walk(self._staging):
            for path in (Path(directory, name) for name in names):
                _sync(path)
                path.rename(path.with_suffix(""))
            _sync(Path(directory))
        for database in list(self._staging.iterdir()):
            database.rename(self._target / database.name)
        self._staging.rmdir()
        _sync(self._target)


@contextmanager
def exporting_to(target: Path) -> Iterator[Folder]:
    """Claims a new or empty directory. If the block fails, the directory is left as it was."""
    is_new = not target.exists()
    if not is_new and (not target.is_dir() or any(target.iterdir())):
        is_unfinished = (target / _UNFINISHED).exists()
        fault = (
            "has an export that is running or was killed" if is_unfinished else "exists and is not an empty directory"
        )
        raise FileExistsError(f"{target} {fault}; name a new directory, or remove this one")
    # As a new cluster is, it is private: the files are not encrypted.
    target.mkdir(mode=0o700, parents=True, exist_ok=not is_new)
    (target / _UNFINISHED).mkdir()
    try:
        yield (folder := Folder(target))
        folder.publish()
    except BaseException:
        shutil.rmtree(target / _UNFINISHED, ignore_errors=True)
        if is_new:
            with suppress(OSError):
                target.rmdir()
        raise


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
