"""Reads a slot in two connections. The second must get exactly what the first has not confirmed."""

import subprocess
import time

import psycopg2
from psycopg2.extras import LogicalReplicationConnection, StopReplication

OPTIONS = {"include-xids": "off", "skip-empty-xacts": "on"}


def psql(*arguments: str) -> str:
    return subprocess.check_output(["psql", "-qAt", "-v", "ON_ERROR_STOP=1", *arguments], text=True).strip()


def consume_until(step: str) -> None:
    seen = []

    def consume(message) -> None:
        print(message.payload)
        seen.append(message.payload)
        if message.payload == "COMMIT" and f"'{step}'" in seen[-2]:
            message.cursor.send_feedback(flush_lsn=message.data_start, force=True)
            raise StopReplication

    connection = psycopg2.connect("", connection_factory=LogicalReplicationConnection)
    cursor = connection.cursor()
    cursor.start_replication("feed", decode=True, options=OPTIONS)
    try:
        cursor.consume_stream(consume)
    except StopReplication:
        while (
            psql("-c", "SELECT flush_lsn = confirmed_flush_lsn FROM pg_stat_replication, pg_replication_slots") != "t"
        ):
            time.sleep(0.05)
    connection.close()
    while psql("-c", "SELECT active FROM pg_replication_slots") == "t":
        time.sleep(0.05)


control = psycopg2.connect("", connection_factory=LogicalReplicationConnection).cursor()
control.create_replication_slot("feed", output_plugin="test_decoding")
print(control.fetchone()[::3])
psql("-f", "changes.sql")
consume_until("changes")
psql("-f", "meanwhile.sql")
consume_until("meanwhile")
control.drop_replication_slot("feed")
