import datetime as dt
import os
from decimal import Decimal

import pyarrow as pa
from adbc_driver_postgresql import dbapi

readings = pa.table(
    {
        "id": [1, 2],
        "name": ["één", None],
        "level": [1.5, -2.25],
        "valid": [True, False],
        "day": [dt.date(2024, 2, 29), None],
        "taken": [dt.datetime(2024, 1, 2, 3, 4, 5, tzinfo=dt.UTC), None],
        "lasted": [dt.timedelta(seconds=90), None],
        "price": [Decimal("12.30"), Decimal("-0.01")],
        "raw": [b"\x00\xff", b""],
        "samples": [[1, 2], []],
    }
)
with dbapi.connect(os.environ["DATABASE_URL"]) as connection, connection.cursor() as cursor:
    for mode in ("create", "replace", "append"):
        print(cursor.adbc_ingest("readings", readings, mode=mode))
    cursor.execute("CREATE TABLE sites (id bigint PRIMARY KEY, parent bigint REFERENCES sites, name text UNIQUE)")
    cursor.executemany("INSERT INTO sites VALUES ($1, $2, $3)", [(1, 1, "north"), (2, 1, "south")])
    connection.commit()
    cursor.execute("SELECT * FROM readings ORDER BY id")
    print(cursor.fetch_arrow_table())
    cursor.execute("SELECT name FROM sites WHERE id = $1", (2,))
    print(cursor.fetchall(), connection.adbc_get_table_schema("readings"))
    objects = connection.adbc_get_objects(catalog_filter="app", db_schema_filter="public", table_name_filter="sites")
    (sites,) = objects.read_all().to_pylist()[0]["catalog_db_schemas"][0]["db_schema_tables"]
    print(*sites["table_columns"], *sorted(map(str, sites["table_constraints"])), sep="\n")
    print(cursor.adbc_ingest("staged", readings, temporary=True))
    cursor.execute("SELECT count(*) FROM staged JOIN sites USING (id)")
    print(cursor.fetchall())
