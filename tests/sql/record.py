"""Rewrites the answers in case files with those of a real PostgreSQL: ``python -m tests.sql.record [FILE...]``."""

import argparse
from itertools import groupby
from pathlib import Path

from tests.sql import case_files, postgres

# The folders whose cases need conda-forge's server, which has pgvector and is newer than Debian's.
_NEWER = ("pgvector", "postgres18")


def record(server: postgres.Server, path: Path) -> None:
    with server.fresh_session() as session:
        case_files.record(path, lambda case: session.ask(case.statement, case.parameters))


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.sql.record", description=__doc__)
    parser.add_argument("files", nargs="*", type=Path, help="case files or directories (default: all cases)")
    chosen = parser.parse_args().files or [case_files.CASES]
    paths = [path for given in chosen for path in case_files.paths(given)]
    for is_newer, own in groupby(paths, lambda path: path.parent.name in _NEWER):
        programs = postgres.find_pgvector() if is_newer else postgres.find_programs()
        if programs is None:
            fault = "PostgreSQL 18 is not installed; run `make pgvector`" if is_newer else postgres.NOT_INSTALLED
            parser.exit(1, f"{fault}\n")
        with postgres.running_server(programs) as server:
            if server.version != postgres.VERSION and not is_newer:
                print(f"This is PostgreSQL {server.version}; some answers may differ from those of {postgres.VERSION}.")
            for path in own:
                record(server, path)


if __name__ == "__main__":
    main()
