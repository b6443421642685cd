#!/usr/bin/env python3
"""Fails when a layer reaches where it must not.

The rules:

- Dependencies between crates point one way, and only crates in rust/testing enable injected bugs.
- A crate with folders lists its modules in lib.rs, bottom layer first, in rows that start with ``//! | `name` |``.
  A module imports only from those listed before it.
- The crates below the cluster depend on nothing that brings randomness, clocks or an executor, and their code does not
  name the clock, threads, files or sockets of `std`. Clippy's `disallowed-methods` (clippy.toml) sees calls; this
  check sees imports, types and Cargo.toml.
- The instances of a cluster reach the storage nodes only through `NodeLink`.
- Every test file is compiled by some test program. The other rules do not apply to tests.

Usage: tools/check_layers.py [ROOT]. It prints one line per violation and exits with 1 if there is any.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

# What each layer may depend on: page <- redo <- proto, control <- store, engine <- runtime <- session <- sql <-
# wire <- py.
_BELOW_SHELL = {"page", "redo", "proto", "control", "store", "vector", "scan", "engine", "node", "coordinator"}
# The runtime is the facade of these crates: no crate above it may depend on the other three.
_CLUSTER_LAYERS = ("os", "volume", "instance", "runtime")
_BELOW_SQL = _BELOW_SHELL | {"memory", "stack", "unicode", "runtime", "session", "datum", "sql-syntax"}
# Each may use the rows before its own. So the binder, the planner and the executor are compiled side by side.
_SQL_ROWS = (
    {"sql-catalog"},
    {"sql-plan"},
    {"sql-system"},
    {"sql-binder", "sql-planner", "sql-execute"},
    {"sql-schema"},
    {"sql"},
)
_SQL_LAYERS = {
    "sql-syntax": {"memory", "stack", "datum"},
    **{layer: _BELOW_SQL.union(*_SQL_ROWS[:rank]) for rank, row in enumerate(_SQL_ROWS) for layer in row},
}
ALLOWED: dict[str, set[str]] = {
    "page": set(),
    "redo": {"page"},
    "proto": {"page", "redo"},
    "control": {"page", "redo", "proto"},
    "store": {"page", "redo", "proto", "control"},
    "node": {"page", "redo", "proto", "store"},
    "coordinator": {"page", "redo", "proto", "control", "node"},
    "fork": set(),
    "stack": set(),
    "memory": {"fork", "stack"},
    "etcd": {"store", "node", "fork"},
    "net": {"proto", "node", "fork", "etcd"},
    "vector": set(),
    "unicode": set(),
    "scan": {"page", "stack", "unicode", "vector"},
    "files": {"page", "scan"},
    "engine": {"page", "redo", "proto", "control", "vector", "scan"},
    "backup": {"page", "redo", "proto", "control", "store"},
    **{
        layer: _BELOW_SHELL | {"backup", "fork", "memory", "net"} | set(_CLUSTER_LAYERS[:rank])
        for rank, layer in enumerate(_CLUSTER_LAYERS)
    },
    "sim": _BELOW_SHELL,
    "fuzz": _BELOW_SHELL | {"sim", "sql-syntax"},
    "shuttle": _BELOW_SHELL | {"memory", "runtime"},
    "session": _BELOW_SHELL | {"memory", "runtime"},
    "datum": {"memory", "stack", "unicode", "vector"},
    **_SQL_LAYERS,
    "wire": _BELOW_SHELL | {"memory", "runtime", "session", "datum", "sql"},
    "py": _BELOW_SHELL | {"files", "memory", "runtime", "session", "datum", "sql", "wire"},
}
SHELLS = {*"backup etcd files fork memory net session datum wire shuttle py".split(), *_CLUSTER_LAYERS, *_SQL_LAYERS}
TESTING = {"sim", "fuzz", "shuttle"}
# Crates that must list their modules in order.
LAYERED = {
    *"store node coordinator etcd net vector scan files engine backup session datum wire py".split(),
    *_CLUSTER_LAYERS,
    *_SQL_LAYERS,
}

# Crates that bring randomness, a clock, threads or an executor of their own.
BANNED_CRATES = set(
    """
    ahash async-std chrono crossbeam-channel fastrand getrandom jiff mio nanorand num_cpus oorandom quanta rand
    rand_chacha rand_core rayon rustix smol tempfile time tokio uuid
    """.split()
)
# The scan kernel uses chrono's calendar and jiff's time zones. Their clocks are among the banned paths.
CALENDAR_ONLY = {("scan", "chrono"), ("scan", "jiff")}

# Paths that code below the shells does not name.
BANNED_PATHS = (
    "chrono::Local",
    "chrono::Utc",
    "chrono::offset",
    "chrono::prelude",
    "jiff::Timestamp::now",
    "jiff::Zoned",
    "std::time::Instant",
    "std::time::SystemTime",
    "std::time::UNIX_EPOCH",
    "std::thread",
    "std::fs",
    "std::net",
    "std::env",
    "std::process",
    "std::hash::RandomState",
    "std::collections::hash_map::RandomState",
)
# What a program's main.rs takes from its caller and gives back, and how it uses the cores; nothing below it may.
ENTRY_PATHS = {
    "std::env::args",
    "std::fs::read_to_string",
    "std::process::ExitCode",
    "std::thread",
    "std::time::Instant",
}
# A module imported whole hides what is taken from it.
WHOLE_MODULES = {"chrono", "std", "std::time"}


@dataclass(frozen=True, order=True)
class Violation:
    """One thing that is not allowed, and where it stands."""

    where: str
    what: str

    def __str__(self) -> str:
        return f"{self.where}: {self.what}"


def layer_of(package: str) -> str:
    """`aurora-page` is the layer `page`."""
    return package.removeprefix("aurora-")


def check_dependencies(packages: Iterable[dict[str, Any]]) -> Iterator[Violation]:
    """Check the edges of `cargo metadata`'s packages: direct dependencies of every kind."""
    for package in packages:
        name = package["name"]
        layer = layer_of(name)
        if layer not in ALLOWED:
            yield Violation(name, "is no layer of tools/check_layers.py: say in ALLOWED what it may use")
            continue
        for dependency in package["dependencies"]:
            target = dependency["name"]
            if (layer, target) in CALENDAR_ONLY:
                continue
            if target.startswith("aurora-"):
                if dependency.get("features") and layer not in TESTING:
                    yield Violation(name, f"enables features of {target}: injected bugs must not be shipped")
                if layer_of(target) not in ALLOWED[layer]:
                    allowed = ", ".join(sorted(ALLOWED[layer])) or "no other layer"
                    yield Violation(name, f"depends on {target}; it may depend on {allowed}")
            elif target in BANNED_CRATES and layer not in SHELLS and dependency["kind"] != "dev":
                yield Violation(name, f"depends on {target}: time, randomness, threads and disks are handed in")


