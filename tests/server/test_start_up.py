"""The versions of the protocol, and TLS without a request for it."""

import socket
import ssl
import struct

import psycopg
import pytest

import aurora_engine as au
from aurora_engine.server.binding import Binding
from aurora_engine.server.starting import starting
from tests.server.certificates import self_signed
from tests.server.running import HOST, serving
from tests.server.wire import TLS_REQUEST, Wire, message, query, startup
from tests.support import PATIENCE_S, eventually

needs_libpq_18 = pytest.mark.skipif(psycopg.pq.version() < 180_000, reason="libpq is older than 18")


@pytest.fixture(scope="module")
def tls(tmp_path_factory):
    return self_signed(tmp_path_factory.mktemp("tls"))


@pytest.fixture(scope="module")
def encrypted(tls):
    with au.open(memory=True) as db, serving(db, trust=False, password="secret", **tls) as running:
        yield running


def version(minor: int) -> int:
    return 3 << 16 | minor


def handshake(client: socket.socket, tls: dict[str, str], *protocols: str) -> ssl.SSLSocket:
    context = ssl.create_default_context(cafile=tls["tls_cert"])
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if protocols:
        context.set_alpn_protocols(protocols)
    return context.wrap_socket(client, server_hostname=HOST)


@pytest.mark.parametrize(("minor", "secret_bytes"), [(0, 4), (1, 4), (2, 32)])
def test_a_known_version_is_accepted_as_it_is(served_module, minor, secret_bytes):
    with Wire(served_module.port, log_in=False) as wire:
        answers = wire.ask(startup(version(minor)))
        assert (answers[0], answers[-1], len(wire.key)) == ("R", "Z I", 4 + secret_bytes)


@pytest.mark.parametrize(
    ("minor", "options", "offered"), [(3, [], 2), (9999, ["_pq_.a", "_pq_.b"], 2), (0, ["_pq_.a"], 0)]
)
def test_a_later_version_and_unknown_options_are_negotiated(served_module, minor, options, offered):
    expected = message("v", struct.pack("!II", version(offered), len(options)), *options)
    with Wire(served_module.port, log_in=False) as wire:
        wire.send(startup(version(minor), **dict.fromkeys(options, "1")))
        assert wire.socket.recv(len(expected), socket.MSG_PEEK | socket.MSG_WAITALL) == expected
        assert wire.ask()[-1] == "Z I"
        assert len(wire.key) == (36 if offered == 2 else 8)


def test_only_the_whole_long_secret_cancels(served, connection):
    def cancel(key):
        with Wire(served.port, log_in=False) as other:
            assert other.ask(message("", struct.pack("!I", 80877102), key)) == []

    def is_running():
        return connection.execute("select count(*) from pg_stat_activity where state = 'active'").fetchone() == (2,)

    connection.execute("select pg_advisory_lock(1)")
    with Wire(served.port, log_in=False) as wire:
        wire.ask(startup(version(2)))
        wire.send(query("select pg_advisory_lock(1)"))
        assert eventually(is_running)
        for wrong in (wire.key[:4], wire.key[:8], wire.key + b"\0", wire.key[:-1] + bytes([wire.key[-1] ^ 1])):
            cancel(wrong)
        connection.execute("select pg_advisory_unlock(1)")
        assert wire.ask()[-2:] == ["C SELECT 1", "Z I"]
        wire.send(query("select pg_sleep(3600)"))
        assert eventually(is_running)
        cancel(wire.key)
        assert wire.ask() == ["ERROR 57014", "Z I"]


@needs_libpq_18
@pytest.mark.parametrize("negotiation", ["direct", "postgres"])
def test_libpq_logs_in_with_the_newest_protocol(encrypted, tls, negotiation):
    options = {"sslmode": "verify-full", "sslrootcert": tls["tls_cert"], "channel_binding": "require"}
    with encrypted.connect(
        password="secret", sslnegotiation=negotiation, min_protocol_version="3.2", **options
    ) as connection:
        assert connection.execute("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").fetchone() == (True,)


def test_direct_tls_needs_the_name_of_the_protocol(encrypted, tls):
    def first_answer(request, *protocols):
        with (
            socket.create_connection((HOST, encrypted.port), PATIENCE_S) as client,
            handshake(client, tls, *protocols) as secured,
        ):
            secured.sendall(request)
            return secured.recv(1)

    assert first_answer(startup(), "h2", "postgresql") == b"R"
    assert first_answer(TLS_REQUEST, "postgresql") == b"N"
    assert first_answer(startup()) == b"E"
    with pytest.raises(ssl.SSLError):
        first_answer(startup(), "http/1.1")


def test_requested_tls_needs_no_name(encrypted, tls):
    with socket.create_connection((HOST, encrypted.port), PATIENCE_S) as client:
        client.sendall(TLS_REQUEST)
        assert client.recv(1) == b"S"
        with handshake(client, tls) as secured:
            secured.sendall(startup())
            assert secured.recv(1) == b"R"


def test_a_server_without_a_certificate_refuses_direct_tls(served_module, tls):
    with socket.create_connection((HOST, served_module.port), PATIENCE_S) as client, pytest.raises(ssl.SSLError):
        handshake(client, tls, "postgresql")


@needs_libpq_18
def test_a_starting_server_tells_a_direct_client_why_it_is_refused(tls):
    with (
        Binding(HOST, 0) as port,
        starting([port], None, hold_s=0, **tls),
        pytest.raises(psycopg.OperationalError, match="is starting up"),
    ):
        psycopg.connect(port.url, sslmode="require", sslnegotiation="direct")
