"""Keeps each application's last result, and writes the compatibility page from them."""

import json
import os
import platform
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from pathlib import Path

from tests.apps.application import Application
from tests.apps.install import CACHE

PAGE = Path(__file__).parents[2] / "docs/reference/compatibility.md"

_INTRODUCTION = """\
# Application compatibility

Each application runs unmodified, first on PostgreSQL 18 or MySQL 8.4 and then on `aurora-engine serve`. It works if its
migrations succeed and a small real use prints the same on both. A test suite counts the tests that pass on the former.

`make test-apps` generates this page, and `make test-apps ONLY=rails` runs one application. The scripts are in
`tests/apps/scripts`. [SQL](sql.md#not-supported) and [MySQL](mysql.md) list what is not supported."""

_RESULTS = """
## Applications for {reference}

| Application | Version | What runs | Result |
|---|---|---|---|"""

_TIMES = """
## Migration time

In {count} applications, the migrations took {least:.1f} to {most:.1f} times as long as on the reference server. \
That is a rough figure from {cores} cores
({machine}), with durable commits on both servers. It includes the application's startup."""


@dataclass
class Result:
    # The numbers of tests. An application without a test suite counts as one.
    passed: int
    total: int
    # The times of the migrations, or 0 if they were not timed.
    reference_s: float = 0
    aurora_s: float = 0

    def save(self, app: Application, part: str) -> None:
        path = _path(app, part)
        path.parent.mkdir(exist_ok=True)
        path.write_text(json.dumps(asdict(self)))


def forget(app: Application, part: str) -> None:
    """Removes the last result, so that the page does not show it if the next run gives none."""
    _path(app, part).unlink(missing_ok=True)


def _path(app: Application, part: str) -> Path:
    return CACHE / "results" / f"{app.name}-{part}-{app.fingerprint()}.json"


def _saved(app: Application) -> list[Result]:
    """The results of all its parts, or none if one has not run."""
    paths = [_path(app, part) for part in app.parts or [""]]
    return [Result(*json.loads(path.read_text()).values()) for path in paths] if all(map(Path.exists, paths)) else []


def verdict(app: Application, results: list[Result]) -> str:
    if not results:
        return "Not run"
    passed, total = sum(result.passed for result in results), sum(result.total for result in results)
    text = f"{passed:,} of {total:,} tests pass" if app.parts else "Works" if passed else "Fails"
    return f"{text}. Missing: {app.lacks}" if passed < total and app.lacks else text


def write_page(apps: Iterable[Application]) -> None:
    lines = [_INTRODUCTION]
    ratios = []
    for app in sorted(apps, key=lambda app: app.server != "postgres"):
        if (heading := _RESULTS.format(reference=app.reference)) not in lines:
            lines.append(heading)
        results = _saved(app)
        lines.append(f"| {app.title} | {app.version} | {app.summary} | {verdict(app, results)} |")
        if results and results[0].reference_s:
            ratios.append(results[0].aurora_s / results[0].reference_s)
    if ratios:
        cores, machine = os.cpu_count(), platform.machine()
        lines.append(
            _TIMES.format(count=len(ratios), least=min(ratios), most=max(ratios), cores=cores, machine=machine)
        )
    PAGE.write_text("\n".join(lines) + "\n")
