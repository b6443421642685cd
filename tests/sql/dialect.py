"""Makes SQLAlchemy find the dialect, also where the package is not installed."""

import tomllib
from pathlib import Path

from sqlalchemy.dialects import registry


def register() -> None:
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]
    for name, target in project["entry-points"]["sqlalchemy.dialects"].items():
        registry.register(name, *target.split(":"))
