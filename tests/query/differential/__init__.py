"""Random tables and queries for ``test_scan_differential.py``.

``values`` draws types and values, ``tables`` rows and the pages they lie on. ``terms`` writes one expression for the
engine, DuckDB and pyarrow; ``expressions`` and ``aggregates`` draw such terms, and ``queries`` puts them together.
"""
