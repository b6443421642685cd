from pathlib import Path

import duckdb
import duckdb_extension_postgres_scanner as package

TABLES = ["dense", "sparse", "named", "paired", "random_keys", "keyless", "parts", "high", "kept", "even", "fresh"]

db = duckdb.connect(config={"autoinstall_known_extensions": False})
(extension,) = Path(package.__file__).parent.rglob("*.duckdb_extension")
db.execute(f"LOAD '{extension}'")
db.execute("ATTACH '' AS pg (TYPE postgres)")
db.execute("SET threads = 4")


def show(query):
    print(query, db.execute(query).fetchall())


show(
    "SELECT table_name, column_name, data_type FROM duckdb_columns() "
    "WHERE database_name = 'pg' AND schema_name = 'public' ORDER BY ALL"
)
show('SELECT (COLUMNS(* EXCLUDE "at"))::text, epoch("at") FROM pg.kinds ORDER BY id')
for pages in (1000, 3):
    db.execute(f"SET pg_pages_per_task = {pages}")
    for table in TABLES:
        show(f"SELECT count(*), count(DISTINCT n), sum(n) FROM pg.{table}")
        show(f"SELECT count(*) FROM pg.{table} WHERE n BETWEEN 10 AND 2000")

db.execute("CREATE TABLE pg.copied AS SELECT range AS id, 'row ' || range AS body FROM range(1000)")
show("INSERT INTO pg.kinds (id, tags, mood) VALUES (3, ['c'], 'sad')")
show("SELECT count(*), max(body) FROM pg.copied")
show("FROM postgres_query('pg', 'SELECT id, mood FROM kinds ORDER BY id')")
db.execute("DROP TABLE pg.copied")

for table in ["dense", "keyless", "fresh", "sparse", "named", "paired", "random_keys"]:
    show(f"UPDATE pg.{table} SET n = -n WHERE n % 100 = 1")
    show(f"DELETE FROM pg.{table} WHERE n % 100 = 2")
    show(f"SELECT count(*), sum(n) FROM pg.{table}")
