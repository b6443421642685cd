"""CSV files as people save them give the right rows, or an error that says where and what to do."""

import bz2
import csv
import datetime as dt
import gzip
import io
import lzma
import random
import subprocess
import sys
import tracemalloc
from decimal import Decimal
from typing import Annotated

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine._files import csv_file, decoding
from tests.support import count

Money = Annotated[Decimal, au.precision(12, 3)]


class Order(au.Row, key="id"):
    id: int
    buyer: str
    total: Money
    placed_on: dt.date
    paid: bool | None
    note: str | None


class Note(au.Row, key="id"):
    id: int
    text: str | None


HEADER = "id,buyer,total,placed_on,paid,note\n"
BODY = "1,Jörg Weiß,1250.5,2023-04-02,true,NA\n2,Inès,7,2023-04-19,false,\n3,Sam,0.25,2023-12-01,,ring twice\n"
CLEAN = HEADER + BODY
ORDERS = [
    Order(1, "Jörg Weiß", Decimal("1250.5"), dt.date(2023, 4, 2), True, "NA"),
    Order(2, "Inès", Decimal(7), dt.date(2023, 4, 19), False, None),
    Order(3, "Sam", Decimal("0.25"), dt.date(2023, 12, 1), None, "ring twice"),
]
EUROPEAN = CLEAN.replace(",", ";").replace("1250.5", "1.250,5").replace("0.25", "0,25")


def with_dates(*dates):
    return CLEAN.replace("2023-04-02", dates[0]).replace("2023-04-19", dates[1]).replace("2023-12-01", dates[2])


@pytest.fixture(scope="module")
def cluster():
    with au.open(memory=True) as db:
        yield db


@pytest.fixture
def load(cluster, write):
    """Loads a file into a new table, and returns the rows. A failed load must leave the table empty."""

    def load(content, row=Order, name="data.csv", **options):
        table = cluster.create_table("loaded", row)
        try:
            cluster.load(table, write(content, name), **options)
            return list(cluster.scan(table))
        except au.AuroraError:
            assert cluster.scan(table).count() == 0
            raise
        finally:
            cluster.drop_table(table)

    return load


@pytest.fixture
def column(load):
    """Loads fields into one nullable column of a type, and returns its values."""

    def column(kind, *fields, delimiter=";", **options):
        row = type("Value", (au.Row,), {"__annotations__": {"id": int, "value": kind | None}}, key="id")
        text = "".join(f"{number}{delimiter}{field}\n" for number, field in enumerate(fields))
        return [found.value for found in load(f"id{delimiter}value\n{text}", row, **options)]

    return column


SAME_ROWS = {
    "clean": CLEAN,
    "semicolons": CLEAN.replace(",", ";"),
    "tabs": CLEAN.replace(",", "\t"),
    "bars": CLEAN.replace(",", "|"),
    "delimiter hint": "sep=^\r\n" + CLEAN.replace(",", "^"),
    "space after the delimiter": CLEAN.replace(",", ", ").replace("Sam", '"Sam"'),
    "delimiter at line ends": CLEAN.replace("\n", ",\n"),
    "decimal commas": EUROPEAN,
    "CRLF": CLEAN.replace("\n", "\r\n"),
    "CR": CLEAN.replace("\n", "\r"),
    "no last line end": CLEAN.rstrip(),
    "blank lines": "\n" + CLEAN.replace("\n", "\n\n  \n") + ",,,,,\n,,\n ",
    "title": 'Orders, "all of them\n\nid,2023\nTotals,,,,,\n' + CLEAN,
    "header in words": "ID , Buyer,TOTAL,Placed On,Paid,note \n" + BODY,
    "quotes": CLEAN.replace("1,J", '"1",J').replace("id,b", '"id",b').replace("01,,", '01,"",'),
    "PostgreSQL booleans": CLEAN.replace("true", "t").replace("false", "f").replace("01,,", "01,\\N,"),
    "spreadsheet booleans": CLEAN.replace("true", "Yes").replace("false", "NO").replace("01,,", "01,#N/A,"),
    "day first": with_dates("02/04/2023", "19/04/2023", "01/12/2023"),
    "month first": with_dates("4/2/2023", "4/19/2023", "12/1/2023"),
    "other dates": with_dates("2 Apr 2023", "2023/04/19 00:00", '"December 1, 2023"'),
    **{name: CLEAN.encode(name) for name in ("utf-8-sig", "utf-16", "utf-32")},
    "big-endian mark": ("\ufeff" + CLEAN).encode("utf-16-be"),
}


