"""Rewrites the answers in case files with those of a real MySQL: ``python -m tests.mysql.record [FILE...]``."""

import argparse
from pathlib import Path

from tests.mysql import answers, servers
from tests.sql import case_files


def record(server: servers.Server, path: Path) -> None:
    with answers.fresh_session(server) as connection:
        case_files.record(path, lambda case: answers.ask(connection, case.statement))


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.mysql.record", description=__doc__)
    parser.add_argument("files", nargs="*", type=Path, help="case files or directories (default: all cases)")
    chosen = parser.parse_args().files or [answers.CASES]
    with servers.running_mysql() as server:
        for given in chosen:
            for path in case_files.paths(given):
                record(server, path)


if __name__ == "__main__":
    main()
