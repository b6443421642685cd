import json
import os
import time

from pgadmin4.pgAdmin4 import app

# These kinds are listed, but their members are the server's own and differ.
ONLY_LISTED = {"catalog", "language", "extension", "cast", "role", "tablespace"}
CHARTS = "session_stats,tps_stats,ti_stats,to_stats,bio_stats"

app.config["WTF_CSRF_ENABLED"] = False
client = app.test_client()
client.get("/", follow_redirects=True)


def ask(url, body=None):
    response = client.get(url) if body is None else client.post(url, json=body)
    if response.status_code != 200:
        print("failed:", url.split("/")[1:4], response.text[:500])
        return []
    answer = json.loads(response.data)
    return answer["data"] if isinstance(answer, dict) and "success" in answer else answer


def walk(kind, path):
    for child in ask(f"/browser/{kind}/children/{path}"):
        own = child["_type"].removeprefix("coll-")
        nodes = sorted(ask(f"/browser/{own}/nodes/{path}/"), key=lambda node: node["label"])
        if own == "database":
            nodes = [node for node in nodes if node["label"] == os.environ["PGDATABASE"]]
        elif nodes and own not in ONLY_LISTED:
            print(own, [node["label"] for node in nodes])
        if nodes and own != "constraints":
            ask(f"/browser/{own}/obj/{path}/")
        for node in nodes:
            if own not in ONLY_LISTED:
                show(node["_type"], f"{path}/{node['_id']}", node)


def show(kind, path, node):
    if kind == "database":
        ask(f"/browser/database/connect/{path}", {})
    routes = {rule.rule.split("/")[3] for rule in app.url_map.iter_rules() if rule.rule.startswith(f"/browser/{kind}/")}
    ask(f"/browser/{kind}/obj/{path}")
    definition = ask(f"/browser/{kind}/sql/{path}")
    if kind != "database":
        print(definition)
    for tab in ("stats", "dependency", "dependent"):
        if tab in routes and (
            tab != "stats" or kind in ("database", "table", "index", "column", "sequence", "function")
        ):
            ask(f"/browser/{kind}/{tab}/{path}")
    if node["inode"] and kind not in ("partition", "trigger"):
        walk(kind, path)


settings = {"name": "test", "role": "", "connect_now": True, "connection_params": []}
for name, variable in [
    ("host", "HOST"),
    ("port", "PORT"),
    ("username", "USER"),
    ("password", "PASSWORD"),
    ("db", "DATABASE"),
]:
    settings[name] = os.environ[f"PG{variable}"]
server = ask("/browser/server/obj/1/", settings)["node"]["_id"]
walk("server", f"1/{server}")
ask(f"/browser/server/stats/1/{server}")

(database,) = [node["_id"] for node in ask(f"/browser/database/nodes/1/{server}/") if node["label"] == settings["db"]]
place = f"{server}/{database}"
for chart, figures in ask(f"/dashboard/dashboard_stats/{place}?chart_names={CHARTS}").items():
    print(chart, [name for name, value in figures.items() if value is not None])
for table in (
    f"activity/{place}",
    f"locks/{place}",
    f"prepared/{place}",
    f"config/{server}",
    f"replication_stats/{server}",
):
    ask(f"/dashboard/{table}")
found = ask(f"/search_objects/search/{place}?text=order&type=all")
print(
    sorted(
        (each["type"], each["name"])
        for each in found
        if each["catalog_level"] == "N" and "pg_catalog" not in each["path"]
    )
)

ask(f"/sqleditor/initialize/sqleditor/7/1/{place}", {"dbname": settings["db"]})
for query in ("INSERT INTO customers (name) VALUES ('Ann')", "SELECT id, name, tags FROM customers"):
    ask("/sqleditor/query_tool/start/7", {"sql": query, "explain_plan": None})
    while (result := ask("/sqleditor/poll/7"))["status"] == "Busy":
        time.sleep(0.05)
    print(result["status"], result["result"] if result["colinfo"] else result["rows_affected"], result["primary_keys"])
