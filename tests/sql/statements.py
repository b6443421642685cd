"""Runs statements in tests."""

import pytest

import aurora_engine as au


def run(source, *statements):
    """Returns the rows of the last statement."""
    return [list(source.sql(statement)) for statement in statements][-1]


def state(source, statement):
    with pytest.raises(au.AuroraError) as caught:
        run(source, statement)
    return caught.value.sqlstate
