"""The lints that ride on the debug build fail `make lint`, and change nothing that the tests rely on."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
READS_THE_CLOCK = "pub fn planted() { let _ = std::time::Instant::now(); }\n"


def make(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
    # The small crate needs nothing installed.
    command = ["make", f"PY={sys.executable}", "PROTOC=", *arguments]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


def workspace(folder: Path, library: str, test: str = "") -> Path:
    """Writes a workspace of one crate, with the project's Makefile and lints."""
    for name in ("tools", "rust", "src", "tests"):
        (folder / name).mkdir()
    for name in ("Makefile", "clippy.toml", "tools/rustc_with_clippy.sh"):
        shutil.copy(ROOT / name, folder / name)
    (folder / "Cargo.toml").write_text('[package]\nname = "small"\nedition = "2024"\n[profile.dev]\nopt-level = 1\n')
    (folder / "src/lib.rs").write_text(library)
    (folder / "tests/main.rs").write_text(test)
    subprocess.run(["cargo", "generate-lockfile", "--quiet", "--offline"], cwd=folder, check=True)
    return folder


@pytest.mark.parametrize("clippy_pass", ["check", "build"])
@pytest.mark.parametrize(
    ("library", "test", "warning"),
    [
        (READS_THE_CLOCK, "", "use of a disallowed method"),
        ("", "pub const PI: f64 = 3.14159;", "approximate value"),
        ("", "fn unused() {}", "never used"),
    ],
    ids=["library", "denied in a test", "warned in a test"],
)
def test_a_warning_fails_every_time(tmp_path, clippy_pass, library, test, warning):
    workspace(tmp_path, library, test)
    for _ in range(2):
        done = make(tmp_path, "clippy", f"CLIPPY_PASS={clippy_pass}")
        assert done.returncode != 0
        assert warning in done.stderr


def test_a_new_rule_applies_to_what_is_already_built(tmp_path):
    rules = workspace(tmp_path, READS_THE_CLOCK) / "clippy.toml"
    rules.write_text("")
    assert make(tmp_path, "clippy", "CLIPPY_PASS=build").returncode == 0
    shutil.copy(ROOT / "clippy.toml", rules)
    assert "use of a disallowed method" in make(tmp_path, "clippy", "CLIPPY_PASS=build").stderr


def test_tests_may_read_the_clock_and_keep_their_debug_checks(tmp_path):
    library = "pub fn null() -> u64 { unsafe { *std::hint::black_box(std::ptr::null()) } }"
    test = """
        #[test] fn clock() { let _ = std::time::Instant::now(); }
        #[test] #[should_panic = "overflow"] fn sum() { let _ = std::hint::black_box(255u8) + 1; }
        #[test] #[should_panic = "planted"] fn assertion() { debug_assert!(std::hint::black_box(false), "planted"); }
        #[test] fn pointer() { small::null(); }
    """
    done = make(workspace(tmp_path, library, test), "clippy", "CLIPPY_PASS=build")
    assert done.returncode == 0, done.stderr
    (program,) = (path for path in tmp_path.glob("target/debug/deps/main-*") if not path.suffix)
    assert b"3 passed" in subprocess.run([program, "--skip", "pointer"], capture_output=True, check=True).stdout
    crashed = subprocess.run([program, "--nocapture", "pointer"], cwd=tmp_path, capture_output=True, check=False)
    assert b"null pointer dereference" in crashed.stderr
