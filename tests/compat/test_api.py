"""A program written against a release keeps working: its imports, calls, pickles and command lines."""

import dataclasses
import importlib
import json
import pickle

import pytest

import aurora_engine as au
from tests.compat import sample, surface
from tests.compat.releases import each_api, each_release

# Parts of `Cluster` that no program can instantiate. Their methods are compared on `Cluster`.
MIXINS = {"Definitions", "Moments"}
REMOVED = ("unlimited_read_at", "--unlimited-read-at")
"""The parameters and flags whose removal is on the upgrade page."""


def breaks(old: list[str] | None, new: list[str] | None) -> bool:
    """Whether a call that the old parameters accepted now fails or gets other defaults."""
    if old is None:
        return False
    if new is None:
        return True
    old = [one for one in old if one.split()[1].partition("=")[0] not in REMOVED]
    positional = [one for one in old if one.startswith("POSITIONAL")]
    required = [one for one in new if one not in old and "=" not in one and not one.startswith("VAR_")]
    return new[: len(positional)] != positional or not set(old) <= set(new) or bool(required)


def differences(old: dict, new: dict):
    if breaks(old.get("parameters"), new.get("parameters")):
        yield f"parameters were {old['parameters']}, are {new.get('parameters')}"
    for base in set(old.get("bases", ())) - set(new.get("bases", ())):
        yield f"is no longer a {base}"
    for name, parameters in old.get("members", {}).items():
        if name not in new.get("members", {}):
            yield f"{name} is gone"
        elif breaks(parameters, new["members"][name]):
            yield f"parameters of {name} were {parameters}, are {new['members'][name]}"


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
def test_the_comparison_notices_a_break(now, broken):
    assert breaks(surface.parameters(lambda a, b=1, *, c=2: None), surface.parameters(now)) is broken


@each_api
def test_every_name_and_signature_is_still_offered(release):
    problems = []
    for path, names in json.loads((release / "api.json").read_text())["modules"].items():
        module = importlib.import_module(path)
        for name, described in names.items():
            old = {} if name in MIXINS else described
            found = differences(old, surface.describe(getattr(module, name))) if hasattr(module, name) else ["is gone"]
            problems += [f"{path}.{name}: {problem}" for problem in found]
    assert not problems, "\n".join(problems)


@each_api
def test_every_command_and_flag_is_still_offered(release):
    now = surface.commands()
    for command, flags in json.loads((release / "api.json").read_text())["commands"].items():
        assert set(flags) - set(REMOVED) <= set(now[command])


@each_release
def test_pickles_load(release):
    stored = pickle.loads((release / "objects.pickle").read_bytes())
    assert stored["row"] == sample.ORDERS[0]
    assert type(stored["raised"]) is au.exceptions.DuplicateKey
    assert stored["raised"].table == "orders"
    for name, error in stored["errors"].items():
        assert (type(error), str(error)) == (getattr(au.exceptions, name), "a message")
    status, events, snapshots, window, statistics = stored["records"]
    assert (type(status), type(events[0]), type(window)) == (au.Status, au.Event, au.BacktrackWindow)
    assert dataclasses.asdict(status)["nodes"][0]["state"] == "healthy"
    assert [snapshot.name for snapshot in snapshots] == [sample.SNAPSHOT]
    assert statistics.rows == len(sample.ORDERS)
