"""Text search and trigrams give the answers of a live PostgreSQL, for generated input and for real prose."""

import gettext
import re
from pathlib import Path
from random import Random

import psycopg
import pytest

import aurora_engine as au
from tests.sql.search import kinds

ROUNDS = 1500
DOCS = Path(__file__).parents[3] / "docs"
TRANSLATIONS = Path("/usr/share/locale")
LANGUAGES = re.findall(
    r"(\w+)=(\w+)",
    "arabic=ar armenian=hy basque=eu catalan=ca danish=da dutch=nl finnish=fi french=fr german=de greek=el hindi=hi "
    "hungarian=hu indonesian=id irish=ga italian=it lithuanian=lt nepali=ne norwegian=nb portuguese=pt romanian=ro "
    "russian=ru serbian=sr spanish=es swedish=sv tamil=ta turkish=tr simple=ja",
)


@pytest.fixture(scope="module")
def compare(server):
    """Evaluates an expression on both sides for each row of texts, which it calls ``$1``, ``$2`` and so on."""
    if server is None:
        pytest.skip("the quick tier has the recorded cases")
    with server.connect() as admin:
        # In the locale C, every character outside of ASCII is a letter without a case.
        admin.execute("CREATE DATABASE unicode TEMPLATE template0 LOCALE 'C.UTF-8'")
    with server.connect("unicode") as connection, au.open(memory=True) as db:
        cursor = psycopg.RawCursor(connection)
        for execute in (cursor.execute, db.sql):
            execute("CREATE EXTENSION pg_trgm")

        def answer(execute, query, row):
            try:
                return next(iter(execute(query, row)))[0]
            except (psycopg.Error, au.AuroraError) as error:
                return ("error", error.sqlstate)

        def compare(expression, rows):
            query = "SELECT ({})::text".format(re.sub(r"\$\d", r"\g<0>::text", expression))
            answers = [(row, answer(cursor.execute, query, row), answer(db.sql, query, row)) for row in rows]
            assert any(isinstance(theirs, str) for _, theirs, _ in answers)
            wrong = sorted((repr(of) for of in answers if of[1] != of[2]), key=len)
            if wrong:
                pytest.fail("\n".join([f"{len(wrong)} differ (input, theirs, ours):", *wrong[:6]]), pytrace=False)

        yield compare


@pytest.fixture(scope="module")
def paragraphs():
    texts = [text for path in sorted(DOCS.rglob("*.md")) for text in path.read_text().split("\n\n")]
    return Random(1).sample([text for text in texts if 50 < len(text) < 3000 and re.search("[a-z]{3}", text)], 600)


def generated(make):
    return [make(Random(seed)) for seed in range(ROUNDS)]


def mixtures(pieces: str, most: int):
    return generated(lambda random: ["".join(random.choices([*pieces.split(), " "], k=random.randint(1, most)))])


def query_on(text: str, seed: int) -> str:
    return kinds.tsquery(Random(seed), seed % 3, lambda random: random.choice(re.findall("[a-z]{3,}", text)))


@pytest.mark.parametrize(
    "pieces",
    [
        "a ab e 1 23 . . - - + _ é \u0301 ² /",
        "a ab .com .de . - _ @ @ : :80 / ? 1 e http://",
        "a 1 / / . .. ~ _ - é",
        "<a <b> </a> > / ' \" \\ = <!-- --> <!d <?x <script> </script> <style a & &a &#1 &#x f ; é",
    ],
    ids=["words", "addresses", "paths", "markup"],
)
def test_tokens(compare, pieces):
    compare("SELECT array_agg(tokid || ':' || token) FROM ts_parse('default', $1)", mixtures(pieces, 9))


@pytest.mark.parametrize(
    ("expression", "pieces"),
    [
        ("$1::tsvector", "a b é ' '' 'a' \\ : :1 :2A ,3 ,20000b"),
        ("$1::tsquery", "a b 'c' ' \\ : :* :Ab & | ! ( ) <-> <2> <"),
        ("websearch_to_tsquery('english', $1)", 'cats dog the or OR \u200b - " " : ( ! & , _ \''),
    ],
    ids=["vector", "query", "web"],
)
def test_syntax(compare, expression, pieces):
    compare(expression, mixtures(pieces, 7))


