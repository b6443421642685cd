"""The fixtures of ``pytest_aurora_engine``, for ``-p aurora_engine.pytest_plugin`` and for imports."""

from pytest_aurora_engine import aurora_db, aurora_fill, aurora_template, aurora_url

__all__ = ["aurora_db", "aurora_fill", "aurora_template", "aurora_url"]
