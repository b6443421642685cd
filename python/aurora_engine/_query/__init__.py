"""Inputs and outputs of queries: expressions, isolation levels, load sources, NumPy arrays and partitions."""
