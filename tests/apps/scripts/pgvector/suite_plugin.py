"""Points pg8000 at the test's server, and lists the tests that pass in the file ``passed``."""

import os
from pathlib import Path

from pg8000.core import CoreConnection

connect = CoreConnection.__init__


def connect_to_test_server(self, user, **options):
    """Unlike the other drivers, pg8000 does not read libpq's environment variables."""
    address = {"host": os.environ["PGHOST"], "port": int(os.environ["PGPORT"]), "password": os.environ["PGPASSWORD"]}
    connect(self, os.environ["PGUSER"], **options | address)


CoreConnection.__init__ = connect_to_test_server


def pytest_runtest_logreport(report):
    if report.when == "call" and report.passed:
        with (Path.home() / "passed").open("a") as passed:
            print(report.nodeid, file=passed)
