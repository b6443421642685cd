"""What an application for MySQL runs on."""

import contextlib
import os
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from urllib.parse import urlsplit

from tests.apps.install import UnavailableError
from tests.mysql import servers


@contextlib.contextmanager
def serving_reference(user: str) -> Iterator[str]:
    """Starts a MySQL whose commits are durable, and yields the URL of a user with all privileges."""
    if not (servers.PROGRAMS / "mysqld").exists():
        raise UnavailableError(servers.NOT_INSTALLED)
    durable = {"innodb_flush_log_at_trx_commit": 1, "innodb_flush_method": "fsync"}
    features = {"local_infile": "ON", "performance_schema": "ON", "log_bin_trust_function_creators": 1}
    with servers.running_mysql(innodb_buffer_pool_size="128M", **durable, **features) as server:
        with server.connect() as connection:
            connection.query(f"CREATE USER {user} IDENTIFIED BY '{server.password}'")
            connection.query(f"GRANT ALL ON *.* TO {user} WITH GRANT OPTION")
        yield replace(server, user=user).url(scheme="mysql")


def variables_of(url: str) -> dict[str, str]:
    """The environment variables that lead to a database."""
    address = urlsplit(url)
    return {
        "DATABASE_URL": url,
        "JDBC_URL": f"jdbc:mysql://{address.hostname}:{address.port}{address.path}",
        "MYSQL_HOST": address.hostname,
        "MYSQL_TCP_PORT": str(address.port),
        "MYSQL_USER": address.username,
        "MYSQL_PWD": address.password or "",
        "MYSQL_DATABASE": address.path[1:],
    }


def create_database(url: str, name: str, environment: dict[str, str]) -> dict[str, str]:
    """Returns the variables to add to an environment. With them, `mysql` and `mysqldump` log in without options."""
    address = urlsplit(url)
    with servers.Server(address.port, address.username, address.password).connect() as connection:
        connection.query(f"CREATE DATABASE {name}")
    options = f"[client]\nuser={address.username}\nhost={address.hostname}\nport={address.port}\nprotocol=tcp\n"
    Path(environment["HOME"], ".my.cnf").write_text(f"{options}[mysql]\ndatabase={name}\n")
    programs = Path(environment["HOME"], ".mysql-bin")
    programs.mkdir()
    for program in servers.PROGRAMS.glob("mysql*"):
        (programs / program.name).symlink_to(program.resolve())
    return variables_of(url + name) | {"PATH": os.pathsep.join([str(programs), environment["PATH"]])}
