"""Measures aurora-engine and its peers in one run: `python -m benches.run`, as `make bench` calls it.

`--only commit,reads` selects groups by prefix: commit1, commit16, commit_async and reads. A run of all groups rewrites
the benchmark page and the README's figures; a partial run does so only with `--publish`. The exit status is 1 if a
measurement failed, and with `--strict` also if a target was missed.
"""

from __future__ import annotations

import argparse
import importlib
import os
import shutil
import sys
import tempfile
import time
import traceback
from pathlib import Path

from benches import mode, publish, report
from benches.groups import GROUPS, MODULES, SHAREABLE, Context, select
from benches.report import ROOT, Row

SIZES = {
    "rounds": (5, "rounds of each comparison"),
    "seconds": (0.6, "length of one contestant's turn in a round; five times as long in the serve groups"),
    "updates": (2_000_000, "small updates in bytes; backtrack undoes at most half as many commits"),
    "volume_gb": (5.0, "size of the data in reopen, clone, restore and large_transaction, and up to 1 GB in reprotect"),
    "scale": (1.0, "TPC-H scale factor, which large_tpch multiplies, and the size of the data in the serve groups"),
}
"""The options that decide how much a run does, with their defaults."""


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


def arguments(argv: list[str] | None = None) -> argparse.Namespace:
    """Read the command line, and reject a selection that cannot be run or published before anything is measured."""
    parser = argparse.ArgumentParser(prog="python -m benches.run", description=__doc__.splitlines()[0])
    parser.add_argument("--only", metavar="PREFIXES", help=f"comma-separated prefixes of: {', '.join(GROUPS)}")
    for name, (default, text) in SIZES.items():
        parser.add_argument(_flag(name), type=type(default), default=default, help=f"{text} (default {default:,})")
    parser.add_argument("--data", type=Path, default=ROOT / ".bench-data", help="a directory on the disk to measure")
    parser.add_argument("--out", type=Path, default=ROOT / "bench-report.json", help="where the report is saved")
    parser.add_argument(
        "--publish",
        "--readme",
        action=argparse.BooleanOptionalAction,
        help=f"replace the figures in {publish.PAGE} and {publish.README} (default: only after a run of all groups)",
    )
    parser.add_argument(
        "--resume", action="store_true", help="keep the groups that a saved report of this run completed"
    )
    parser.add_argument(
        "--shared", action="store_true", help=f"open clusters in shared mode; only for {', '.join(SHAREABLE)}"
    )
    parser.add_argument("--strict", action="store_true", help="exit with 1 if a target is missed")
    args = parser.parse_args(argv)
    try:
        args.groups = select(args.only)
        if args.shared:
            args.groups = [group for group in args.groups if group in SHAREABLE]
            if args.publish or not args.groups:
                raise ValueError(f"--shared cannot be published, and applies only to {', '.join(SHAREABLE)}")
        if args.publish is None:
            args.publish = len(args.groups) == len(GROUPS)
        if args.publish:
            publish.check_headlines(set(args.groups), set(args.groups))
    except ValueError as error:
        parser.error(str(error))
    return args


def command(args: argparse.Namespace) -> str:
    """Return the make command that repeats this run."""
    changed = [name for name, (default, _) in SIZES.items() if getattr(args, name) != default]
    flags = " ".join([f"{_flag(name)} {getattr(args, name)}" for name in changed] + ["--shared"] * args.shared)
    return "make bench" + (f" ONLY={args.only}" if args.only else "") + (f' BENCH_ARGS="{flags}"' if flags else "")


def run_group(name: str, context: Context) -> list[Row]:
    """Run one group. A failure becomes a row, after the rows that the group had already measured."""
    started = time.perf_counter()
    report.progress(f"{name} ...")
    rows: list[Row] = []
    try:
        rows.extend(importlib.import_module(MODULES[name]).run(context))
    except Exception as error:  # noqa: BLE001 - one group that fails must not hide the others
        traceback.print_exc()
        rows.append(Row(name, name, None, "", note=f"failed: {error}"))
    report.progress(f"{name}: {time.perf_counter() - started:.1f} s")
    return rows


def completed(saved: Path, command: str) -> list[Row]:
    """Return the rows of the groups that did not fail in a saved report of this command."""
    rows, _, options = report.read(saved)
    if options["command"] != command:
        raise SystemExit(f"{saved} is the report of `{options['command']}`; resume it with the same flags")
    failed = {row.group for row in rows if row.ours is None}
    return [row for row in rows if row.group not in failed]


def main(argv: list[str] | None = None) -> int:
    """Run the selected groups, print the table, save the report and publish it."""
    args = arguments(argv)
    sizes = {name: getattr(args, name) for name in SIZES}
    args.data.mkdir(parents=True, exist_ok=True)
    options = {"command": command(args), "only": args.only, "shared": args.shared, **sizes}
    mode.SHARED.set(args.shared)
    rows = completed(args.out, command(args)) if args.resume else []
    due = [name for name in args.groups if all(row.group != name for row in rows)]
    options["resumed"] = due if args.resume else []
    for name in due:
        folder = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=args.data))
        try:
            rows += run_group(name, Context(folder, **sizes))
        finally:
            shutil.rmtree(folder, ignore_errors=True)
            # The next group must not wait for the disk to free this one's files.
            os.sync()
        # A run that is interrupted keeps the figures that it has.
        report.write(args.out, rows, report.environment(args.data), options)
    print(report.table(rows))
    notes = [f"- {row.what}: {row.note}" for row in rows if row.note]
    print("\n".join(["", *notes, "", report.summary(rows)]))
    if args.publish:
        try:
            publish.publish(args.out)
        except ValueError as error:
            report.progress(f"nothing was published: {error}")
            return 1
        report.progress(f"rewrote {publish.PAGE}, its chart and {publish.README}")
    failed = any(row.ours is None for row in rows)
    missed = args.strict and any(row.met is False for row in rows)
    return 1 if failed or missed else 0


if __name__ == "__main__":
    sys.exit(main())