@pytest.mark.parametrize("content", SAME_ROWS.values(), ids=SAME_ROWS)
def test_the_layout_is_detected(load, content):
    assert load(content) == ORDERS


@pytest.mark.parametrize("content", SAME_ROWS.values(), ids=SAME_ROWS)
def test_a_new_table_gets_the_same_rows(cluster, write, content):
    options = {"true_values": ["yes", "true", "t"], "false_values": ["no", "false", "f"]}
    cluster.load("made", write(content), key="id", types={"placed_on": dt.date}, **options)
    rows = [au.astuple(row) for row in cluster.scan(cluster.table("made"))]
    cluster.drop_table("made")
    assert rows == [au.astuple(order) for order in ORDERS]


@pytest.mark.parametrize(
    ("content", "options"),
    [
        (CLEAN.replace(",", "~"), {"delimiter": "~"}),
        (CLEAN.replace("Sam", "'Sam'"), {"quote": "'"}),
        *((CLEAN.encode(name), {"encoding": name}) for name in ("mac_roman", "cp1252", "utf-16-le", "utf-16-be")),
        (BODY + CLEAN, {"skip_rows": 3}),
        (BODY.replace(",", ";"), {"header": False}),
        ("a,b,c,d,e,f\n" + BODY, {"header": list(Order.__match_args__), "skip_rows": 1}),
        (CLEAN.replace("buyer", "Kunde").replace("\n", ",x\n"), {"columns": {"Kunde": "buyer", "x": None}}),
        (CLEAN.replace("Sam", "  Sam "), {"trim_spaces": True}),
        (with_dates("02.04.23", "19.04.23", "2023-12-01"), {"date_format": "%d.%m.%y"}),
        (with_dates("2023-02-04", "2023-19-04", "2023-01-12"), {"date_format": {"placed_on": "%Y-%d-%m"}}),
        (CLEAN.replace("true", "ja").replace("false", "nein"), {"true_values": ["ja"], "false_values": ["nein"]}),
        (CLEAN.replace("false,", "false,-").replace("01,,", "01,-,"), {"null_values": ["-"]}),
    ],
)
def test_options_describe_the_rest(load, content, options):
    assert load(content, **options) == ORDERS


@pytest.mark.parametrize(("suffix", "module"), [("gz", gzip), ("bz2", bz2), ("xz", lzma)])
def test_compressed_files(load, suffix, module):
    packed = module.compress(CLEAN.replace(",", "\t").encode())
    assert load(packed, name=f"DATA.TSV.{suffix}") == ORDERS
    with pytest.raises(ex.StreamFailed, match="could not be read"):
        load(packed[:-9], name=f"cut.tsv.{suffix}")


def test_the_format_can_be_given(load):
    assert load(CLEAN, name="export.txt", format="csv") == ORDERS


