"""Table definitions: column types, keys, constraints, row classes, defaults and statistics."""
