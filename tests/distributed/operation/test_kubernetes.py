"""The Kubernetes manifest has valid commands, and its updates keep the quorum. No test runs Kubernetes."""

import json
import os
import shlex
import subprocess
from pathlib import Path

import pytest
import yaml

from aurora_engine.cli import build_parser
from aurora_engine.server.password import FILE_VARIABLE

DEPLOY = Path(__file__).parents[3] / "deploy"
OBJECTS = {
    (one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all((DEPLOY / "kubernetes.yaml").read_text())
}
NODES = [one for (kind, _), one in OBJECTS.items() if kind == "StatefulSet"]
INSTANCES = OBJECTS["Deployment", "aurora-instance"]
each_workload = pytest.mark.parametrize("workload", [*NODES, INSTANCES], ids=lambda one: one["metadata"]["name"])

# A file that is named after a pod lists the answers that the pod gives before it is ready. With the suffix
# .behind, it has a line for each time that wait-for-node fails. A deletion also records the other pods with such lines.
KUBECTL = r"""#!/bin/sh
case "$1 $2" in
"get statefulsets") cat sets ;;
"get pod") if [ -s "$3" ]; then head -n 1 "$3"; sed -i 1d "$3"; else echo True; fi ;;
"delete pod") echo "$3" $(find . -name 'zone-*' ! -name "$3" -size +0) >>deleted; printf '\nFalse\n' >"$3" ;;
"exec "*) if [ -s "$2.behind" ]; then sed -i 1d "$2.behind"; exit 1; fi ;;
*) exit 2 ;;
esac
"""


def container_of(workload: dict) -> dict:
    (container,) = workload["spec"]["template"]["spec"]["containers"]
    return container


def volume_at(workload: dict, path: str) -> dict:
    (name,) = (one["name"] for one in container_of(workload)["volumeMounts"] if one["mountPath"] == path)
    return next(one for one in workload["spec"]["template"]["spec"]["volumes"] if one["name"] == name)


@each_workload
def test_the_command_of_a_pod_is_valid(workload):
    container = container_of(workload)
    assert build_parser().parse_args(container["command"][1:] + container.get("args", []))


@each_workload
def test_temporary_files_are_on_a_disk(workload):
    assert volume_at(workload, OBJECTS["ConfigMap", "aurora"]["data"]["TMPDIR"])["emptyDir"] == {}


def test_the_zones_differ_only_in_their_names():
    texts = {json.dumps(one).replace(f"zone-{letter}", "zone") for one, letter in zip(NODES, "abc", strict=True)}
    assert len(texts) == 1


def test_nodes_start_together_and_an_update_restarts_none():
    spec = NODES[0]["spec"]
    assert (spec["podManagementPolicy"], spec["updateStrategy"]) == ("Parallel", {"type": "OnDelete"})


def test_a_node_is_ready_once_it_has_caught_up():
    probe = container_of(NODES[0])["startupProbe"]
    _, _, *words = shlex.split(probe["exec"]["command"][-1])
    assert words[0] == "wait-for-node"
    assert build_parser().parse_args(words).timeout < probe["timeoutSeconds"]


def test_a_rollout_of_the_instances_can_complete():
    assert container_of(INSTANCES)["readinessProbe"]["httpGet"]["path"] == "/health"
    assert INSTANCES["spec"]["strategy"]["rollingUpdate"] == {"maxSurge": 0, "maxUnavailable": 1}


def test_the_password_comes_from_the_file_of_a_secret():
    (path,) = (one["value"] for one in container_of(INSTANCES)["env"] if one["name"] == FILE_VARIABLE)
    assert "secret" in volume_at(INSTANCES, str(Path(path).parent))


def restart_nodes(folder: Path, sets: str) -> subprocess.CompletedProcess:
    for name, text in {"kubectl": KUBECTL, "sleep": "#!/bin/sh\n"}.items():
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    (folder / "sets").write_text(sets)
    variables = {"PATH": f"{folder}:{os.environ['PATH']}"}
    return subprocess.run([DEPLOY / "restart-nodes.sh"], cwd=folder, env=variables, capture_output=True, check=False)


def test_a_node_is_restarted_only_while_all_others_have_caught_up(tmp_path):
    (tmp_path / "zone-c-1").write_text("True\n2027-01-01T00:00:00ZTrue\nFalse\n")
    (tmp_path / "zone-a-1.behind").write_text("\n\n")
    assert restart_nodes(tmp_path, "zone-a 2\nzone-b 2\nzone-c 2\n").returncode == 0
    assert (tmp_path / "deleted").read_text().splitlines() == [f"zone-{zone}-{n}" for zone in "abc" for n in (0, 1)]
    assert not any(pod.read_text() for pod in tmp_path.glob("zone-*"))


def test_a_node_with_a_bad_image_is_restarted_first(tmp_path):
    (tmp_path / "zone-b-1").write_text("False\n" * 10)
    assert restart_nodes(tmp_path, "zone-a 2\nzone-b 2\nzone-c 2\n").returncode == 0
    assert (tmp_path / "deleted").read_text().splitlines()[:2] == ["zone-b-1", "zone-a-0"]


@pytest.mark.parametrize("sets", ["", "zone-a 2\nzone-b 2\nzone-c 0\n"], ids=["none", "four"])
def test_no_node_is_restarted_if_some_do_not_exist(tmp_path, sets):
    done = restart_nodes(tmp_path, sets)
    assert (done.returncode, b"at least six" in done.stderr) == (1, True)
    assert not (tmp_path / "deleted").exists()
