"""Partitions of a scan that other processes can read, all at one LSN. ``Partitions`` pins that snapshot.

A partition of a distributed cluster carries its plan. Its reader attaches to the cluster, and reads from the nodes.

A cluster's directory has one owner, so its partitions are read through the process that made them. That process
listens on a Unix socket that only the owner's user can open. A pickled ``Partition`` carries the address, a secret key
and its number. The owner streams its record batches in Arrow IPC format, with one thread per active reader.
"""

from __future__ import annotations

import atexit
import contextlib
import importlib
import io
import os
import socket
import tempfile
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Self

from aurora_engine import _engine
from aurora_engine._query.pandas import to_pandas
from aurora_engine._util.unix_server import UnixServer
from aurora_engine._util.urls import tls_directory
from aurora_engine.exceptions import AuroraError, ClusterClosed

_BATCH, _END, _FAILED = b"B", b"E", b"F"
_KEY_BYTES = 32
_CACHE_BYTES = 32 << 20
"""The buffer pool of a process that reads a partition from the nodes. It reads each page once."""


class Partition:
    """One partition of a scan. Pickle it, and read it any number of times from any process.

    It is an Arrow stream: ``polars.DataFrame(part)``, ``pyarrow.table(part)``, ``duckdb.from_arrow(part.to_arrow())``.
    """

    def __init__(self, address: str, key: bytes, number: int) -> None:
        self._address, self._key = address, key
        self.number = number

    def __repr__(self) -> str:
        return f"<Partition {self.number}>"

    def batches(self) -> Any:
        """Returns a ``pyarrow.RecordBatchReader`` that fetches the rows on demand.

        Raises:
            ClusterClosed: The ``Partitions`` object was closed, or its process has exited.
        """
        import pyarrow as pa  # noqa: PLC0415 - imported where it is needed

        received = self._received()
        schema = next(received)
        return pa.RecordBatchReader.from_batches(schema, received)

    def _received(self) -> Iterator[Any]:
        from multiprocessing import AuthenticationError  # noqa: PLC0415
        from multiprocessing.connection import Client  # noqa: PLC0415

        import pyarrow as pa  # noqa: PLC0415

        gone = f"partition {self.number} is unavailable: its Partitions object was closed, or its process has exited"
        try:
            with Client(self._address, authkey=self._key) as connection:
                connection.send_bytes(self.number.to_bytes(8, "little"))
                schema = None
                while True:
                    message = connection.recv_bytes()
                    kind, data = message[:1], message[1:]
                    if kind == _END:
                        return
                    if kind == _FAILED:
                        raise AuroraError(f"partition {self.number}: {data.decode()}")
                    if schema is None:
                        schema = pa.ipc.read_schema(pa.py_buffer(data))
                        yield schema
                    else:
                        yield pa.ipc.read_record_batch(pa.py_buffer(data), schema)
        except (OSError, EOFError, AuthenticationError) as error:
            raise ClusterClosed(gone) from error

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """The rows as an Arrow PyCapsule stream of record batches."""
        return self.batches().__arrow_c_stream__(requested_schema)

    def to_arrow(self) -> Any:
        """The rows as a ``pyarrow.Table``."""
        return self.batches().read_all()

    def to_polars(self) -> Any:
        """The rows as a ``polars.DataFrame``."""
        import polars as pl  # noqa: PLC0415

        return pl.DataFrame(self.to_arrow())

    def to_pandas(self) -> Any:
        """The rows as a ``pandas.DataFrame``, with the dtypes of ``Scan.to_pandas``."""
        return to_pandas(self.to_arrow())


class _DistributedPartition(Partition):
    """Its address is the cluster's URL, and its key is its plan."""

    def __init__(self, remote: tuple[str, Path], scan: Any, number: int) -> None:
        self._table, self._lsn, plan = scan._encode_part()  # noqa: SLF001 - made for this
        self._tls = str(remote[1].absolute())
        super().__init__(remote[0], plan, number)

    def _received(self) -> Iterator[Any]:
        import pyarrow as pa  # noqa: PLC0415

        remote = (self._tls if Path(self._tls).is_dir() else tls_directory(None), None, None)
        db = _engine.Cluster(self._address, remote=remote, read_only=True, cache_bytes=_CACHE_BYTES, needs_no_key=True)
        with contextlib.closing(db), db.view(at=self._lsn) as view:
            reader = pa.RecordBatchReader.from_stream(view.scan(self._table)._with_part(self._key))  # noqa: SLF001
            yield reader.schema
            yield from reader


class Partitions(Sequence[Partition]):
    """The partitions of a scan. Every row is in exactly one of them.

    They pin their LSN, so close them after reading. A small table may have fewer partitions than you requested.
    """

    def __init__(self, scans: list[Any], remote: tuple[str, Path] | None = None) -> None:
        self._scans, self._is_served = scans, remote is None
        self._parts: list[Partition]
        if remote is not None:
            self._parts = [_DistributedPartition(remote, scan, number) for number, scan in enumerate(scans)]
            return
        # A worker that is forked while a server thread imports this module would inherit the held import lock.
        importlib.import_module("multiprocessing.connection")
        self._dir = tempfile.TemporaryDirectory(prefix="aurora-parts-")
        self._key = os.urandom(_KEY_BYTES)
        path = Path(self._dir.name) / "parts"
        self._parts = [Partition(str(path), self._key, number) for number in range(len(scans))]
        self._server = UnixServer(path, self._start_answer)
        atexit.register(self.close)

    def __len__(self) -> int:
        return len(self._parts)

    def __getitem__(self, index: Any) -> Any:
        return self._parts[index]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<Partitions: {len(self)}>"

    def close(self) -> None:
        """Releases the snapshot. Reads in progress finish, and new reads may fail."""
        if not self._is_served:
            self._scans = []
        elif self._server.close(wait=True):
            atexit.unregister(self.close)
            self._scans = []
            self._dir.cleanup()

    def _start_answer(self, caller: socket.socket) -> None:
        caller.settimeout(None)
        # If no thread can start, the copy of the socket is dropped, and the reader sees it close.
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=_answer, args=(caller.dup(), self._key, self._scans), daemon=True).start()


def _answer(caller: socket.socket, key: bytes, scans: list[Any]) -> None:
    """Authenticates a reader and sends it one partition, unless it disconnects first."""
    # Importing the package must not load `multiprocessing`.
    from multiprocessing import AuthenticationError  # noqa: PLC0415
    from multiprocessing.connection import Connection, answer_challenge, deliver_challenge  # noqa: PLC0415

    with Connection(caller.detach()) as connection, contextlib.suppress(OSError, EOFError, AuthenticationError):
        import pyarrow as pa  # noqa: PLC0415

        deliver_challenge(connection, key)
        answer_challenge(connection, key)
        number = int.from_bytes(connection.recv_bytes(), "little")
        try:
            if number >= len(scans):
                raise AuroraError(f"partition {number} does not exist; the scan has {len(scans)}")
            reader = pa.RecordBatchReader.from_stream(scans[number])
            connection.send_bytes(_BATCH + reader.schema.serialize().to_pybytes())
            for batch in reader:
                out = io.BytesIO(_BATCH)
                out.seek(1)
                out.write(batch.serialize())
                connection.send_bytes(out.getbuffer())
        except (AuroraError, pa.ArrowException) as error:
            connection.send_bytes(_FAILED + str(error).encode())
        else:
            connection.send_bytes(_END)
