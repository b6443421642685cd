"""Passwords, TLS, and what a client that has logged in may not do."""

import logging
import shutil
import subprocess
import sys
import textwrap

import psycopg
import pytest
from psycopg import errors

import aurora_engine as au
from aurora_engine.exceptions import InvalidOption
from tests.server.certificates import self_signed
from tests.server.running import HOST, serving
from tests.support import PATIENCE_S, eventually


@pytest.fixture(scope="module")
def tls(tmp_path_factory):
    return self_signed(tmp_path_factory.mktemp("tls"))


@pytest.fixture
def guarded(tls):
    with au.open(memory=True) as db, serving(db, trust=False, password="of admin", slow_query=0, **tls) as running:
        db.sql("create user ann password 'of ann'")
        db.sql("create user no_password")
        yield running


@pytest.mark.parametrize("sslmode", ["disable", "require"])
def test_only_the_right_password_logs_in(guarded, sslmode):
    with guarded.connect(user="ann", password="of ann", sslmode=sslmode) as connection:
        assert connection.execute("select current_user").fetchone() == ("ann",)
        assert connection.info.parameter_status("is_superuser") == "off"
    for user in ("ann", "no_password", "nobody"):
        with pytest.raises(psycopg.OperationalError, match=f'password authentication failed for user "{user}"'):
            guarded.connect(user=user, password="of admin", sslmode=sslmode)


def test_system_user_tells_who_has_proved_a_password(guarded, connection):
    with guarded.connect(password="of admin") as proved:
        proved.execute("set session authorization ann")
        assert proved.execute("select system_user").fetchone() == ("scram-sha-256:admin",)
    assert connection.execute("select system_user").fetchone() == (None,)


def test_tls_is_verified_and_bound_to_the_login(guarded, tls):
    options = {"sslmode": "verify-full", "sslrootcert": tls["tls_cert"], "channel_binding": "require"}
    with guarded.connect(password="of admin", **options) as connection:
        assert connection.pgconn.ssl_in_use
        text = "x" * 1_000_000
        assert connection.execute("select %s::text", [text]).fetchone() == (text,)
        connection.execute("create table t (a int)")
        with connection.cursor().copy("copy t from stdin") as copy:
            copy.write("1\n" * 20_000)
        assert connection.execute("select count(*) from t").fetchone() == (20_000,)


def test_an_idle_connection_gets_notifications_over_tls(guarded):
    with guarded.connect(password="of admin", sslmode="require") as connection:
        connection.execute("LISTEN jobs")
        guarded.db.sql("SELECT pg_notify('jobs', lpad(n::text, 7000)) FROM generate_series(0, 49) n")
        got = connection.notifies(timeout=PATIENCE_S, stop_after=50)
        assert [int(notification.payload) for notification in got] == list(range(50))


def test_a_key_that_does_not_fit_is_refused(tls):
    with au.open(memory=True) as db, pytest.raises(InvalidOption, match="key"):
        db.serve(HOST, 0, trust=True, tls_cert=tls["tls_cert"], tls_key=tls["tls_cert"])


def test_the_key_of_another_certificate_is_refused(tls, tmp_path):
    with au.open(memory=True) as db, pytest.raises(InvalidOption, match="cannot be used with this key"):
        db.serve(HOST, 0, trust=True, tls_cert=tls["tls_cert"], tls_key=self_signed(tmp_path)["tls_key"])


@pytest.mark.parametrize(("mode", "is_warned"), [(0o600, False), (0o644, True), (0o640, True)])
def test_a_key_that_others_can_read_gives_a_warning(tmp_path, caplog, mode, is_warned):
    files = self_signed(tmp_path)
    (tmp_path / "key").chmod(mode)
    with au.open(memory=True) as db, serving(db, **files):
        assert (f"chmod 600 {files['tls_key']}" in caplog.text) is is_warned


@pytest.mark.skipif(not shutil.which("openssl"), reason="it needs openssl")
def test_a_certificate_without_extensions_works(tmp_path):
    """OpenSSL before 3.2 signs such a request as X.509 version 1."""
    for command in (
        "req -new -x509 -nodes -text -subj /CN=authority -keyout root.key -out root.crt",
        "req -new -nodes -text -subj /CN=localhost -keyout server.key -out server.csr",
        "x509 -req -text -in server.csr -CA root.crt -CAkey root.key -CAcreateserial -out server.crt",
    ):
        subprocess.run(["openssl", *command.split()], cwd=tmp_path, check=True, capture_output=True)
    files = {"tls_cert": tmp_path / "server.crt", "tls_key": tmp_path / "server.key"}
    options = {"sslmode": "verify-ca", "sslrootcert": str(tmp_path / "root.crt"), "channel_binding": "require"}
    with (
        au.open(memory=True) as db,
        serving(db, trust=False, password="secret", **files) as running,
        running.connect(password="secret", **options) as connection,
    ):
        assert connection.pgconn.ssl_in_use


