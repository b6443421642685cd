"""Runs real applications on PostgreSQL or MySQL and on aurora-engine, and compares what they print."""

import argparse
import difflib
import sys
import traceback

from tests.apps import report, run
from tests.apps.application import Application, applications
from tests.apps.install import CACHE, UnavailableError, install


def check(app: Application, part: str, options: argparse.Namespace) -> bool:
    """Runs an application, or one part of its test suite. Returns whether it did as well as expected."""
    label = f"{app.name}:{part}" if part else app.name
    if not options.reference_only:
        report.forget(app, part)
    try:
        return _compare(app, part, label, options)
    except UnavailableError as error:
        print(f"{label}: skipped: {error}")
        return True
    except Exception:  # noqa: BLE001 - the other applications can still run
        print(f"{label}: could not run:\n{traceback.format_exc()}")
        return False


def _compare(app: Application, part: str, label: str, options: argparse.Namespace) -> bool:
    installed = install(app)
    expected = run.on_reference(app, part, installed)
    if not expected.succeeded or not expected.lines:
        print(f"{label}: the script fails on {app.reference}, or prints nothing:\n{expected.log[-3000:]}")
        return False
    if options.reference_only:
        print(f"{label}: prints {len(expected.lines)} lines on {app.reference}")
        return True
    got = run.on_aurora(app, part, installed)
    if app.parts:
        passed, total = len(set(expected.lines) & set(got.lines)), len(set(expected.lines))
    else:
        passed, total = int(got.succeeded and got.lines == expected.lines), 1
    result = report.Result(passed, total)
    if options.timed and app.migrate and passed:
        # By now the application's files are compiled and cached for both servers alike.
        result.reference_s, result.aurora_s = run.migration_times(app, installed)
    result.save(app, part)
    times = f", {result.aurora_s:.2f} s against {result.reference_s:.2f} s" if result.reference_s else ""
    print(f"{label}: {report.verdict(app, [result])}{times}", flush=True)
    log = CACHE / "results" / f"{label}.log"
    difference = difflib.unified_diff(expected.lines, got.lines, app.reference, "aurora-engine", n=0, lineterm="")
    log.write_text("\n".join([*difference, got.log]))
    if passed < total:
        print(f"  see {log}")
    if app.known_error and app.known_error in got.log:
        return True
    return passed == total or (bool(app.parts) and set(expected.lines) - set(got.lines) <= set(app.known_failures))


def main() -> int:
    apps = applications()
    parser = argparse.ArgumentParser(prog="python -m tests.apps", description=__doc__)
    parser.add_argument("only", nargs="*", metavar="NAME[:PART]", help=f"default: all of {', '.join(apps)}")
    parser.add_argument("--reference-only", action="store_true", help="only check the scripts on the reference")
    parser.add_argument("--timed", action="store_true", help="also time the migrations on both servers")
    parser.add_argument("--publish", action="store_true", help="write the compatibility page from the last results")
    options = parser.parse_args()
    runs = []
    for selected in options.only or apps:
        name, _, part = selected.partition(":")
        if name not in apps:
            parser.error(f"unknown application {name!r}; choose from {', '.join(apps)}")
        runs += [(apps[name], each) for each in ([part] if part else apps[name].parts or [""])]
    successes = [check(app, part, options) for app, part in runs]
    if options.publish:
        report.write_page(apps.values())
    return 0 if all(successes) else 1


if __name__ == "__main__":
    sys.exit(main())
