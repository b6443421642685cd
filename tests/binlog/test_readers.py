"""The binary log as python-mysql-replication and mysqlbinlog read it."""

import datetime as dt
import struct
import uuid
from decimal import Decimal

import pymysql
import pytest
from pymysqlreplication.event import GtidEvent, QueryEvent
from pymysqlreplication.row_event import DeleteRowsEvent, RowsEvent, UpdateRowsEvent, WriteRowsEvent

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from tests.binlog.peers import log_end, raw_events, read_events, request_at, run
from tests.mysql.servers import ask, needs_mysql, serving

HEARTBEAT, XID = 27, 16


def inserted(events):
    return [row["values"]["id"] for event in events if isinstance(event, WriteRowsEvent) for row in event.rows]


def statements(events):
    return [event.query for event in events if isinstance(event, QueryEvent) and event.query not in ("BEGIN", "COMMIT")]


def fill(db, ids):
    db.sql("create table if not exists t (id int primary key)")
    for number in ids:
        db.sql("insert into t values ($1)", [number])


def refusal(server, **options):
    with pytest.raises(pymysql.OperationalError) as raised:
        read_events(server, **options)
    assert raised.value.args[0] == 1236
    return raised.value.args[1]


def test_rows_arrive_with_names_keys_and_both_images(logged):
    db, key = logged.db, uuid.uuid4()
    db.sql("create type mood as enum ('low', 'high')")
    db.sql("create table t (id uuid primary key, m mood, n numeric, at timestamptz, j jsonb, a int[], ok bool)")
    db.sql("""insert into t values ($1, 'high', -1.25, '2024-01-02 03:04:05+01', '{"a": 1}', '{1,2}', true)""", [key])
    db.sql("update t set m = 'low'")
    db.sql("delete from t")
    insert, update, delete = (event for event in read_events(logged) if isinstance(event, RowsEvent))
    row = {"id": str(key), "m": "high", "n": Decimal("-1.25"), "at": dt.datetime(2024, 1, 2, 2, 4, 5)}
    row |= {"j": {b"a": 1}, "a": "{1,2}", "ok": 1}
    assert [type(event) for event in (insert, update, delete)] == [WriteRowsEvent, UpdateRowsEvent, DeleteRowsEvent]
    assert (insert.schema, insert.table, insert.primary_key) == ("aurora", "t", "id")
    assert insert.rows[0]["values"] == update.rows[0]["before_values"] == row
    assert update.rows[0]["after_values"] == delete.rows[0]["values"] == row | {"m": "low"}


def test_a_query_gives_a_numeric_the_scale_that_the_log_declares(logged):
    logged.db.sql("create table t (id int primary key, n numeric, wide numeric(80, 40))")
    logged.db.sql("insert into t values (1, -1.25, 0), (2, 100, 0.5), (3, round(0.5, 35), 1e-30)")
    rows = [row["values"] for event in read_events(logged) for row in getattr(event, "rows", [])]
    in_log = [value for row in rows for value in (row["n"], row["wide"])]
    selected = [value for row in run(logged, "select n, wide from aurora.t order by id") for value in row]
    assert selected == in_log == [Decimal(text) for text in ("-1.25", "0", "100", "0.5", "0.5", "1e-30")]
    assert {n.as_tuple().exponent for n in selected + in_log} == {-30}


def test_a_query_changes_no_numeric_and_a_dump_gets_its_own_scale(logged):
    logged.db.sql("create table t (id int primary key, n numeric)")
    logged.db.sql("insert into t values (1, 1.50), (2, 1e-31), (3, 'NaN')")
    assert [str(n) for (n,) in run(logged, "select n from aurora.t where id > 1 order by id")] == ["1E-31", "NaN"]
    exact_text = ("set character_set_results = binary", "set character_set_results = utf8mb4")
    for settings in (("set information_schema_stats_expiry = 0",), exact_text):
        assert [str(n) for (n,) in run(logged, *settings, "select n from aurora.t where id = 1")] == ["1.50"]


