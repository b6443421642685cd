"""PostgreSQL's JDBC driver runs JdbcClient.java."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support import PATIENCE_S

DRIVER = Path(os.environ.get("JDBC_JAR", "/usr/share/java/postgresql.jar"))


@pytest.mark.skipif(not DRIVER.exists() or not shutil.which("javac"), reason="needs Java; run `make clients`")
def test_a_java_program_writes_reads_and_inspects(served):
    url = "jdbc:postgresql://{host}:{port}/{dbname}?user={user}".format(**served.address())
    program = Path(__file__).with_name("JdbcClient.java")
    command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", DRIVER, program, url]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert (done.returncode, done.stdout) == (0, "passed\n"), done.stdout + done.stderr
