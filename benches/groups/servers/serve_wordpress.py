"""The time that WordPress waits for its database to render a page, on `aurora-engine serve` and on MariaDB."""

from __future__ import annotations

import json
import statistics
import subprocess
from functools import partial
from typing import TYPE_CHECKING

from benches.measure import in_turns
from benches.peers.mysql_servers import DurableMariadb
from benches.peers.servers import our_server
from benches.report import Budget, Row
from tests.apps.application import applications
from tests.apps.install import install
from tests.apps.mysql import variables_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

GROUP = "serve_wordpress"
POSTS = 10_000
PAGES = {"front page": "", "search": "s=garden"}
REQUESTS = 5


class Site:
    """WordPress on one database. Each request is a new process with a new connection."""

    def __init__(self, url: str) -> None:
        self._app = applications()["wordpress"]
        self._environment = install(self._app) | self._app.environment | variables_of(url)

    def php(self, *arguments: str) -> str:
        """Run one of the site's scripts, and return what it has printed."""
        return subprocess.check_output(["php", *arguments], cwd=self._app.folder, env=self._environment, text=True)

    def database_ms(self, query: str, answers: set[str]) -> float:
        """Return the median of a few requests, by WordPress's own timing of its queries."""
        times = []
        for _ in range(REQUESTS):
            page = json.loads(self.php("page.php", query, "--timed"))
            times.append(1e3 * sum(seconds for _, seconds in page.pop("queries")))
            answers.add(str(page))
            if len(answers) > 1 or not page["posts"]:
                raise AssertionError(f"the pages for {query!r} differ or are empty: {answers}")
        return statistics.median(times)


def run(context: Context, posts: int = POSTS) -> Iterator[Row]:
    """Install the same site on both servers, then let them take turns."""
    context.folder.chmod(0o755)
    with (
        our_server(context.folder / "ours", for_mysql=True) as (url, _),
        DurableMariadb(context.folder / "peer", has_binlog=False) as peer,
    ):
        sites = Site(url), Site(peer.url)
        for site in sites:
            site.php("install.php")
            site.php("fill.php", str(posts))
        for name, query in PAGES.items():
            answers: set[str] = set()
            ours, theirs = (partial(site.database_ms, query, answers) for site in sites)
            what = f"WordPress's {name} with {posts:,} posts, database time"
            yield in_turns(GROUP, what, "ms", ours, ("MariaDB", theirs, Budget("<=", 1.5)), context.rounds)
