"""Visits Adminer's pages, and prints their text. Of one with sizes or times, it prints only errors and one phrase."""

import html
import os
import re
import subprocess
import urllib.parse
import urllib.request

HOME, SERVER = os.environ["HOME"], f"{os.environ['PGHOST']}:{os.environ['PGPORT']}"
LOGIN = {"pgsql": SERVER, "username": os.environ["PGUSER"]}
SCHEMA = {"db": "app", "ns": "public"}
browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
token = ""


def fetch(query: dict, form: dict | None = None) -> str:
    global token  # noqa: PLW0603 - each page may change it
    data = form and urllib.parse.urlencode(form | {"token": token}, doseq=True).encode()
    page = browser.open(f"{address}/adminer.php?{urllib.parse.urlencode(query)}", data).read().decode()
    if found := re.search(r"""name=['"]token['"] value=['"]([\d:]+)""", page):
        token = found[1]
    return page


def text_of(page: str) -> str:
    page = re.sub(r"<(script|select)\b.*?</\1>|<span class='time'>.*?</span>", " ", page, flags=re.DOTALL)
    page = re.sub(r"<input[^>]* value=(['\"])(.*?)\1[^>]*>", r" \2 ", page.replace(token, ""))
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", page)).replace(SERVER, "").split())


def visit(query: dict, form: dict | None = None, wanted: str = "") -> None:
    page = fetch(LOGIN | query, form).partition('<div id="content">')[2].partition("id='lang'")[0]
    errors = [text_of(error) for error in re.findall(r"class='error'>(.*)", page)]
    print(query, *errors, wanted in text_of(page) if wanted else text_of(page), flush=True)


def look_around() -> None:
    visit({}, wanted="app")
    visit({"variables": ""}, wanted="max_connections")
    visit({"processlist": ""}, wanted="pg_stat_activity")
    visit(SCHEMA, wanted="loans_id_seq")
    visit({"db": "app", "ns": "reports"}, wanted="favorites")
    visit(SCHEMA | {"schema": ""})
    for table in ("members", "books", "loans", "visits", "open_loans"):
        visit(SCHEMA | {"table": table})
    visit(SCHEMA | {"select": "books", "order[0]": "id", "limit": 3})
    visit(SCHEMA | {"select": "open_loans", "where[0][val]": "Volume 17", "where[0][op]": "="})
    visit(SCHEMA | {"create": "loans"})
    visit(SCHEMA | {"indexes": "loans"})
    visit(SCHEMA | {"view": "open_loans"})
    visit(SCHEMA | {"trigger": "members", "name": "tidy"})
    visit(SCHEMA | {"foreign": "loans", "name": "loans_member_fkey"})
    visit(SCHEMA | {"edit": "members", "where[id]": 7})


def change() -> None:
    row = {"id": 7, "card": 1, "email": "Ann@example.com", "name": " Ann ", "settings": "{}"}
    fields = {f"fields[{name}]": value for name, value in row.items()}
    visit(SCHEMA | {"edit": "members", "where[id]": 7}, fields, "Item has been updated")
    visit(SCHEMA | {"edit": "loans", "where[id]": 1}, {"delete": 1}, "Item has been deleted")
    index = {"indexes[1][type]": "INDEX", "indexes[1][columns][1]": "day", "indexes[1][name]": "by_day"}
    visit(SCHEMA | {"indexes": "visits"}, index, "Indexes have been altered")
    column = {"fields[1][field]": "id", "fields[1][type]": "integer", "auto_increment_col": 1, "Auto_increment": ""}
    visit(SCHEMA | {"create": ""}, column | {"name": "notes", "Comment": "New"}, "Table has been created")
    visit(SCHEMA, {"tables[]": ["books", "loans"], "optimize": 1}, "Tables have been optimized")
    visit(SCHEMA, {"tables[]": "notes", "move": 1, "target": "reports"}, "Tables have been moved")
    visit(SCHEMA | {"sql": ""}, {"query": "CALL take_back(2); SELECT name FROM members WHERE id = 7"}, "Ann")
    tables = ["books", "loans", "members", "open_loans"]
    export = {"output": "text", "format": "sql", "table_style": "DROP+CREATE", "data_style": "INSERT", "triggers": 1}
    dump = fetch(LOGIN | SCHEMA | {"dump": ""}, export | {"tables[]": tables, "data[]": "members"})
    # It reads the rows in no order.
    print(*sorted(line.rstrip(",;") for line in dump.splitlines() if not line.startswith("--")), sep="\n")


options = [f"-dsession.save_path={HOME}", f"-dsys_temp_dir={HOME}", "-dallow_url_fopen=0", "-q", "-S127.0.0.1:0"]
site = f"{os.environ['APP_HOME']}/usr/share/adminer"
with subprocess.Popen(["php", *options, "-t", site], stderr=subprocess.PIPE, text=True) as server:
    try:
        address = re.search(r"http://[\d.:]+", server.stderr.readline())[0]
        fetch({})
        login = {"driver": "pgsql", "server": SERVER, "username": LOGIN["username"], "db": "app"}
        login["password"] = os.environ["PGPASSWORD"]
        fetch({}, {f"auth[{name}]": value for name, value in login.items()})
        look_around()
        change()
    finally:
        server.terminate()
