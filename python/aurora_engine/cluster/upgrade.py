"""Converts what earlier releases have stored in the catalog."""

import logging

from aurora_engine import _engine

_log = logging.getLogger("aurora_engine")


def upgrade_catalog(cluster: _engine.Cluster, *, only_as_owner: bool = False) -> None:
    """Converts the old forms in a writable cluster, and logs what the operator should check."""
    for line in cluster._upgrade_catalog(only_as_owner):  # noqa: SLF001 - made for this
        _log.warning("upgrade: %s", line)
