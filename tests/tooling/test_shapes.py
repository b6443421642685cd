"""The suite of statement shapes: its files, how it judges outcomes, and its answers on a small shop."""

import psycopg
import pytest

import aurora_engine as au
from benches import shapes
from benches.shapes import Shape, compare, shop
from benches.shapes.compare import Client, Outcome

SCALE = 0.002


def test_every_shape_has_its_own_name_and_a_value_for_each_parameter():
    found = shapes.read(SCALE)
    assert len({shape.name for shape in found}) == len(found) > 250
    for shape in found:
        count = len(shape.parameters or ())
        assert f"${count + 1}" not in shape.statements[0], shape.name
        assert not count or (len(shape.statements) == 1 and f"${count}" in shape.statements[0]), shape.name


def test_only_the_outermost_order_counts():
    assert shapes.is_ordered("select (1) from (select 1 order by (1)) t order by 1")
    assert not shapes.is_ordered("select rank() over (order by a) from (select 1 order by (1)) t")


def test_the_worst_shape_is_one_that_takes_a_noticeable_time():
    shape = Shape("s", ())
    quick, slow, wrong = Outcome(shape, 9e-4, 1e-5), Outcome(shape, 4e-3, 1e-3), Outcome(shape, 1, 1e-3, fault="x")
    assert compare.worst([quick, slow, wrong]) is slow
    assert (quick.is_cliff, slow.is_cliff) == (False, True)
    assert compare.means([quick, slow, wrong]) == pytest.approx(((9e-4 * 4e-3) ** 0.5, 1e-4))


def test_a_different_answer_or_an_error_is_a_fault_and_changes_are_rolled_back():
    with (
        au.open(memory=True) as db,
        db.serve(port=0, trust=True) as server,
        psycopg.connect(server.url, autocommit=True) as first,
        psycopg.connect(server.url, autocommit=True) as second,
    ):

        def fault(statement):
            return compare.compare(Shape("s", (statement,)), Client(first, 60), Client(second, 60), 2).fault

        first.execute("create table t (id int primary key)")
        assert fault("insert into t values (1) returning id") == ""
        assert first.execute("select count(*) from t").fetchone() == (0,)
        assert "division by zero" in fault("insert into t values (1 / 0)")
        assert fault("select pg_backend_pid()").startswith("the answer is")
        assert "missing" in fault("select * from missing")


def test_the_shop_has_the_rows_that_the_shapes_ask_for():
    with (
        au.open(memory=True) as db,
        db.serve(port=0, trust=True) as server,
        psycopg.connect(server.url, autocommit=True) as connection,
    ):
        shop.load([connection], SCALE)
        assert connection.execute("select count(*) from order_items").fetchone() == (1_000_000 * SCALE,)
        client = Client(connection, 60)
        by_key = [shape for shape in shapes.read(SCALE) if shape.name.startswith("lookups.by_")]
        rows = {shape.name: client.run(shape)[1][0].ntuples for shape in by_key}
        assert set(rows.values()) == {1}, rows
