"""A cluster that follows a real MySQL has the same rows, or stops and says why."""

import contextlib
import dataclasses

import pytest

from aurora_engine import exceptions as ex
from tests.binlog.peers import TYPE_ROWS, TYPES, catch_up, contents, dumped, follower, play, run
from tests.mysql.servers import needs_mysql, running_mysql

ADD_ID = "alter table t add id int auto_increment unique"
ONE_ROW = "create table t (k int primary key); insert into t values (1)"

FOLLOWED = {
    "labels that a change leaves alone": """
        create table t (e enum('a')); insert ignore into t values ('invalid'); alter table t convert to charset latin1;
        alter table t add f enum('é') not null; set names binary; alter table t add n int""",
    "events": f"""
        create definer = event event e on schedule every 1 day disable do do 1; alter event e rename to f; drop event f;
        create table event (n int); {ONE_ROW}""",
    "computed defaults": """
        create table t (k binary(16) primary key default (uuid_to_bin(uuid())), n int default (unix_timestamp()));
        set binlog_row_image = minimal; insert into t values (), ()""",
    "keys on wide decimals": """
        create table p (k decimal(65, 30) primary key, v decimal(50, 2), key (v)); insert into p values (1, 2), (10, 3);
        update p set v = 4; delete from p where k = 1""",
    "the options of files": """
        create table t (k int, key (k) key_block_size = 8) tablespace innodb_file_per_table compression = 'none';
        alter table t autoextend_size = 4M; alter table t order by k desc""",
    "binary data in JSON": """
        create table t (b bit, doc json); insert into t values (1, json_array(b, repeat(x'ff', 70)))""",
    "values that convert alike": """
        set sql_mode = ''; create table t (n int, f float, d datetime(3), b bit, s int);
        insert into t values (10101, 2.5, '2024-01-01 10:00:00.9', null, 7);
        alter table t modify n date, modify f int, modify d date, modify b text, modify s set('a', 'b')""",
    "columns that keep their types": """
        create table t (b bit(3), w bit(64), at datetime(3)); insert into t values (5, 6, '2024-01-01 10:00:00.9');
        alter table t add n int first""",
    "numbers in the order of a unique key": """
        create table t (k int not null, v int, unique (k)); insert into t values (30, 1), (10, 2);
        alter table t add id int auto_increment primary key; delete from t where k = 10""",
    "numbers in the order of a collation": f"""
        create table t (k varchar(5), primary key (k desc)); insert into t values ('a'), ('B'), ('c'); {ADD_ID}""",
    "numbers for keys that all collations sort alike": f"""
        create table t (k char(5) primary key) charset latin1; insert into t values ('a-1'), ('B'), ('a1'); {ADD_ID}""",
    "conversions that are not assignments": """
        create table t (n int, y year, d text, c time, j text);
        insert into t values (2, 0, '2024-01-01 23:59:59.9', '00:20:10', '[1.50, "1e2", 12345678901234567]');
        alter table t modify n enum('2', '1'), modify y text, modify d date, modify c year, modify j json""",
    "numbers for zeros": """
        create table t (k int primary key, id int); insert into t values (1, 0), (2, 7), (3, null);
        alter table t modify id int auto_increment unique""",
    "a zero that stays": """
        create table t (id int primary key); insert into t values (0), (7);
        set sql_mode = 'NO_AUTO_VALUE_ON_ZERO'; alter table t modify id int auto_increment""",
    "steps that number nothing": f"""
        set auto_increment_increment = 5; create table t (k int primary key); {ADD_ID};
        insert into t (k) values (1), (2)""",
    "the server's character set": """
        set character_set_server = latin1; create database western; create table western.t (s text);
        insert into western.t values ('Ã©')""",
    "implicit defaults of timestamps": f"""
        {ONE_ROW}; set explicit_defaults_for_timestamp = off; alter table t add a timestamp, add b timestamp null""",
    "a time zone": f"""
        {ONE_ROW}; set time_zone = '+05:30'; alter table t add a datetime default now(), add b timestamp default now();
        alter table t modify b datetime""",
    "a parent that only its collation finds": """
        create table p (k varchar(5) primary key) collate utf8mb4_general_ci; insert into p values ('s');
        create table c (k varchar(5), foreign key (k) references p (k) on delete cascade) collate utf8mb4_general_ci;
        insert into c values ('ß')""",
    "numbers in the order of general_ci": f"""
        create table t (k char(2) primary key) collate utf8mb4_general_ci; insert into t values ('a_'), ('ab');
        {ADD_ID}""",
    "a fraction that is cut off": """
        create table t (at datetime(3)); insert into t values ('2024-01-01 10:00:00.9');
        set sql_mode = 'TIME_TRUNCATE_FRACTIONAL'; alter table t modify at datetime""",
    "the bytes of latin1": """
        create table t (s text charset latin1); insert into t values ('é'); alter table t modify s blob""",
    "labels that a character set lacks": """
        set sql_mode = ''; create table t (e enum('a', 'é') charset ascii, s set('€', 'b') charset ascii, u enum('é'));
        insert into t values (2, 3, 1); alter table t modify u enum('é') charset ascii""",
    "labels that keep the bytes of the connection": """
        set names binary; create table t (e enum('a', 'é') default 'é', s set('é')) charset latin1;
        create table u (e enum('é')) charset ascii; insert into t (s) values (1); insert into u values (1);
        alter table u convert to charset utf8mb4; alter table t add g varchar(9) as (concat(s + 0, 'é'));
        set names latin1; alter table t add b enum('é') charset binary not null, add h varbinary(9) as ('é')""",
    "labels that CONVERT TO garbles in place": """
        create table t (e enum('a', 'é'), s set('a', 'é')); insert into t values (1, 1), (2, 3);
        set sql_mode = ''; alter table t convert to charset latin1; insert into t values (2, 2)""",
    "labels that CONVERT TO garbles in a copy": """
        create table t (e enum('a', 'é'), s set('a', 'é'), v text); insert into t values (1, 1, ''), (2, 3, 'é');
        set sql_mode = ''; alter table t convert to charset latin1""",
    "a garbled label that no row has": """
        create table t (e enum('a', 'é')) charset latin1; insert into t values (1);
        alter table t convert to charset utf8mb4; insert into t values (1);
        alter table t convert to charset latin1; insert into t values (2)""",
    "dates that only a copy tests again": """
        set sql_mode = 'ALLOW_INVALID_DATES'; create table t (at datetime, day date, n int);
        insert into t values (20210231, 20210231, 1); create table u select * from t; create table v select * from t;
        set sql_mode = ''; alter table t modify n text; alter table u add m int; alter table u add key (n);
        set sql_mode = 'NO_ZERO_DATE'; alter table v add check (n > 0)""",
    "bits, fractions and JSON in other types": """
        set sql_mode = '';
        create table t (b bit(9), c bit(9), f double, d decimal(9, 2), e float, j json, at datetime(3), s text, v blob);
        insert into t values (49, 5, 1.5, -1, 70000, '"12"', '2024-12-31 23:59:59.9', '12', 'A');
        alter table t modify b text, modify c double, modify f bit(9), modify d bit(9), modify e tinyint, modify j int,
            modify at bigint, modify s bit(9), modify v set('a')""",
    "a JSON string as a decimal": """
        create table t (j json); insert into t values ('"12"');
        set sql_mode = ''; alter table t modify j decimal(5, 1)""",
    "a null in a timestamp": """
        create table t (a datetime, b timestamp null); insert into t values (null, null);
        alter table t modify a timestamp(3) not null; set sql_mode = ''; alter table t modify b timestamp not null""",
    "a value that is adjusted": """
        create table t (s text); insert into t values ('abc'); set sql_mode = ''; alter table t modify s char(1)""",
}

