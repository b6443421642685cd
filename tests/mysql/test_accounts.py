"""An account admits only the clients of its host. All addresses here are on the loopback interface."""

import psycopg
import pymysql
import pytest

import aurora_engine as au
from tests.mysql.servers import HOST, ask, refusal, serving

OTHER = "127.0.0.2"


@pytest.fixture
def server():
    with au.open(memory=True) as db, serving(db, trust=False, password="of admin") as server:
        yield server


@pytest.fixture
def admin(server):
    with server.connect() as connection:
        yield connection


def account_of(server, address, password="p", user="app"):
    """The account that a client gets, or the number of its error."""
    try:
        with server.connect(user=user, password=password, bind_address=address) as connection:
            return ask(connection, "select current_user()")[0][0]
    except pymysql.OperationalError as error:
        return error.args[0]


def test_the_steps_of_an_installation_guide(server, admin):
    ask(admin, "CREATE DATABASE blog")
    ask(admin, "CREATE USER 'app'@'localhost' IDENTIFIED BY 'p'")
    ask(admin, "GRANT ALL PRIVILEGES ON blog.* TO app@LOCALHOST")
    ask(admin, "FLUSH PRIVILEGES")
    with server.connect("blog", user="app", password="p") as app:
        assert ask(app, "select user(), current_user()") == [("app@localhost", "app@localhost")]
        assert ask(app, "show grants")[-1] == ("GRANT ALL PRIVILEGES ON `blog`.* TO `app`@`localhost`",)
        ask(app, "create table t (n int)")
        ask(app, "create definer = 'app'@'localhost' view v as select n from t")
        ask(app, "create definer = `app`@`localhost` trigger g before insert on t for each row set new.n = 1")
        ask(app, "create procedure p() select current_user()")
        for shown in ("view v", "trigger g", "procedure p"):
            assert "DEFINER=`app`@`localhost`" in str(ask(app, f"show create {shown}"))
        ask(app, "alter user user() identified by 'q'")
    assert ask(admin, "call blog.p()") == [("app@localhost",)]
    assert account_of(server, HOST, "q") == "app@localhost"
    assert [refusal(admin, "grant select on blog.* to app"), refusal(admin, "drop user app")] == [1410, 1396]
    ask(admin, "drop database blog")
    ask(admin, "DROP USER 'app'@'localhost'")
    assert account_of(server, HOST, "q") == 1045


@pytest.mark.parametrize(
    ("host", "admitted"),
    [
        ("localhost", [HOST]),
        (OTHER, [OTHER]),
        ("127.0.0._", [HOST, OTHER]),
        ("%.2", [OTHER]),
        ("127.0.0.2/31", [OTHER]),
        ("127.0.0.0/255.255.255.254", [HOST]),
        ("10.%", []),
        ("::1", []),
    ],
)
def test_a_host_admits_only_its_addresses(server, admin, host, admitted):
    ask(admin, f"create user app@'{host}' identified by 'p'")
    for address in (HOST, OTHER):
        assert account_of(server, address) == (f"app@{host}" if address in admitted else 1045)


def test_a_client_gets_the_most_specific_account_with_its_own_password(server, admin):
    hosts = [OTHER, "127.0.0.0/24", "127.0.0.0/8", "127.0.%", "127.%", "%"]
    for host in hosts:
        ask(admin, f"create user app@'{host}' identified by '{host}'")
    for host in hosts:
        assert account_of(server, OTHER, host) == f"app@{host}"
        assert host == "%" or account_of(server, OTHER, "%") == 1045
        ask(admin, f"drop user app@'{host}'")


def test_the_name_of_the_role_does_not_get_around_the_host(server, admin):
    ask(admin, "create user app@'10.0.0.1' identified by 'p'")
    role = "'app'@'10.0.0.1'"
    assert account_of(server, HOST, user=role) == 1045
    postgres = {"host": HOST, "port": server.server.port, "dbname": "aurora", "password": "p"}
    with pytest.raises(psycopg.OperationalError, match="from this address"):
        psycopg.connect(user=role, **postgres)
    ask(admin, "rename user app@'10.0.0.1' to app@localhost")
    psycopg.connect(user="'app'@'localhost'", **postgres).close()
