#!/usr/bin/env python3
"""Checks that imports in the Python package point one way.

A module may import from its own layer and from the layers listed before it, and no modules may import each other in
a cycle. So the core imports none of the tools. Every import counts, also under `TYPE_CHECKING`, inside functions and
through `import_module`. `_engine.pyi` is not read: it describes the extension module, which imports only the
exceptions.

Usage: tools/check_python_layers.py [ROOT]. It prints one line per violation and exits with 1 if there is any.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Collection, Iterator
from graphlib import CycleError, TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

PACKAGE = "aurora_engine"
CORE = (
    "exceptions _engine _util audit _schema _files _query _export history backup change_log replication status "
    "endpoints notifications faults aio cluster _hooks"
).split()
"""What an open cluster is made of."""
TOOLS = ["verifier", "_http", "console", "server"]
"""What checks or serves a cluster."""
FRONT = (
    "api watch dbapi _sqlalchemy_async sqlalchemy django _supervisor _local cli __init__ pytest_plugin __main__"
).split()
"""`api` joins the core and the tools into the public `Cluster`. The others use that."""
LAYERS = CORE + TOOLS + FRONT
"""The top-level modules and subpackages, bottom layer first."""
INDEPENDENT = {"verifier": ("verifier", "exceptions")}
"""The layers that may import only these. The verifier must share no code with what it checks."""


def layer_of(module: str) -> str:
    """Returns the top-level module or subpackage that contains a module."""
    return f"{module}.__init__".split(".")[1]


def imports_of(path: Path, package: str, modules: Collection[str]) -> Iterator[tuple[int, str]]:
    """Yields the line and the target of each import from our package. The file belongs to `package`."""
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            targets = {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            anchor = package.rsplit(".", node.level - 1)[0] if node.level else None
            base = ".".join(filter(None, (anchor, node.module)))
            targets = {name if (name := f"{base}.{alias.name}") in modules else base for alias in node.names}
        elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith(("import_module", "__import__")):
            names = [first.value for first in node.args[:1] if isinstance(first, ast.Constant)]
            targets = {resolve_name(name, package) for name in names if isinstance(name, str)}
        else:
            continue
        yield from ((node.lineno, target) for target in sorted(targets) if target.partition(".")[0] == PACKAGE)


def violations(root: Path) -> Iterator[str]:
    """Yields one message for each violation in the repository at `root`."""
    source = root / "python"
    paths = {
        ".".join(path.relative_to(source).with_suffix("").parts).removesuffix(".__init__"): path
        for path in sorted((source / PACKAGE).rglob("*.py"))
    }
    if not paths:
        yield f"{source / PACKAGE} has no Python modules"
    modules = {*paths, f"{PACKAGE}._engine"}
    graph: TopologicalSorter[str] = TopologicalSorter()
    for module, path in paths.items():
        layer, shown = layer_of(module), path.relative_to(root)
        if layer not in LAYERS:
            yield f"{shown}: {layer} is not a known layer; add it to CORE, TOOLS or FRONT"
            continue
        for line, target in imports_of(path, ".".join(path.parent.relative_to(source).parts), modules):
            graph.add(module, target)
            if target not in modules:
                yield f"{shown}:{line}: {target} is not a module of the package; import from the current path"
            elif layer_of(target) in LAYERS[LAYERS.index(layer) + 1 :]:
                yield f"{shown}:{line}: {layer} imports {target}, which is in a higher layer"
            elif layer_of(target) not in INDEPENDENT.get(layer, LAYERS):
                yield f"{shown}:{line}: {layer} imports {target}, but must stay independent"
    try:
        graph.prepare()
    except CycleError as error:
        yield f"import cycle: {' -> '.join(reversed(error.args[1]))}"


def main() -> int:
    """Prints the violations and returns the exit status."""
    found = list(violations(Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[1]))
    for message in found:
        print(message)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
