"""SQLAlchemy's pytest plugin, and how it prepares this database."""

import pytest

pytest.register_assert_rewrite("sqlalchemy.testing.assertions")

from sqlalchemy.testing.plugin import pytestplugin  # noqa: E402
from sqlalchemy.testing.plugin.pytestplugin import *  # noqa: E402, F403 - pytest looks for the hooks here

from aurora_engine import dbapi  # noqa: E402
from tests.sql.dialect import register  # noqa: E402

register()


def pytest_sessionstart(session):
    # It can be imported only once the plugin is configured.
    from sqlalchemy.testing import provision

    @provision.generate_driver_url.for_db("aurora")
    def keep_url(url, driver, query):
        return url

    @provision.post_configure_engine.for_db("aurora")
    def create_schemas(url, engine, follower_ident):
        # The cluster would close whenever a test disposes of the last pool.
        session.config.add_cleanup(dbapi.connect(url.database).close)
        with engine.begin() as connection:
            connection.exec_driver_sql("CREATE SCHEMA test_schema")
            connection.exec_driver_sql("CREATE SCHEMA test_schema_2")

    @provision.temp_table_keyword_args.for_db("aurora")
    def temporary_keywords(cfg, engine):
        return {"prefixes": ["TEMPORARY"]}

    @provision.set_default_schema_on_connection.for_db("aurora")
    def set_default_schema(cfg, connection, schema):
        connection.execute(f"SET search_path = {schema}")
        connection.commit()

    pytestplugin.pytest_sessionstart(session)
