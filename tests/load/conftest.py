"""Fixtures of the tests that load files."""

import importlib.util

import pytest


@pytest.fixture(params=["pyarrow", "polars"])
def library(request, monkeypatch):
    """Parquet is read by this library, as if the other were not installed."""
    find_spec, absent = importlib.util.find_spec, {"pyarrow", "polars"} - {request.param}
    monkeypatch.setattr(
        importlib.util, "find_spec", lambda name, *rest: None if name in absent else find_spec(name, *rest)
    )
    return request.param


@pytest.fixture
def write(tmp_path):
    """Writes a file under the test's directory, without translating line ends."""

    def write(content, name="data.csv"):
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    return write
