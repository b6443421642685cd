"""The entry point of ``aurora-engine`` and ``python -m aurora_engine``."""

import sys

from aurora_engine.cli import main

__all__ = ["main"]

if __name__ == "__main__":
    sys.exit(main())
