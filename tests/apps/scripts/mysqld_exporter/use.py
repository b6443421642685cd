"""Scrapes the exporter before and after some work."""

import os
import socket
import subprocess
import sys
import time
import urllib.request

COLLECTORS = """auto_increment.columns binlog_size engine_innodb_status heartbeat mysql.user mysql.user.privileges
    info_schema.processlist info_schema.tables info_schema.innodb_metrics info_schema.innodb_tablespaces
    info_schema.replica_host info_schema.userstats info_schema.clientstats info_schema.tablestats
    info_schema.schemastats perf_schema.eventsstatements perf_schema.eventsstatementssum
    perf_schema.eventswaits perf_schema.file_events perf_schema.file_instances perf_schema.indexiowaits
    perf_schema.memory_events perf_schema.tableiowaits perf_schema.tablelocks perf_schema.replication_group_members
    perf_schema.replication_group_member_stats perf_schema.replication_applier_status_by_worker"""
WORK = "INSERT INTO item (n) VALUES (4), (5); BEGIN; UPDATE item SET n = 0; DELETE FROM item WHERE id = 1; COMMIT"
EXACT = [f'commands_total{{command="{name}"}}' for name in ("insert", "update", "delete", "begin", "commit")]
EXACT += [f'innodb_row_ops_total{{operation="{name}"}}' for name in ("updated", "deleted")]
LISTED = ("global_status_", "binlog_", "perf_schema_events_statements_sum_")
GROWING = ["questions", "queries", "connections", "bytes_sent", "bytes_received", "innodb_buffer_pool_read_requests"]

with socket.create_server(("127.0.0.1", 0)) as free:
    address = f"127.0.0.1:{free.getsockname()[1]}"
source = "exporter:a password@tcp({MYSQL_HOST}:{MYSQL_TCP_PORT})/".format(**os.environ)
program = os.environ["APP_HOME"] + "/usr/bin/prometheus-mysqld-exporter"
options = [f"--web.listen-address={address}", *(f"--collect.{name}" for name in COLLECTORS.split())]
# MySQL 8.4 has removed the statements of `slave_status` and `slave_hosts`, and has no TokuDB.
options.append("--no-collect.slave_status")
exporter = subprocess.Popen([program, *options], env={"DATA_SOURCE_NAME": source}, stdout=sys.stderr)


def scrape() -> dict[str, float]:
    while exporter.poll() is None:
        try:
            lines = urllib.request.urlopen(f"http://{address}/metrics").read().decode().splitlines()
        except OSError:
            time.sleep(0.1)
        else:
            pairs = (line.rsplit(" ", 1) for line in lines if line.startswith("mysql_"))
            return {name.removeprefix("mysql_"): float(value) for name, value in pairs}
    sys.exit("the exporter has ended")


try:
    before = scrape()
    subprocess.run(["mysql", "-e", WORK], check=True)
    after = scrape()
finally:
    exporter.terminate()

for name, value in after.items():
    is_own = 'user="exporter"' in name and name.startswith("mysql_")
    if is_own or name.startswith(("up", "exporter_last_scrape_error", "exporter_scrape_errors", "heartbeat_stored")):
        print(name, value)
    # Only the reference has a certificate, whose dates become metrics.
    elif (name.startswith(LISTED) and "ssl_server_not" not in name) or 'table="item"' in name:
        print(name)
for name in EXACT:
    print(name, after[f"global_status_{name}"] - before[f"global_status_{name}"])
for name in GROWING:
    print(name, after[f"global_status_{name}"] > before[f"global_status_{name}"])
for name in ("total", "timer_wait", "rows_sent", "rows_affected"):
    metric = f"perf_schema_events_statements_sum_{name}"
    print(metric, after[metric] > before[metric])
print(
    sorted(
        value
        for name, value in after.items()
        if "statements_rows_affected" in name and '"UPDATE ' in name and "item" in name
    )
)
for name in ("max_connections", "innodb_buffer_pool_size", "table_open_cache", "open_files_limit"):
    print(name, after[f"global_variables_{name}"] > 0)