_TOKEN = re.compile(
    r"""
      //[^\n]*
    | b?r(?P<hashes>\#*)".*?"(?P=hashes)
    | b?"(?:\\.|[^"\\])*"
    | b?'(?:\\(?:x[0-9a-fA-F]{2}|u\{[^}]*\}|.)|[^'\\\n])'
    """,
    re.VERBOSE | re.DOTALL,
)


def _blank(text: str) -> str:
    return "\n".join(" " * len(line) for line in text.split("\n"))


def _without_block_comments(source: str) -> str:
    """Blank `/* ... */`, which nest; line comments and strings are already gone."""
    out, depth = [], 0
    for part in re.split(r"(/\*|\*/)", source):
        depth += part == "/*"
        out.append(_blank(part) if depth else part)
        if depth and part == "*/":
            depth -= 1
    return "".join(out)


def code_of(source: str) -> str:
    """Return the source with comments, strings and characters blanked; every line keeps its number."""
    return _without_block_comments(_TOKEN.sub(lambda match: _blank(match.group()), source))


_TEST_ITEM = re.compile(r"#\[cfg\((?:all\()?test\b[^\]]*\]\s*(?:#\[[^\]]*\]\s*)*")
_TEST_MODULE_FILE = re.compile(r"(?:pub(?:\([^)]*\))?\s+)?mod\s+(\w+)\s*;")


def _end_of_item(code: str, start: int) -> int:
    """Return the end of the item at `start`: its `;` before any brace, or the brace that closes it."""
    depth = 0
    for i in range(start, len(code)):
        if code[i] == "{":
            depth += 1
        elif code[i] == "}":
            depth -= 1
            if depth == 0:
                return i + 1
        elif code[i] == ";" and depth == 0:
            return i + 1
    return len(code)


