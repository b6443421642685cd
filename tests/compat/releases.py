"""Finds and unpacks the stored releases. Release 0.1 is commit 6fd96ab, 0.2 is dcfaccb2, and 0.3 is 45c3b278.

The samples of formats 2 to 14 cover what 0.2 and 0.3 store. From 0.3 on, the names in the manual are stored.
"""

import tarfile
from pathlib import Path

import pytest

_STORED = Path(__file__).parents[1] / "data" / "releases"
MANUALS = sorted(_STORED.glob("*/manual.json"))
# The releases that have clusters and backups.
RELEASES = sorted({archive.parent for archive in _STORED.glob("*/*.tar.xz")})
# Clusters of format version 2, which has a WAL for each zone.
FORMAT_2 = Path(__file__).parents[1] / "data" / "formats" / "2"
# A cluster and its backup of format version 3, which stores loaded rows in column runs.
FORMAT_3 = FORMAT_2.with_name("3")
# Clusters of format version 4, which has SQL's declarations and objects. In tests/sql/schema, they are `create_pets`
# of test_schema.py, and `create_sample` of test_objects.py and of test_privileges.py.
# "whole_rows" has a view that takes `t.*` in a row for one value. A later release wrote it with `t`, and its text
# was changed to `t.*` before the commit.
FORMAT_4 = FORMAT_2.with_name("4")
# A cluster with a change log and its region replica, of format version 5: `create_sample` of
# tests/changes/test_stored_log.py. The fuzzer starts from the files `*.reply`, which that log sends to a replica.
# "mysql" is `create_sample` of tests/mysql/test_stored_tables.py, and "mysql_join" is its `create_join`, from
# a release that listed the columns of a join in the standard's order.
FORMAT_5 = FORMAT_2.with_name("5")
# The directory of `aurora-engine up`, without its certificates and logs, of format version 6, which has storage
# servers: `create_sample` of tests/distributed/test_stored_nodes.py.
FORMAT_6 = FORMAT_2.with_name("6")
# A cluster of format version 7, whose timelines share their intervals. Each of 25 opens has added the next row to
# `t (n int PRIMARY KEY)`, and made a snapshot that has the row's number as its name.
# "hidden_enum" is from a release without the type `money`. It has the enum `money ('a', 'b')`, and the view `v` as
# `SELECT 'a'::money AS one, '{b}'::money[]::text AS many`.
FORMAT_7 = FORMAT_2.with_name("7")
# A cluster of format version 8 and feature level 10: `create_sample` of tests/compat/test_stored_sql.py.
# "locales" has that level too, from a later release: `create_sample` of tests/compat/test_stored_locales.py.
FORMAT_8 = FORMAT_2.with_name("8")
# A cluster of format version 9 and feature level 11: `create_sample` of tests/compat/test_combined_records.py.
FORMAT_9 = FORMAT_2.with_name("9")
# A cluster of format version 10 and feature level 12: `create_sample` of tests/compat/test_row_writers.py.
FORMAT_10 = FORMAT_2.with_name("10")
# A cluster of format version 11 and feature level 13: `create_sample` of tests/compat/test_stored_routines.py.
# "mysql_collations" is `create_sample` of tests/mysql/test_collations.py, from the release of that format.
# "bulk_settings" has that level too, from a later release: `create_sample` of tests/compat/test_removed_settings.py.
FORMAT_11 = FORMAT_2.with_name("11")
# A cluster of format version 12 and feature level 14: `create_sample` of tests/compat/test_stored_search.py.
FORMAT_12 = FORMAT_2.with_name("12")
# An encrypted cluster and its backup, of format version 13 and feature level 15: `create_sample` of
# tests/compat/test_stored_encryption.py.
FORMAT_13 = FORMAT_2.with_name("13")
# A cluster of feature level 16: `create_sample` of tests/compat/test_stored_accounts.py.
# The other samples there are from release 0.3, for the tests of its migration.
FORMAT_14 = FORMAT_2.with_name("14")
# Clusters of feature level 17. The test that opens a sample has the function that made it.
FORMAT_15 = FORMAT_2.with_name("15")
each_manual = pytest.mark.parametrize("shown", MANUALS, ids=lambda path: path.parent.name)
each_release = pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)


def unpack(release: Path, name: str, folder: Path) -> Path:
    with tarfile.open(release / f"{name}.tar.xz") as archive:
        archive.extractall(folder / name, filter="data")
    return folder / name
