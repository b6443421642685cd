"""Installs an application from its registries into a folder of the cache."""

import contextlib
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

from tests.apps.application import Application
from tests.sql.postgres import NOT_INSTALLED, find_programs

CACHE = Path(os.environ.get("APPS_CACHE") or Path(__file__).parents[2] / ".apps").resolve()


class UnavailableError(Exception):
    """This machine lacks something that the application needs."""


def install(app: Application) -> dict[str, str]:
    """Returns the environment variables under which the application's programs are found."""
    if app.file_variable and not Path(os.environ.get(app.file_variable, "")).is_file():
        raise UnavailableError(f"set {app.file_variable} to the absolute path of its file; see {app.folder}/app.toml")
    programs = None if app.server == "mysql" else find_programs()
    if app.server != "mysql" and programs is None:
        raise UnavailableError(NOT_INSTALLED)
    if app.debian:
        _install_debian(app.debian)
    home = CACHE / "installed" / app.name
    stamp = home / "packages"
    if not stamp.exists() or stamp.read_text() != repr(app.packages):
        shutil.rmtree(home, ignore_errors=True)
        home.mkdir(parents=True)
        if app.pypi:
            _run("uv", "venv", "--quiet", "--python", sys.executable, home / "venv")
            _run("uv", "pip", "install", "--quiet", "--python", home / "venv/bin/python", *app.pypi)
        if app.pypi_source:
            _unpack_source(app.pypi_source, home)
        if app.debian_unpacked:
            _unpack_debian(app.debian_unpacked, home)
        if app.npm:
            options = ["--no-audit", "--no-fund", "--no-update-notifier", "--ignore-scripts", "--loglevel=error"]
            _run("npm", "install", "--prefix", home, *options, *app.npm)
        if app.maven:
            _copy_jars(app.maven, home)
        stamp.write_text(repr(app.packages))
    path = [f"{home}/venv/bin", f"{home}/node_modules/.bin", *([_clients(programs)] if programs else [])]
    return {
        "APP_HOME": str(home),
        "PATH": os.pathsep.join([*path, os.environ["PATH"]]),
        "NODE_PATH": f"{home}/node_modules",
        "CLASSPATH": f"{home}/jars/*",
    }


def _clients(programs: Path) -> str:
    """A folder with PostgreSQL's clients alone. Their own also has programs such as `openssl` and `pg_config`."""
    folder = CACHE / "clients"
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("createdb", "dropdb", "pg_dump", "pg_dumpall", "pg_recvlogical", "pg_restore", "psql", "vacuumdb"):
        (folder / name).unlink(missing_ok=True)
        (folder / name).symlink_to(programs / name)
    return str(folder)


def _run(program: str, *arguments: str | Path) -> None:
    found = shutil.which(program, path=os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]]))
    if found is None:
        raise UnavailableError(f"{program} is not on PATH")
    subprocess.run([found, *arguments], check=True)


def _install_debian(packages: list[str]) -> None:
    if shutil.which("dpkg") is None:
        raise UnavailableError("it is installed from Debian's packages")
    if subprocess.run(["dpkg", "--status", *packages], capture_output=True, check=False).returncode != 0:
        sudo = ["sudo"] if os.geteuid() != 0 else []
        _run(*sudo, "apt-get", "install", "--quiet=2", "--yes", "--no-install-recommends", *packages)


def _unpack_debian(packages: list[str], home: Path) -> None:
    with contextlib.chdir(home):
        _run("apt-get", "download", "--quiet=2", *packages)
    for archive in home.glob("*.deb"):
        _run("dpkg", "--extract", archive, home)
        archive.unlink()
    for link in [path for path in home.rglob("*") if path.is_symlink() and path.readlink().is_absolute()]:
        target = home / link.readlink().relative_to("/")
        link.unlink()
        link.symlink_to(target)


def _unpack_source(package: str, home: Path) -> None:
    options = ["--quiet", "--no-deps", "--no-binary", package.partition("==")[0], "--dest", home]
    _run(sys.executable, "-m", "pip", "download", *options, package)
    (archive,) = home.glob("*.tar.gz")
    with tarfile.open(archive) as files:
        files.extractall(home, filter="data")
    (home / archive.name.removesuffix(".tar.gz")).rename(home / "source")


def _copy_jars(artifacts: list[str], home: Path) -> None:
    coordinates = "<groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>"
    listed = "".join(f"<dependency>{coordinates.format(*artifact.split(':'))}</dependency>" for artifact in artifacts)
    own = coordinates.format("local", home.name, "0")
    project = home / "pom.xml"
    project.write_text(
        f"<project><modelVersion>4.0.0</modelVersion>{own}<dependencies>{listed}</dependencies></project>"
    )
    _run("mvn", "--quiet", "--batch-mode", "--file", project, "dependency:copy-dependencies", "-DoutputDirectory=jars")
