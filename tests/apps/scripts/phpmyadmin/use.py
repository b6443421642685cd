"""Visits phpMyAdmin's pages. It fails if one shows an error, or lacks what it should have."""

import html
import os
import re
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

APP, CUSTOMER = {"db": "app"}, {"db": "app", "table": "customer"}
PURCHASE, CLERK = {"db": "app", "table": "purchase"}, {"username": "clerk", "hostname": "%"}
ERROR = re.compile(r'<div class="alert alert-danger[^"]*"[^>]*>(.*?)</div>|(#\d{4} - .*)', re.DOTALL)

with socket.create_server(("127.0.0.1", 0)) as free:
    address = f"127.0.0.1:{free.getsockname()[1]}"
browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
token, failed = "", []


def visit(route: str, wanted: str, query: dict | None = None, form: dict | None = None) -> str:
    global token  # noqa: PLW0603 - each page may change it
    url = f"http://{address}/index.php?" + urllib.parse.urlencode({"route": route} | (query or {}))
    data = form and urllib.parse.urlencode(form | {"token": token}, doseq=True).encode()
    try:
        page = browser.open(url, data).read().decode()
    except urllib.error.HTTPError as error:
        page = error.read().decode()
    if found := re.search(r'name="token" value="(\w+)"', page):
        token = found[1]
    # Every login page has these alerts, and hides them.
    shown = re.sub(r"<(noscript|script)\b.*?</\1>|js-https-mismatch.*?</div>", "", page, flags=re.DOTALL)
    errors = [" ".join(re.sub("<.*?>", " ", "".join(parts)).split())[:300] for parts in ERROR.findall(shown)]
    faults = [*filter(None, errors), *([] if wanted in html.unescape(page) else [f"lacks {wanted}"])]
    if faults:
        failed.append(route)
    print(route, *faults or [wanted], flush=True)
    return page


def look_around() -> None:
    visit("/", "utf8mb4")
    visit("/server/databases", "performance_schema", {"statistics": 1})
    visit("/server/status", "Network traffic since startup")
    visit("/server/status/processes", "Query")
    visit("/server/status/queries", "Questions since startup")
    visit("/server/status/variables", "Innodb buffer pool reads")
    visit("/server/status/advisor", "Advisor system")
    visit("/server/status/monitor", "Refresh rate")
    visit("/server/variables", "max connections")
    visit("/server/collations", "utf8mb4_0900_ai_ci")
    visit("/server/engines", "InnoDB")
    visit("/server/engines/InnoDB/Bufferpool", "Read requests")
    visit("/server/engines/InnoDB/Status", "INNODB MONITOR OUTPUT")
    visit("/server/plugins", "caching_sha2_password")
    visit("/server/replication", "Replica replication")
    visit("/navigation", "information_schema", {"ajax_request": 1}, {"full": 1})
    visit("/database/structure", "spending", APP)
    visit("/database/structure", "KEYWORDS", {"db": "information_schema"})
    visit("/database/structure", "tables_priv", {"db": "mysql"})
    visit("/database/routines", "forget", APP)
    visit("/database/triggers", "tidy", APP)
    visit("/database/events", "Event scheduler status", APP)
    visit("/database/operations", "Rename database to", APP)
    visit("/database/data-dictionary", "What was bought", APP)
    visit("/database/designer", "purchase", APP)
    visit("/sql", "Zoë", CUSTOMER)
    visit("/sql", "21.50", {"db": "app", "table": "spending"})
    visit("/sql", "admin", {"db": "mysql", "table": "user"})
    visit("/table/structure", "enum('s', 'xl')", CUSTOMER)
    visit("/table/structure", "early", {"db": "app", "table": "visit"})
    visit("/table/relation", "buyer", PURCHASE)
    visit("/table/operations", "What was bought", PURCHASE)
    visit("/table/search", "price", PURCHASE)
    visit("/table/change", "Zoë", PURCHASE)


