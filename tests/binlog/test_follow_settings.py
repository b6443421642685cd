"""A cluster follows a source with the settings and the schemas that people have."""

import pytest

from aurora_engine import exceptions as ex
from tests.binlog.peers import catch_up, dumped, follower, log_end, play, run, stored_state

FOLLOWED = {
    "minimal images": """
        create table t (k int primary key, a int default 5, b text, at timestamp default now(), g int as (a + 1));
        create table u (s varchar(5) not null unique, k int, foreign key (k) references t (k) on update cascade);
        create table bare (n int default 1, d date not null, e enum('x') not null, m decimal(5,2) not null);
        set binlog_row_image = minimal, sql_mode = ''; insert into t (k) values (1), (2); update t set a = 7;
        insert into u values ('a', 1), ('b', 2); update t set k = 3 where k = 1; delete from u where s = 'B';
        insert into bare (n) values (2), (2); update bare set n = 3 limit 1""",
    "partial JSON": """
        create table t (k int primary key, a json, b json); set binlog_row_value_options = partial_json;
        insert into t values (1, '[1]', json_object('long', repeat('x', 200), 'a b', json_array(1, 'two', 3)));
        update t set b = json_set(b, '$."a b"[1]', 'to', '$.new', json_array(1.5), '$."a b"[7]', 4);
        set binlog_row_image = minimal; update t set b = json_remove(b, '$."a b"[0]', '$.new')""",
    "statements in the database mysql": """
        use mysql; create table beat (k int auto_increment primary key, at point); create index i on beat (k);
        create table shop.t (k int); insert into shop.t values (1); truncate time_zone_leap_second; use shop;
        set binlog_format = statement, @k = 5; insert into mysql.beat values (); update mysql.beat set k = @k;
        alter table mysql.beat add n int; rename table mysql.beat to mysql.old; drop table mysql.old""",
    "a generated invisible key": """
        set sql_generate_invisible_primary_key = on; create table t (n int); insert into t values (1), (1);
        create table u as select * from t; delete from t limit 1; alter table t add m int first;
        insert into t values (2, 3); set names latin1; create table v (e enum('é')); insert into v values (1)""",
    "a row without a key that one statement changes twice": """
        create table t (k int unique, n int); insert into t values (1, 0);
        insert into t values (1, 0), (1, 0) on duplicate key update n = n + 1""",
    "modes": r"""
        set sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'; create table "t" ("r" real, s text);
        insert into t values (1.5, 'abc'); alter table t modify s char(1), add p char(3) default '\n';
        alter table t add d date not null; create table "gone" (k int); drop table "gone" """,
    "old values": """
        set sql_mode = 'ALLOW_INVALID_DATES';
        create table t (d date, m datetime(2), s timestamp, t time(1), u time(6), e enum('a'), f set('a', 'b', 'c'));
        insert into t values (0, 0, 0, '-838:59:59', '-0:0:0.000001', 'x', ''),
            ('2020-05-00', '2021-02-31 01:02:03.45', now(), '-1:02:03.4', '500:00', 'a', 'c,a');
        update t set e = null""",
    "partitions": """
        create table t (k int primary key) partition by range (k)
            (partition a values less than (5), partition b values less than maxvalue);
        insert into t values (1), (2), (7); update t set k = 9 where k = 1; alter table t drop partition a;
        alter table t add n int first""",
    "equal labels": "set sql_mode = ''; create table t (e enum('e', 'é')); insert into t values (2)",
    "generated values without strict mode": """
        set sql_mode = ''; create table t (n int, s text, g tinyint as (n * 2) stored, h char(1) charset ascii as (s));
        insert into t (n, s) values (100, 'éa'); update t set n = -100;
        set sql_mode = default; create table u (n int); insert into u values (300);
        alter table u add g tinyint as (n)""",
    "a multi-valued key": """
        create table t (k int primary key, j json, key ((cast(j->'$.a' as unsigned array))));
        insert into t values (1, '{"a": [1, 2]}'), (2, '{}'); update t set j = '{"a": 3}'; delete from t where k = 2""",
    "a partition by key": """
        create table t (k int primary key) partition by key () partitions 3;
        insert into t values (1), (2), (3), (4), (5), (-1); alter table t truncate partition p1""",
    "a table that the mode ANSI logs without its character set": """
        set sql_mode = ANSI, sql_generate_invisible_primary_key = on;
        create table t (s varchar(5) unique default 'é', e enum('é'), own text charset utf8mb4) charset latin1;
        insert into t values ('Ã©', 1, '😀'), (default, 1, '')""",
    "XA transactions": """
        create table t (k int primary key); xa start 'a'; insert into t values (1); savepoint s;
        insert into t values (2); rollback to s; xa end 'a'; xa prepare 'a'; xa commit 'a';
        xa start 'b'; insert into t values (3); xa end 'b'; xa commit 'b' one phase;
        set binlog_transaction_compression = on; xa start 'a'; delete from t; xa end 'a'; xa prepare 'a';
        xa rollback 'a'; insert into t values (4)""",
    "MyISAM": """
        create table t (k int, s text, fulltext (s)) engine = MyISAM; insert into t values (1, 'a'), (2, 'b');
        delete from t where k = 1; repair table t""",
}