def test_another_address_needs_tls(tls):
    program = f"""
        import fcntl, socket, struct
        import psycopg, pymysql
        import aurora_engine as au

        # Gives the namespace's own interface an address that is not a loopback one, and brings it up.
        address = "192.0.2.1"
        with socket.socket() as control:
            fcntl.ioctl(control, 0x8916, struct.pack("16sH2x4s16x", b"lo", socket.AF_INET, socket.inet_aton(address)))
            fcntl.ioctl(control, 0x8914, struct.pack("16sH22x", b"lo", 0x49))
        with au.open(memory=True) as db, db.serve(address, 0, mysql_port=0, password="p", **{tls!r}) as server:
            for mode in ("require", "disable"):
                try:
                    options = dict(user="admin", password="p", dbname="aurora", sslmode=mode)
                    psycopg.connect(host=address, port=server.port, **options).close()
                    print(mode, "connects")
                except psycopg.OperationalError as error:
                    print(mode, "needs TLS" in str(error))
            for options in ({{"ssl_ca": {tls["tls_cert"]!r}}}, {{"ssl_disabled": True}}):
                try:
                    pymysql.connect(host=address, port=server.mysql_port, user="admin", password="p", **options).close()
                    print("MySQL connects")
                except pymysql.OperationalError as error:
                    print(error.args[0])
    """
    unshare = ["unshare", "--map-root-user", "--net"]
    if subprocess.call([*unshare, "true"], stderr=subprocess.DEVNULL) != 0:
        pytest.skip("this system allows no network namespace")
    output = subprocess.check_output(
        [*unshare, sys.executable, "-c", textwrap.dedent(program)], text=True, timeout=PATIENCE_S
    )
    assert output == "require connects\ndisable True\nMySQL connects\n3159\n"


def test_sql_cannot_reach_the_files_of_the_server(connection, tmp_path):
    connection.execute("create table t (a text)")
    (tmp_path / "in").write_text("secret\n")
    for statement in (f"copy t from '{tmp_path}/in'", f"copy t to '{tmp_path}/out'", "copy t to program 'true'"):
        with pytest.raises((errors.InsufficientPrivilege, errors.FeatureNotSupported)):
            connection.execute(statement)
    assert not (tmp_path / "out").exists()


def test_privileges_hold_on_each_path_of_the_protocol(served, connection):
    connection.execute("create user ann; create table t (a int); grant select on t to ann")
    with served.connect(user="ann") as ann:
        ann.execute("select a from t", prepare=True)
        ann.execute("prepare p as select a from t")
        connection.execute("revoke select on t from ann")
        for reset in ("reset all", "reset role"):
            ann.execute(reset)
        for statement in ("select a from t", "execute p", "declare c cursor with hold for table t", "set role admin"):
            with pytest.raises(errors.InsufficientPrivilege):
                ann.execute(statement)
        for statement in ("copy t to stdout", "copy t from stdin"):
            with pytest.raises(errors.InsufficientPrivilege), ann.cursor().copy(statement):
                pass
        ann.execute("discard all")
        assert ann.execute("select current_user").fetchone() == ("ann",)
    with pytest.raises(psycopg.OperationalError, match="permission denied"):
        served.connect(user="ann", options="-c role=admin")


def test_no_password_is_logged_or_shown(guarded, caplog):
    caplog.set_level(logging.DEBUG, "aurora_engine.server")
    with guarded.connect(password="of admin") as admin, guarded.connect(password="of admin") as other:
        admin.execute("create table users (password text)")
        with pytest.raises(errors.SyntaxError):
            admin.execute("alter role ann password hunter2")
        for statement in ("update users set password = 'hunter2'", "alter role ann password $$hunter2$$"):
            admin.execute(statement)
            shown = other.execute("select query from pg_stat_activity where state = 'idle'").fetchone()[0]
            assert shown.endswith("<hidden>")
        admin.execute("select 'the end'")
    assert eventually(lambda: "the end" in caplog.text)
    assert "alter role ann <hidden>" in caplog.text
    assert "hunter2" not in caplog.text
    assert "of admin" not in caplog.text


def test_a_grant_on_a_view_does_not_open_its_earlier_query(served, connection):
    connection.execute("create user ann; create table t as select 'secret' as a; create view v as select a from t")
    lsn = connection.execute("select aurora_lsn()").fetchone()[0]
    connection.execute("create or replace view v as select 'hidden' as a; grant select on v to ann")
    with served.connect(user="ann") as ann:
        ann.execute(f"set aurora_read_at = {lsn}")
        with pytest.raises(errors.InsufficientPrivilege):
            ann.execute("select a from v")


def test_a_session_does_not_move_to_a_new_database_with_the_name_of_its_own(served, connection):
    connection.execute("create user ann")
    connection.execute("create database shop")
    with served.db.sql_session(database="shop", user="ann") as ann, served.connect("shop") as client:
        connection.execute("drop database shop with (force)")
        connection.execute("create database shop")
        with pytest.raises(psycopg.OperationalError):
            client.execute("select 1")
        with pytest.raises(au.AuroraError, match="was dropped"):
            ann.sql("select 1")
