"""SQLAlchemy's own PostgreSQL dialects pass the ORM and Alembic tests of the embedded one."""

import pytest
import sqlalchemy as sa

from tests.sql.interfaces import test_sqlalchemy as embedded


@pytest.fixture(params=["psycopg", "psycopg2"])
def engine(served, request):
    engine = sa.create_engine(served.url(scheme=f"postgresql+{request.param}"))
    yield engine
    engine.dispose()


test_the_orm = embedded.test_the_orm_stores_and_queries_related_objects
test_alembic = embedded.test_alembic_generates_migrations_and_then_finds_no_change
test_the_pool = embedded.test_a_pool_resets_the_options_of_a_connection
