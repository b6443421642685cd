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
    writer, epoch, servers, members, has_write_quorum, etcd_fault = _engine.survey(url, tls)
    names = ("address", "zone", "node", "state", "bytes", "detail")
    nodes: list[dict[str, Any]] = [dict(zip(names, server, strict=True)) for server in servers]
    nodes.sort(key=lambda node: (node["node"] is None, node["node"], node["address"]))
    # The holder of the lease comes first. A replica that holds it has been promoted.
    members.sort(key=lambda member: (not member[3], member[0]))
    instances = [
        {"name": name, "role": "writer" if holds_lease else role, "process": process}
        for name, role, process, holds_lease in members
    ]
    writer_name = next((name for name, _, _, holds_lease in members if holds_lease), None)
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
    elif not has_write_quorum:
        problems.insert(0, "no write quorum: too few nodes are up; start the others, or empty ones in their zones")
    if etcd_fault:
        problems.insert(0, etcd_fault)
    lines += [f"  {problem}" for problem in problems if problem != _NO_WRITER]
    lines += [f"  {one['role']:<7} {one['name']:<30} {one['process']}" for one in instances]
    for node in nodes:
        name = "-" if node["node"] is None else f"node {node['node']}"
        size = f"{node['bytes'] / _MIB:,.1f} MiB" if node["state"] == "up" else ""
        line = f"  {name:<6} {node['zone']:<8} {node['address']:<22} {node['state']:<12} {node['detail'] or size}"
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
