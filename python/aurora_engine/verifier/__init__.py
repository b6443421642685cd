"""An independent reader that checks every object of a backup or a cluster, and rebuilds every table from bytes.

It shares no code with the engine, and is written to be read as the specification of the formats. From the bottom up:

| Modules | Subject |
|---|---|
| ``crc``, ``cursor`` | the checksum and variable-length integers |
| ``types``, ``rowcodec``, ``keys`` | the encodings of values, rows and keys |
| ``page``, ``leaf``, ``inner``, ``overflow``, ``extents`` | pages and their contents |
| ``sealed``, ``blocks`` | the on-disk encoding of pages |
| ``records``, ``apply`` | log records and their effect on pages |
| ``history`` | timelines: which records are valid |
| ``layer``, ``bloom``, ``blob`` | files of records and of pages |
| ``volume`` | any page at a point in time |
| ``tree``, ``catalogue``, ``schema``, ``rows``, ``digest``, ``arrow`` | tables, columns and rows |
| ``hotlog``, ``manifest``, ``node``, ``nodefiles``, ``directory`` | a cluster's directory, including the WAL |
| ``packed``, ``backup_manifest``, ``backup``, ``objects`` | a backup |
| ``commits`` | points in time |
| ``run``, ``report`` | the verification and its results |
"""

from aurora_engine.verifier.checked import Checked
from aurora_engine.verifier.damage import Problem
from aurora_engine.verifier.report import Report, TableReport

__all__ = ["Checked", "Problem", "Report", "TableReport"]
