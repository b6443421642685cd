"""Release builds get the stored profile, and find their functions in it however they are built."""

import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from benches.training.__main__ import COUNT_MIN, without_rare_functions

ROOT = Path(__file__).parents[2]
(RELEASE_RUSTC,) = re.findall(r'RUSTUP_TOOLCHAIN: "([\d.]+)"', (ROOT / ".github/workflows/ci.yml").read_text())
PROGRAM = 'fn main() { println!("{:?}", std::any::TypeId::of::<Marker>()); }\nstruct Marker;\n'


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A workspace of one program, which prints a hash of its crate's identity."""
    root = tmp_path / "a project"
    for name in (".cargo", "tools/profiles", "rust/small/src"):
        (root / name).mkdir(parents=True)
    for name in (".cargo/config.toml", "tools/rustc_with_profile.sh"):
        shutil.copy(ROOT / name, root / name)
    (root / "Cargo.toml").write_text('[workspace]\nresolver = "3"\nmembers = ["rust/small"]\n')
    (root / "rust/small/Cargo.toml").write_text('[package]\nname = "small"\nedition = "2024"\n')
    (root / "rust/small/src/main.rs").write_text(PROGRAM)
    return root


def cargo(project: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("CARGO_T", "RUSTC_"))}
    options = {"cwd": project, "env": environment | variables, "capture_output": True, "text": True}
    done = subprocess.run(["cargo", *arguments, "--offline"], check=False, **options)
    assert done.returncode == 0, done.stderr
    return done


def store_profile(project: Path, content: bytes) -> None:
    version = subprocess.run(["rustc", "--version"], capture_output=True, text=True, check=True).stdout.split()[1]
    (project / f"tools/profiles/rustc-{version}.profdata.gz").write_bytes(content)


def test_a_release_build_uses_the_profile_of_its_compiler_and_is_repeated_when_that_changes(project):
    store_profile(project, (ROOT / f"tools/profiles/rustc-{RELEASE_RUSTC}.profdata.gz").read_bytes())
    cargo(project, "build")
    assert not list(project.glob("target/**/*.profdata"))

    cargo(project, "build", "--release")
    (inputs,) = project.glob("target/release/deps/small-*.d")
    assert ".profdata" in inputs.read_text()
    assert "Compiling" not in cargo(project, "build", "--release").stderr

    (stored,) = project.glob("tools/profiles/*")
    os.utime(stored, (time.time() + 60,) * 2)
    assert "Compiling" in cargo(project, "build", "--release").stderr


def test_the_options_of_a_build_and_a_new_version_do_not_rename_its_functions(project):
    identity = cargo(project, "run", "--release").stdout
    assert cargo(project, "run", "--release", RUSTC_WRAPPER="", CARGO_TARGET_DIR="plain").stdout != identity
    with (project / "rust/small/Cargo.toml").open("a") as manifest:
        manifest.write('version = "7.0.0"\n')
    assert cargo(project, "run", "--release", CARGO_PROFILE_RELEASE_STRIP="true").stdout == identity


def test_a_build_that_records_has_the_names_of_one_that_does_not(project):
    counters = project / "counters.profraw"
    recording = {"AURORA_RECORD_PROFILE": "1", "LLVM_PROFILE_FILE": str(counters), "CARGO_TARGET_DIR": "recording"}
    assert cargo(project, "run", "--release", **recording).stdout == cargo(project, "run", "--release").stdout
    assert counters.stat().st_size > 0


def test_a_variable_with_a_hyphen_reaches_the_compiler(project):
    (project / "rust/small/src/main.rs").write_text('fn main() { print!(env!("A-B")); }')
    assert cargo(project, "run", **{"A-B": "kept"}).stdout == "kept"


def test_the_build_backend_restores_the_permission_that_a_source_distribution_loses(project):
    shutil.copy(ROOT / "tools/build_backend.py", project / "tools")
    (project / "tools/rustc_with_profile.sh").chmod(0o644)
    subprocess.run([sys.executable, "-c", "from build_backend import build_wheel"], cwd=project / "tools", check=True)
    cargo(project, "build", "--release")


def test_rare_functions_are_left_out_of_the_profile():
    def record(name: str, count: int) -> str:
        return f"{name}\n# Func Hash:\n987654\n# Num Counters:\n2\n# Counter Values:\n0\n{count}\n"

    header, values = "# IR level Instrumentation Flag\n:ir\n", "# Num Value Kinds:\n1\n# NumValueSites:\n1\n999\n"
    often, rare = record("often", COUNT_MIN) + values, record("rare", COUNT_MIN - 1) + values
    assert without_rare_functions(f"{header}{rare}\n{often}\n{rare}\n") == f"{header}{often}\n"
