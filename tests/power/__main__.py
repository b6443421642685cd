"""``python -m tests.power``."""

import argparse
import random
import signal
import sys
import tempfile
from pathlib import Path

from tests.power.machine import Machine, MachineFailed, missing_requirement
from tests.power.runner import Run
from tests.power.scenarios import CONTROLS, SCENARIOS


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m tests.power",
        description="Simulates power cuts. Exits with 1 if a scenario fails, and with 2 if the test cannot run.",
        epilog=f"scenarios: {', '.join(SCENARIOS)}",
    )
    parser.add_argument("names", nargs="*", metavar="SCENARIO", help="default: all; the controls run in any case")
    parser.add_argument("--cuts", type=int, default=16, help="random cuts for each recording (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="default: a random one")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="save the disks of each scenario's first failed cut")
    options = parser.parse_args()
    if unknown := [name for name in options.names if name not in SCENARIOS]:
        parser.error(f"unknown scenario {unknown[0]}; choose from {', '.join(SCENARIOS)}")
    if options.cuts < 1:
        parser.error("--cuts must be at least 1")
    return options


def main() -> int:
    options = parse_arguments()
    scenarios = [SCENARIOS[name] for name in dict.fromkeys([*CONTROLS, *(options.names or SCENARIOS)])]
    if missing := missing_requirement(scenarios):
        print(f"Cannot simulate power cuts: {missing}", file=sys.stderr)
        return 2
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    print(f"Seed {options.seed}", flush=True)
    failed = []
    try:
        with tempfile.TemporaryDirectory(prefix="aurora-power-") as scratch:
            for scenario in scenarios:
                run = Run(Machine(scenario, Path(scratch)), options.seed, options.cuts, options.keep)
                if not run.passes():
                    failed.append(scenario.name)
    except MachineFailed as error:
        print(f"Cannot simulate power cuts: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("Canceled.", file=sys.stderr)
        return 130
    print(f"FAILED with seed {options.seed}: {', '.join(failed)}" if failed else f"{len(scenarios)} scenarios passed")
    return 1 if failed else 0


sys.exit(main())
