"""The names, parameters and flags that a release's manual showed still exist, unless the upgrade page has the step."""

import json
import pkgutil
import re

import pytest

from tests.compat import manual
from tests.compat.releases import each_manual

REMOVED = {
    "aurora_engine.open(unlimited_read_at)",
    *(f"aurora_engine.{name}.to_pandas(nullable_integers)" for name in ("AsyncScan", "Partition", "Scan", "SqlResult")),
    "aurora_engine.exceptions.UnknownInstance.there",
    "serve --unlimited-read-at",
    "status --looks",
}
"""What is gone on purpose. The last word of each must be on the upgrade page."""


def name_of(parameter: str) -> str:
    return parameter.split()[1].partition("=")[0]


def breaks(old: list[str], new: list[str]) -> bool:
    """Whether a call that the old parameters accepted now fails or gets other defaults."""
    positional = [one for one in old if one.startswith("POSITIONAL")]
    required = [one for one in new if one not in old and "=" not in one and not one.startswith("VAR_")]
    return new[: len(positional)] != positional or not set(old) <= set(new) or bool(required)


def differences(path: str, old: dict, new: dict):
    if old.get("parameters") is not None:
        kept = [one for one in old["parameters"] if f"{path}({name_of(one)})" not in REMOVED]
        if breaks(kept, new.get("parameters") or []):
            yield f"{path}: the parameters were {kept}, and are {new.get('parameters')}"
    for base in set(old.get("bases", ())) - set(new.get("bases", ())):
        yield f"{path} is no longer a {base}"
    for name, parameters in old.get("members", {}).items():
        if name in new.get("members", {}):
            yield from differences(f"{path}.{name}", {"parameters": parameters}, {"parameters": new["members"][name]})
        elif f"{path}.{name}" not in REMOVED:
            yield f"{path}.{name} is gone"


def problems(names: dict[str, dict]):
    for path in names.keys() - REMOVED:
        try:
            yield from differences(path, names[path], manual.describe(pkgutil.resolve_name(path)))
        except (AttributeError, ImportError):
            yield f"{path} is gone"


@pytest.mark.parametrize(
    ("now", "broken"),
    [
        (lambda a, b=1, *, c=2: None, False),
        (lambda a, b=1, d=0, *, e=3, c=2: None, False),
        (lambda a, d=0, b=1, *, c=2: None, True),
        (lambda renamed, b=1, *, c=2: None, True),
        (lambda a, b=1, *, c=3: None, True),
        (lambda a, b=1, *, c=2, required: None, True),
        (lambda a, b=1: None, True),
    ],
)
def test_the_comparison_notices_a_changed_signature(now, broken):
    assert breaks(manual.parameters(lambda a, b=1, *, c=2: None), manual.parameters(now)) is broken


def test_the_comparison_notices_a_missing_name():
    names = {"aurora_engine.absent": {}, "aurora_engine.Cluster": {"members": {"close": [], "absent": None}}}
    assert set(problems(names)) == {"aurora_engine.absent is gone", "aurora_engine.Cluster.absent is gone"}


def test_the_next_release_can_store_what_its_manual_shows():
    shown = manual.shown()
    assert "serve" in shown["names"]["aurora_engine.Cluster"]["members"]
    assert {"aurora_engine.audit.attach", "aurora_engine.exceptions.Deadlock"} <= shown["names"].keys()
    assert "aurora_engine.audit.detach" not in shown["names"]
    assert "--trust" in shown["commands"]["serve"]


@each_manual
def test_every_name_and_parameter_is_still_offered(shown):
    assert sorted(problems(json.loads(shown.read_text())["names"])) == []


@each_manual
def test_every_command_and_flag_is_still_offered(shown):
    now = manual.commands()
    for command, flags in json.loads(shown.read_text())["commands"].items():
        assert {f"{command} {flag}" for flag in flags if flag not in now[command]} <= REMOVED


def test_the_upgrade_page_has_each_removal():
    code = " ".join(re.findall(r"`([^`\n]+)`", (manual.DOCS / "reference/upgrading.md").read_text()))
    words = set(re.findall(r"[\w-]+", code))
    assert [name for name in REMOVED if re.findall(r"[\w-]+", name)[-1] not in words] == []
