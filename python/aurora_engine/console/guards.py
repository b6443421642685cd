"""TLS, and the checks that keep other web sites from using a visitor's browser against the console."""

from __future__ import annotations

import ipaddress
import re
import ssl
from contextlib import suppress
from email.message import Message
from functools import lru_cache
from http import HTTPStatus
from pathlib import Path

from aurora_engine.console.errors import ApiError
from aurora_engine.exceptions import InvalidOption

HEADERS = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "
        "trusted-types 'none'"
    ),
    "Cache-Control": "no-store",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}
"""Of every response. With no trusted types, the browser refuses to parse any string as HTML."""
_AUTHORITY = re.compile(r"(?:\[(?P<ipv6>[0-9a-f:.]+)\]|(?P<name>[a-z0-9_.-]{1,253}))(?::\d{1,5})?")
_HANDSHAKE_TURNS = 4


class Certificate:
    """The console's certificate and key, as the files were when it was made."""

    def __init__(self, chain: str, key: str) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._verifier = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._verifier.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        try:
            # The password prevents a prompt.
            self.context.load_cert_chain(chain, key, password=b"")
            self._verifier.load_verify_locations(Path(chain))
        except OSError as error:
            message = f"the console cannot use {chain} and {key}: {error}; pass a PEM certificate and its key"
            raise InvalidOption(message, option="tls_cert", expected="a certificate and its key", got=chain) from None
        self.covers = lru_cache(maxsize=64)(self._covers)

    def _covers(self, name: str) -> bool:
        """Whether the certificate is valid for a host name. Only a handshake makes ``ssl`` match names."""
        to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
        with suppress(ssl.SSLError, ValueError):
            client = self._verifier.wrap_bio(to_client, to_server, server_hostname=name)
            server = self.context.wrap_bio(to_server, to_client, server_side=True)
            for _ in range(_HANDSHAKE_TURNS):
                with suppress(ssl.SSLWantReadError):
                    client.do_handshake()
                    return True
                with suppress(ssl.SSLWantReadError):
                    server.do_handshake()
        return False


def check_host(headers: Message, own_name: str, certificate: Certificate | None) -> None:
    """Resists DNS rebinding, in which another site makes its own name resolve to the console's address.

    The browser then sends that name. An IP address cannot be rebound, and the port may be that of a tunnel.
    """
    hosts = headers.get_all("Host", [])
    if len(hosts) == 1 and (match := _AUTHORITY.fullmatch(hosts[0].lower())):
        name = match["ipv6"] or match["name"]
        if name in ("localhost", own_name.lower()) or _is_address(name) or (certificate and certificate.covers(name)):
            return
    message = (
        "the console does not answer under this host name; use localhost, its IP address or its certificate's name"
    )
    raise ApiError(HTTPStatus.FORBIDDEN, message)


def check_origin(headers: Message, scheme: str) -> None:
    """Refuses an API request that a page of another origin has made. Programs send neither header."""
    own = f"{scheme}://{headers['Host']}".lower()
    if headers.get("Origin", own).lower() != own or headers.get("Sec-Fetch-Site", "none") not in (
        "same-origin",
        "none",
    ):
        raise ApiError(HTTPStatus.FORBIDDEN, "the request comes from another site; use the console's own page")


def _is_address(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True
