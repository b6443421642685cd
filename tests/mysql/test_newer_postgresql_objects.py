"""MySQL's dialect keeps to the limits of what PostgreSQL's dialect has declared since version 16."""

import pytest

import aurora_engine as au
from tests.mysql.servers import ask, needs_mysql, refusal


def state(db, statement):
    with pytest.raises(au.AuroraError) as caught:
        db.sql(statement)
    return caught.value.sqlstate


def test_createrole_needs_the_admin_option_until_create_user_is_granted(served):
    served.db.sql("CREATE USER manager CREATEROLE")
    served.db.sql("CREATE USER stranger")
    with served.connect(user="manager") as manager:
        assert refusal(manager, "ALTER USER stranger IDENTIFIED BY 'mine'") is not None
        assert refusal(manager, "DROP USER stranger") is not None
        ask(manager, "CREATE USER own")
        ask(manager, "ALTER USER own IDENTIFIED BY 'mine'")
        with served.connect() as admin:
            ask(admin, "GRANT CREATE USER ON *.* TO manager")
        assert refusal(manager, "DROP USER stranger") is None


@needs_mysql
@pytest.mark.parametrize("limit", ["GRANT readers TO ann WITH INHERIT FALSE, SET FALSE", "ALTER USER ann CREATEROLE"])
def test_mysqldump_does_not_widen_a_role(served, limit):
    for statement in ("CREATE ROLE readers", "CREATE USER ann", limit):
        served.db.sql(statement)
    done = served.run("mysqldump", "--all-databases", "--set-gtid-purged=OFF")
    assert (done.returncode != 0, "GRANT" in done.stdout) == (True, False)


def test_a_role_from_two_grantors_is_listed_once(served):
    for statement in (
        "CREATE ROLE readers",
        "CREATE USER ann",
        "CREATE USER bob",
        "GRANT readers TO bob WITH ADMIN OPTION",
        "GRANT readers TO ann",
        "GRANT readers TO ann GRANTED BY bob",
    ):
        served.db.sql(statement)
    with served.connect() as admin:
        assert ask(admin, "SHOW GRANTS FOR ann")[-1] == ("GRANT `readers`@`%` TO `ann`@`%`",)
        assert ask(admin, "SELECT count(*) FROM mysql.default_roles WHERE user = 'ann'") == [(1,)]
        edges = "SELECT from_user, with_admin_option FROM mysql.role_edges WHERE to_user = 'ann'"
        assert ask(admin, edges) == [("readers", "N")]
        served.db.sql("GRANT readers TO ann WITH ADMIN OPTION GRANTED BY bob")
        assert ask(admin, edges) == [("readers", "Y")]
        assert ask(admin, "SHOW GRANTS FOR ann")[1:] == [("GRANT `readers`@`%` TO `ann`@`%` WITH ADMIN OPTION",)]
    with served.connect(user="ann") as ann:
        applicable = "SELECT role_name, is_grantable FROM information_schema.applicable_roles"
        assert ask(ann, applicable) == [("readers", "YES")]


def test_a_not_null_does_not_take_the_name_of_a_dropped_check(served):
    with served.connect(database="aurora") as admin:
        ask(admin, "CREATE TABLE t (id int PRIMARY KEY, a int NOT NULL, CONSTRAINT t_a_not_null CHECK (a > 0))")
    for _ in range(2):
        served.db.sql("ALTER TABLE t DROP CONSTRAINT IF EXISTS t_a_not_null")
    assert state(served.db, "INSERT INTO t VALUES (1, NULL)") == "23502"


def test_an_indexed_virtual_column_shows_as_stored(served):
    served.db.sql("CREATE TABLE t (id int PRIMARY KEY, v int GENERATED ALWAYS AS (id + 1) VIRTUAL)")
    kind = "SELECT attgenerated::text FROM pg_attribute WHERE attrelid = 't'::regclass AND attname = 'v'"
    assert served.db.sql(kind).to_list() == [("v",)]
    with served.connect(database="aurora") as admin:
        ask(admin, "ALTER TABLE t ADD UNIQUE INDEX (v)")
    assert served.db.sql(kind).to_list() == [("s",)]
