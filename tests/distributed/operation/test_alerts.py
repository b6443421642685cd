"""The alert rules are valid, fire when they should, and name only metrics that a server exports."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from prometheus_client.parser import text_string_to_metric_families

import aurora_engine as au
from tests.cli.serving import get, serving
from tests.server.certificates import self_signed

ROOT = Path(__file__).parents[3]
FOLDER = ROOT / "deploy/prometheus"
RULES = [rule for group in yaml.safe_load((FOLDER / "alerts.yml").read_text())["groups"] for rule in group["rules"]]
NOT_OURS = {"up", "sum", "without", "state", "unless", "increase", "time"}
"""Prometheus's own metric, and the words of its language that the rules use."""


@pytest.mark.parametrize("arguments", ["check rules --lint-fatal alerts.yml", "test rules alerts.test.yml"])
def test_promtool_accepts_them(arguments: str) -> None:
    program = shutil.which("promtool") or shutil.which("promtool", path=ROOT / ".promtool")
    assert program, "promtool is needed: run make promtool"
    done = subprocess.run([program, *arguments.split()], cwd=FOLDER, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_each_has_a_test_in_which_it_fires() -> None:
    tests = yaml.safe_load((FOLDER / "alerts.test.yml").read_text())["tests"]
    fired = {check["alertname"] for test in tests for check in test["alert_rule_test"] if "exp_alerts" in check}
    assert fired == {rule["alert"] for rule in RULES}


@pytest.mark.parametrize("replicas", [(), ("--replicas", "1")], ids=["one", "replicas"])
def test_every_metric_and_state_that_they_name_is_exported(tmp_path: Path, replicas) -> None:
    tls = self_signed(tmp_path)
    flags = ["--http-port", "0", "--backup", str(tmp_path / "backup"), "--tls-cert", tls["tls_cert"], *replicas]
    flags += ["--audit-log", str(tmp_path / "audit.jsonl")]
    with serving(tmp_path / "shop", *flags, "--tls-key", tls["tls_key"]) as served:
        families = text_string_to_metric_families(get(f"{served.http_url}/metrics")[1])
    exported = {(sample.name, sample.labels.get("state")) for family in families for sample in family.samples}
    with au.open(tmp_path / "shop") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        exported |= {(metric.name, None) for metric in replica.metrics()}
    for rule in RULES:
        names = set(re.findall(r"[A-Za-z_]\w+", re.sub(r"\{.*?\}|\[.*?\]", "", rule["expr"]))) - NOT_OURS
        assert names or rule["expr"].startswith("up{")
        assert names <= {name for name, _ in exported}, rule["alert"]
        for name, states in re.findall(r'(\w+)\{state=~"(.*?)"', rule["expr"]):
            assert {(name, state) for state in states.split("|")} <= exported, rule["alert"]