def test_a_consumer_resumes_at_any_transaction_across_files_and_restarts(tmp_path):
    with au.open(tmp_path / "db") as db, serving(db) as server:
        db.enable_change_log()
        fill(db, range(3))
        ends, first_files = [log_end(server)], run(server, "show binary logs")
    with au.open(tmp_path / "db") as db, serving(db) as server:
        assert log_end(server) == ends[0]
        assert run(server, "show binary logs") == first_files
        for number in range(3, 6):
            fill(db, [number])
            ends.append(log_end(server))
        assert inserted(read_events(server)) == list(range(6))
        for first, (file, offset, gtids) in enumerate(ends, 3):
            assert inserted(read_events(server, log_file=file, log_pos=offset)) == list(range(first, 6))
            assert inserted(read_events(server, auto_position=gtids)) == list(range(first, 6))
        files = run(server, "show binary logs")
        assert len(files) > len(first_files)
        for name, size, _ in files:
            listed = run(server, f"show binlog events in '{name}'")
            assert [row[1] for row in listed] + [size] == [4] + [row[4] for row in listed]


def test_a_full_file_is_followed_by_the_next(logged):
    fill(logged.db, range(1100))
    file = next(name for name, *_ in run(logged, "show binary logs") if int(name.split(".")[1]) % 1024 == 0)
    count = logged.db.change_log().position - int(file.split(".")[1]) + 1
    with logged.connect() as connection:
        assert sum(event[4] == XID for event in raw_events(connection, *request_at(file))) == min(count, 1100)
        assert sum(event[4] == XID for event in raw_events(connection, *request_at())) == 1100


def test_a_consumer_resumes_between_the_statements_of_one_commit(logged):
    start = log_end(logged)[2]
    with logged.db.transaction() as tx:
        for statement in ("create table a (id int)", "create table b (id int)", "insert into b values (1)"):
            tx.sql(statement)
    events = read_events(logged, auto_position=start)
    gtids, all_statements = [event.gtid for event in events if isinstance(event, GtidEvent)], statements(events)
    assert len(gtids) == len(all_statements) + 1 == 3
    rest = read_events(logged, auto_position=f"{start},{gtids[0]}")
    assert (statements(rest), inserted(rest)) == (all_statements[1:], [1])


def test_positions_that_were_purged_or_undone_are_refused(tmp_path):
    with au.open(tmp_path / "db") as db, serving(db) as server:
        assert run(server, "select @@log_bin, @@gtid_mode") == [(0, "OFF")]
        assert "change log is off" in refusal(server, log_file="binlog.1", log_pos=4)
        db.enable_change_log()
        fill(db, [1])
        old = log_end(server)
        fill(db, [2])
        db.snapshot("kept")
        fill(db, [3])
        file, offset, gtids = log_end(server)
        db.backtrack("kept")
        for _ in range(2):
            assert "backtrack" in refusal(server, auto_position=gtids)
            assert "backtrack" in refusal(server, log_file=file, log_pos=offset)
            fill(db, [len(db.sql("select * from t").to_dicts()) + 10])
        assert inserted(read_events(server, auto_position=old[2])) == [2, 12, 13]
        assert "no event" in refusal(server, log_file=old[0], log_pos=old[1] + 1)
        db.purge_change_log(before=db.change_log().position)
        assert "purged" in refusal(server, auto_position=old[2])
        assert "purged" in refusal(server, log_file=old[0], log_pos=old[1])
        assert "purged" in refusal(server, auto_position=f"{uuid.uuid4()}:1")
        assert inserted(read_events(server, auto_position=run(server, "select @@gtid_purged")[0][0])) == [13]
        db.disable_change_log()
        db.enable_change_log()
        assert "was off meanwhile" in refusal(server, auto_position=gtids)


