# Its exit status is the verdict, which it also prints.
run() { perl "$APP_HOME/usr/bin/check_postgres" --host "$PGHOST" --port "$PGPORT" --dbuser "$PGUSER" --dbname app --action "$@" 2>&1 || true; }
verdict() { run "$@" | tee -a log | sed -E 's/^(POSTGRES_\w+ \w+):.*/\1/'; }

psql -q -c "VACUUM ANALYZE" -c "ALTER TABLE members DISABLE TRIGGER tidy" -c "SELECT setval('books_id_seq', 2147000000)"
verdict connection
for check in backends locks prepared_txns replication_slots; do verdict $check --warning 80; done
verdict bloat --warning 1GB
verdict txn_wraparound
verdict autovac_freeze
verdict disabled_triggers
for check in database_size relation_size table_size index_size indexes_size total_relation_size; do
  verdict $check --warning 1kB --critical 1GB
done
for check in query_time txn_time txn_idle timesync; do verdict $check --warning 600; done
for check in last_analyze last_vacuum; do verdict $check --warning 1h --include books; done
for check in hitratio commitratio; do verdict $check --warning 10% --critical 5% --include app; done
verdict wal_files --warning 1000
verdict archive_ready --warning 1000
verdict version --warning 17.0
verdict query_runtime --queryname open_loans --warning 600
run sequence | sed -E 's/\(port=[0-9]+\)|\| time.*//g'
run dbstats | sed -E 's/[0-9]+/n/g'
cat log >&2

createdb copy
psql -q -v ON_ERROR_STOP=1 -d copy -f library.sql -f changes.sql
# Its report begins with types and functions, whose OIDs it also compares.
run same_schema --dbname copy | sed -n '/^ERROR/p; /^Table/,$p'
