"""What a load learns from the rest of a file, and how the command line asks for what it cannot learn."""

from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq

import aurora_engine as au
from aurora_engine.cli import main


def test_decimal_commas_in_one_column_make_integers_of_another(tmp_path):
    (tmp_path / "stock.csv").write_text("id;count;price\n1;1.500;2,50\n2;7;3,10\n")
    with au.open(memory=True) as db:
        db.load("stock", tmp_path / "stock.csv", key="id")
        result = db.sql("SELECT count, price FROM stock ORDER BY id")
        assert result.types == ["bigint", "numeric"]
        assert result.to_list() == [(1500, Decimal("2.50")), (7, Decimal("3.10"))]


def test_parquet_parts_without_a_suffix_are_found_in_a_folder(tmp_path):
    pq.write_table(pa.table({"id": [1, 2]}), tmp_path / "000000_0")
    pq.write_table(pa.table({"id": [3]}), tmp_path / "_metadata")
    (tmp_path / "README").write_text("PAR1 is how they begin")
    with au.open(memory=True) as db:
        assert db.load("parts", tmp_path, key="id") == 2


def test_the_command_names_its_flag_for_ambiguous_dates(tmp_path, capsys):
    (tmp_path / "days.csv").write_text("id,day\n1,01/02/2024\n")
    assert main(["load", str(tmp_path / "db"), "days", str(tmp_path / "days.csv"), "--key", "id"]) == 2
    assert 'pass --date-format "DMY"' in capsys.readouterr().err
