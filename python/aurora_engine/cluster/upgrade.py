"""Converts what earlier releases have stored in the catalog."""

import logging

from aurora_engine import _engine

_log = logging.getLogger("aurora_engine")


def upgrade_catalog(cluster: _engine.Cluster, *, only_as_owner: bool = False) -> None:
    """Converts the old forms in a writable cluster, and logs what the operator should check."""
    if only_as_owner and not cluster._own_instance()[2]:  # noqa: SLF001
        return
    for line in cluster._upgrade_catalog():  # noqa: SLF001 - made for this
        _log.warning("upgrade: %s", line)
