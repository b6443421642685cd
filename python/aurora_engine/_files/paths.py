"""Finds the files that paths, folders and patterns stand for."""

from __future__ import annotations

import glob
import itertools
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from aurora_engine._files.options import FileOptions, Format
from aurora_engine._util.paths import file_path
from aurora_engine._util.wording import argument, worded
from aurora_engine.exceptions import InvalidOption

StrPath = str | os.PathLike[str]
"""A path, or a pattern with ``*``, ``?`` or ``[...]``."""

_FORMATS: dict[str, Format] = {
    ".parquet": "parquet",
    ".pq": "parquet",
    ".csv": "csv",
    ".tsv": "csv",
    ".jsonl": "jsonl",
    ".ndjson": "jsonl",
    ".json": "jsonl",
}
DECOMPRESSORS = {".gz": "gzip", ".bz2": "bz2", ".xz": "lzma"}
"""The module of the standard library for each suffix."""
_OTHER_COMPRESSIONS = (".zst", ".zstd", ".lz4", ".lzo", ".snappy", ".br", ".deflate", ".zip", ".7z")
_OTHER_FORMATS = (".tab", ".psv", ".dat", ".xls", ".xlsx", ".ods", ".avro", ".orc", ".arrow", ".feather")
_CHECKSUMS = (".crc", ".md5", ".sha1", ".sha256", ".sha512", ".sig", ".asc")
_NAMED_MAX = 5
_PARQUET_MAGIC = b"PAR1"
_HIVE_NULL = "__HIVE_DEFAULT_PARTITION__"


@dataclass(frozen=True)
class File:
    """A file to load."""

    path: Path
    format: Format
    outer_folders: int
    """How many leading parts of the path lie above the data set, and so are no partitions."""

    @property
    def partitions(self) -> dict[str, str | None]:
        """The values in Hive partition folders, such as ``year=2024``, by name."""
        pairs = (folder.partition("=") for folder in self.path.parent.parts[self.outer_folders :])
        return {
            unquote(name): None if value == _HIVE_NULL else unquote(value)
            for name, equals, value in pairs
            if name and equals
        }


def find_files(sources: Sequence[StrPath], options: FileOptions) -> list[File]:
    """Returns the files of each source in turn, in the order of their names."""
    files: list[File] = []
    for source in map(file_path, sources):
        outer = _outer_folders(source)
        files += (File(path, _format(path, options), outer) for path in _matching(source, options))
    return files


def _outer_folders(source: Path) -> int:
    """Counts the folders down to the data set's own. A source may name a partition, or a file in one."""
    folders = list((source if source.is_dir() else source.parent).parts)
    if not source.exists():
        folders = list(itertools.takewhile(lambda name: glob.escape(name) == name, folders))
    while folders and "=" in folders[-1]:
        folders.pop()
    return len(folders)


def _matching(source: Path, options: FileOptions) -> list[Path]:
    names = [str(source)] if source.exists() else glob.glob(str(source), recursive=True)  # noqa: PTH207 - may be absolute
    matches = map(Path, sorted(names))
    # A pattern with ** matches a folder and also the files in it.
    found = dict.fromkeys(
        path for match in matches for path in (_data_in(match, options) if match.is_dir() else [match])
    )
    if not found:
        expected = "a file, a folder of files, or a pattern that matches files"
        raise InvalidOption(f"load: no files found at {source}", option="source", expected=expected, got=str(source))
    return list(found)


def _data_in(folder: Path, options: FileOptions) -> list[Path]:
    """The files of a folder that a load reads. Fails if that would leave out rows."""
    is_read = {path: _is_data(path, options) for path in _in_folder(folder, options)}
    read = [path for path in is_read if is_read[path]]
    stems = {_stem(path) for path in read}
    series = set(map(_series, stems))
    skipped = [str(path) for path in is_read if not is_read[path] and _may_have_rows(path, options, stems, series)]
    if skipped:
        more = f" and {len(skipped) - _NAMED_MAX} more" if len(skipped) > _NAMED_MAX else ""
        message = worded(
            f"load: the folder has files that may hold rows, but would be skipped: {', '.join(skipped[:_NAMED_MAX])}"
            f"{more}; name the files to load with a pattern such as {folder / '*.csv'}, and their ",
            argument("format"),
            " if they lack its suffix",
        )
        raise InvalidOption(message, option="source", expected="a folder of files with known suffixes", got=str(folder))
    return read


