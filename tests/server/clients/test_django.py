"""Django's commands run on the project in django_site, whose own tests use the ORM and the admin."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from tests.support import PATIENCE_S


@pytest.fixture(scope="module")
def manage(served_module, tmp_path_factory):
    site = shutil.copytree(Path(__file__).with_name("django_site"), tmp_path_factory.mktemp("django") / "site")

    def manage(*arguments, **environment):
        done = subprocess.run(
            [sys.executable, "-m", "django", *arguments, "--settings=settings"], cwd=site,
            env=os.environ | {"DATABASE_PORT": str(served_module.port)} | environment, capture_output=True, text=True,
            timeout=PATIENCE_S, check=False,
        )  # fmt: skip
        assert done.returncode == 0, done.stderr[-20_000:]
        return done.stdout + done.stderr

    manage("makemigrations", "shop")
    return manage


@pytest.fixture
def connection(served_module):
    with served_module.connect() as opened:
        yield opened


def test_migrate_inspectdb_and_flush(manage, connection):
    assert "Applying shop.0001_initial... OK" in manage("migrate")
    models = manage("inspectdb")
    for line in [
        "class ShopBook(models.Model):",
        "author = models.ForeignKey(ShopAuthor, models.DO_NOTHING)",
        "price = models.DecimalField(max_digits=8, decimal_places=2)",
        "name = models.CharField(unique=True, max_length=40, db_comment='Full name')",
        "unique_together = (('author', 'title'),)",
    ]:
        assert line in models
    insert = "INSERT INTO shop_tag (name) VALUES ('a') RETURNING id"
    connection.execute(insert)
    manage("flush", "--no-input")
    assert connection.execute(insert).fetchone() == (1,)


def test_the_test_runner_creates_and_drops_a_database(manage, connection):
    output = manage("test", "--no-input", "--pattern=checks.py")
    assert ("Ran 9 tests" in output, "Warning" in output) == (True, False), output
    assert "Destroying test database" in output
    assert connection.execute("SELECT count(*) FROM pg_database WHERE datname = 'test_aurora'").fetchone() == (0,)


def test_the_maintenance_database_stores_nothing_until_it_is_created(served):
    served.db.sql("CREATE ROLE runner LOGIN CREATEDB")
    with served.connect("postgres") as connection, served.connect("postgres", "runner") as runner:
        runner.execute("CREATE DATABASE test")
        runner.execute("DROP DATABASE test")
        with pytest.raises(psycopg.errors.InvalidSchemaName):
            connection.execute("CREATE TABLE t ()")
        with pytest.raises(psycopg.errors.InvalidCatalogName):
            connection.execute("CREATE SCHEMA s")
        assert connection.execute("SELECT datname FROM pg_database").fetchall() == [("aurora",), ("postgres",)]
        connection.execute("CREATE DATABASE postgres")
        assert connection.execute("SELECT count(*) FROM pg_database").fetchone() == (2,)
        connection.execute("CREATE TABLE t ()")
        with pytest.raises(psycopg.errors.InvalidCatalogName, match="connect again"):
            runner.execute("TABLE t")
    assert served.db.table("t", database="postgres").name in served.db.tables()


FORKED_WORKER = """
import multiprocessing
from django.db import connection
from shop.models import Tag
Tag.objects.create(name="parent")
connection.close()
worker = multiprocessing.get_context("fork").Process(target=Tag.objects.create, kwargs={"name": "worker"})
worker.start()
worker.join()
"""


def test_the_embedded_backend_needs_no_server(manage, tmp_path):
    embedded = {"CLUSTER_DIRECTORY": str(tmp_path / "shop")}
    manage("migrate", **embedded)
    manage("shell", "--command", FORKED_WORKER, **embedded)
    assert "Destroying test database" in manage("test", "--no-input", "--pattern=checks.py", **embedded)
    with au.open(tmp_path / "shop") as db:
        assert db.sql("SELECT name FROM shop_tag ORDER BY name").to_list() == [("parent",), ("worker",)]
