"""The systemd units are valid, and their commands start a cluster."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from string import Template

import psycopg
import pytest

from tests.cli.serving import ask
from tests.distributed.deployment import COMMAND, NAMES, Deployment
from tests.support import eventually

DEPLOY = Path(__file__).parents[3] / "deploy"
UNITS = sorted(DEPLOY.glob("systemd/*.service"))


def start_unit(bare: Deployment, unit: str, name: str, **own: str) -> subprocess.Popen:
    """Runs a unit's command with its environment, and with the test's directories in place of the machine's."""
    text = (DEPLOY / "systemd" / f"{unit}.service").read_text().replace("\\\n", "")
    (command,) = re.findall(r"^ExecStart=(.*)", text, re.MULTILINE)
    environment = dict(re.findall(r"^(\w+)=(.*)", (DEPLOY / "systemd" / "environment").read_text(), re.MULTILINE))
    own |= {"AURORA_URL": bare.url, "AURORA_TLS": str(bare.tls)}
    assert own.keys() <= environment.keys()
    paths = {
        "/var/lib/aurora": bare.directory / name,
        "/etc/aurora/server.crt": bare.tls / "member.pem",
        "/etc/aurora/server.key": bare.tls / "member.key",
    }
    words = [str(paths.get(word, Template(word).substitute(own))) for word in shlex.split(command)[1:]]
    variables = [f"{key}={value}" for key, value in own.items()]
    return bare.run(name, "env", "AURORA_PASSWORD=secret", *variables, *COMMAND, *words)


@pytest.mark.crash
def test_the_commands_of_the_units_start_a_cluster_that_fails_over(bare: Deployment) -> None:
    # The units have fixed ports, so each machine gets a loopback address of its own.
    hosts = (f"127.35.{os.getpid() % 256}.{number}" for number in range(1, 9))
    for name in NAMES:
        start_unit(bare, "aurora-node", name, AURORA_ZONE=name[:3], AURORA_HOST=next(hosts))
    assert eventually(lambda: len(bare.survey()["nodes"]) == len(NAMES), every_s=0.1)
    servers = {host: start_unit(bare, "aurora-instance", host, AURORA_HOST=host) for host in hosts}
    url = f"postgresql://admin:secret@{','.join(servers)}/aurora?sslmode=require&target_session_attrs="

    def host_of(role: str) -> str | None:
        try:
            with psycopg.connect(url + role) as connection:
                return connection.info.host
        except psycopg.OperationalError:
            return None

    assert eventually(lambda: host_of("read-write") and host_of("standby"), every_s=0.1)
    ask(url + "read-write", "CREATE TABLE t AS SELECT 42 AS n")
    servers[host_of("read-write")].kill()
    assert eventually(lambda: host_of("read-write"), every_s=0.1)
    assert ask(url + "read-write", "SELECT n FROM t") == 42


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd is not installed")
@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.stem)
def test_systemd_accepts_a_unit(unit: Path, tmp_path: Path) -> None:
    copy = tmp_path / unit.name
    copy.write_text(unit.read_text().replace("/opt/aurora/bin/aurora-engine", sys.executable))
    done = subprocess.run(["systemd-analyze", "verify", copy], capture_output=True, text=True, check=False)
    assert (done.returncode, unit.name in done.stdout + done.stderr) == (0, False), done


@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.stem)
def test_a_unit_has_its_temporary_files_in_its_cache_directory(unit: Path) -> None:
    (name,) = re.findall(r"^CacheDirectory=(.*)", unit.read_text(), re.MULTILINE)
    assert f"\nEnvironment=TMPDIR=/var/cache/{name}\n" in unit.read_text()