@pytest.mark.parametrize("name", FOLLOWED)
def test_the_replica_has_the_sources_rows(mysql, monkeypatch, name):
    with follower(mysql, monkeypatch) as ours:
        play(mysql, FOLLOWED[name])
        catch_up(ours)
        assert stored_state(ours) == stored_state(mysql)


def test_a_prepared_xa_transaction_arrives_with_its_commit(mysql, monkeypatch):
    with follower(mysql, monkeypatch) as ours:
        play(
            mysql,
            "create table t (k int primary key); xa start 'a'; insert into t values (1); xa end 'a'; xa prepare 'a'",
        )
        try:
            run(mysql, "insert into shop.t values (2)")
            catch_up(ours)
            assert run(ours, "table shop.t") == [(2,)]
            position = ours.db.replication().binlog_position
            assert run(mysql, f"select gtid_subset(@@gtid_executed, '{position}')") == [(0,)]
        finally:
            run(mysql, "xa commit 'a'")
        catch_up(ours)
        assert run(ours, "table shop.t") == [(1,), (2,)]
        assert ours.db.replication().binlog_position == log_end(mysql)[2]


@pytest.mark.parametrize("cause", ["by file and offset", "prepared before the position"])
def test_an_xa_transaction_that_could_be_lost_stops_the_replica(mysql, monkeypatch, cause):
    play(mysql, "create table t (k int)")
    offset = "{}:{}".format(*log_end(mysql))
    run(mysql, "xa start 'a'", "insert into shop.t values (1)", "xa end 'a'", "xa prepare 'a'")
    start = offset if "offset" in cause else log_end(mysql)[2]
    run(mysql, "xa commit 'a'")
    with follower(mysql, monkeypatch, after=start) as ours, pytest.raises(ex.ReplicationStopped, match=cause):
        catch_up(ours)


def test_the_offset_moves_past_a_compressed_transaction(mysql, monkeypatch):
    with follower(mysql, monkeypatch, after="{}:{}".format(*log_end(mysql))) as ours:
        play(
            mysql,
            "set binlog_transaction_compression = on; create table t select space(300000) s; insert t table t",
        )
        catch_up(ours)
        assert stored_state(ours) == stored_state(mysql)
        assert ours.db.replication().binlog_position == "{}:{}".format(*log_end(mysql))


def test_a_table_that_leaves_the_database_mysql_stops_the_replica(mysql, monkeypatch):
    with follower(mysql, monkeypatch) as ours:
        play(mysql, "create table mysql.own as select 1 as n; alter table mysql.own rename to shop.t")
        with pytest.raises(ex.ReplicationStopped, match="rename to"):
            catch_up(ours)


def test_triggers_fire_only_after_the_promotion(mysql, monkeypatch, tmp_path):
    play(
        mysql, "create table t (k int primary key, f float); create table log (s text); insert into t values (1, pi())"
    )
    body = "for each row begin\n-- a comment;\ncall note('é');\nend"
    run(
        mysql,
        "use shop",
        "create procedure note(s text) insert into log values (s)",
        "set names latin1",
        f"create trigger dumped after update on t {body}",
    )
    with follower(mysql, monkeypatch, dump=dumped(mysql, tmp_path / "dump")) as ours:
        run(mysql, "use shop", f"create trigger logged before update on t {body}", "update t set k = 2")
        catch_up(ours)
        assert stored_state(ours) == stored_state(mysql)
        ours.db.promote()
        for server in (mysql, ours):
            run(server, "update shop.t set k = 3")
        assert stored_state(ours) == stored_state(mysql)