STOPPED = {
    "garbles": """
        create table t (e enum('é')) charset latin1; insert into t values (1);
        alter table t convert to charset utf8mb4""",
    "label whose bytes are invalid": """
        create table t (e enum('é')) charset latin1; alter table t convert to charset utf8mb4;
        insert into t values (1)""",
    "whether its rows keep them": """
        create table t (e enum('é')); insert into t values (1);
        set sql_mode = ''; alter table t convert to charset latin1, algorithm = copy""",
    "'f' has a new type": "create table t (f float); insert into t values (1.234); alter table t modify f float(3, 1)",
    "ALGORITHM = 1": """
        create table t (k int) partition by key algorithm = 1 (k) partitions 2; alter table t truncate partition p0""",
    "encrypts or compresses": f"{ONE_ROW}; alter table t add g varbinary(64) as (aes_encrypt(k, 'key')) stored",
    "the compressor": f"{ONE_ROW}; alter table t add packed blob default (compress('text'))",
    "2020-00-01": """
        set sql_mode = ''; create table t (s text); insert into t values ('2020-00-01');
        alter table t add d date as (s) stored""",
    "the mode ANSI has left out": """
        set sql_mode = ANSI, sql_generate_invisible_primary_key = on; create table t (n int) charset latin1;
        insert into t values (1); alter table t add s varchar(5) default 'é'; alter table t modify s varbinary(5)""",
    "'c' has a new type": """
        create table t (c text); insert into t values ('1.5e1x'); set sql_mode = ''; alter table t modify c time""",
    "38 digits": "create table t (k decimal(50) primary key, up decimal(50), foreign key (up) references t (k))",
    "computed in UTC": """
        set time_zone = '+05:00'; create table t (at timestamp); insert into t values ('2020-01-01 01:00');
        alter table t add day date as (date(at)) stored""",
    "gets computed values": f"{ONE_ROW}; alter table t add due date default (curdate() + interval 1 day)",
    "not in its character set": "set names binary; create table t (n int, s text charset ascii as ('é'))",
    "'k' has a new type": """
        create table t (k float); insert into t values (1e19); set sql_mode = ''; alter table t modify k int""",
    "does not allow": """
        set sql_mode = 'ALLOW_INVALID_DATES'; create table t (at datetime, n int); insert into t values (20210231, 1);
        set sql_mode = ''; alter table t add m int, algorithm = copy""",
    "orders its rows": f"create table t (k int primary key) engine = MyISAM; insert into t values (2), (1); {ADD_ID}",
    "converts its values differently": """
        create table t (s text); insert into t values ('1.5'); alter table t modify s bit(9)""",
    "without transactions": f"""
        {ONE_ROW}; set default_storage_engine = MyISAM;
        create table c (k int, foreign key (k) references t (k) on delete cascade);
        insert into c values (1); delete from t""",
    "differs from the source in column v": """
        create table t (k int primary key, v text); insert into t values (1, repeat('a', 20000));
        set sql_log_bin = 0; update t set v = concat(v, 'b'); set sql_log_bin = 1; delete from t""",
    "differs from the source in column n": """
        create table t (k int primary key, n float, v int); insert into t values (1, 1, 1);
        set sql_log_bin = 0; update t set n = 1.001; set sql_log_bin = 1; update t set v = 2""",
    "other columns": f"""
        {ONE_ROW}; set sql_log_bin = 0; alter table t modify k int unsigned; set sql_log_bin = 1;
        insert into t values (4000000000)""",
    "character sets": """
        create table t (s text); set sql_log_bin = 0; alter table t modify s text charset latin1; set sql_log_bin = 1;
        insert into t values ('Ã©')""",
    "auto_increment_increment": f"{ONE_ROW}; set auto_increment_increment = 5, auto_increment_offset = 2; {ADD_ID}",
    "has no key": f"create table t (k int); insert into t values (2), (1); {ADD_ID}",
    "'s' has a JSON number": """
        create table t (s text); insert into t values ('[12345678901234567.89]'); alter table t modify s json""",
    "'j' has a JSON number": "create table t (j json); insert into t values ('[1e20]'); alter table t modify j text",
    "default_week_format": f"{ONE_ROW}; set default_week_format = 1; alter table t add w int default (week(20240107))",
    "div_precision_increment": f"{ONE_ROW}; alter table t add third varchar(20) default (1 / 3)",
    "cp1251": "set character_set_server = cp1251; create database eastern",
    "on a connection in ascii": """
        set character_set_connection = ascii; create table t (s varchar(5) default 'é')""",
    "lc_time_names": f"""
        {ONE_ROW}; set lc_time_names = de_DE; alter table t add m varchar(9) default (monthname('2024-03-01'))""",
    "a query instead of its rows": """
        set binlog_format = statement; create table t as select connection_id() as id""",
}