def _may_have_rows(path: Path, options: FileOptions, stems: set[str], series: set[str]) -> bool:
    """Whether a file that is not read looks like data. ``stems`` and ``series`` describe the files that are read."""
    suffixes = [suffix.lower() for suffix in path.suffixes]
    if path.name.startswith(("_", ".", "~$")) or path.suffix.lower() in _CHECKSUMS:
        return False
    if path.suffix.lower() in _OTHER_COMPRESSIONS and path.with_suffix("").exists():
        return False
    # The caller has chosen among the formats.
    if "format" in options and (_suffix(path) in _FORMATS or _suffix(path) in _OTHER_FORMATS):
        return False
    # A rotated log, a copy or an unfinished download, such as a.csv.1 or a.csv.part.
    if any(suffix in _FORMATS for suffix in suffixes[:-1]) and _suffix(path) != ".json":
        return True
    # sales.json or sales.xlsx beside sales.csv describes it, or is its origin.
    stem = _stem(path)
    if stem in stems:
        return False
    is_numbered = _series(stem) != stem
    return _suffix(path) in _OTHER_FORMATS or (is_numbered and (not _suffix(path) or _series(stem) in series))


def _stem(path: Path) -> str:
    return path.name.partition(".")[0]


def _series(stem: str) -> str:
    """What the names of numbered parts have in common: ``part-#`` for ``part-17``."""
    return re.sub(r"\d+", "#", stem)


def _in_folder(folder: Path, options: FileOptions, above: tuple[Path, ...] = ()) -> Iterator[Path]:
    real = folder.resolve()
    if real in above:
        return  # a symbolic link to an enclosing folder
    for path in sorted(folder.iterdir()):
        if not path.is_dir():
            yield path
        # Writers keep unfinished output and metadata in folders such as _temporary.
        elif options.get("recursive", True) and ("=" in path.name or not path.name.startswith(("_", "."))):
            yield from _in_folder(path, options, (*above, real))


def _is_data(path: Path, options: FileOptions) -> bool:
    if path.suffix.lower() in _OTHER_COMPRESSIONS:
        # Such data is refused later, unless it has been unpacked beside itself.
        unpacked = path.with_suffix("")
        return _is_data(unpacked, options) and not unpacked.exists()
    suffix = _suffix(path)
    # Hive and Athena write their parts without a suffix.
    if not path.suffix and not path.name.startswith(("_", ".")) and _is_parquet(path):
        suffix = ".parquet"
    if suffix not in _FORMATS or path.name.startswith("._"):
        return False
    # A .json file beside other files is more often their description than more rows.
    return _FORMATS[suffix] == options["format"] if "format" in options else suffix != ".json"


def _is_parquet(path: Path) -> bool:
    """Whether a file begins and ends as Parquet files do."""
    if not path.is_file() or not os.access(path, os.R_OK):
        return False
    with path.open("rb") as file:
        if file.read(len(_PARQUET_MAGIC)) != _PARQUET_MAGIC:
            return False
        file.seek(-len(_PARQUET_MAGIC), os.SEEK_END)
        return file.read() == _PARQUET_MAGIC


def _suffix(path: Path) -> str:
    return (path.with_suffix("") if path.suffix.lower() in DECOMPRESSORS else path).suffix.lower()


def _format(path: Path, options: FileOptions) -> Format:
    if not path.is_file():
        # Detection reads a file more than once.
        expected = "a regular file"
    elif path.suffix.lower() in _OTHER_COMPRESSIONS:
        expected = f"a file that is uncompressed or compressed as {', '.join(DECOMPRESSORS)}"
    elif found := options.get("format") or _FORMATS.get(_suffix(path)):
        return found
    elif _is_parquet(path):
        return "parquet"
    else:
        expected = worded(f"a file name that ends in {', '.join(_FORMATS)}, or ", argument("format"))
    message = worded("load: expected ", expected, f", got {path}")
    raise InvalidOption(message, option="source", expected=str(expected), got=str(path))
