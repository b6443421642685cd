"""The state of a distributed cluster as etcd and its storage servers report it. It needs no open cluster."""

from __future__ import annotations

from typing import Any

from aurora_engine import _engine
from aurora_engine._util.text import printable

_MIB = 1 << 20
_ALARM = "possible data loss"
_NO_WRITER = "no writer; start one with aurora-engine serve"


def survey(url: str, tls: str) -> dict[str, Any]:
    """The writer, the instances, the servers and what keeps commits out, with a rendering under ``text``."""
    found = _engine.survey(url, tls)
    writer, epoch, etcd_fault = found["writer"], found["epoch"], found["etcd_fault"]
    nodes, members = found["servers"], found["instances"]
    nodes.sort(key=lambda node: (node["node"] is None, node["node"], node["address"]))
    # The holder of the lease comes first. A replica that holds it has been promoted.
    members.sort(key=lambda member: (not member["holds_lease"], member["name"]))
    instances = [
        {"name": one["name"], "role": "writer" if one["holds_lease"] else one["role"], "process": one["process"]}
        for one in members
    ]
    writer_name = next((one["name"] for one in members if one["holds_lease"]), None)
    made = f"epoch {epoch}" if epoch is not None else "no manifest" if etcd_fault else "not created yet"
    named = f"{writer_name} ({writer})" if writer_name else writer
    lines = [f"{url}: {made}, {f'the writer is {named}' if writer else 'no writer'}"]
    problems = [] if writer else [_NO_WRITER]
    if epoch is None and etcd_fault:
        problems = []
    elif epoch is None and not nodes:
        problems = ["no node runs under this name; check the name at the end of the URL, or start the nodes"]
    elif epoch is None:
        problems = ["the cluster is not created yet; start six nodes in three zones, and aurora-engine serve"]
    elif not found["has_write_quorum"]:
        problems.insert(0, "no write quorum: too few nodes are up; start the others, or empty ones in their zones")
    if etcd_fault:
        problems.insert(0, etcd_fault)
    lines += [f"  {problem}" for problem in problems if problem != _NO_WRITER]
    lines += [f"  {one['role']:<7} {one['name']:<30} {one['process']}" for one in instances]
    for node in nodes:
        size = f"{node['bytes'] / _MIB:,.1f} MiB" if node["state"] == "up" else ""
        line = f"  node    {node['address']:<22} {node['zone']:<8} {node['state']:<12} {node['detail'] or size}"
        lines.append(line.rstrip())
    alarms = [node for node in nodes if (node["detail"] or "").startswith(_ALARM)]
    problems += [f"{node['detail']} on {node['address']}" for node in alarms]
    return {
        "url": url,
        "epoch": epoch,
        "writer": writer,
        "writer_name": writer_name,
        "instances": instances,
        "nodes": nodes,
        "problems": problems,
        "text": "\n".join(map(printable, lines)),
    }
