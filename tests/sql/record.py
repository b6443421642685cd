"""Rewrites the answers in case files with those of a real PostgreSQL: ``python -m tests.sql.record [FILE...]``."""

import argparse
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
    if postgres.find_programs() is None:
        parser.exit(1, f"{postgres.NOT_INSTALLED}\n")
    with postgres.running_server() as server:
        for path in paths:
            record(server, path)


if __name__ == "__main__":
    main()
