"""A process that runs a workload: ``contender URL TLS WORKLOAD JOURNAL MODE``.

In the mode ``exclusive`` it does so whenever it is the only writer, and in the mode ``shared`` all the time.
"""

from __future__ import annotations

import contextlib
import itertools
import sys
import time
from pathlib import Path

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.shared.processes import Account
from tests.shared.workloads import Client, prepare

LOST_THE_ROLE = (ex.AlreadyOpen, ex.Fenced, ex.QuorumLost, ex.CommitUnknown, ex.ClusterUnreachable, ex.LogFailed)


def main(url: str, tls: str, workload: str, journal: str, mode: str) -> None:
    for term in itertools.count():
        with (
            contextlib.suppress(*LOST_THE_ROLE, ex.Retryable),
            au.open(url, tls=tls, lease=1, recovery_wait=1, shared=mode == "shared") as db,
        ):
            db.create_table("accounts", Account, exist_ok=True)
            prepare(db)
            client = Client(db, workload, Path(journal), term=term)
            try:
                while True:
                    client.commits()
                    time.sleep(0.02)
            finally:
                client.stop()
        time.sleep(0.1)


if __name__ == "__main__":
    main(*sys.argv[1:])
