"""Runs the shapes beside PostgreSQL on data that is kept between runs, and prints those that are much slower."""

from __future__ import annotations

import argparse
import fcntl
import re
import signal
import sys
import textwrap
from pathlib import Path

from benches import shapes
from benches.shapes.compare import Outcome, compare, means, worst
from benches.shapes.servers import clients


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benches.shapes", description=__doc__)
    parser.add_argument("folder", type=Path, help="where the data is kept; the first run loads it")
    parser.add_argument("names", nargs="*", help="regular expressions, one of which a shape's name must contain")
    parser.add_argument("--all", action="store_true", help="print every shape, not only cliffs and faults")
    parser.add_argument("--plans", action="store_true", help="print the SQL and both plans too")
    parser.add_argument("--scale", type=float, default=1.0, help="millions of rows in the largest table (default 1)")
    parser.add_argument("--runs", type=int, default=7, help="most timed runs of a shape (default 7)")
    parser.add_argument("--timeout", type=float, default=0.5, help="seconds for one of our statements (default 0.5)")
    return parser.parse_intermixed_args()


def _line(outcome: Outcome) -> str:
    if outcome.fault:
        return f"FAULT {outcome.shape.name}: {outcome.fault}"
    mark = "LIMIT" if outcome.timed_out else "CLIFF" if outcome.is_cliff else ""
    times = f"{outcome.ours * 1e3:8.2f} ms, PostgreSQL {outcome.theirs * 1e3:7.2f} ms"
    return f"{mark:5} {outcome.shape.name:50} {outcome.ratio:7.1f} x {times}"


def main() -> int:
    """Run the chosen shapes. The exit status is 1 if one of them failed or gave another answer than PostgreSQL."""
    args = _arguments()
    chosen = [shape for shape in shapes.read(args.scale) if re.search("|".join(args.names), shape.name)]
    if not chosen:
        sys.exit(f"no shape has such a name; see {shapes.TOPICS}")
    # The servers must be stopped even if `timeout` ends the run.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    args.folder.mkdir(parents=True, exist_ok=True)
    outcomes = []
    with (args.folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with clients(args.folder.resolve(), args.scale, args.timeout) as (ours, theirs):
            for shape in chosen:
                outcomes.append(outcome := compare(shape, ours, theirs, args.runs))
                if args.all or outcome.fault or outcome.is_cliff:
                    print(_line(outcome), flush=True)
                    if args.plans:
                        sql = ";\n".join(f"{statement:.600}" for statement in shape.statements)
                        plans = f"{sql}\n-- ours\n{ours.plan(shape)}\n-- PostgreSQL\n{theirs.plan(shape)}\n"
                        print(textwrap.indent("\n".join(line[:240] for line in plans.split("\n")), " " * 6))
    faults = sum(bool(outcome.fault) for outcome in outcomes)
    print(f"{len(outcomes)} shapes, {sum(outcome.is_cliff for outcome in outcomes)} cliffs, {faults} faults")
    if faults < len(outcomes):
        our_mean, their_mean = means(outcomes)
        print(f"geometric mean: {our_mean / their_mean:.2f} x PostgreSQL's time")
    if slowest := worst(outcomes):
        print(f"worst beyond 1 ms: {slowest.ratio:.1f} x, {slowest.shape.name}")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
