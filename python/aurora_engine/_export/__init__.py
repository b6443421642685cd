"""Exports to Parquet: ``tables`` chooses the tables, ``parquet`` writes one, and ``folder`` places the files."""
