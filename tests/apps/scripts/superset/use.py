import os

from superset.app import create_app

app = create_app()
with app.app_context():
    from superset.extensions import appbuilder

    appbuilder.add_permissions(update_perms=True)
    appbuilder.sm.sync_role_definitions()
    appbuilder.sm.add_user("ann", "Ann", "Lee", "ann@example.com", appbuilder.sm.find_role("Admin"), "a password")
client = app.test_client()
client.post("/login/", data={"username": "ann", "password": "a password"})


def call(path: str, body: dict | None = None) -> dict:
    response = client.open(f"/api/v1/{path}", method="POST" if body else "GET", json=body)
    assert response.status_code < 300, (path, response.text)
    return response.json


source = call("database/", {"database_name": "library", "sqlalchemy_uri": os.environ["DATABASE_URL"]})["id"]
print(sorted(call(f"database/{source}/schemas/")["result"]))
print(
    [(table["value"], table["type"]) for table in call(f"database/{source}/tables/?q=(schema_name:public)")["result"]]
)
for table in ("members", "loans", "open_loans"):
    print(call(f"database/{source}/table_metadata/?name={table}&schema=public"))

query = "SELECT format, tags, count(*), percentile_cont(0.5) WITHIN GROUP (ORDER BY price) FROM books GROUP BY 1, 2"
result = call("sqllab/execute/", {"database_id": source, "schema": "public", "sql": query})
print(result["columns"], result["data"])

joined = "SELECT l.lent, l.member % 4 AS branch, b.title, b.price FROM loans l JOIN books b ON b.id = l.book"
dataset = call("dataset/", {"database": source, "schema": "public", "table_name": "lending", "sql": joined})["id"]
print(sorted((column["column_name"], column["type"]) for column in call(f"dataset/{dataset}")["result"]["columns"]))
print(sorted(call(f"datasource/table/{dataset}/column/branch/values/")["result"]))
value = {"expressionType": "SIMPLE", "aggregate": "SUM", "column": {"column_name": "price"}, "label": "value"}
filters = [
    {"col": "lent", "op": "TEMPORAL_RANGE", "val": "2024-02-01 : 2024-06-01"},
    {"col": "title", "op": "ILIKE", "val": "volume%"},
]
for grain in ("P1W", "P1M", "P3M", "P1Y"):
    axis = {"columnType": "BASE_AXIS", "sqlExpression": "lent", "label": "lent", "timeGrain": grain}
    chart = {"columns": [axis, "branch"], "metrics": [value], "filters": filters, "orderby": [[value, False]]}
    chart |= {"series_columns": ["branch"], "series_limit": 2, "series_limit_metric": value}
    rows = call("chart/data", {"datasource": {"id": dataset, "type": "table"}, "queries": [chart]})["result"][0]["data"]
    print(sorted(tuple(row.values()) for row in rows))

board = call("dashboard/", {"dashboard_title": "Lending"})["id"]
saved = {"slice_name": "By branch", "viz_type": "table", "datasource_id": dataset, "datasource_type": "table"}
call("chart/", saved | {"dashboards": [board]})
for kind in ("dashboard", "chart", "dataset", "database", "query"):
    print(kind, call(f"{kind}/")["count"])
