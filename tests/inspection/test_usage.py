"""A task's resource usage is the sum over its processes."""

import subprocess
import sys

import pytest

from swarmtui.inspection.usage import measure_usage
from tests.support.tiers import linux_only

pytestmark = [pytest.mark.slow, pytest.mark.any_user]

MIB = 1024 * 1024
PROGRAM = """
import os, sys
data = bytearray(os.urandom(1024)) * (32 * 1024)
if os.fork() and os.fork():  # one that loses its parent is still the task's
    pass
elif not os.fork():
    os._exit(0)
deadline = os.times().user + 0.2
while os.times().user < deadline:
    pass
os.write(1, b".")
sys.stdin.read()
"""


@linux_only("proportional memory")
def test_usage_includes_all_processes_of_a_task() -> None:
    """The 32 MiB that the processes share count once."""
    with subprocess.Popen(
        [sys.executable, "-S", "-c", PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
    ) as task:
        assert task.stdin is not None
        assert task.stdout is not None
        try:
            output = b""
            while len(output) < 3:
                output += task.stdout.read(1)
            usage = measure_usage([task.pid, 2**22 + 1])
            assert set(usage) == {task.pid}
            (used,) = usage.values()
            assert used.processes >= 3
            assert used.cpu_s >= 0.55
            assert 32 * MIB <= used.memory_bytes < 64 * MIB
        finally:
            task.stdin.close()
