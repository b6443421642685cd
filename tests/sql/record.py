"""Rewrites the answers in case files with those of a real PostgreSQL: ``python -m tests.sql.record [FILE...]``."""

import argparse
from itertools import groupby
from pathlib import Path

from tests.sql import case_files, postgres


def record(server: postgres.Server, path: Path) -> None:
    with server.fresh_session() as session:
        case_files.record(path, lambda case: session.ask(case.statement, case.parameters))


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.sql.record", description=__doc__)
    parser.add_argument("files", nargs="*", type=Path, help="case files or directories (default: all cases)")
    chosen = parser.parse_args().files or [case_files.CASES]
    paths = [path for given in chosen for path in case_files.paths(given)]
    for needs_pgvector, own in groupby(paths, lambda path: path.parent.name == "pgvector"):
        programs = postgres.find_pgvector() if needs_pgvector else postgres.find_programs()
        if programs is None:
            parser.exit(
                1,
                "pgvector is not installed; run `make pgvector`\n" if needs_pgvector else f"{postgres.NOT_INSTALLED}\n",
            )
        with postgres.running_server(programs) as server:
            if server.version != postgres.VERSION and not needs_pgvector:
                print(f"This is PostgreSQL {server.version}; some answers may differ from those of {postgres.VERSION}.")
            for path in own:
                record(server, path)


if __name__ == "__main__":
    main()