@pytest.mark.parametrize("name", FOLLOWED)
def test_a_schema_change_gives_the_rows_that_it_gave_at_the_source(mysql, monkeypatch, name):
    with follower(mysql, monkeypatch) as ours:
        play(mysql, FOLLOWED[name])
        catch_up(ours)
        assert contents(ours) == contents(mysql)


@pytest.mark.parametrize("cause", STOPPED)
def test_what_could_differ_stops_the_replica(mysql, monkeypatch, cause):
    with follower(mysql, monkeypatch) as ours:
        play(mysql, STOPPED[cause])
        with pytest.raises(ex.ReplicationStopped, match=cause):
            catch_up(ours)


def test_definitions_follow_the_settings_of_their_session(mysql, monkeypatch):
    with follower(mysql, monkeypatch) as ours:
        play(
            mysql,
            """set explicit_defaults_for_timestamp = off, default_collation_for_utf8mb4 = utf8mb4_general_ci;
            create table t (a timestamp(3), b timestamp default '2020-01-01', s text charset utf8mb4)""",
        )
        catch_up(ours)
        columns = """select column_name, is_nullable, column_default, extra, collation_name
            from information_schema.columns where table_schema = 'shop' order by 1"""
        assert run(ours, columns) == run(mysql, columns)


def test_the_rows_of_a_dump_match_their_before_images(mysql, monkeypatch, tmp_path):
    spelled_differently = """insert into types (id, single, doc) values
        (9, 1.2345678, json_array(1e15, 1e-7, 1.50, cast('2024-01-01' as date), 1.234567890123457e16))"""
    run(mysql, "create database shop", "use shop", TYPES, *TYPE_ROWS, spelled_differently)
    with follower(mysql, monkeypatch, dump=dumped(mysql, tmp_path / "dump")) as ours:
        run(mysql, "update shop.types set tiny = 5", "delete from shop.types where id = 9")
        catch_up(ours)
        assert contents(ours) == contents(mysql)


