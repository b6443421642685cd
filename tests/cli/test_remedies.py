"""A command's errors name its flags, and quote the user's data unchanged."""

import pickle
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.cli import main


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    with au.open(tmp_path / "shop") as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, price numeric(5, 2))")
    return tmp_path / "shop"


def test_the_errors_of_a_load_name_its_flags(shop: Path, tmp_path: Path, capsys) -> None:
    cases = [
        ("t", "id,x\n1,2\n", [], "pass --column x= to leave it out, or --column x=COLUMN"),
        ("t", "id,price\n1,1.234\n", [], 'ALTER TABLE "t" ALTER "price" TYPE numeric(6, 3), or create'),
        ("t", "id,price\n1,1.234\n", [], "with --type price=float64"),
        ("t", "id,price\n1,2\n2,3,4\n", [], "pass --delimiter if"),
        (
            "t",
            "id,price\n1,a header= name= b\n",
            [],
            "got 'a header= name= b'; correct the field, or pass --null-values",
        ),
        ("t", "id\n1\n", ["--skip-rows=-1"], "InvalidOption: --skip-rows: expected"),
        ("new", "id\n1\n", [], "pass --key to create it"),
    ]
    for table, text, flags, expected in cases:
        (file := tmp_path / "rows.csv").write_text(text)
        assert main(["load", str(shop), table, str(file), *flags]) == 2
        assert expected in capsys.readouterr().err


def test_an_error_of_the_engine_quotes_a_row_unchanged(shop: Path, tmp_path: Path, capsys) -> None:
    with au.open(shop) as db:
        db.sql("CREATE TABLE words (word text PRIMARY KEY)")
    (file := tmp_path / "rows.csv").write_text("word\na key= b\na key= b\n")
    assert main(["load", str(shop), "words", str(file)]) != 0
    assert "a key= b" in capsys.readouterr().err


def test_in_python_the_same_error_names_the_argument(shop: Path, tmp_path: Path) -> None:
    (file := tmp_path / "rows.csv").write_text("id,x\n1,2\n")
    with au.open(shop) as db, pytest.raises(au.exceptions.UnknownColumn, match=r"pass columns=\{'x': None\}") as caught:
        db.load("t", file)
    assert str(pickle.loads(pickle.dumps(caught.value))) == str(caught.value)
