"""A backtrack rewinds data and grants, but neither the roles nor whether the cluster is a replica."""

import os
import signal
import struct
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import aurora_engine as au
from aurora_engine.cli import main
from aurora_engine.verifier.encoding.crc import crc32c
from tests.sql.statements import run, state
from tests.support import eventually

DENIED, NO_LOGIN = "42501", "28000"
ROLES = "SELECT a::text FROM pg_authid a WHERE rolname <> 'gone' ORDER BY oid"
MEMBERS = "SELECT roleid, member, grantor, admin_option FROM pg_auth_members ORDER BY 1, 2"


def change_roles_after_a_snapshot(db):
    run(
        db,
        "CREATE USER ann SUPERUSER PASSWORD 'old'",
        "CREATE ROLE team ROLE ann",
        "CREATE USER gone CREATEDB PASSWORD 'old' IN ROLE team",
        "CREATE USER idle",
        "CREATE TABLE t AS SELECT 1 AS n",
        "ALTER TABLE t OWNER TO gone",
        "GRANT SELECT ON t TO team",
        "SELECT aurora_snapshot('before')",
        "DROP TABLE t",
        "DROP USER gone, idle",
        "ALTER USER ann NOSUPERUSER PASSWORD 'new' CONNECTION LIMIT 50",
        "REVOKE team FROM ann",
        "CREATE USER newer PASSWORD 'new' IN ROLE team",
        "ALTER ROLE team RENAME TO crew",
        "SELECT aurora_snapshot('after')",
    )
    return run(db, ROLES), run(db, MEMBERS)


def reads(db, user):
    try:
        with db.sql_session(user=user) as session:
            return run(session, "TABLE t")
    except au.AuroraError as error:
        return error.sqlstate


def check_backtracked(db, roles):
    assert (run(db, ROLES), run(db, MEMBERS)) == roles
    assert [reads(db, user) for user in ("newer", "ann", "gone", "idle")] == [[(1,)], DENIED, NO_LOGIN, NO_LOGIN]
    owner = "SELECT rolname, rolcanlogin, rolcreatedb, rolpassword FROM pg_authid a JOIN pg_class ON relowner = a.oid"
    assert run(db, f"{owner} WHERE relname = 't'") == [("gone", False, False, None)]


def test_roles_stay_and_grants_are_rewound(members):
    db, other = members
    roles = change_roles_after_a_snapshot(db)
    db.backtrack("before")
    for handle in (other, db):
        check_backtracked(handle, roles)
    run(other, "CREATE USER newest", "CREATE VIEW v AS SELECT 1")
    roles = run(db, ROLES), run(db, MEMBERS)
    other.backtrack("after")
    assert (run(db, ROLES), run(db, MEMBERS)) == roles
    assert state(db, "TABLE t") == "42P01"


def test_a_new_role_does_not_pass_for_one_on_an_abandoned_timeline():
    with au.open(memory=True) as db:
        db.snapshot("empty")
        run(db, "CREATE USER ann", "CREATE TABLE t AS SELECT 1 AS n", "ALTER TABLE t OWNER TO ann")
        run(db, "SELECT aurora_snapshot('owned')", "DROP TABLE t", "DROP USER ann", "SELECT aurora_backtrack('empty')")
        run(db, "CREATE USER ann", "SELECT aurora_backtrack('owned')")
        assert reads(db, "ann") == DENIED
        [(owner,)] = run(db, "SELECT tableowner FROM pg_tables WHERE tablename = 't'")
        assert owner.startswith("dropped_role_")


def test_the_session_of_a_dropped_role_stays_dead():
    with au.open(memory=True) as db:
        run(db, "CREATE USER ann", "CREATE TABLE t AS SELECT 1 AS n", "ALTER TABLE t OWNER TO ann")
        with db.sql_session(user="ann") as ann:
            run(db, "SELECT aurora_snapshot('owned')", "DROP TABLE t", "DROP USER ann")
            db.backtrack("owned")
            assert state(ann, "TABLE t") == NO_LOGIN
        with db.sql_session() as admin:
            assert run(admin, "SET ROLE ann", "TABLE t") == [(1,)]
        run(db, "ALTER USER ann LOGIN")
        assert reads(db, "ann") == [(1,)]