def test_the_floats_of_a_dump_get_all_their_digits(mysql, monkeypatch, tmp_path):
    play(
        mysql,
        """create table t (k bigint, s char(3) charset latin1 default 'é,', b binary(2) default 0xff, f float,
            at timestamp default '2020-01-01' on update now(), primary key (k, s, b, at));
        insert into t (k, f) values (1, 1.2345678), (2, 1.2345678), (3, 1.2345678), (4, null), (5, -1.2345678e-30),
            (9007199254740992, 16777216), (9007199254740993, 16777218);
        create table keyless (short float, cut float); insert into keyless values (1.1, 1.2345678)""",
    )
    dump = dumped(mysql, tmp_path / "dump")
    run(mysql, "update shop.t set f = if(k = 2, 1.234569, 7.654321), at = at where k in (2, 3)")
    with follower(mysql, monkeypatch, dump=dump) as ours:
        catch_up(ours)
        exact = "select k, at, f + 0e0 from shop.t order by k"
        assert run(ours, exact) == run(mysql, exact)
        exact = "select short + 0e0, cut + 0e0 from shop.keyless"
        assert run(ours, exact) == run(mysql, exact)


@pytest.mark.parametrize("key", ["", ", primary key (f, n)"])
def test_the_floats_of_a_table_without_a_usable_key_get_all_their_digits(mysql, monkeypatch, tmp_path, key):
    play(
        mysql,
        f"""create table t (n int, f float, g float, fixed float(12, 3) default 12345.678, s text charset latin1,
            doc json, twice double as (2 * f) stored, at timestamp default '2020-01-01' on update now(){key});
        insert into t (n, f, g, s, doc) values (1, 1.2345678, null, 'é', '[1e15]'), (2, 1.234569, 16777216, null, null),
            (3, 1.5, 0, '', null), (4, -1.2345678e-30, 7.6543211, ',', null), (5, 2.5, 2.5, null, null);
        insert ignore into t (n, f, g) values (2, 1.234569, 16777216)""",
    )
    dump = dumped(mysql, tmp_path / "dump")
    run(mysql, "insert into shop.t (n, f) values (6, 1.2345678)", "delete from shop.t where n = 5")
    with follower(mysql, monkeypatch, dump=dump) as ours:
        run(mysql, "update shop.t set s = 'changed', at = at where n = 4")
        catch_up(ours)
        exact = "select n, f + 0e0, g + 0e0, fixed * 1000, s, twice, at from shop.t where n < 6 order by n"
        assert run(ours, exact) == run(mysql, exact)


