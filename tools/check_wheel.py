#!/usr/bin/env python3
"""Checks that a wheel is portable, and that it works for a user who has neither the checkout nor Rust.

For each version of Python, micromamba creates an environment in a temporary directory. The wheel is installed there,
and runs the README's example and a server that psql queries.

Usage: tools/check_wheel.py WHEEL [VERSION...]. The default is every version from 3.11 to conda-forge's newest.
"""

from __future__ import annotations

import argparse
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

README = Path(__file__).resolve().parents[1] / "README.md"
EXTENSION = "aurora_engine/_engine.abi3.so"
CONSOLE = "aurora_engine/console/static"
OLDEST_MINOR = 11
TIMEOUT_S = 600


class CheckError(Exception):
    """The wheel has failed a check."""


def run(*command: str | Path, cwd: Path | None = None, env: Mapping[str, str] | None = None) -> str:
    """Returns the output of a command, which must succeed."""
    done = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    if done.returncode:
        raise CheckError(f"{' '.join(map(str, command))} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def expect(what: str, got: object, expected: object) -> None:
    """Fails the check unless two values are equal."""
    if got != expected:
        raise CheckError(f"{what}: expected {expected!r}, got {got!r}")


def missing_symbols(listing: str, glibc_minor: int) -> list[str]:
    """Returns the symbols in a listing of nm's that neither Python nor that version of glibc 2 provides.

    A function that the old glibc lacks still links, as a symbol without a version. maturin's audit accepts it, and it
    resolves on the machine that built the wheel. Weak symbols are optional, so they do not count.
    """
    missing = []
    for symbol in re.findall(r"^ *U (\S+)", listing, re.MULTILINE):
        version = re.search(r"@GLIBC_2\.(\d+)", symbol)
        is_too_new = version is not None and int(version[1]) > glibc_minor
        if is_too_new or ("@" not in symbol and not symbol.startswith(("Py", "_Py"))):
            missing.append(symbol)
    return missing


def check_extension(wheel: Path, folder: Path) -> None:
    """Checks that the extension module is stripped, and needs no newer glibc than the wheel's name says."""
    tag = re.search(r"-abi3-manylinux_2_(\d+)_", wheel.name)
    if tag is None:
        raise CheckError(f"{wheel.name} is not an abi3 manylinux wheel; build one with make wheel")
    with zipfile.ZipFile(wheel) as archive:
        library = archive.extract(EXTENSION, folder)
    sections = run("readelf", "--section-headers", "--wide", library)
    expect("sections that stripping removes", re.findall(r"\.symtab|\.debug_info", sections), [])
    imports = run("nm", "--dynamic", "--undefined-only", "--with-symbol-versions", library)
    expect(f"symbols that glibc 2.{tag[1]} lacks", missing_symbols(imports, int(tag[1])), [])


def check_console(wheel: Path) -> None:
    """Checks that the wheel has every file of the console's page."""
    with zipfile.ZipFile(wheel) as archive:
        packed = set(archive.namelist())
    needed = {f"{CONSOLE}/{file.name}" for file in (README.parent / "python" / CONSOLE).iterdir()}
    expect("files of the console that the wheel lacks", sorted(needed - packed), [])


class Environment:
    """A new installation of Python, with a working directory and only its own programs on PATH."""

    def __init__(self, folder: Path, version: str) -> None:
        self.home = Path(tempfile.mkdtemp(dir=folder))
        self.prefix = self.home / "env"
        run(
            "micromamba", "create", "--quiet", "--yes", "--no-pyc", "--prefix", self.prefix,
            "--override-channels", "--channel", "conda-forge", f"python={version}", "pip",
        )  # fmt: skip
        password = secrets.token_hex(16)
        self.variables = {
            "PATH": str(self.prefix / "bin"),
            "HOME": str(self.home),
            "AURORA_PASSWORD": password,
            "PGPASSWORD": password,
        }
        self.version = self.run("python", "--version").removeprefix("Python ")

    def run(self, *command: str | Path) -> str:
        """Runs a command in the environment."""
        return run(*command, cwd=self.home, env=self.variables)

    def install(self, wheel: Path) -> None:
        """Installs the wheel. pip keeps the user's settings, to find the dependencies, but may compile nothing."""
        run(self.prefix / "bin" / "python", "-I", "-m", "pip", "install", "--only-binary=:all:", "--no-compile", wheel)

    @contextmanager
    def serving(self) -> Iterator[str]:
        """Runs a server within the block, and yields its URL."""
        log, command = self.home / "serve.log", ["aurora-engine", "serve", "served", "--pg-port", "0"]
        with log.open("w") as file:
            server = subprocess.Popen(command, cwd=self.home, env=self.variables, stdout=file, stderr=file)
        try:
            deadline = time.monotonic() + TIMEOUT_S
            while not (announced := re.search(r"(postgresql://\S+)\s", log.read_text())):
                if server.poll() is not None or time.monotonic() > deadline:
                    raise CheckError(f"the server did not start:\n{log.read_text()}")
                time.sleep(0.1)
            yield announced[1]
            server.terminate()
            expect("the server's exit status", server.wait(TIMEOUT_S), 0)
        finally:
            server.kill()
            server.wait()


def environments(folder: Path, versions: list[str]) -> Iterator[Environment]:
    """Yields an environment for each version, or by default for each supported one, newest first."""
    if not versions:
        newest = Environment(folder, "3")
        yield newest
        versions = [f"3.{minor}" for minor in reversed(range(OLDEST_MINOR, int(newest.version.split(".")[1])))]
    for version in versions:
        yield Environment(folder, version)


def check_example(environment: Environment) -> None:
    """Checks that the README's example prints what its comments say."""
    code = "".join(re.findall(r"^```python\n(.*?)^```", README.read_text(encoding="utf-8"), re.DOTALL | re.MULTILINE))
    expected = re.findall(r"print\(.*# (.*)", code)
    if not expected:
        raise CheckError("the README has no Python example with its output in comments")
    (environment.home / "example.py").write_text(code, encoding="utf-8")
    expect("the example's output", environment.run("python", "-W", "error", "example.py").splitlines(), expected)


def check_server(environment: Environment) -> None:
    """Checks that psql can log in and write rows, which a restarted server still has."""
    psql = (shutil.which("psql") or "psql", "--no-psqlrc", "--no-align", "--tuples-only", "--command")
    with environment.serving() as url:
        environment.run(*psql, "CREATE TABLE numbers AS SELECT n FROM generate_series(1, 1000) AS n", url)
    with environment.serving() as url:
        expect("the sum of the stored rows", environment.run(*psql, "SELECT sum(n) FROM numbers", url), "500500")


def check(wheel: Path, versions: list[str], folder: Path) -> None:
    """Runs all checks, and prints a line for each that passes."""
    check_extension(wheel, folder)
    check_console(wheel)
    print(f"{wheel.name}: {wheel.stat().st_size / 1e6:.0f} MB, stripped and portable", flush=True)
    for environment in environments(folder, versions):
        print(f"Python {environment.version}: ", end="", flush=True)
        environment.install(wheel)
        expect("the version", environment.run("aurora-engine", "--version").split()[-1], wheel.name.split("-")[1])
        check_example(environment)
        check_server(environment)
        print("the README's example and the server work", flush=True)


def main() -> int:
    """Returns the exit status."""
    parser = argparse.ArgumentParser(description="Try a wheel in clean environments.")
    parser.add_argument("wheel", type=Path)
    parser.add_argument("versions", nargs="*", metavar="VERSION", help="of Python, such as 3.12 (default: all)")
    options = parser.parse_args()
    try:
        with tempfile.TemporaryDirectory(prefix="aurora-wheel-") as folder:
            check(options.wheel.resolve(), options.versions, Path(folder))
    except (CheckError, OSError, subprocess.TimeoutExpired) as error:
        print(f"check failed: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
