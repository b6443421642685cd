"""A move in from MySQL and back out, with the commands of the manual and a ``serve`` process."""

from urllib.parse import urlsplit

from aurora_engine.cli import main
from tests.binlog.peers import RealReplica, dumped, play, run, stored_state
from tests.cli.serving import serving
from tests.mysql.servers import HOST, Server
from tests.support import eventually

SCHEMA = """set sql_mode = 'PIPES_AS_CONCAT', sql_generate_invisible_primary_key = on;
    create table t{0} (name varchar(9) unique check (name || 'x' <> 'x'), day date, doc json, price decimal(65, 30),
        loud text as (upper(name) || '!') stored, token binary(16) default (uuid_to_bin(uuid())),
        key (price), fulltext (name)) charset latin1;
    create table audit{0} (name text);
    create trigger noted{0} after update on t{0} for each row insert into audit{0} values (new.name);
    insert into t{0} (name, day, doc) values ('é', 0, '["some text", 1]'), ('ann', '2020-05-00', null);
    update t{0} set doc = json_set(doc, '$[0]', 'x'), price = 1.5"""
SMALL_LOG = (
    "set binlog_row_image = minimal, binlog_row_value_options = partial_json, binlog_transaction_compression = on"
)


def endpoint(served) -> Server:
    return Server(urlsplit(served.announced["mysql_url"]).port, "admin")


def test_a_served_cluster_follows_mysql_and_is_promoted(mysql, monkeypatch, tmp_path):
    monkeypatch.setenv("MYSQL_PWD", mysql.password)
    play(mysql, SCHEMA.format(1))
    directory, dump = tmp_path / "db", dumped(mysql, tmp_path / "dump")
    assert main(["follow-mysql", str(directory), f"mysql://root@{HOST}:{mysql.port}", "--dump", str(dump)]) == 0
    with serving(directory, "--trust", "--mysql-port", "0") as served:
        ours = endpoint(served)
        run(mysql, "use shop", SMALL_LOG, *SCHEMA.format(2).split(";"), "update t1 set price = 2")
        assert eventually(lambda: run(ours, "select min(price) from shop.t1") == [(2,)], every_s=0.1)
        assert main(["promote", str(directory), "--catch-up"]) == 0
        assert stored_state(ours) == stored_state(mysql)
        run(ours, "use shop", "insert into t2 (name) values ('bob')", "update t2 set price = 3 where name = 'BOB '")
        assert run(ours, "select count(*) from shop.audit2") == [(3,)]


def test_mysql_follows_a_served_cluster(mysql, tmp_path):
    with serving(tmp_path / "db", "--trust", "--mysql-port", "0") as served:
        ours, replica = endpoint(served), RealReplica(mysql)
        assert main(["change-log", str(tmp_path / "db"), "--on"]) == 0
        replica.follow(ours)
        play(ours, SCHEMA.format(1) + "; alter table t1 add luck int default (rand() * 1000)")
        replica.catch_up(ours)
        assert stored_state(ours) == stored_state(mysql)