def change() -> None:
    search = {"criteriaSearchString": "TEA", "criteriaSearchType": 1, "criteriaTables[]": ["customer", "purchase"]}
    visit("/database/search", "1 match", form=APP | search | {"submit_search": 1})
    visit("/import", "2 rows affected", form=APP | {"sql_query": "UPDATE purchase SET price = 3 WHERE customer = 2"})
    visit("/import", "Ann", form=APP | {"sql_query": "SELECT name, price FROM customer c JOIN purchase p USING (id)"})
    for operation in ("analyze", "check", "optimize"):
        visit(f"/table/maintenance/{operation}", "app.customer", form=CUSTOMER | {"selected_tbl[]": "customer"})
    copy = {"target_db": "app", "new_name": "client", "what": "data", "submit_copy": 1, "sql_auto_increment": 1}
    visit("/table/operations", "client", form=CUSTOMER | copy | {"adjust_privileges": 1})

    login = {"pred_username": "userdefined", "pred_hostname": "any", "pred_password": "userdefined"}
    login |= {"pma_pw": "a password", "pma_pw2": "a password", "authentication_plugin": "caching_sha2_password"}
    limits = dict.fromkeys(("max_questions", "max_updates", "max_connections", "max_user_connections"), 0)
    account = CLERK | login | limits | {"ssl_type": "NONE", "Process_priv": "Y", "grant_count": 27, "adduser_submit": 1}
    visit("/server/privileges", "You have added a new user", form=account)
    grant = {"dbname": "app", "Select_priv": "Y", "Insert_priv": "Y", "grant_count": 18, "update_privs": 1}
    visit("/server/privileges", "You have updated the privileges", form=CLERK | grant)
    visit("/server/privileges", "clerk", {"viewing_mode": "server"})
    visit("/server/privileges", "Edit privileges", CLERK)
    visit("/server/privileges", "Show_view_priv", CLERK | {"dbname": "app", "tablename": "customer"})
    visit("/server/privileges", "GRANT SELECT, INSERT ON `app`.*", CLERK | {"export": 1})
    visit("/server/privileges", "clerk", APP | {"checkprivsdb": "app"})
    visit("/server/privileges", "clerk", CUSTOMER | {"checkprivsdb": "app", "checkprivstable": "customer"})

    tables = ["customer", "purchase", "spending", "visit"]
    export = dict.fromkeys(("table_select[]", "table_structure[]", "table_data[]"), tables)
    export |= {"what": "sql", "export_type": "database", "export_method": "quick", "output_format": "sendit"}
    export |= {"sql_structure_or_data": "structure_and_data", "sql_type": "INSERT", "sql_insert_syntax": "both"}
    export |= dict.fromkeys(("sql_create_table", "sql_create_view", "sql_create_trigger", "sql_backquotes"), "on")
    export |= {"sql_procedure_function": "on", "sql_max_query_size": 50000, "filename_template": "app"}
    dump = visit("/export", "green tea", form=APP | export | {"sql_compatibility": "NONE"})
    visit("/server/databases/create", "has been created", form={"new_db": "copied", "ajax_request": 1})
    visit("/import", "success", form={"db": "copied", "sql_query": dump, "ajax_request": 1})
    check = "TABLE app.client; TABLE copied.spending; SHOW CREATE TABLE copied.purchase; SHOW GRANTS FOR clerk"
    subprocess.run(["mysql", "-e", check], check=True)


server = subprocess.Popen(["php", "-q", "-S", address, "-t", "site"], stdout=sys.stderr)
try:
    while server.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", int(address.split(":")[1]))) == 0:
                break
        time.sleep(0.1)
    visit("/", "pma_username")
    visit("/", "Log out", form={"pma_username": os.environ["MYSQL_USER"], "pma_password": os.environ["MYSQL_PWD"]})
    look_around()
    change()
finally:
    server.terminate()
sys.exit(bool(failed))
