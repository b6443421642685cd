import os

from pgcli.completion_refresher import CompletionRefresher
from pgcli.pgcompleter import PGCompleter
from pgcli.pgexecute import PGExecute
from pgspecial.main import PGSpecial
from prompt_toolkit.document import Document

SCHEMA = """
CREATE TYPE mood AS ENUM ('calm', 'busy');
CREATE TABLE authors (id serial PRIMARY KEY, name text NOT NULL UNIQUE, mood mood DEFAULT 'calm');
CREATE TABLE books (id bigint PRIMARY KEY, author_id int REFERENCES authors, pages int CHECK (pages > 0));
CREATE VIEW long_books AS SELECT id FROM books WHERE pages > 500;
"""
COMMANDS = [r"\dt", r"\dv", r"\di", r"\ds", r"\dT", r"\df", r"\dD", r"\dE", r"\dp", r"\d authors", r"\d+ books"]

executor, special = PGExecute(dsn=os.environ["DATABASE_URL"]), PGSpecial()
for text in [SCHEMA, *COMMANDS]:
    for _, rows, headers, status, *_ in executor.run(text, special):
        print(headers, *(rows or []), status, sep="\n")

completer = PGCompleter(smart_completion=True, pgspecial=special)
for refresh in CompletionRefresher.refreshers.values():
    refresh(completer, executor)
for typed in [
    "SELECT * FROM public.",
    "SELECT * FROM books b WHERE b.",
    "SELECT * FROM books JOIN authors ON ",
    "SELECT split_par",
]:
    print(sorted({found.text for found in completer.get_completions(Document(typed), None)}))
