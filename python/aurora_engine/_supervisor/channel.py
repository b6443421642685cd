"""The messages between the supervisor and a member: JSON arrays on a Unix socket pair, some with a socket attached.

| To | Message | Meaning |
|---|---|---|
| member | ``start``, options | Open the cluster. |
| member | ``connection``, needs a writer, is MySQL's; socket | Serve this client. The member answers ``adopted``. |
| member | ``health`` or ``metrics``; socket | Write that as JSON to the socket. |
| member | ``console``; socket | Answer a request of the web console. |
| member | ``ping`` | The member answers ``role``. |
| both | ``writer``, in the answer with a name | Which instance is the writer. |
| member | ``leave`` | Exit if there are no clients. The relay gets this until it does. |
| member | ``reload`` | Act as on SIGHUP. |
| supervisor | ``role``, is a writer | The member serves in this role. |
| supervisor | ``adopted``, yes or no | The answer to the oldest ``connection``, sent before the client is read. |
| both | ``cancel``, process ID, secret | A cancel request for a connection of another member. |

A member exits when its channel ends, so it does not outlive the supervisor.
"""

from __future__ import annotations

import json
import socket
import threading
from typing import Any

_MESSAGE_BYTES_MAX = 1 << 16


class Channel:
    """One end of a socket pair that keeps message boundaries. Any thread may send."""

    def __init__(self, end: socket.socket) -> None:
        self._end = end
        self._lock = threading.Lock()

    def fileno(self) -> int:
        """Returns the descriptor, for a selector."""
        return self._end.fileno()

    def send(self, *message: object, attached: socket.socket | None = None) -> bool:
        """Returns false if the other process has gone, or if this end does not block and is full."""
        data = json.dumps(message).encode()
        try:
            with self._lock:
                if attached is None:
                    self._end.send(data)
                else:
                    socket.send_fds(self._end, [data], [attached.fileno()])
        except OSError:
            return False
        return True

    def receive(self) -> tuple[list[Any], socket.socket | None] | None:
        """Returns the next message and its socket, or ``None`` at the end.

        The socket is lost if this process is out of descriptors.
        """
        while True:
            try:
                data, descriptors, _, _ = socket.recv_fds(self._end, _MESSAGE_BYTES_MAX, 1)
            except ConnectionResetError:
                # Linux reports this before the last messages of a process that left some of ours unread.
                continue
            if not data:
                return None
            return json.loads(data), socket.socket(fileno=descriptors[0]) if descriptors else None

    def close(self) -> None:
        """Ends the channel."""
        with self._lock:
            self._end.close()
