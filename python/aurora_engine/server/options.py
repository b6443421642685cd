"""The options of a server: authentication, TLS and limits."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from aurora_engine._util.arguments import MIB, check_flag, check_number, invalid_option
from aurora_engine._util.encodings import Undecodable, text_lines
from aurora_engine._util.keys import warn_of_readable_key
from aurora_engine.exceptions import InvalidOption
from aurora_engine.server.certificates import check_not_expired

HOST = "127.0.0.1"
PORT = 5432
MAX_CONNECTIONS = 5000
MAX_MESSAGE_BYTES = 256 * MIB
LOGIN_TIMEOUT_S = 60.0
REPLICA_TIMEOUT_S = 60.0
_SECONDS_MAX = 365 * 86_400
_INT32_MAX = 2**31 - 1


@dataclass(frozen=True, slots=True)
class ServerOptions:
    """The arguments of ``Cluster.serve`` that apply to every connection. Times are in seconds."""

    trust: bool
    tls_cert: str | None
    tls_key: str | None
    max_connections: int
    max_message_bytes: int
    login_timeout: float
    slow_query: float | None
    replica_timeout: float = REPLICA_TIMEOUT_S

    def __post_init__(self) -> None:
        check_flag("trust", self.trust)
        check_number("max_connections", self.max_connections, 1, _INT32_MAX)
        check_number("max_message_bytes", self.max_message_bytes, 1024, _INT32_MAX)
        if not 0 < self.login_timeout <= _SECONDS_MAX:
            raise invalid_option("login_timeout", "more than 0 seconds, and at most a year", self.login_timeout)
        if self.slow_query is not None and not 0 <= self.slow_query <= _SECONDS_MAX:
            raise invalid_option("slow_query", "0 seconds to a year", self.slow_query)
        if not 0 <= self.replica_timeout <= _SECONDS_MAX:
            raise invalid_option("replica_timeout", "0 seconds to a year", self.replica_timeout)
        if (self.tls_cert is None) != (self.tls_key is None):
            message = "TLS needs a certificate and its key; pass both files"
            raise InvalidOption(message, option="tls_key", expected="tls_cert and tls_key", got="one of them")

    def read_tls(self) -> tuple[bytes, bytes] | None:
        """Returns the PEM certificate chain and key, if TLS is on."""
        if self.tls_cert is None or self.tls_key is None:
            return None
        try:
            return _read_pem(self.tls_cert), _read_pem(self.tls_key)
        except OSError as error:
            message = f"cannot read the TLS file {error.filename}: {error.strerror}; pass a PEM certificate and its key"
            raise InvalidOption(message, option="tls_cert", expected="a file", got=str(error.filename)) from None

    def check_tls_not_expired(self) -> None:
        """Rejects a certificate that has expired."""
        if (tls := self.read_tls()) is not None:
            check_not_expired(str(self.tls_cert), tls[0])

    def warn_of_readable_key(self) -> None:
        """Logs a warning if other users may read the TLS key."""
        if self.tls_key is not None:
            warn_of_readable_key(Path(self.tls_key))

    def check_exposed(self, host: str) -> None:
        """Rejects options that are unsafe on an address that other machines can reach."""
        if self.trust:
            message = f"trust lets anybody log in, and {host} is not a loopback address; use passwords and TLS"
            raise InvalidOption(message, option="trust", expected="a loopback address", got=host)
        if self.tls_cert is None:
            remedy = "pass a certificate for SQL clients and its key, with --tls-cert and --tls-key"
            message = f"{host} is not a loopback address, so it needs TLS; {remedy}"
            raise InvalidOption(message, option="tls_cert", expected="a certificate", got="none")


def _read_pem(path: str | Path) -> bytes:
    content = Path(path).read_bytes()
    try:
        return "".join(text_lines([content])).encode()
    except Undecodable:
        # The PEM parser skips the text around its sections, and names the fault of a binary file.
        return content
