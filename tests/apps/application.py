"""An application, as its folder in ``scripts/`` describes it in ``app.toml``."""

import hashlib
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

SCRIPTS = Path(__file__).parent / "scripts"
REFERENCES = {"postgres": "PostgreSQL", "mysql": "MySQL"}


@dataclass(frozen=True)
class Application:
    name: str
    title: str
    version: str
    # What the scripts do, for the compatibility page.
    summary: str
    # Shell scripts, which run in a copy of the folder. `migrate` is timed. `use` must print the same on both servers.
    use: str
    migrate: str = ""
    # The server that it was written for: "postgres" or "mysql".
    server: str = "postgres"
    # Whether it reads MySQL's binary log, which a cluster has only while its change log is on.
    needs_change_log: bool = False
    # Another application's folder, whose files it also needs.
    files_of: str = ""
    # Packages with their versions, for each registry. A source package of PyPI is unpacked in `$APP_HOME/source`.
    pypi: list[str] = field(default_factory=list)
    pypi_source: str = ""
    npm: list[str] = field(default_factory=list)
    maven: list[str] = field(default_factory=list)
    debian: list[str] = field(default_factory=list)
    # Debian's packages that would start a web server if they were installed. They are unpacked in `$APP_HOME`.
    debian_unpacked: list[str] = field(default_factory=list)
    # A variable that must name a file which no registry has.
    file_variable: str = ""
    environment: dict[str, str] = field(default_factory=dict)
    # Whether the scripts get an empty PostgreSQL of their own, in `$SUBSCRIBER_URL`.
    subscriber: bool = False
    # The parts of a test suite. `use` runs once for each `$PART`, and prints a line for each test that passes.
    parts: list[str] = field(default_factory=list)
    # The tests that do not fail the run, and the missing features that make them fail.
    known_failures: list[str] = field(default_factory=list)
    lacks: str = ""
    # For an application without a test suite: the error at which it may stop without failing the run.
    known_error: str = ""

    @property
    def folder(self) -> Path:
        return SCRIPTS / self.name

    @property
    def folders(self) -> list[Path]:
        return [SCRIPTS / name for name in (self.files_of, self.name) if name]

    @property
    def reference(self) -> str:
        return REFERENCES[self.server]

    @property
    def packages(self) -> list[str]:
        return [*self.pypi, self.pypi_source, *self.npm, *self.maven, *self.debian, *self.debian_unpacked]

    def fingerprint(self) -> str:
        """Changes with everything that can change a result on the reference."""
        paths = [path for folder in self.folders for path in folder.rglob("*")]
        files = sorted(path for path in paths if path.is_file() and path.name != "app.toml")
        inputs = [self.packages, self.migrate, self.use, self.environment, *(path.read_bytes() for path in files)]
        return hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]


def applications() -> dict[str, Application]:
    return {
        path.parent.name: Application(path.parent.name, **tomllib.loads(path.read_text()))
        for path in sorted(SCRIPTS.glob("*/app.toml"))
    }