CHILD = """create table p (k int primary key); insert into p values (1);
    create table c (k int {}, f float, foreign key (k) references p (k) on update cascade);
    insert into c values (1, 1.2345678)"""


@pytest.mark.parametrize("key", ["", "primary key"])
def test_floats_below_a_cascade_are_completed_while_rows_are_added(mysql, monkeypatch, tmp_path, key):
    play(mysql, CHILD.format(key))
    dump = dumped(mysql, tmp_path / "dump")
    run(mysql, "insert into shop.p values (2)", "insert into shop.c values (2, 7.6543211)")
    with follower(mysql, monkeypatch, dump=dump) as ours:
        catch_up(ours)
        exact = "select k, f + 0e0 from shop.c order by k"
        assert run(ours, exact) == run(mysql, exact)


@pytest.mark.parametrize(
    ("script", "change", "cause"),
    [
        (CHILD.format("primary key"), "update shop.p set k = 2", "a cascade may have changed"),
        ("create table t (f float); insert into t values (1.2345678), (1.234569)", "do 1", "only in those digits"),
        ("create table t (n int, f float); insert into t values (1, pi())", "update shop.t set n = 2", "has changed"),
    ],
)
def test_floats_that_could_stay_rounded_are_refused(mysql, monkeypatch, tmp_path, script, change, cause):
    play(mysql, script)
    dump = dumped(mysql, tmp_path / "dump")
    run(mysql, change)
    with pytest.raises(ex.ReplicationStopped, match=cause), follower(mysql, monkeypatch, dump=dump):
        pass


def test_a_row_without_a_key_that_has_got_the_digits_of_another_stops_the_replica(mysql, monkeypatch, tmp_path):
    play(mysql, "create table t (f float); insert into t values (1.2345678)")
    dump = dumped(mysql, tmp_path / "dump")
    run(mysql, "update shop.t set f = 1.234569")
    with follower(mysql, monkeypatch, dump=dump) as ours, pytest.raises(ex.ReplicationStopped, match="lacks a row"):
        catch_up(ours)


def test_floats_that_the_user_may_not_read_are_refused(mysql, monkeypatch, tmp_path):
    play(mysql, f"{ONE_ROW}; alter table t add f float default 1.5")
    run(mysql, "create user log_reader", "grant replication slave on *.* to log_reader")
    try:
        reader = dataclasses.replace(mysql, user="log_reader", password="")
        with (
            pytest.raises(ex.ReplicationStopped, match=r"FLOAT in table 'shop\.t'.*denied"),
            follower(reader, monkeypatch, dump=dumped(mysql, tmp_path / "dump")),
        ):
            pass
    finally:
        run(mysql, "drop user log_reader")


