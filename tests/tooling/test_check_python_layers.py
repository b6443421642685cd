"""tools/check_python_layers.py accepts the package, and reports upward imports and cycles in any form."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


def check(root):
    done = subprocess.run(
        [sys.executable, ROOT / "tools" / "check_python_layers.py", root], capture_output=True, text=True, check=False
    )
    assert done.stderr == ""
    return done.returncode, done.stdout


def package(root, files):
    empty = dict.fromkeys(("__init__", "cluster/__init__", "cluster/ddl", "status/__init__"), "")
    for name, text in {**empty, **files}.items():
        path = root / "python" / "aurora_engine" / f"{name}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return root


def test_the_package_passes():
    assert check(ROOT) == (0, "")


def test_downward_imports_pass(tmp_path):
    text = "import os\nfrom aurora_engine import _engine, status\nfrom . import ddl"
    assert check(package(tmp_path, {"cluster/__init__": text})) == (0, "")


@pytest.mark.parametrize(
    "text",
    [
        "import aurora_engine.cluster",
        "from aurora_engine import cluster",
        "from aurora_engine import Cluster",
        "from aurora_engine.cluster.ddl import Definitions",
        "from ..cluster import ddl",
        "if TYPE_CHECKING:\n    from aurora_engine.cluster import Cluster",
        "def late():\n    from aurora_engine.cluster import Cluster",
        "def late():\n    return importlib.import_module('aurora_engine.cluster')",
        "def late():\n    return import_module('..cluster', __package__)",
    ],
)
def test_an_upward_import_fails(tmp_path, text):
    status, output = check(package(tmp_path, {"status/metrics": text}))
    assert status == 1
    assert "status/metrics.py" in output
    assert "higher layer" in output


@pytest.mark.parametrize("tool", ["server", "console", "verifier", "_http", "api", "cli"])
def test_the_core_imports_no_tool_even_in_a_function(tmp_path, tool):
    files = {tool: "", "cluster/ddl": f"def late():\n    from aurora_engine import {tool}"}
    status, output = check(package(tmp_path, files))
    assert status == 1
    assert f"cluster imports aurora_engine.{tool}, which is in a higher layer" in output


def test_the_verifier_imports_nothing_of_the_engine(tmp_path):
    status, output = check(package(tmp_path, {"verifier": "from aurora_engine import _engine"}))
    assert status == 1
    assert "must stay independent" in output


def test_a_cycle_within_a_layer_fails(tmp_path):
    files = {"cluster/__init__": "from . import ddl", "cluster/ddl": "if TYPE_CHECKING:\n    from . import Cluster"}
    status, output = check(package(tmp_path, files))
    assert status == 1
    assert output.startswith("import cycle: ")
    assert "aurora_engine.cluster.ddl" in output


@pytest.mark.parametrize(
    ("files", "message"),
    [({"extra": ""}, "not a known layer"), ({"cluster/ddl": "from aurora_engine.rows import Row"}, "current path")],
)
def test_a_module_outside_the_layers_fails(tmp_path, files, message):
    status, output = check(package(tmp_path, files))
    assert status == 1
    assert message in output


def test_a_missing_package_fails(tmp_path):
    assert check(tmp_path)[0] == 1
