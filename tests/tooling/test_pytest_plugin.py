"""The plugin is imported by every pytest run of an environment, so it must be light."""

import subprocess
import sys
import tomllib
from pathlib import Path


def test_loading_the_plugin_does_not_import_the_engine():
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]
    [module] = project["entry-points"]["pytest11"].values()
    program = f"import sys, {module}; assert {module}.aurora_db; sys.exit('aurora_engine' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0
