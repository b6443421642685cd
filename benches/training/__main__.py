"""Runs the workload on a build that records, and stores the profile.

``python -m benches.training LLVM_PROFDATA PROFILE``
"""

from __future__ import annotations

import argparse
import gzip
import multiprocessing
import os
import subprocess
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from benches.report import ROOT
from benches.training import clients

COUNT_MIN = 50
"""A function whose code runs less often is left out. Otherwise it would count as cold, although other applications
may call it often."""


def highest_count(record: str) -> int:
    """Return the highest counter in a function's record, in LLVM's text format."""
    counters = record.partition("# Counter Values:\n")[2].partition("#")[0]
    return max(map(int, counters.split()), default=0)


def without_rare_functions(text: str) -> str:
    """Filter a profile in LLVM's text format."""
    header, marker, records = text.partition(":ir\n")
    kept = [record for record in records.split("\n\n") if highest_count(record) >= COUNT_MIN]
    return header + marker + "".join(f"{record}\n\n" for record in kept)


def record(folder: Path) -> list[Path]:
    """Run the workload, and return the files in which its processes have left their counters."""
    os.environ["LLVM_PROFILE_FILE"] = str(folder / "%m.profraw")
    clients.through_postgresql(folder / "postgresql")
    clients.through_mysql(folder / "mysql")
    # A process writes its counters when it exits.
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        process.submit(clients.through_library, folder / "postgresql").result()
    return list(folder.glob("*.profraw"))


def main() -> None:
    """Record the profile, and write it in the format that rustc reads, compressed."""
    parser = argparse.ArgumentParser(description="Record the profile for release builds. `make profile` calls this.")
    parser.add_argument("llvm_profdata", help="the program llvm-profdata, from the version of LLVM that rustc has")
    parser.add_argument("profile", type=Path, help="the file to write")
    options = parser.parse_args()
    # The temporary directory may be in memory, where a commit does not wait.
    with tempfile.TemporaryDirectory(prefix=".training-", dir=ROOT) as name:
        merge, text, indexed = [options.llvm_profdata, "merge"], Path(name, "profile.txt"), Path(name, "profile")
        if not (counters := record(Path(name))):
            parser.exit(1, "this build of the engine records nothing; run `make profile`\n")
        subprocess.run([*merge, "--text", f"--output={text}", *counters], check=True)
        text.write_text(without_rare_functions(text.read_text()))
        subprocess.run([*merge, f"--output={indexed}", text], check=True)
        options.profile.write_bytes(gzip.compress(indexed.read_bytes(), mtime=0))


if __name__ == "__main__":
    main()
