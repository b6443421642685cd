"""The extension loads whatever the process has loaded before."""

import os
import subprocess
import sys


def test_it_needs_no_static_thread_local_space():
    """The tunables shrink glibc's reserve, as other libraries do when they use it up."""
    environment = {**os.environ, "GLIBC_TUNABLES": "glibc.rtld.nns=1:glibc.rtld.optional_static_tls=0"}
    command = [sys.executable, "-c", "import aurora_engine._engine"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
