"""Storage servers and their metadata as threads of the test's process. Every message still crosses a TLS connection."""

from __future__ import annotations

import contextlib
import itertools
from pathlib import Path

from aurora_engine._engine import MetadataServer, StorageNode, make_certificates


class Storage(contextlib.ExitStack):
    """Starts six nodes for each cluster that a test opens."""

    def __init__(self, directory: Path) -> None:
        super().__init__()
        self.directory, self.tls, self.urls, self.port = directory, directory / "tls", {}, None

    def url_for(self, path: object) -> str:
        """The URL that stands for a directory."""
        if self.port is None:
            make_certificates(str(self.tls), [])
            self.port = self.enter_context(contextlib.closing(MetadataServer(str(self.directory), str(self.tls)))).port
        if str(path) not in self.urls:
            name = f"cluster-{len(self.urls)}"
            url = self.urls[str(path)] = f"aurora://127.0.0.1:{self.port}/{name}"
            for zone, letter in itertools.product(("az1", "az2", "az3"), "ab"):
                where = {"zone": zone, "listen": "127.0.0.1:0", "advertise": None, "url": url, "tls": str(self.tls)}
                self.callback(StorageNode(str(self.directory / name / f"{zone}-{letter}"), **where).close)
        return self.urls[str(path)]
