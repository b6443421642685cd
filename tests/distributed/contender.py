"""A process that runs a workload whenever it is the writer: ``contender URL TLS WORKLOAD JOURNAL``."""

from __future__ import annotations

import contextlib
import itertools
import sys
import time
from pathlib import Path

from aurora_engine import exceptions as ex
from aurora_engine._supervisor.standby import become_writer
from tests.shared.processes import Account
from tests.shared.workloads import Client, prepare

LOST_THE_ROLE = (ex.Fenced, ex.QuorumLost, ex.CommitUnknown, ex.ClusterUnreachable, ex.LogFailed)


def main(url: str, tls: str, workload: str, journal: str) -> None:
    for term in itertools.count():
        with contextlib.suppress(*LOST_THE_ROLE), become_writer(url, tls=tls, lease_s=1, cache_bytes=None) as db:
            db.create_table("accounts", Account, exist_ok=True)
            prepare(db)
            client = Client(db, workload, Path(journal), term=term)
            try:
                while True:
                    client.commits()
                    time.sleep(0.02)
            finally:
                client.stop()


if __name__ == "__main__":
    main(*sys.argv[1:])
