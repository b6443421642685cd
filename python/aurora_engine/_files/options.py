"""The options of ``load`` that describe its files."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, TypedDict

from aurora_engine._util.arguments import invalid_option
from aurora_engine._util.encodings import is_encoding

Format = Literal["csv", "jsonl", "parquet"]


class FileOptions(TypedDict, total=False):
    """The keyword arguments of ``load`` that describe its files. An option that is omitted is detected."""

    format: Format
    """The format, whatever the file's name. In a folder, only files of this format are read."""
    recursive: bool
    """Whether the subfolders of a folder are read. The default is true."""
    columns: Mapping[str, str | None]
    """The table's column for a name in the file, or ``None`` to leave that column out.

    By default names match whatever their case, spaces, hyphens and underscores, and an unknown column is an error.
    """
    encoding: str
    """The name of a Python codec. A file needs it unless it is UTF-8 or begins with a byte order mark."""
    delimiter: str
    """The ASCII character between the fields of a CSV file.

    By default it is the comma, tab, semicolon or ``|`` that yields the header, or comes from Excel's ``sep=`` line.
    """
    quote: str
    """The ASCII character around fields, or ``""`` if quotes are ordinary characters. The default is ``"``."""
    skip_rows: int
    """The number of lines above the header.

    By default up to 100 title lines are skipped, and one that looks like a row is an error.
    """
    header: bool | Sequence[str]
    """For a file without a header: the names of its columns, or ``False`` if they are in the table's order.

    By default the header is the first line that has the table's columns, or the key of a new table.
    """
    skip_blank_rows: bool
    """Whether rows that consist of delimiters and spaces are skipped.

    By default they are, unless the table's key is not in the file. Empty lines are always skipped.
    """
    trim_spaces: bool
    """Whether spaces around unquoted text are removed.

    By default text keeps its spaces, except those after a delimiter if the header has them too.
    """
    decimal: Literal[".", ","]
    """The decimal mark. The other character may separate thousands."""
    date_format: str | Mapping[str, str]
    """``"DMY"``, ``"MDY"`` or a ``strftime`` pattern, for all date and timestamp columns or by column."""
    null_values: Sequence[str]
    """The spellings of null, in place of the usual ones. They also apply to text columns."""
    true_values: Sequence[str]
    """The spellings of true, in place of ``true``, ``t``, ``yes``, ``y``, ``on`` and ``1`` in any case."""
    false_values: Sequence[str]
    """The spellings of false, in place of ``false``, ``f``, ``no``, ``n``, ``off`` and ``0`` in any case."""


def _is_flag(value: Any) -> bool:
    return isinstance(value, bool)


def _is_words(value: Any) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(word, str) for word in value)


def _is_character(value: Any) -> bool:
    return isinstance(value, str) and len(value) == 1 and value.isascii() and value not in "\r\n"


def _is_date_format(value: Any) -> bool:
    return isinstance(value, str) and (value in ("DMY", "MDY") or "%" in value)


def _by_name(is_valid: Callable[[Any], bool]) -> Callable[[Any], bool]:
    return lambda value: isinstance(value, Mapping) and _is_words(list(value)) and all(map(is_valid, value.values()))


_RULES: dict[str, tuple[Callable[[Any], bool], str]] = {
    "format": (lambda value: value in ("csv", "jsonl", "parquet"), '"csv", "jsonl" or "parquet"'),
    "recursive": (_is_flag, "True or False"),
    "columns": (_by_name(lambda name: isinstance(name, str | None)), "a dict from names to column names or None"),
    "encoding": (is_encoding, 'the name of a text encoding, such as "cp1252"'),
    "delimiter": (_is_character, "one ASCII character"),
    "quote": (lambda value: value == "" or _is_character(value), 'one ASCII character, or "" for none'),
    "skip_rows": (lambda value: type(value) is int and value >= 0, "a number of lines"),
    "header": (lambda value: _is_flag(value) or (_is_words(value) and value), "True, False or a list of names"),
    "skip_blank_rows": (_is_flag, "True or False"),
    "trim_spaces": (_is_flag, "True or False"),
    "decimal": (lambda value: value in (".", ","), '"." or ","'),
    "date_format": (
        lambda value: _is_date_format(value) or _by_name(_is_date_format)(value),
        '"DMY", "MDY", a pattern such as "%d/%m/%Y", or a dict of these by column',
    ),
    "null_values": (_is_words, "a list of strings"),
    "true_values": (_is_words, "a list of strings"),
    "false_values": (_is_words, "a list of strings"),
}


def check_options(options: FileOptions) -> None:
    """Raises unless every option is known and valid."""
    for name, value in options.items():
        if name not in _RULES:
            raise TypeError(f"load() got an unexpected keyword argument {name!r}; files take {', '.join(_RULES)}")
        is_valid, expected = _RULES[name]
        if not is_valid(value):
            raise invalid_option(name, expected, repr(value))
    if options.get("delimiter") == options.get("quote", '"'):
        raise invalid_option("delimiter", "a character other than the quote", repr(options["delimiter"]))


def date_format_of(options: FileOptions, column: str) -> str | None:
    """Returns the date format that was given for a column."""
    given = options.get("date_format")
    return given.get(column) if isinstance(given, Mapping) else given