def split_tests(code: str) -> tuple[str, set[str]]:
    """Blank what stands under `#[cfg(test)]`; also return the names of modules so declared in files of their own."""
    files: set[str] = set()
    while match := _TEST_ITEM.search(code):
        if module := _TEST_MODULE_FILE.match(code, match.end()):
            files.add(module.group(1))
        end = _end_of_item(code, match.end())
        code = code[: match.start()] + _blank(code[match.start() : end]) + code[end:]
    return code, files


def _use_paths(tree: str, prefix: str = "") -> Iterator[str]:
    """Expand a use tree: `std::{fs, time::{self, Instant}}` names three paths."""
    tree = tree.strip()
    if "{" not in tree:
        path = re.split(r"\s+as\s+", tree)[0].strip()
        full = f"{prefix}{path}"
        yield full.removesuffix("::self").removesuffix("::*").removeprefix("::")
        return
    head, _, rest = tree.partition("{")
    depth, item = 0, ""
    for char in rest[: rest.rindex("}")]:
        if char == "," and depth == 0:
            if item.strip():
                yield from _use_paths(item, prefix + head.strip())
            item = ""
            continue
        depth += (char == "{") - (char == "}")
        item += char
    if item.strip():
        yield from _use_paths(item, prefix + head.strip())


_USE = re.compile(r"\buse\s+([^;]+);")


def paths_of(code: str, roots: tuple[str, ...] = ("std",)) -> Iterator[tuple[int, str, bool]]:
    """Yield (line, path, imported) for every path that begins with one of `roots`."""
    for match in _USE.finditer(code):
        line = code.count("\n", 0, match.start()) + 1
        for path in _use_paths(match.group(1)):
            if path.partition("::")[0] in roots:
                yield line, path, True
    inline = _USE.sub(lambda match: _blank(match.group()), code)
    for match in re.finditer(rf"(?<![\w:])(?:::)?(?:{'|'.join(roots)})(?:\s*::\s*\w+)+", inline):
        yield inline.count("\n", 0, match.start()) + 1, re.sub(r"\s", "", match.group()).removeprefix("::"), False


def check_source(code: str, where: str) -> Iterator[Violation]:
    """Check code that `code_of` and `split_tests` have prepared."""
    entry = where.endswith("/src/main.rs")
    for line, path, imported in paths_of(code, ("std", "chrono", "jiff")):
        if entry and any(path == allowed or path.startswith(f"{allowed}::") for allowed in ENTRY_PATHS):
            continue
        banned = next((b for b in BANNED_PATHS if path == b or path.startswith(f"{b}::")), None)
        if banned:
            yield Violation(f"{where}:{line}", f"names {path}: only rust/cluster and rust/py touch {banned}")
        elif imported and path in WHOLE_MODULES:
            yield Violation(f"{where}:{line}", f"imports all of {path}: name the items that are meant")


def shipped_sources(source_dir: Path) -> Iterator[tuple[Path, str]]:
    """Yield the prepared code of each file of a crate, less the files that are test modules."""
    prepared: dict[Path, str] = {}
    tests: set[Path] = set()
    for path in sorted(source_dir.rglob("*.rs")):
        code, modules = split_tests(code_of(path.read_text(encoding="utf-8")))
        prepared[path] = code
        folder = path.parent if path.stem in {"lib", "main", "mod"} else path.with_suffix("")
        for module in modules:
            tests |= {folder / f"{module}.rs", folder / module}
    for path, code in prepared.items():
        if not any(path == test or test in path.parents for test in tests):
            yield path, code


_LAYER_ROW = re.compile(r"^//! \|([^|]*`[^|]*)\|", re.MULTILINE)


def _top_level_name(path: str, module: tuple[str, ...]) -> str:
    """Return the name below the crate's root that a `crate::` or `super::` path in `module` leads to."""
    parts = list(module)
    for part in path.split("::"):
        parts = [] if part == "crate" else parts[:-1] if part == "super" else [*parts, part]
    return parts[0] if parts else ""


# A SQL type points to its table of operations, and those take typed values. This file alone closes that cycle.
_TYPE_OPERATIONS = "datum/src/types/custom.rs"


