"""Finds the Arrow extension types whose stored values would mislead."""

from __future__ import annotations

from typing import Any

# A period is stored as a count since 1970, and an interval without the side that is closed.
_FAULTS = {
    "pandas.period": "no column type holds pandas periods; convert them with .dt.to_timestamp() or .astype(str)",
    "pandas.interval": "no column type holds pandas intervals; convert them with .astype(str)",
}


def extension_faults(schema: Any) -> dict[str, str]:
    """Returns the fault and the remedy for each such column of a pyarrow schema."""
    return {field.name: _FAULTS[name] for field in schema if (name := _extension_name(field)) in _FAULTS}


def pandas_faults(metadata: dict[str, Any]) -> dict[str, str]:
    """Returns the same for the metadata that pandas writes to a Parquet file."""
    names = {it.get("field_name"): f"pandas.{it.get('numpy_type')}".partition("[")[0] for it in metadata["columns"]}
    return {column: _FAULTS[name] for column, name in names.items() if name in _FAULTS}


def _extension_name(field: Any) -> str:
    # Categories and lists have a value type. A type that nobody has registered is named only in the metadata.
    kind = getattr(field.type, "value_type", field.type)
    unregistered = (field.metadata or {}).get(b"ARROW:extension:name", b"")
    return str(getattr(kind, "extension_name", None) or unregistered.decode(errors="replace"))