@pytest.mark.parametrize(
    ("column", "value"),
    [
        ("float8", "'NaN'"),
        ("numeric", "1e40"),
        ("date", "'infinity'"),
        ("text unique", "repeat('x', 800)"),
        ("jsonb", "'[12345678901234567.89]'"),
        ("jsonb", "'18446744073709551617'"),
        ("json", "'1e-400'"),
    ],
)
def test_what_mysql_cannot_hold_stops_only_those_who_need_it(logged, column, value):
    logged.db.sql(f"create table t (id int primary key, v {column})")
    before = log_end(logged)
    logged.db.sql(f"insert into t values (1, {value})")
    position, after = logged.db.change_log().position, log_end(logged)
    logged.db.sql("insert into t values (2, null)")
    for message in (refusal(logged, auto_position=before[2]), refusal(logged, log_file=before[0], log_pos=before[1])):
        assert f"position {position}" in message
        assert "MySQL cannot hold the value of column v" in message
    assert inserted(read_events(logged, auto_position=after[2])) == [2]
    assert inserted(read_events(logged, log_file=after[0], log_pos=after[1])) == [2]
    assert f"--resume-binlog {position}" in message
    end = log_end(logged)
    logged.db.resume_binlog(position - 1)
    assert f"position {position}" in refusal(logged, auto_position=before[2])
    logged.db.resume_binlog(position)
    logged.db.resume_binlog(position - 1)
    for start in ({"auto_position": before[2]}, {"log_file": before[0], "log_pos": before[1]}):
        events = [event for event in read_events(logged, **start) if isinstance(event, RowsEvent)]
        assert [event.rows[0]["values"] for event in events] == [{"id": 1, "v": None}, {"id": 2, "v": None}]
    # The offsets are the same as before.
    assert end[1] in [row[4] for row in run(logged, f"show binlog events in '{end[0]}'")]


def test_only_a_position_of_the_log_can_be_resumed(tmp_path, capsys):
    with au.open(tmp_path / "db") as db:
        with pytest.raises(ex.ChangeLogOff):
            db.resume_binlog(1)
        db.enable_change_log()
        db.sql("create table t as select 1 as id, 'NaN'::float8 as v")
        position = db.change_log().position
    assert main(["change-log", str(tmp_path / "db"), "--resume-binlog", str(1 << 60)]) == 2
    assert "position" in capsys.readouterr().err
    assert main(["change-log", str(tmp_path / "db"), "--resume-binlog", str(position)]) == 0
    with au.open(tmp_path / "db") as db, serving(db) as server:
        assert inserted(read_events(server)) == [1]


def test_a_waiting_consumer_gets_heartbeats_and_commits_until_it_is_killed(logged):
    with logged.connect() as connection:
        ask(connection, "set @source_heartbeat_period = 1000000")
        events = raw_events(connection, *request_at(waits=True))
        beat = next(event for event in events if event[4] == HEARTBEAT)
        assert (beat[19:-4].decode(), *struct.unpack_from("<I", beat, 13)) == log_end(logged)[:2]
        fill(logged.db, [1])
        assert any(event[4] == XID for event in events)
        run(logged, f"kill {connection.thread_id()}")
        with pytest.raises(pymysql.OperationalError):
            list(events)


def test_a_waiting_consumer_does_not_delay_a_shutdown(logged):
    with logged.connect() as connection:
        events = raw_events(connection, *request_at(waits=True))
        next(events)
        logged.server.stop()
        with pytest.raises(pymysql.OperationalError):
            list(events)


def test_only_a_superuser_reads_the_log(logged):
    logged.db.sql("create role ann login")
    with logged.connect(user="ann") as connection:
        with pytest.raises(pymysql.OperationalError, match="1227"):
            list(raw_events(connection, *request_at()))
        with pytest.raises(pymysql.OperationalError, match="1227"):
            ask(connection, "show binlog events")


