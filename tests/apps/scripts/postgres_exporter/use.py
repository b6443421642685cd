import math
import os
import re
import socket
import subprocess
import time
import urllib.request

WORK = [
    "CREATE TABLE t (id int PRIMARY KEY, n int)",
    "INSERT INTO t SELECT n, n FROM generate_series(1, 1000) n",
    "UPDATE t SET n = 0 WHERE id = 1",
    "DELETE FROM t WHERE id = 2",
    "SELECT sum(n) FROM t",
    "BEGIN; ROLLBACK",
    "SELECT pg_stat_force_next_flush()",
]
MOVED = """xact_commit xact_rollback blks_hit tup_returned tup_fetched tup_inserted tup_updated tup_deleted sessions
    session_time active_time"""

subprocess.run(["psql", *(f"--command={statement}" for statement in WORK)], check=True, stdout=subprocess.DEVNULL)
with socket.socket() as listener:
    listener.bind(("127.0.0.1", 0))
    address = f"127.0.0.1:{listener.getsockname()[1]}"
exporter = subprocess.Popen(
    [f"{os.environ['APP_HOME']}/usr/bin/prometheus-postgres-exporter", f"--web.listen-address={address}"],
    env=os.environ | {"DATA_SOURCE_NAME": os.environ["DATABASE_URL"] + "?sslmode=disable"},
    stderr=subprocess.PIPE,
    text=True,
)
while True:
    try:
        page = urllib.request.urlopen(f"http://{address}/metrics").read().decode()
        break
    except OSError:
        if exporter.poll() is not None:
            raise
        time.sleep(0.1)
exporter.terminate()
# Its collector `bgwriter` reads columns that PostgreSQL 17 has moved, so it logs an error on both servers.
errors = [line for line in exporter.stderr if "level=error" in line or "level=warn" in line]
print("errors:", [re.sub(r"\b(ts|duration_seconds)=\S+ ", "", line) for line in errors])

metrics = {}
for line in page.splitlines():
    if line.startswith("pg_") and ("datname=" not in line or 'datname="app"' in line):
        metrics[line.partition("{")[0].partition(" ")[0]] = float(line.rpartition(" ")[2])
for name, value in sorted(metrics.items()):
    if not name.startswith("pg_settings_"):
        # The reference has no checksums, so it counts no failures.
        print(name, "is null" if math.isnan(value) and not name.endswith("checksum_failures") else "")
for name in ("pg_up", "pg_exporter_last_scrape_error", "pg_settings_block_size"):
    print(name, metrics[name])
for name in MOVED.split():
    print(name, metrics[f"pg_stat_database_{name}"] > 0)
