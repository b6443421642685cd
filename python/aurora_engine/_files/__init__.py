"""Reads the CSV, JSON Lines and Parquet files of ``load``, and infers the types of their columns."""
