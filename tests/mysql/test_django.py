"""Django's commands run with mysqlclient on the project in django_site, whose own tests use the ORM and the admin."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.mysql.servers import HOST, ask
from tests.support import PATIENCE_S, QUICK

TESTS = Path(__file__).parents[1]


@pytest.fixture(scope="module")
def manage(served_module, tmp_path_factory):
    site = tmp_path_factory.mktemp("django")
    for folder in ("server/clients", "mysql"):
        shutil.copytree(TESTS / folder / "django_site", site, dirs_exist_ok=True)
    database = {"HOST": HOST, "PORT": served_module.port, "USER": served_module.user, "NAME": served_module.database}

    def manage(*arguments):
        done = subprocess.run(
            [sys.executable, "-m", "django", *arguments, "--settings=mysql_settings"], cwd=site,
            env=os.environ | {"DATABASE": json.dumps(database), "DATABASE_PORT": ""}, capture_output=True, text=True,
            timeout=PATIENCE_S, check=False,
        )  # fmt: skip
        assert done.returncode == 0, done.stderr[-20_000:]
        return done.stdout + done.stderr

    manage("makemigrations", "shop")
    return manage


def test_migrate_inspectdb_and_flush(manage, served_module):
    assert "Applying shop.0001_initial... OK" in manage("migrate")
    models = manage("inspectdb")
    for line in [
        "class ShopBook(models.Model):",
        "author = models.ForeignKey(ShopAuthor, models.DO_NOTHING)",
        "rating = models.FloatField(blank=True, null=True)",
        "price = models.DecimalField(max_digits=8, decimal_places=2)",
        "pages = models.PositiveIntegerField()",
        "name = models.CharField(unique=True, max_length=40, db_comment='Full name')",
        "unique_together = (('author', 'title'),)",
    ]:
        assert line in models
    with served_module.connect() as connection:
        ask(connection, "INSERT INTO shop_author (name, email) VALUES ('a', '')")
        manage("flush", "--no-input")
        ask(connection, "INSERT INTO shop_author (name, email) VALUES ('a', '')")
        assert ask(connection, "SELECT id FROM shop_author") == [(1,)]


@pytest.mark.skipif(QUICK, reason="it migrates a second database, and then runs every operation twice")
def test_the_test_runner_creates_and_drops_a_database(manage, served_module):
    output = manage("test", "--no-input", "--pattern=checks.py")
    assert ("Ran 9 tests" in output, "Warning" in output) == (True, False), output
    assert "Destroying test database" in output
    with served_module.connect() as connection:
        assert ask(connection, "SHOW DATABASES LIKE 'test%'") == []
