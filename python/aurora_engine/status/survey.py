"""The state of a distributed cluster as etcd and its storage servers report it. It needs no open cluster."""

from __future__ import annotations

from typing import Any

from aurora_engine import _engine

_MIB = 1 << 20


def survey(url: str, tls: str) -> dict[str, Any]:
    """The writer, the epoch and the servers, with a rendering under ``text``."""
    writer, epoch, servers = _engine.survey(url, tls)
    names = ("address", "zone", "node", "state", "bytes", "detail")
    nodes: list[dict[str, Any]] = [dict(zip(names, server, strict=True)) for server in servers]
    nodes.sort(key=lambda node: (node["node"] is None, node["node"], node["address"]))
    made = "not created yet" if epoch is None else f"epoch {epoch}"
    lines = [f"{url}: {made}, {f'the writer is {writer}' if writer else 'no writer'}"]
    if epoch is None and not nodes:
        lines.append("  no node runs under this name; check the name at the end of the URL, or start the nodes")
    for node in nodes:
        name = "-" if node["node"] is None else f"node {node['node']}"
        size = f"{node['bytes'] / _MIB:,.1f} MiB" if node["state"] == "up" else ""
        line = f"  {name:<6} {node['zone']:<8} {node['address']:<22} {node['state']:<12} {node['detail'] or size}"
        lines.append(line.rstrip())
    return {"url": url, "epoch": epoch, "writer": writer, "nodes": nodes, "text": "\n".join(lines)}
