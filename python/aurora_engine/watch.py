"""The live view of a cluster: ``aurora-engine status --watch DIR``, drawn by ``rich``."""

from __future__ import annotations

import datetime as dt
import itertools
import os
import time
from collections.abc import Iterator
from functools import partial
from typing import Any

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.table import Column, Table
from rich.text import Text

from aurora_engine._util.text import plural, printable
from aurora_engine.api.open import open as open_cluster
from aurora_engine.status import size
from aurora_engine.status.server import live_status

EVENTS_SHOWN = 12
"""How many of the latest events are drawn."""
_COLOURS = {"healthy": "green", "repairing": "yellow", "unreachable": "magenta", "unresponsive": "red", "lost": "red"}
_ROLES = {"writer": "bold", "crashed": "red", "fenced": "red"}


def watch(
    directory: str | os.PathLike[str],
    *,
    every_s: float,
    looks: int | None,
    console: Console,
    encryption_key: bytes | None = None,
) -> None:
    """Redraws the cluster's status every ``every_s`` seconds, ``looks`` times or until Ctrl-C."""
    frames = itertools.islice(_frames(directory, every_s, encryption_key), None if looks is None else max(looks, 0))
    if not console.is_terminal:
        # Nothing is drawn over in a file or a pipe, where a live view would show its last frame only, at its end.
        for frame in frames:
            console.print(frame, "")
        return
    with Live(console=console, auto_refresh=False) as live:
        for frame in frames:
            live.update(frame, refresh=True)


def _frames(directory: str | os.PathLike[str], every_s: float, key: bytes | None) -> Iterator[RenderableType]:
    before: dict[str, Any] | None = None
    while True:
        view = live_status(directory, partial(open_cluster, encryption_key=key))
        yield _nobody(directory) if view is None else draw(view, before, every_s)
        before = view
        time.sleep(every_s)


def draw(view: dict[str, Any], before: dict[str, Any] | None, since_s: float) -> RenderableType:
    """Renders a status and its events. Rates are computed from the previous status, ``before``."""
    view = _escaped(view)
    return Group(_head(view), _nodes(view), _instances(view), _background(view, before, since_s), _events(view))


def _escaped(value: Any) -> Any:
    """Escapes the control characters in every text of a status."""
    if isinstance(value, dict):
        return {key: _escaped(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_escaped(item) for item in value]
    return printable(value) if isinstance(value, str) else value


def _nobody(directory: str | os.PathLike[str]) -> Text:
    return Text(f"{printable(os.fspath(directory))}: the cluster is not open", style="yellow")


def _head(view: dict[str, Any]) -> Text:
    points = view["points"]
    state = Text(view["state"], style="green" if view["state"] == "open" else "red")
    place = f"cluster {view['cluster'][:8]} in {view['path']} (process {view['pid']}): "
    volume = (
        f"\nvdl {points['vdl']:,}  allocated {points['allocated']:,}  epoch {view['epoch']}"
        f"  {plural(view['segments'], 'segment')} of {size(view['segment_bytes'])}"
        f"  {size(view['log_bytes'])} in the WAL"
    )
    return Text.assemble((place, "bold"), state, volume, f"\n{_copies(view)}")


def _copies(view: dict[str, Any]) -> str:
    """How many healthy copies the groups have."""
    copies = ", ".join(f"{healthy} in {groups:,}" for healthy, groups in view["copies"].items())
    return f"healthy copies: {copies} of {plural(sum(view['copies'].values()), 'protection group')}"


def _table(*columns: Column | str) -> Table:
    """Without frames: six nodes, two instances and a few events fit into 80 by 24."""
    return Table(*columns, box=None, header_style="bold underline", pad_edge=False)


def _whole(title: str) -> Column:
    """A column of names: in a narrow terminal the others give way, as two names that are cut look the same."""
    return Column(title, no_wrap=True)


def _nodes(view: dict[str, Any]) -> Table:
    table = _table(_whole("node"), "zone", "stores", "state", "bytes", "layers", "behind", "rebuilt")
    for node in view["nodes"]:
        table.add_row(
            # A plain string would be read as markup, which can make a link.
            Text(node["path"]),
            Text(node["az"]),
            "log only" if node["tail"] else "pages",
            Text(node["state"], style=_COLOURS[node["state"]]),
            size(node["bytes"]),
            str(node["layers"]),
            f"{max(view['points']['vdl'] - node['complete_to'], 0):,}",
            "" if node["progress"] is None else _filled(node["progress"]),
        )
    return table


def _filled(part: float) -> Table:
    both = Table.grid(padding=(0, 1))
    both.add_row(f"{part:4.0%}", ProgressBar(total=1.0, completed=part, width=10))
    return both


def _instances(view: dict[str, Any]) -> Table:
    figures = ("tier", "lag ms", "LSNs", "p99 ms", "conns", "cache", "hits")
    table = _table(_whole("instance"), _whole("role"), *figures)
    for one in view["instances"]:
        cache = one["cache"]
        table.add_row(
            Text(one["name"]),
            Text(one["role"], style=_ROLES.get(one["role"], "")),
            str(one["tier"]),
            f"{one['lag_ms']:.1f}",
            f"{one['lag_lsns']:,}",
            f"{one['shown_ms_p99']:.1f}",
            str(one["connections"]),
            size(cache["bytes"]),
            f"{cache['hit_ratio']:.1%}",
        )
    return table


def _background(view: dict[str, Any], before: dict[str, Any] | None, since_s: float) -> Text:
    now = view["background"]
    # Each owner counts from zero.
    was = now if before is None or before["pid"] != view["pid"] else before["background"]
    names = {"flushed_bytes": "flush", "compacted_bytes": "compaction", "scrubbed_bytes": "scrub"}
    rates = [f"{text} {size((now[name] - was[name]) / since_s)}/s" for name, text in names.items()]
    text = (
        f"background: {', '.join(rates)} of {size(now['budget_bytes_per_s'])}/s;"
        f" {plural(now['repairs_pending'], 'repair')} pending at {size(now['repair_bytes_per_s'])}/s,"
        f" {plural(now['repaired_records'], 'record')} caught up,"
        f" {plural(now['mended_parts'], 'corrupt part')} repaired"
    )
    return Text.assemble(text, ("" if now["last_error"] is None else f"\nlast error: {now['last_error']}", "red"))


def _events(view: dict[str, Any]) -> Table:
    table = _table(_whole("time"), _whole("event"), _whole("subject"), "took", "detail")
    for event in reversed(view["events"][-EVENTS_SHOWN:]):
        moment = dt.datetime.fromisoformat(str(event["time"])).astimezone()
        took = "" if event["took_s"] is None else f"{event['took_s'] * 1000:.1f} ms"
        texts = (event["what"], event["who"], took, event["detail"] or "")
        table.add_row(f"{moment:%d %b %H:%M:%S}", *map(Text, texts))
    return table
