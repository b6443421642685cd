"""The first process of a boot. It mounts the disks, and runs the workload with the scenario's faults."""

import os
import random
import socket
import subprocess
import sys
from pathlib import Path

from tests.power import fuse
from tests.power.task import CANNOT_BOOT, Task

_STRACE = ["strace", "--follow-forks", "-qq", "--output", os.devnull]
_FSCK_CORRECTED = 1


def mount_disks(task: Task) -> None:
    files, file_system = Path(task.scratch, "disks"), task.scenario.file_system
    files.mkdir(exist_ok=True)
    # The server must hold the only descriptor. If it dies, the disks then fail instead of hanging.
    connection = fuse.mount(files)
    with socket.socket(fileno=os.dup(sys.stdin.fileno())) as channel:
        socket.send_fds(channel, [b"."], [connection])
    os.close(connection)
    for disk, directory in enumerate(task.mounts):
        directory.mkdir(exist_ok=True)
        if file_system.needs_fsck:
            _run("e2fsck", "-f", "-y", files / str(disk), status_max=_FSCK_CORRECTED)
        # mount takes a free loop device, and marks it to be released at the unmount.
        _run("mount", "-t", file_system.kind, "-o", f"loop,{file_system.mount}", files / str(disk), directory)


def _run(*command: str | Path, status_max: int = 0) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if not 0 <= done.returncode <= status_max:
        raise OSError(f"{' '.join(map(str, command))} failed: {done.stdout}{done.stderr}")


def run_workload(task: Task) -> int:
    workload = [sys.executable, "-m", "tests.power.workload", task.to_json()]
    if task.action == "work":
        chance = random.Random(task.seed)
        for _ in range(task.scenario.kills):
            # strace counts for each thread. An open calls fsync, and a commit fdatasync.
            call, calls_max = chance.choice([("fsync", 25), ("fdatasync", 60)])
            kill = [f"--trace={call}", f"--inject={call}:signal=KILL:when={chance.randint(1, calls_max)}"]
            if (status := subprocess.call([*_STRACE, *kill, *workload])) > 0:
                return status
        if task.scenario.sabotage == "skip shared flush":
            first_wal = [f"--trace-path={task.cluster}/az1/log/log-{number:08}" for number in range(1, 5)]
            workload = [*_STRACE, *first_wal, "--inject=fdatasync:retval=0", *workload]
    status = subprocess.call(workload)
    if status < 0:
        print(f"the workload was killed by signal {-status}")
    return status


def main() -> int:
    task = Task.from_json(sys.argv[1])
    try:
        if os.getpid() != 1:
            raise OSError("this process must have its own namespaces; run python -m tests.power")
        _run("ip", "link", "set", "lo", "up")
        mount_disks(task)
    except OSError as error:
        print(error)
        return CANNOT_BOOT
    return run_workload(task)


if __name__ == "__main__":
    sys.exit(main())