@pytest.mark.parametrize(
    ("content", "line", "name", "option"),
    [
        (with_dates("02/04/2023", "04/04/2023", "01/12/2023"), 2, "placed_on", "date_format"),
        (with_dates("13/04/2023", "04/19/2023", "01/12/2023"), 3, "placed_on", "date_format"),
        (with_dates("02/04/23", "19/04/23", "01/12/23"), 2, "placed_on", "date_format"),
        (EUROPEAN.replace("1.250,5", "1.250").replace("0,25", "3"), 2, "total", "decimal"),
        (CLEAN.replace("1250.5", '"1,250"').replace("0.25", "3"), 2, "total", "decimal"),
        (EUROPEAN.replace("0,25", "0.25"), 4, "total", "decimal"),
        (CLEAN.replace("0.25", "0.2501"), 4, "total", None),
        ("Title\r\n\r\n" + CLEAN.replace("Inès,7", '"I\r\nn\rè\ns",seven'), 8, "total", "null_values"),
        (CLEAN.replace("false", "maybe"), 3, "paid", "true_values"),
        (CLEAN.replace("NA", '"NA'), 2, "note", "quote"),
        (CLEAN.replace("NA", '"NA').replace("ring", '"ring'), 2, "note", "quote"),
        (CLEAN.replace("NA", '"NA').replace("twice", '12"'), 2, "note", "quote"),
        (CLEAN.replace("Sam", '"Sam" Lee'), 4, "buyer", "quote"),
        (CLEAN + '4,Al,1,2023-01-01,,"cut ""', 5, "note", "quote"),
        (CLEAN.replace("Inès", "Lee, Inès"), 3, None, "delimiter"),
        (BODY + CLEAN, 1, None, "skip_rows"),
        (CLEAN.replace("\n", ",\n").replace("twice,", "twice,x"), 4, None, "columns"),
        (CLEAN.replace("note", "buyer"), 1, "buyer", "columns"),
        (CLEAN.replace("Jörg Weiß", "Al").replace("Inès", "Ирина").encode("cp1251"), 3, None, "encoding"),
        (CLEAN.replace("Jörg Weiß", "Al").replace("Inès", "Michał Dąb").encode("cp1250"), 3, None, "encoding"),
        (CLEAN.replace("Jörg Weiß", "Al").replace("Inès", "Erdős").encode("cp1250"), 3, None, "encoding"),
        (CLEAN.encode("cp1252"), 2, None, "encoding"),
        *((CLEAN.encode(name), 1, None, "encoding") for name in ("utf-16-le", "utf-16-be", "utf-32-be")),
        (CLEAN.replace("Jörg Weiß", "Al").replace("Inès", "王").encode("gbk"), 3, None, "encoding"),
        (CLEAN.encode() + "4,Zoé,1,2023-01-01,,\n".encode("cp1252"), 5, None, "encoding"),
        ("\n", 1, None, None),
    ],
)
def test_an_error_names_the_place_and_the_option(load, content, line, name, option):
    with pytest.raises(ex.StreamFailed) as caught:
        load(content)
    error = caught.value
    assert (error.line, error.column, error.option) == (line, name, option)
    assert f"data.csv, line {line}" in str(error)
    assert name is None or f'column "{name}"' in str(error)
    assert option is None or f"{option}=" in str(error)


def test_errors_of_the_engine_name_the_line_too(load):
    with pytest.raises(ex.DuplicateKey, match=r"data\.csv, line 7: ") as caught:
        load("Title\n" + CLEAN + "\n2,Al,1,2023-01-01,,\n")
    assert (caught.value.row, caught.value.details["line"]) == (3, 7)
    with pytest.raises(ex.NullViolation, match=r'line 3: .*column "total"'):
        load(CLEAN.replace(",7,", ",NULL,"))
    with pytest.raises(ex.UsageError, match=r'data\.csv: .*column "buyer" is missing'):
        load("id\n1\n")
    with pytest.raises(ex.UnknownColumn, match=r'line 2: column "memo" does not exist.*columns='):
        load("Title\n" + CLEAN.replace("note", "memo"))


def test_text_is_kept_as_it_is(column):
    texts = ["NA", "null", "\\N", " padded ", "007", 'vinyl 12"', "\ufeff"]
    assert column(str, *texts, "", '""') == [*texts, None, ""]
    assert column(str, "NA", '"NA"', "", null_values=["NA"]) == [None, None, ""]
    assert column(str, '""', null_values=[""]) == [None]
    assert column(bytes, "abc", "") == [b"abc", None]


def test_a_named_code_page_is_decoded(load):
    text = "Conceição – “5 €” à 20°C, più, où, 1ère, cœur, ¿Señor?, Ærø, ääni, «à», 3 m³"  # noqa: RUF001
    assert load(f"id;text\n1;{text}\n".encode("cp1252"), Note, encoding="cp1252") == [Note(1, text)]


def test_bytes_that_are_no_text_reach_a_column_of_bytes(load):
    class Blob(au.Row, key="id"):
        id: int
        data: bytes

    assert load(b"id,data\n1,\xe9\xff\n", Blob) == [Blob(1, b"\xe9\xff")]


