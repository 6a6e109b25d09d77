"""`.ci/supervise` passes an exit code on, and leaves nothing running."""

import signal
import subprocess
import sys

import psutil
import pytest

from tests.support.surroundings import ROOT

SUPERVISED_SHELL = [sys.executable, ROOT / ".ci/supervise", "sh", "-c"]


def test_it_exits_with_the_commands_code():
    assert subprocess.run([*SUPERVISED_SHELL, "exit 7"]).returncode == 7


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lets a process adopt orphans")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_also_ends_a_process_in_a_session_of_its_own(number):
    line = "setsid sh -c 'echo $$; exec sleep 1000' & wait"
    with subprocess.Popen([*SUPERVISED_SHELL, line], stdout=subprocess.PIPE) as supervisor:
        daemon = psutil.Process(int(supervisor.stdout.readline()))
        supervisor.send_signal(number)
        assert supervisor.wait() == 130
    assert not daemon.is_running()
