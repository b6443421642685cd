import os

import dlt

LOADS = [
    [{"id": 1, "seen": "2024-01-02T03:04:05Z", "pets": [{"name": "Rex"}]}, {"id": 2, "address": {"city": "Köln"}}],
    [{"id": 1, "score": 1.5, "pets": [{"name": "Tom"}, {"name": "Bo"}]}],
]
WAYS = {"appended": "append", "replaced": "replace", "merged": "merge"} | {
    strategy: {"disposition": "merge", "strategy": strategy} for strategy in ("upsert", "scd2")
}

pipeline = dlt.pipeline("people", destination=dlt.destinations.postgres(os.environ["DATABASE_URL"]), dataset_name="raw")
for rows, file_format in zip(LOADS, ["insert_values", "csv"], strict=True):
    tables = [dlt.resource(rows, name=name, write_disposition=way, primary_key="id") for name, way in WAYS.items()]
    pipeline.run(tables, loader_file_format=file_format)
with pipeline.sql_client() as client:
    for name in WAYS:
        print(client.execute_sql(f"SELECT id, score, seen, address__city FROM {name} ORDER BY 1, 2"))
        print(client.execute_sql(f"SELECT name FROM {name}__pets ORDER BY 1"))
    client.drop_dataset()