def test_stop_words_leave_gaps_in_phrases(compare):
    words = ["cats", "dog", "the", "a", "'out of date'", "in-the-way"]
    rows = generated(lambda random: [kinds.tsquery(random, 3, lambda random: random.choice(words))])
    compare("to_tsquery('english', $1), querytree(to_tsquery('english', $1))", rows)


def short_word(random):
    return random.choice(["a", "b", "ab", "c"])


def vector(random):
    entries = (
        f"{short_word(random)}:{random.randint(1, 9)}{random.choice('ABCD')}" for _ in range(random.randrange(9))
    )
    return " ".join([*entries, random.choice(["", "", "a", "b c"])])


@pytest.mark.parametrize("function", ["ts_rank", "ts_rank_cd"])
def test_matches_and_ranks(compare, function):
    rows = generated(lambda random: [vector(random), kinds.tsquery(random, 2, short_word), str(random.randrange(64))])
    compare(f"$1::tsvector @@ $2::tsquery, {function}($1::tsvector, $2::tsquery, $3::int)", rows)


def test_nested_phrases(compare):
    compare(
        "$1::tsvector @@ $2::tsquery", generated(lambda random: [vector(random), kinds.tsquery(random, 4, short_word)])
    )


def test_vectors_concatenate_and_sort(compare):
    compare(
        "$1::tsvector || $2::tsvector, $1::tsvector < $2::tsvector",
        generated(lambda random: [vector(random), vector(random)]),
    )


def test_queries_are_rewritten_and_sort(compare):
    rows = generated(
        lambda random: [re.sub(r":[*\w]+", "", kinds.tsquery(random, depth, short_word)) for depth in (3, 1, 1)]
    )
    compare("ts_rewrite($1::tsquery, $2::tsquery, $3::tsquery), $2::tsquery < $3::tsquery", rows)


def test_english_prose(compare, paragraphs):
    compare(
        "SELECT (v, ts_rank(v, q), ts_rank_cd(v, q),"
        " phraseto_tsquery('english', $1), websearch_to_tsquery('english', $1))"
        " FROM to_tsvector('english', $1) v, to_tsquery('english', $2) q",
        [[text, query_on(text, seed)] for seed, text in enumerate(paragraphs)],
    )


@pytest.mark.parametrize(
    "options",
    ["", "MaxWords=6, MinWords=2", "MaxFragments=2", "MaxFragments=3, MaxWords=5, MinWords=1", "HighlightAll=on"],
)
def test_headlines(compare, paragraphs, options):
    rows = [[text, query_on(text, seed)] for seed, text in enumerate(paragraphs)]
    compare(f"ts_headline('english', $1, to_tsquery('english', $2), '{options}')", rows)


def test_similarities(compare, paragraphs):
    rows = generated(lambda random: [kinds.syllables(random, 4, "É"), kinds.syllables(random, 12, "é")])
    rows += [[text[40:50] + text[10:20], text] for text in paragraphs]
    compare(
        "show_trgm($1), similarity($1, $2), word_similarity($1, $2), strict_word_similarity($1, $2), $1 <<-> $2", rows
    )


@pytest.mark.parametrize(("language", "code"), LANGUAGES)
def test_the_translated_messages_of_this_system(compare, language, code):
    messages = []
    for path in sorted(TRANSLATIONS.glob(f"{code}/LC_MESSAGES/*.mo")):
        with path.open("rb") as file:
            try:
                messages += gettext.GNUTranslations(file)._catalog.values()
            except (ValueError, IndexError):
                continue
    if not messages:
        pytest.skip("no program has messages in this language")
    compare(f"to_tsvector('{language}', $1)", [[text] for text in Random(1).choices(messages, k=500)])