def test_numbers(column):
    assert column(int, " 12 ", "+3", "0x1F", "4.0", "1 234", "1,234,567", "n/a") == [12, 3, 31, 4, 1234, 1234567, None]
    assert column(float, "1.234", "2,5", "1,5e3", "-1.000.000") == [1234, 2.5, 1500, -1e6]
    assert column(float, "1.234", "1.000", delimiter=",") == [1.234, 1]
    assert column(float, "1.234", decimal=",") == [1234]
    assert column(Money, "1,234", "12,34,567.5", "1e2") == [1234, Decimal("1234567.5"), 100]
    assert str(column(float, "NaN", "-inf")) == "[nan, -inf]"


@pytest.mark.parametrize(
    ("kind", "field"),
    [
        (int, "1.5"), (int, "1.23457E+15"), (int, str(2**63)), (au.Int8, "128"), (float, "1e999"), (float, "1,23,4"),
        (Money, "NaN"), (Money, "1e10"), (Money, "1e-9223372036854775808"), (Money, "5 kg"), (dt.date, "2023-02-30"),
        (dt.date, "2023-01-01 10:00"), (dt.date, "1 Mar 24"), (dt.date, "45000"), (dt.time, "24:00"),
        (dt.datetime, "2023-01-01 10:00:00.0000001"), (dt.datetime, "2023-01-01T10:00Z"), (au.Instant, "2023-01-01"),
    ],
)  # fmt: skip
def test_no_value_is_rounded_or_guessed(column, kind, field):
    with pytest.raises(ex.StreamFailed, match='line 2, column "value"'):
        column(kind, field)


def test_dates_and_times(column):
    at = dt.datetime(2023, 4, 2, 15, 4)
    assert column(dt.date, "02.04.2023", "20230402") == [at.date()] * 2
    assert column(dt.date, "02/04/2023", date_format="MDY") == [dt.date(2023, 2, 4)]
    assert column(dt.time, "15:04", "3:04:00 PM", "15:04:00.000000000") == [at.time()] * 3
    assert column(dt.datetime, "2023-04-02T15:04", "2023-04-02 3:04 pm", "2023-04-02") == [
        at,
        at,
        at.replace(hour=0, minute=0),
    ]
    assert column(dt.datetime, "02/04/23 15.04.00.5", date_format="%d/%m/%y %H.%M.%S.%f") == [
        at.replace(microsecond=500_000)
    ]
    zones = ["15:04Z", "15:04:00 UTC", "17:04+02", "20:34:00+0530", "14:04:00-01:00"]
    assert column(au.Instant, *(f"2023-04-02 {time}" for time in zones)) == [at.replace(tzinfo=dt.UTC)] * 5


def test_a_late_row_or_another_column_settles_a_convention(load, column, monkeypatch):
    class Stay(au.Row, key="id"):
        id: int
        first: dt.date
        last: dt.date

    monkeypatch.setattr(decoding, "BLOCK_BYTES", 64)
    assert column(dt.date, *["01/02/2023"] * 50, "01/13/2023")[0] == dt.date(2023, 1, 2)
    assert column(float, *["1.500"] * 50, '"2,5"', delimiter=",")[0] == 1500
    assert load("id,first,last\n1,01/02/2023,13/02/2023\n", Stay)[0].first == dt.date(2023, 2, 1)
    with pytest.raises(ex.StreamFailed, match="line 202: the text is not valid UTF-8"):
        load(("id,text\n" + "\n" * 200 + "1,café\n").encode("cp1252"), Note)


def test_plain_tsv_has_no_quoting(load):
    texts = ['"Weird Al', "plain", '12" vinyl', "last"]
    plain = "id\ttext\n" + "".join(f"{number}\t{text}\n" for number, text in enumerate(texts))
    assert [note.text for note in load(plain, Note, "a.tsv")] == texts
    assert load('id\ttext\n1\t"a\t""b""\nc"\n', Note, "a.tsv") == [Note(1, 'a\t"b"\nc')]
    doubtful = 'id\ttext\n1\t"Weird Al\n2\tvinyl 12"\n'
    with pytest.raises(ex.StreamFailed, match=r"line 2.*ambiguous"):
        load(doubtful, Note, "a.tsv")
    assert [len(load(doubtful, Note, "a.tsv", quote=quote)) for quote in ("", '"')] == [2, 1]