def check_modules(source_dir: Path, root: Path) -> Iterator[Violation]:
    """Check that each top-level module imports only from those that lib.rs lists before it."""
    lib = source_dir / "lib.rs"
    rows = _LAYER_ROW.findall(lib.read_text(encoding="utf-8"))
    order = [name for row in rows for name in re.findall(r"`(\w+)/?`", row)]
    sources = dict(shipped_sources(source_dir))
    # A name that lib.rs re-exports belongs to the module that it comes from.
    exported = (
        path.removeprefix("crate::").split("::") for use in _USE.findall(sources[lib]) for path in _use_paths(use)
    )
    origins = {parts[-1]: parts[0] for parts in exported if parts[-1] not in order}
    for path, code in sources.items():
        module = tuple(part for part in path.relative_to(source_dir).with_suffix("").parts if part != "mod")
        if module[0] in {"lib", "main"} or path.as_posix().endswith(_TYPE_OPERATIONS):
            continue
        where = str(path.relative_to(root))
        if module[0] not in order:
            yield Violation(str(lib.relative_to(root)), f"does not list `{module[0]}` in its table of layers")
            continue
        for line, used, _ in paths_of(code, ("crate", "super")):
            name = _top_level_name(used, module)
            target = origins.get(name, name)
            if target in order and order.index(target) > order.index(module[0]):
                yield Violation(f"{where}:{line}", f"imports {used}, but `{target}` is above `{module[0]}`")


INSTANCE_MODULES = ("scan_cache", "instance", "query", "load", "shared")
_NODE_ACCESS = re.compile(r"\baurora_volume::node\b|\.(?:node|nodes|living|devices|with_copies)\(|\.store\.")


def check_node_access(source_dir: Path, root: Path) -> Iterator[Violation]:
    """Find code of an instance that touches a storage node in its own process."""
    for path, code in shipped_sources(source_dir):
        if path.relative_to(source_dir).parts[0] in INSTANCE_MODULES:
            for match in _NODE_ACCESS.finditer(code):
                where = f"{path.relative_to(root)}:{code.count(chr(10), 0, match.start()) + 1}"
                yield Violation(where, f"`{match.group()}` reaches a storage node directly: go through NodeLink")


_MODULE = re.compile(r'^(?:#\[path = "(.+)"\]\n)?(?:pub(?:\(\w+\))? )?mod (\w+);', re.MULTILINE)


def _compiled_with(path: Path, folder: Path) -> Iterator[Path]:
    """Yield a file and the files of the modules that it declares in `folder`, recursively."""
    yield path
    for elsewhere, name in _MODULE.findall(path.read_text(encoding="utf-8")):
        for child in [path.parent / elsewhere] if elsewhere else [folder / f"{name}.rs", folder / name / "mod.rs"]:
            if child.exists():
                yield from _compiled_with(child, folder / name)


def check_tests(package: dict[str, Any]) -> Iterator[Violation]:
    """Find test files that no test program compiles. Such a file would pass without running."""
    folder = Path(package["manifest_path"]).parent / "tests"
    programs = {Path(target["src_path"]) for target in package["targets"] if "test" in target["kind"]}
    compiled = {path for program in programs for path in _compiled_with(program, program.parent)}
    for path in sorted(set(folder.rglob("*.rs")) - compiled):
        name = path.relative_to(folder.parent)
        yield Violation(package["name"], f"{name} is never compiled: declare it as a module of a test program")


def check(root: Path) -> list[Violation]:
    """Check a whole workspace."""
    command = ["cargo", "metadata", "--no-deps", "--format-version", "1", "--manifest-path", str(root / "Cargo.toml")]
    packages = json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)["packages"]
    violations = list(check_dependencies(packages))
    for package in packages:
        violations += check_tests(package)
        layer, source_dir = layer_of(package["name"]), Path(package["manifest_path"]).parent / "src"
        if layer in LAYERED:
            violations += check_modules(source_dir, root.resolve())
        if layer in {"instance", "runtime"}:
            violations += check_node_access(source_dir, root.resolve())
        if layer in SHELLS:
            continue
        for path, code in shipped_sources(source_dir):
            violations += check_source(code, str(path.relative_to(root.resolve())))
    return sorted(set(violations))


def main() -> int:
    """Check the workspace of the first argument, else the one this file lies in."""
    root = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[1]
    violations = check(root.resolve())
    for violation in violations:
        print(violation)
    print(f"layers: {len(violations)} violation(s)" if violations else "layers: dependencies point one way")
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main())