def test_mysql_keeps_global_privileges_and_rewinds_the_others():
    with au.open(memory=True) as db, db.sql_session(dialect="mysql", database="aurora") as admin:
        run(admin, "CREATE USER ann", "GRANT DELETE ON *.* TO ann", "GRANT SELECT ON aurora.* TO ann")
        db.snapshot("before")
        run(admin, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM ann", "GRANT INSERT ON *.* TO ann")
        db.backtrack("before")
        grants = [text.partition(" TO ")[0] for (text,) in run(admin, "SHOW GRANTS FOR ann")]
        assert grants == ["GRANT INSERT ON *.*", "GRANT SELECT ON `aurora`.*"]


def test_the_locks_of_other_sessions_do_not_stop_it(members):
    db, other = members
    roles = change_roles_after_a_snapshot(db)
    with other.sql_session() as changing:
        run(changing, "BEGIN", "ALTER USER ann SUPERUSER")
        with other.sql_session(dialect="mysql", database="aurora") as dumping:
            run(dumping, "FLUSH TABLES WITH READ LOCK")
            db.backtrack("before")
        assert state(changing, "COMMIT") == "40001"
    check_backtracked(db, roles)


def test_no_old_login_works_meanwhile(members):
    db, other = members
    change_roles_after_a_snapshot(db)
    done = threading.Event()

    def try_logins(handle):
        seen = []
        while not (done.is_set() and seen):
            seen += [reads(handle, user) for user in ("gone", "ann")]
        return seen

    with ThreadPoolExecutor() as pool:
        attempts = [pool.submit(try_logins, handle) for handle in (db, other)]
        try:
            for _ in range(20):
                db.backtrack("before")
        finally:
            done.set()
        assert all([(1,)] not in attempt.result() for attempt in attempts)


BACKTRACK_FOREVER = """
import sys, aurora_engine as au
db = au.open(sys.argv[1], encryption_key=bytes.fromhex(sys.argv[2]) or None)
while True:
    db.backtrack("before")
"""


def is_incomplete(path):
    """Whether every replica of the manifest has the saved roles."""
    replicas = {file.parent for file in path.glob("**/manifest-[0-9]*")}
    return all(b"kept-by-backtrack" in max(one.glob("manifest-[0-9]*")).read_bytes() for one in replicas)


def crash_in_a_backtrack(path, key=b""):
    """Returns the roles from before."""
    with au.open(path, encryption_key=key or None) as db:
        roles = change_roles_after_a_snapshot(db)

    def stops_in_the_middle():
        assert child.poll() is None
        child.send_signal(signal.SIGSTOP)
        os.waitpid(child.pid, os.WUNTRACED)
        return is_incomplete(path) or child.send_signal(signal.SIGCONT)

    with subprocess.Popen([sys.executable, "-c", BACKTRACK_FOREVER, path, key.hex()]) as child:
        try:
            eventually(stops_in_the_middle)
        finally:
            child.kill()
    return roles


@pytest.mark.parametrize(("shared", "key"), [(False, b""), (True, b""), (False, bytes(range(32)))], ids=repr)
def test_the_next_open_completes_a_backtrack_after_a_crash(tmp_path, shared, key):
    path, options = tmp_path / "db", {"encryption_key": key or None}
    roles = crash_in_a_backtrack(path, key)
    with au.open(path, shared=shared, **options) as db:
        check_backtracked(db, roles)
    assert not is_incomplete(path)


@pytest.mark.parametrize("key", [b"", bytes(range(32))], ids=["plain", "encrypted"])
def test_a_full_disk_keeps_logins_closed_and_the_data_within_reach(small_disk, tmp_path, key):
    path, options = small_disk / "db", {"encryption_key": key or None}
    roles = crash_in_a_backtrack(path, key)
    with suppress(OSError), (small_disk / "ballast").open("wb", buffering=0) as ballast:
        while True:
            ballast.write(bytes(1 << 16))
    with pytest.raises(au.AuroraError):
        au.open(path, **options)
    with au.open(path, read_only=True, **options) as db:
        assert run(db, "TABLE t") == [(1,)]
        assert {reads(db, user) for user in ("admin", "ann", "gone", "newer")} == {NO_LOGIN}
        with db.clone(tmp_path / "clone") as clone:
            check_backtracked(clone, roles)
    assert key or main(["status", str(path), "--check"]) == 1
    (small_disk / "ballast").unlink()
    with au.open(path, **options) as db:
        check_backtracked(db, roles)


def test_a_backtrack_that_cannot_be_completed_is_undone(tmp_path):
    path = tmp_path / "db"
    roles = crash_in_a_backtrack(path)
    for file in path.glob("**/manifest-[0-9]*"):
        # This is the start of a zstd frame in Base64.
        content = file.read_bytes()
        if b"KLUv" in content:
            body = content[24:].replace(b"KLUv", b"AAAA")
            header = content[:16] + struct.pack("<I", crc32c(body))
            file.write_bytes(header + struct.pack("<I", crc32c(header)) + body)
    with au.open(path) as db:
        assert "backtrack undone" in [event.what for event in db.events()]
        assert (run(db, ROLES), run(db, MEMBERS)) == roles
        assert reads(db, "gone") == NO_LOGIN
        db.backtrack("before")
        check_backtracked(db, roles)
    assert not is_incomplete(path)


def test_each_region_keeps_its_part_after_a_switchover(tmp_path):
    with au.open(tmp_path / "us", region="us") as old:
        run(old, "CREATE TABLE t AS SELECT 1 AS n")
        old.snapshot("alone")
        with old.create_region_replica(tmp_path / "eu", region="eu") as new:
            new.snapshot("following")
            old.switch_over(new)
            old.backtrack("alone")
            assert state(old, "INSERT INTO t VALUES (2)") == "25006"
            assert (old.replication().state, old.replication().position) == ("idle", None)
            new.backtrack("following")
            assert new.replication() is None
            run(new, "INSERT INTO t VALUES (3)")
            old.promote()
            run(old, "INSERT INTO t VALUES (2)")


def test_a_replica_follows_again_over_changes_of_roles(tmp_path):
    with au.open(tmp_path / "us", region="us") as source:
        run(source, "CREATE USER ann", "CREATE USER gone", "CREATE TABLE t AS SELECT 1 AS n")
        with source.create_region_replica(tmp_path / "eu", region="eu") as replica:
            replica.snapshot("before")
            run(
                source, "CREATE USER bob", "DROP USER gone", "ALTER USER ann PASSWORD 'new'", "GRANT SELECT ON t TO bob"
            )
            replica.wait_for_replication(source.change_log().position)
            replica.backtrack("before")
            assert run(replica, ROLES) == run(source, ROLES)
            replica.follow(tmp_path / "us")
            replica.wait_for_replication(source.change_log().position)
            assert run(replica, ROLES) == run(source, ROLES)
            assert reads(replica, "bob") == [(1,)]


def test_the_roles_are_kept_in_a_state_that_has_no_room_for_them(tmp_path):
    options = {"segment_bytes": 1 << 20, "volume_bytes_max": 12 << 20}
    fill = "INSERT INTO t SELECT repeat(md5(random()::text), 30) FROM generate_series(1, $1)"
    with au.open(tmp_path / "db", **options) as db:
        run(db, "CREATE TABLE t (s text)")
        for rows in (500, 10):
            with suppress(au.exceptions.VolumeFull):
                while True:
                    db.sql(fill, [rows])
        count = run(db, "SELECT count(*) FROM t")
        run(db, "SELECT aurora_snapshot('full')", "DROP TABLE t", "CREATE USER ann")
        db.backtrack("full")
        assert db.status().segments == 13
        with pytest.raises(au.exceptions.VolumeFull):
            db.sql(fill, [5000])
    with au.open(tmp_path / "db", **options) as db:
        assert run(db, "SELECT count(*) FROM t") == count
        assert reads(db, "ann") == DENIED