def test_blank_rows_are_rows_where_the_table_numbers_them(load):
    class Answer(au.Row, key="id"):
        first: int | None
        second: int | None
        id: int = au.auto()

    assert len(load("first,second\n1,2\n,\n", Answer)) == 2
    assert len(load("first,second\n1,2\n,\n", Answer, skip_blank_rows=True)) == 1


@pytest.mark.parametrize("seed", range(count(quick=12, full=200)))
def test_any_text_survives_any_block_boundary(load, monkeypatch, seed):
    rng = random.Random(seed)
    pieces = ["\r\n", "\r", "\n", '"', ",", " ", "é", "😀", "\ufeff", "text"]
    notes = [Note(number, "".join(rng.choices(pieces, k=rng.randint(1, 6)))) for number in range(40)]
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC, lineterminator=rng.choice(["\n", "\r\n", "\r"]))
    writer.writerows([("text", "id"), *((note.text, note.id) for note in notes)])
    monkeypatch.setattr(decoding, "BLOCK_BYTES", rng.randint(4, 40))
    encoding = rng.choice(["utf-8", "utf-16"])
    # Some of the random texts look like rows, which is ambiguous without the option.
    assert load(text.getvalue().encode(encoding), Note, quote='"') == notes
    with pytest.raises(ex.StreamFailed) as caught:
        load((text.getvalue() + "x,y").encode(encoding), Note, quote='"')
    assert caught.value.line == len(text.getvalue().encode().splitlines()) + 1


def test_a_field_of_megabytes(load):
    text = 'a "line"\r\n' * 500_000
    assert load('id,text\n1,"' + text.replace('"', '""') + '"\n2,x\n', Note) == [Note(1, text), Note(2, "x")]


def test_memory_is_bounded_even_after_an_open_quote(cluster, write, monkeypatch):
    monkeypatch.setattr(decoding, "BLOCK_BYTES", 1 << 16)
    monkeypatch.setattr(csv_file, "RECORD_BYTES_MAX", 1 << 18)
    rows = "".join(f"{number},{'x' * 1000}\n" for number in range(1, 8_000))
    good, bad = write("id,text\n" + rows, "good.csv"), write('id,text\n0,"open\n' + rows, "bad.csv")
    table = cluster.create_table("streamed", Note)
    tracemalloc.start()
    try:
        with pytest.raises(ex.StreamFailed, match=r"line 2: the row is longer than"):
            cluster.load(table, bad)
        assert cluster.load(table, good) == 7_999
        assert tracemalloc.get_traced_memory()[1] < len(rows) / 2
    finally:
        tracemalloc.stop()


def test_csv_needs_no_library(write):
    program = (
        "import sys; sys.modules.update(pyarrow=None, polars=None, numpy=None, pandas=None); sys.stderr = None\n"
        "import aurora_engine as au\n"
        "with au.open(memory=True) as db: print(db.load('orders', sys.argv[1], key='id'))"
    )
    assert subprocess.check_output([sys.executable, "-c", program, write(EUROPEAN)], text=True) == "3\n"


@pytest.mark.parametrize(
    "options",
    [
        {"delimiter": "::"}, {"delimiter": '"'}, {"encoding": "hex"}, {"skip_rows": -1}, {"null_values": "NA"},
        {"date_format": "dd/mm/yyyy"}, {"date_format": {"nowhere": "DMY"}}, {"header": []}, {"format": "xlsx"},
    ],
)  # fmt: skip
def test_a_bad_option_is_refused(load, options):
    with pytest.raises(ex.InvalidOption) as caught:
        load(CLEAN, **options)
    assert caught.value.option == next(iter(options))


def test_an_unknown_option_is_refused(load):
    with pytest.raises(TypeError, match=r"'sep'.*delimiter"):
        load(CLEAN, sep=";")
