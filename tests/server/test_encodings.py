"""The East Asian encodings that differ from those of browsers have the characters of a real PostgreSQL."""

import pytest

import aurora_engine as au
from tests.sql import postgres
from tests.sql.statements import state

DECODED = """
    CREATE FUNCTION decoded(code int, encoding name) RETURNS text LANGUAGE plpgsql AS $$
    BEGIN RETURN convert_from(decode(to_hex(code), 'hex'), encoding); EXCEPTION WHEN others THEN RETURN sqlstate; END $$
"""


@pytest.fixture(scope="module")
def theirs():
    with postgres.running_server() as real, real.connect() as connection:
        connection.execute(DECODED)
        yield connection


@pytest.mark.parametrize("encoding", ["EUC_CN", "EUC_KR", "BIG5", "GB18030"])
def test_every_character_converts_both_ways(theirs, encoding):
    answers = dict(
        theirs.execute(f"SELECT g, decoded(g, '{encoding}') FROM generate_series(32768, 65535) g").fetchall()
    )
    known = {code: answer for code, answer in answers.items() if len(answer) == 1}
    # GB18030 has codes of four bytes for the rest of Unicode.
    rest = [*range(0x80, 0xD800), *range(0xE000, 0x10100), 0x10FFFF] if encoding == "GB18030" else []
    text = "".join([*known.values(), *map(chr, rest)])
    [(encoded,)] = theirs.execute(f"SELECT convert_to($text${text}$text$, '{encoding}')")
    with au.open(memory=True) as db:
        assert db.sql("SELECT convert_to($1, $2)", [text, encoding]).to_list() == [(encoded,)]
        assert db.sql("SELECT convert_from($1, $2)", [encoded, encoding]).to_list() == [(text,)]
        for code in {code + step for code in known for step in (-1, 1)} - known.keys():
            assert state(db, rf"SELECT convert_from('\x{code:x}', '{encoding}')") == answers[code], hex(code)
