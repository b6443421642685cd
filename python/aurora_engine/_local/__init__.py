"""A whole distributed cluster on this machine, for ``aurora-engine up``."""