def test_a_promotion_keeps_a_row_in_another_spelling_with_its_parent(mysql, monkeypatch):
    with follower(mysql, monkeypatch) as ours:
        play(
            mysql,
            """create table p (k varchar(5) primary key); insert into p values ('a'), ('a ');
            create table c (k varchar(5), foreign key (k) references p (k) on delete cascade);
            insert into c values ('A')""",
        )
        catch_up(ours)
        ours.db.promote()
        for server in (mysql, ours):
            run(server, "insert into shop.c values ('A ')", "delete from shop.p where k = 'a'")
        assert contents(ours) == contents(mysql)


def test_a_promotion_refuses_a_row_that_its_foreign_key_would_miss(mysql, monkeypatch, caplog):
    # Only a column from an earlier release can have such a row. tests/mysql/test_collations.py finds a real one.
    monkeypatch.setattr("aurora_engine.replication.mysql_dump.inexact_references", lambda _: iter(["a row differs"]))
    with follower(mysql, monkeypatch) as ours:
        play(mysql, ONE_ROW)
        catch_up(ours)
        with pytest.raises(ex.ReplicationStopped, match="a row differs"):
            ours.db.promote()
        ours.db.promote(allow_inexact_keys=True)
        assert "a row differs" in caplog.text


@pytest.mark.parametrize(
    ("collation", "spelled"),
    [("0900_ai_ci", "upper(k)"), ("general_ci", "concat(upper(k), '   ')"), ("bin", "concat(k, ' ')")],
)
def test_a_cascade_finds_a_row_with_another_spelling(mysql, monkeypatch, tmp_path, caplog, collation, spelled):
    text, cascades = f"varchar(9) collate utf8mb4_{collation}", "on delete cascade on update cascade"
    play(
        mysql,
        f"""create table top (n int primary key); insert into top values (1), (2);
        create table p (k {text} primary key, n int, unique (k, n), foreign key (n) references top (n) {cascades});
        insert into p values ('a', 1), ('a b', 2), ('b', 2), ('c', 2), ('d', 2), ('é ', 2);
        create table c (k {text} primary key, foreign key (k) references p (k) {cascades});
        create table g (k {text}, foreign key (k) references c (k) on delete set null on update cascade);
        create table pair (k {text}, n int, foreign key (k, n) references p (k, n) {cascades});
        create table tree (k {text} primary key, up {text}, foreign key (up) references tree (k) on delete cascade);
        insert into c select {spelled} from p""",
    )
    with follower(mysql, monkeypatch, dump=dumped(mysql, tmp_path / "dump")) as ours:
        assert "differently" not in caplog.text
        for script in (
            f"insert into g select k from p; set foreign_key_checks = 0; insert into pair select {spelled}, n from p",
            f"insert into tree select k, {spelled} from p; insert into tree select concat('x', k), {spelled} from p",
            "delete from top where n = 1; delete from tree where k = 'a'",
            "update p set k = 'z' where k = 'b'; update p set k = 'C' where k = 'c'; update top set n = 3",
            "delete from p where k = 'é '; set foreign_key_checks = 0; delete from p where k = 'd'",
        ):
            run(mysql, "use shop", *script.split(";"))
            catch_up(ours)
            assert contents(ours) == contents(mysql), script


@needs_mysql
def test_the_zone_of_the_sources_machine_stops_only_what_depends_on_it(monkeypatch):
    with contextlib.ExitStack() as stack:
        with monkeypatch.context() as patch:
            patch.setenv("TZ", "EST5")
            source = stack.enter_context(running_mysql(default_time_zone="SYSTEM"))
        ours = stack.enter_context(follower(source, monkeypatch))
        play(
            source, f"{ONE_ROW}; alter table t add a timestamp default now(); create table u (a datetime default now())"
        )
        catch_up(ours)
        run(source, "alter table shop.t add b datetime default now()")
        with pytest.raises(ex.ReplicationStopped, match="time zone of the source's machine"):
            catch_up(ours)
