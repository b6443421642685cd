"""The live view of a cluster: ``python -m aurora_engine status --watch DIR``, drawn by ``rich``."""

from __future__ import annotations

import datetime as dt
import os
import time
from typing import Any

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.table import Column, Table
from rich.text import Text

from aurora_engine.live import look
from aurora_engine.status import size

EVENTS_SHOWN = 12
"""How many of the latest events are drawn."""
_COLOURS = {"healthy": "green", "repairing": "yellow", "unreachable": "magenta", "silent": "red", "lost": "red"}
_ROLES = {"writer": "bold", "crashed": "red", "fenced": "red"}


def watch(directory: str | os.PathLike[str], *, every_s: float, looks: int | None, console: Console) -> None:
    """Draws what the owner of a directory tells, again and again, for as many looks or until Ctrl-C."""
    before: dict[str, Any] | None = None
    with Live(console=console, auto_refresh=False) as live:
        for number in _numbers(looks):
            if number:
                time.sleep(every_s)
            view = look(directory)
            drawn = _nobody(directory) if view is None else draw(view, before, every_s)
            live.update(drawn, refresh=True)
            before = view


def draw(view: dict[str, Any], before: dict[str, Any] | None, since_s: float) -> RenderableType:
    """A status and the events; with the one before it, how fast things move."""
    return Group(_head(view), _nodes(view), _instances(view), _background(view, before, since_s), _events(view))


def _numbers(looks: int | None) -> Any:
    return range(looks) if looks is not None else iter(int, 1)


def _nobody(directory: str | os.PathLike[str]) -> Text:
    return Text(f"{os.fspath(directory)}: nobody has it open", style="yellow")


def _head(view: dict[str, Any]) -> Text:
    points = view["points"]
    state = Text(view["state"], style="green" if view["state"] == "open" else "red")
    place = f"cluster {view['cluster'][:8]} in {view['path']} (process {view['pid']}): "
    volume = (
        f"\nvdl {points['vdl']:,}  allocated {points['allocated']:,}  epoch {view['epoch']}"
        f"  {view['segments']:,} segments of {size(view['segment_bytes'])}  {size(view['log_bytes'])} in the log"
    )
    return Text.assemble((place, "bold"), state, volume, f"\n{_copies(view)}")


def _copies(view: dict[str, Any]) -> str:
    """How many healthy copies the groups have."""
    copies = ", ".join(f"{groups:,} with {healthy}" for healthy, groups in view["copies"].items())
    return f"groups by healthy copies of {len(view['nodes'])}: {copies}"


def _whole(title: str) -> Column:
    """A column of names: in a narrow terminal the others give way, as two names that are cut look the same."""
    return Column(title, no_wrap=True)


def _nodes(view: dict[str, Any]) -> Table:
    table = Table(_whole("node"), "zone", "state", "bytes", "layers", "behind", "filled", expand=True)
    for node in view["nodes"]:
        filled: RenderableType = ""
        if node["progress"] is not None:
            filled = Group(ProgressBar(total=1.0, completed=node["progress"], width=24), f"{node['progress']:.0%}")
        table.add_row(
            node["path"],
            node["az"],
            Text(node["state"], style=_COLOURS[node["state"]]),
            size(node["bytes"]),
            str(node["layers"]),
            f"{max(view['points']['vdl'] - node['complete_to'], 0):,}",
            filled,
        )
    return table


def _instances(view: dict[str, Any]) -> Table:
    figures = ("tier", "lag ms", "LSNs", "p99 ms", "open", "cache", "hits")
    table = Table(_whole("instance"), _whole("role"), *figures, expand=True)
    for one in view["instances"]:
        cache = one["cache"]
        table.add_row(
            one["name"],
            Text(one["role"], style=_ROLES.get(one["role"], "")),
            str(one["tier"]),
            f"{one['lag_ms']:.1f}",
            f"{one['lag_lsns']:,}",
            f"{one['shown_ms_p99']:.1f}",
            str(one["connections"]),
            f"{size(cache['bytes'])} of {size(cache['bytes_max'])}",
            f"{cache['hit_ratio']:.1%}",
        )
    return table


def _background(view: dict[str, Any], before: dict[str, Any] | None, since_s: float) -> Text:
    now = view["background"]
    was = now if before is None else before["background"]
    names = {"flushed_bytes": "flush", "compacted_bytes": "compaction", "scrubbed_bytes": "scrub"}
    rates = [f"{text} {size((now[name] - was[name]) / since_s)}/s" for name, text in names.items()]
    text = (
        f"background: {', '.join(rates)} of {size(now['budget_bytes_per_s'])}/s;"
        f" {now['repairs_pending']:,} repairs to be done at {size(now['repair_bytes_per_s'])}/s,"
        f" {now['repaired_records']:,} records caught up, {now.get('mended_parts', 0):,} damaged parts mended"
    )
    return Text.assemble(text, ("" if now["last_error"] is None else f"\nlast error: {now['last_error']}", "red"))


def _events(view: dict[str, Any]) -> Table:
    table = Table("time", "event", _whole("who"), "took", "detail", expand=True)
    for event in reversed(view["events"][-EVENTS_SHOWN:]):
        moment = dt.datetime.fromisoformat(str(event["time"])).astimezone()
        took = "" if event["took_s"] is None else f"{event['took_s'] * 1000:.1f} ms"
        table.add_row(f"{moment:%d %b %H:%M:%S}", event["what"], event["who"], took, event["detail"] or "")
    return table
