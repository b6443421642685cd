"""The listening sockets of an endpoint."""

from __future__ import annotations

import errno
import ipaddress
import socket
from collections.abc import Callable
from typing import Self

from aurora_engine._util.arguments import check_number, invalid_option
from aurora_engine.exceptions import InvalidOption

PORT_MAX = 65_535
_BACKLOG = 4096
_WILDCARDS = {"0.0.0.0": "127.0.0.1", "::": "::1"}


class Binding:
    """Listens on one port, at every address of a host.

    ``check_exposed`` is called before an address other than loopback is bound. ``is_mysql`` names the protocol.
    """

    def __init__(
        self, host: str, port: int, check_exposed: Callable[[str], None] | None = None, *, is_mysql: bool = False
    ) -> None:
        check_number("port", port, 0, PORT_MAX)
        addresses = _resolve(host)
        if check_exposed and not all(ipaddress.ip_address(address).is_loopback for _, address in addresses):
            check_exposed(host)
        self.host, self.port, self.is_mysql = host, port, is_mysql
        self.sockets: list[socket.socket] = []
        failure: OSError | None = None
        for family, address in addresses:
            try:
                self.sockets.append(socket.create_server((address, self.port), family=family, backlog=_BACKLOG))
                self.port = self.sockets[0].getsockname()[1]
            except OSError as error:
                failure = error
                # `localhost` has an IPv6 address even where IPv6 is off.
                if error.errno not in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT):
                    self.close()
                    break
        if failure is not None and not self.sockets:
            reason = str(failure.strerror).partition(" (")[0].lower()
            message = f"cannot listen on {host} port {port}: {reason}; choose another address or port"
            raise InvalidOption(message, option="port", expected="a free port", got=f"{host}:{port}") from failure

    @property
    def authority(self) -> str:
        """The host and port as they appear in a URL."""
        host = _WILDCARDS.get(self.host, self.host)
        return f"[{host}]:{self.port}" if ":" in host else f"{host}:{self.port}"

    @property
    def url(self) -> str:
        """The URL of the default database, for the user ``admin``."""
        return f"{'mysql' if self.is_mysql else 'postgresql'}://admin@{self.authority}/aurora"

    def web_url(self, *, has_tls: bool) -> str:
        """The URL of the web console."""
        return f"{'https' if has_tls else 'http'}://{self.authority}"

    @property
    def shell_command(self) -> str:
        """How ``psql`` or ``mysql`` connects to the default database."""
        if not self.is_mysql:
            return f"psql {self.url}"
        return f"mysql --protocol=tcp -h {_WILDCARDS.get(self.host, self.host)} -P {self.port} -u admin -p aurora"

    def close(self) -> None:
        """Frees the port."""
        while self.sockets:
            self.sockets.pop().close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.close()


def _resolve(host: str) -> list[tuple[socket.AddressFamily, str]]:
    expected = "an address or a name of this machine"
    if not isinstance(host, str) or not host:
        raise invalid_option("host", expected, repr(host))
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except (socket.gaierror, UnicodeError) as error:
        raise invalid_option("host", expected, repr(host)) from error
    return list(dict.fromkeys((family, str(address[0])) for family, *_, address in found))
