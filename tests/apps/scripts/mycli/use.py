import os

from mycli.packages.completion.completion_refresher import CompletionRefresher
from mycli.packages.completion.sql_completer import SQLCompleter
from mycli.packages.execution.sql_execute import SQLExecute
from prompt_toolkit.document import Document

login = [os.environ[f"MYSQL_{name}"] for name in ("DATABASE", "USER", "PWD", "HOST")]
executor = SQLExecute(*login, int(os.environ["MYSQL_TCP_PORT"]), None, "utf8mb4", False, None)
completer = SQLCompleter(smart_completion=True)
for refresh in CompletionRefresher.refreshers.values():
    refresh(completer, executor)
for typed in [
    "USE inform",
    "SELECT * FROM app.",
    "SELECT * FROM purchase p WHERE p.",
    "SELECT * FROM purchase JOIN customer ON ",
    "SELECT * FROM customer WHERE tier = ",
    "CALL ",
    "GRANT SELECT ON app.* TO adm",
    "SHOW CREATE T",
]:
    print(typed, sorted({found.text for found in completer.get_completions(Document(typed), None)}))
# It also offers every collation with these letters in this order, and servers have different ones.
print([found.text for found in completer.get_completions(Document("SELECT 'a' COLLATE utf8mb4_0900_a"), None)][:3])
