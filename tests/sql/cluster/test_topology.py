"""What a failover-aware driver asks, in each kind of cluster."""

import uuid

import aurora_engine as au
from tests.support import PATIENCE_S, eventually

IDENTITY = "SELECT aurora_db_instance_identifier(), pg_is_in_recovery()"
TOPOLOGY = """
    SELECT server_id, session_id = 'MASTER_SESSION_ID' FROM aurora_replica_status()
    WHERE is_current AND now() - last_update_timestamp < '5 minutes' AND cpu + replica_lag_in_msec >= 0"""


def identity(source):
    [found] = source.sql(IDENTITY).to_list()
    return tuple(found)


def topology(source):
    return dict(source.sql(TOPOLOGY).to_list())


def test_a_single_instance_is_the_writer(db):
    assert identity(db) == (db.instances[0], False)
    assert topology(db) == {db.instances[0]: True}


def test_no_setting_makes_a_tool_take_the_server_for_amazons(db):
    # Such a tool would read a table in parallel without a shared snapshot.
    assert db.sql("SELECT name FROM pg_settings WHERE name LIKE 'rds%'").to_list() == []


def test_the_replicas_of_one_process_know_who_they_are():
    with au.open(memory=True, replicas=1) as db:
        first, second = db.instances
        with db.reader.view() as view:
            assert identity(view) == (second, True)
            assert topology(view) == {first: True, second: False}
        [(session,)] = db.sql("SELECT session_id FROM aurora_replica_status() WHERE role = 'replica'").to_list()
        assert str(uuid.UUID(session)) == session

        db.failover(second)
        assert identity(db) == (second, False)
        assert eventually(lambda: topology(db) == {first: False, second: True})


def test_the_members_of_a_shared_cluster_follow_a_failover(tmp_path):
    options = {"shared": True, "lease": PATIENCE_S}
    with au.open(tmp_path, name="a", **options) as a, au.open(tmp_path, name="b", role="replica", **options) as b:
        assert [identity(a), identity(b)] == [("a", False), ("b", True)]
        assert topology(a) == topology(b) == {"a": True, "b": False}
        systems = [member.sql("SELECT system_identifier FROM pg_control_system()").to_list() for member in (a, b)]
        assert systems[0] == systems[1]

        # The former owner was opened as a writer, and stays one. Drivers take the first.
        a.failover("b")
        assert eventually(lambda: list(topology(b).items()) == [("b", True), ("a", True)])
        assert eventually(lambda: identity(b) == ("b", False))
