"""The members of a local cluster: commands of ``aurora-engine`` that run as child processes and are restarted."""

from __future__ import annotations

import json
import logging
import os
import signal
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from aurora_engine._supervisor.hangup import LOG_VARIABLE
from aurora_engine._supervisor.instance import EXIT_WITH_PARENT
from aurora_engine._util.interpreter import module_command
from aurora_engine.exceptions import ClusterUnreachable

_STOP_S = 10
_POLL_S = 0.02
_REPORT_S = 5

_log = logging.getLogger("aurora_engine.server")


@dataclass(slots=True)
class Member:
    """One process. Its standard output is one JSON object, which it prints once it is ready."""

    name: str
    arguments: list[str]
    directory: Path
    """Holds its log and its output."""
    process: subprocess.Popen[bytes] | None = None
    died_at: float | None = field(default=None, init=False)
    _log_start: int = field(default=0, init=False)

    @property
    def log(self) -> Path:
        """The file that gets its standard error."""
        return self.directory / f"{self.name}.log"

    @property
    def _output(self) -> Path:
        return self.directory / f"{self.name}.json"

    @property
    def pid(self) -> int | None:
        """Its process id while it runs."""
        return self.process.pid if self.process and self.process.poll() is None else None

    def start(self) -> None:
        """Starts it in its own session, so that Ctrl-C reaches only the parent, which stops the members in order."""
        self.stop()
        command, environment = module_command("aurora_engine")
        with self.log.open("ab") as log, self._output.open("wb") as output:
            self._log_start = log.tell()
            self.process = subprocess.Popen(
                [*command, *self.arguments, "--json"],
                stdin=subprocess.PIPE, stdout=output, stderr=log, start_new_session=True,
                env={**environment, EXIT_WITH_PARENT: "1", LOG_VARIABLE: str(self.log)},
            )  # fmt: skip
        self.died_at = None

    def wait_until_ready(self) -> dict[str, Any]:
        """Returns what it has printed. If that takes long, it passes on the reason from the member's log."""
        reported, due = "", time.monotonic() + _REPORT_S
        while self.pid is not None:
            try:
                ready: dict[str, Any] = json.loads(self._output.read_bytes())
            except ValueError:
                if time.monotonic() >= due:
                    last, due = self._last_logged(), time.monotonic() + _REPORT_S
                    if last != reported:
                        _log.warning("%s is not ready yet (%s); see %s", self.name, last, self.log)
                    reported = last
                time.sleep(_POLL_S)
                continue
            # It may hold a password.
            self._output.unlink()
            return ready
        raise ClusterUnreachable(f"{self.name} did not start ({self._last_logged()}); see {self.log}")

    def _last_logged(self) -> str:
        """The last line that it has logged since its start."""
        with self.log.open("rb") as log:
            log.seek(self._log_start)
            return log.read().decode(errors="replace").strip().rpartition("\n")[2]

    def is_due(self, delay_s: float) -> bool:
        """Whether it has been dead for ``delay_s``."""
        if self.pid is None and self.died_at is None:
            self.died_at = time.monotonic()
        return self.died_at is not None and time.monotonic() - self.died_at >= delay_s

    def ask_to_reload(self) -> None:
        """Has the effect of SIGHUP, but does not end a process that is still starting. Any thread may ask."""
        process = self.process
        if process is not None and process.stdin is not None:
            with suppress(OSError, ValueError):
                os.write(process.stdin.fileno(), b"\n")

    def ask_to_stop(self) -> None:
        """Asks it to end, also if it was suspended."""
        if self.process is not None:
            self.process.terminate()
            self.process.send_signal(signal.SIGCONT)

    def stop(self) -> None:
        """Ends it, by force if it does not react."""
        if self.process is None:
            return
        self.ask_to_stop()
        try:
            self.process.communicate(timeout=_STOP_S)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.communicate()
        self.process = None
