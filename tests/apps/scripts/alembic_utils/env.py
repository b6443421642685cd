import os

from alembic import context
from alembic_utils.pg_function import PGFunction
from alembic_utils.pg_grant_table import PGGrantTable
from alembic_utils.pg_materialized_view import PGMaterializedView
from alembic_utils.pg_policy import PGPolicy
from alembic_utils.pg_trigger import PGTrigger
from alembic_utils.pg_view import PGView
from alembic_utils.replaceable_entity import register_entities
from sqlalchemy import MetaData, create_engine

CASE = os.environ["CASE"]
BODY = f"BEGIN NEW.name = {CASE}(NEW.name); RETURN NEW; END"
TABLE = "public.accounts"

register_entities(
    [
        PGFunction("public", "tidy()", f"RETURNS trigger AS $$ {BODY} $$ LANGUAGE plpgsql"),
        PGTrigger("public", "tidy", f"BEFORE INSERT ON {TABLE} FOR EACH ROW EXECUTE FUNCTION public.tidy()", TABLE),
        PGView("public", "names", f"SELECT name FROM accounts ORDER BY {CASE}(name), id"),
        PGMaterializedView("public", "total", "SELECT count(*) FROM accounts"),
        PGPolicy("public", "own", f"FOR SELECT TO clerk USING (name = {CASE}(current_user))", TABLE),
        PGGrantTable("public", "accounts", "clerk", "SELECT", columns=["name"]),
    ]
)
with create_engine("postgresql+psycopg2://").begin() as connection:
    metadata = MetaData()
    metadata.reflect(connection, only=["accounts"])
    context.configure(connection, target_metadata=metadata)
    context.run_migrations()
