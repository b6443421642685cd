"""Runs a task on simulated disks, in new namespaces for mounts, processes and the network.

This process mounts nothing, and has nothing to undo. When a boot's first process ends, for whatever reason, the kernel
kills the others and unmounts their file systems, which frees the loop devices. The disks are served from outside the
namespaces, because that unmount still writes to them.
"""

import os
import shutil
import socket
import subprocess
import sys
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from tests.power import fuse
from tests.power.image import Image
from tests.power.scenarios import Scenario
from tests.power.task import CANNOT_BOOT, Task
from tests.power.trace import Disks

_ROOT = Path(__file__).parents[2]
_ISOLATED = "setpriv --pdeathsig KILL unshare --mount --net --pid --kill-child --mount-proc".split()
_BOOT_S_MAX = 900


class MachineFailed(Exception):  # noqa: N818 - as the product's errors
    """The test's own setup has failed, which says nothing about the database."""


class Outcome(NamedTuple):
    status: int
    output: str


def missing_requirement(scenarios: Sequence[Scenario]) -> str | None:
    """Says what this machine lacks, if anything."""
    if os.geteuid() != 0:
        return f"only root can mount disks; run sudo {sys.executable} -m tests.power"
    for device, module in ((fuse.DEVICE, "fuse"), (Path("/dev/loop-control"), "loop")):
        try:
            device.open("r+b", buffering=0).close()
        except OSError as error:
            return f"cannot open {device}: {error.strerror}; run modprobe {module}, or use a privileged container"
    programs = {"setpriv", "unshare", "mount", "ip", "strace"}
    programs |= {f"mkfs.{scenario.file_system.kind}" for scenario in scenarios}
    programs |= {"etcd" for scenario in scenarios if scenario.database == "up"}
    if missing := sorted(program for program in programs if not shutil.which(program)):
        return f"{', '.join(missing)} not found on PATH; make test-power installs what is needed"
    trial = subprocess.run([*_ISOLATED, "true"], capture_output=True, text=True, check=False)
    return f"{trial.stderr.strip()}; use a machine or a privileged container" if trial.returncode else None


@dataclass(frozen=True)
class Machine:
    scenario: Scenario
    scratch: Path

    def formatted_disk(self) -> Image:
        path, file_system = self.scratch / "formatted", self.scenario.file_system
        Image().save(path)
        command = [f"mkfs.{file_system.kind}", *file_system.mkfs.split(), path]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise MachineFailed(f"{command[0]} failed: {done.stderr.strip()}")
        return Image.load(path)

    def boot(self, disks: Disks, task: Task) -> Outcome:
        """Returns once the task has ended, and its mounts and loop devices are gone."""
        log = self.scratch / "output"
        ours, theirs = socket.socketpair()
        with theirs, log.open("wb") as output:
            # In a session of its own, the boot does not get the terminal's Ctrl-C.
            init = subprocess.Popen(
                [*_ISOLATED, sys.executable, "-m", "tests.power.init", task.to_json()],
                cwd=_ROOT, stdin=theirs, stdout=output, stderr=output, start_new_session=True,
            )  # fmt: skip
        # On a thread, because Ctrl-C must not leave a request unanswered.
        unmounted = threading.Event()
        threading.Thread(target=_serve, args=(ours, disks, unmounted), daemon=True).start()
        try:
            if not unmounted.wait(_BOOT_S_MAX):
                return Outcome(1, f"{log.read_text(errors='replace')}\nno end after {_BOOT_S_MAX} s")
            init.wait()
        finally:
            init.kill()
            init.wait()
            unmounted.wait()
        outcome = Outcome(init.returncode, log.read_text(errors="replace").strip())
        if outcome.status == CANNOT_BOOT:
            raise MachineFailed(f"{self.scenario.name}: {outcome.output}")
        return outcome


def _serve(channel: socket.socket, disks: Disks, unmounted: threading.Event) -> None:
    try:
        with channel:
            _, connections, _, _ = socket.recv_fds(channel, 1, 1)
        # There is none if the boot has failed before its first mount.
        for connection in connections:
            fuse.serve(connection, disks)
    finally:
        unmounted.set()