@needs_mysql
def test_mysqlbinlog_decodes_the_rows(logged):
    logged.db.sql("create table t (id int primary key, body text)")
    logged.db.sql("insert into t values (-7, 'seven')")
    first = run(logged, "show binary logs")[0][0]
    options = ("--read-from-remote-server", "--to-last-log", "--verify-binlog-checksum", "-v", "--print-table-metadata")
    done = logged.run("mysqlbinlog", *options, first)
    assert (done.returncode, done.stderr) == (0, "")
    for part in ("CREATE TABLE `t`", "# Primary Key(id)", "### INSERT INTO `aurora`.`t`", "@1=-7", "@2='seven'"):
        assert part in done.stdout


def test_a_large_commit_beside_a_slot_leaves_no_gap_in_the_gtids(logged):
    logged.db.sql("select pg_create_logical_replication_slot('feed', 'pgoutput')")
    fill(logged.db, [-1, 0])
    start, first = log_end(logged)[2], logged.db.change_log().position
    logged.db.sql("insert into t select generate_series(1, 5000)")
    gtids = [event.gtid for event in read_events(logged, auto_position=start) if isinstance(event, GtidEvent)]
    assert gtids == [f"{start[:36]}:{first + step}" for step in (1, 2, 3)]
    rest = read_events(logged, auto_position=f"{start[:36]}:1-{first + 1}")
    assert [event.gtid for event in rest if isinstance(event, GtidEvent)] == gtids[1:]
    assert len(inserted(rest)) == 5000


def test_a_gtid_set_that_skips_a_commit_is_refused(logged):
    fill(logged.db, [1, 2, 3])
    server, last = log_end(logged)[2][:36], logged.db.change_log().position
    with pytest.raises(pymysql.MySQLError, match=f"1236.*lacks position {last - 1} and has later ones"):
        read_events(logged, auto_position=f"{server}:1-{last - 2}:{last}")


def test_a_dump_ends_when_its_user_is_dropped(logged):
    run(logged, "create user feed", "grant replication slave on *.* to feed", "create table t (s text)")
    with logged.connect(user="feed") as connection:
        events = raw_events(connection, *request_at(*log_end(logged)[:2], waits=True))
        next(events)
        run(logged, "drop user feed", "insert into t values ('secret')")
        with pytest.raises(pymysql.MySQLError, match="1227"):
            next(event for event in events if b"secret" in event)


def test_temporary_tables_and_notifications_stay_out(logged):
    fill(logged.db, [1])
    before = statements(read_events(logged))
    with logged.db.sql_session() as session:
        for statement in (
            "begin",
            "create temp table staged (id serial)",
            "insert into staged values (2), (3)",
            "insert into t select max(id) from staged",
            "notify jobs",
            "commit",
            "alter table staged alter id type bigint",
            "truncate staged",
        ):
            session.sql(statement)
    fill(logged.db, [4])
    events = read_events(logged)
    assert (inserted(events), statements(events)) == ([1, 3, 4], before)


@pytest.mark.parametrize(
    ("privilege", "allowed"),
    [
        ("super", {"status"}),
        ("replication client", {"status"}),
        ("replication slave", {"events", "dump"}),
        ("reload", {"lock"}),
        ("process", {"others"}),
    ],
)
def test_each_privilege_allows_what_it_does_in_mysql(logged, privilege, allowed):
    run(logged, "create user feed", f"grant {privilege} on *.* to feed")
    start = log_end(logged)[:2]
    actions = {
        "status": lambda connection: ask(connection, "show binary log status"),
        "events": lambda connection: ask(connection, "show binlog events"),
        "dump": lambda connection: next(raw_events(connection, *request_at(*start))),
        "lock": lambda connection: not ask(connection, "flush tables with read lock"),
        "others": lambda connection: "admin" in {row[1] for row in ask(connection, "show processlist")},
    }

    def is_allowed(action):
        with logged.connect(), logged.connect(user="feed") as connection:
            try:
                return action(connection)
            except pymysql.MySQLError as error:
                if error.args[0] != 1227:
                    raise
                return False

    assert {name for name, action in actions.items() if is_allowed(action)} == allowed
