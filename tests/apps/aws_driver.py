"""Runs AWS's failover-aware driver for Python through the death of the writer: ``python -m tests.apps.aws_driver``.

PostgreSQL has no topology to compare with, so this is no application of ``scripts/``. Everything stays on loopback:
each instance is named for the last number of its address, and the driver's host pattern is ``127.0.0.?``.
"""

import subprocess
import tempfile
from pathlib import Path

from tests.apps.application import Application
from tests.apps.install import install
from tests.cli.serving import ask, serving
from tests.sql.postgres import free_port
from tests.support import PATIENCE_S, eventually

DRIVER = Application(
    name="aws_driver",
    title="AWS Advanced Python Wrapper",
    version="3.1.0",
    summary="",
    use="",
    pypi=["aws-advanced-python-wrapper==3.1.0", "psycopg[binary]==3.3.9"],
)
# Without keys, AWS's libraries would ask the cloud's metadata address for some.
OFFLINE = {
    "AWS_ACCESS_KEY_ID": "unused",
    "AWS_SECRET_ACCESS_KEY": "unused",
    "AWS_DEFAULT_REGION": "us-east-1",
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
    "AWS_XRAY_SDK_ENABLED": "false",
    "OTEL_SDK_DISABLED": "true",
}
# It is not told the second address. With a named dialect, only `enable_connect_failover` makes it ask for that in time.
CLIENT = """
import os, sys, psycopg
from aws_advanced_python_wrapper import AwsWrapperConnection
from aws_advanced_python_wrapper.errors import FailoverSuccessError

connection = AwsWrapperConnection.connect(
    psycopg.Connection.connect, host="127.0.0.11", port=int(sys.argv[1]), user="admin", dbname="aurora",
    autocommit=True, plugins="failover_v2", cluster_instance_host_pattern="127.0.0.?", enable_telemetry=False,
    wrapper_dialect="aurora-pg", enable_connect_failover=True,
)

def write():
    cursor = connection.cursor()
    cursor.execute("INSERT INTO visits VALUES (aurora_db_instance_identifier()) RETURNING instance")
    print(cursor.fetchone()[0], flush=True)

write()
input()
try:
    write()
except FailoverSuccessError:
    print("failed over")
    write()
os._exit(0)
"""


def main() -> None:
    environment, port = install(DRIVER) | OFFLINE, str(free_port())
    with tempfile.TemporaryDirectory(prefix="aurora-apps-") as home:

        def instance(number: str):
            address = ["--host", f"127.0.0.{number}", "--pg-port", port]
            return serving(Path(home, "data"), "--trust", "--name", number, *address)

        with instance("11") as first, instance("12") as second:
            ask(first.url, "CREATE TABLE visits (instance text)")
            assert eventually(lambda: ask(first.url, "SELECT count(*) FROM aurora_replica_status()") == 2)
            command = [f"{environment['APP_HOME']}/venv/bin/python", "-c", CLIENT, port]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
            with subprocess.Popen(command, env=environment | {"HOME": home}, **pipes) as client:
                try:
                    assert client.stdout.readline() == "11\n"
                    first.process.kill()
                    first.process.wait()
                    printed, _ = client.communicate("\n", timeout=PATIENCE_S)
                finally:
                    client.kill()
            assert printed.splitlines() == ["failed over", "12"], printed
            assert ask(second.url, "SELECT array_agg(instance ORDER BY instance) FROM visits") == ["11", "12"]
    print(f"{DRIVER.title}: finds the new writer")


if __name__ == "__main__":
    main()
