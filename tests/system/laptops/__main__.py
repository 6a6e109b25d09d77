"""Runs the tests of restarts, updates, secrets, volumes and outages with their engine behind `vm_proxy`.

The arguments are passed on to pytest.
"""

import os
import sys

from tests.support.real_engine.container_engine import VM_VARIABLE

TEST_TIMEOUT_S = 300  # longer than usual, because each restart waits for its ports
TESTS = (
    "tests/agent/containers/test_container_reruns.py",
    "tests/agent/containers/test_containers.py",
    "tests/system/cluster/projects/test_after_foreground.py::test_stopped_containers_stay_until_rm_or_down",
    "tests/system/cluster/projects/test_compose_commands.py::test_a_makefile_restarts_and_recreates_containers",
    "tests/system/cluster/containers/test_compose_rules.py",
    "tests/system/cluster/containers/test_containers.py",
    "tests/system/cluster/containers/test_discovery.py",
    "tests/system/cluster/containers/test_docker_commands.py",
    "tests/system/cluster/containers/test_image_pins.py",
    "tests/system/cluster/data/test_kept_data.py",
    "tests/system/cluster/containers/test_run_containers.py::test_the_first_run_creates_the_volumes_that_up_uses",
    "tests/system/cluster/services/test_secrets.py::test_a_container_reads_secrets_and_configs_as_its_own_user",
    "tests/system/cluster/data/test_slot_data.py::test_containers_wait_for_writable_volumes",
    "tests/system/cluster/services/test_start_first.py",
    "tests/system/cluster/data/test_switching_from_compose.py",
    "tests/system/cluster/containers/test_up_after_down.py",
    "tests/system/cluster/data/test_volumes.py",
)
# In these, a container or the engine connects to a server on this machine.
NEED_LOCAL_NETWORK = (
    "test_containers_reach_processes_by_name",
    "test_a_running_container_resolves_a_process_service",
    "test_an_image_that_is_missing_is_pulled",
    "test_an_image_that_cannot_be_pulled",
)

if __name__ == "__main__":
    os.environ[VM_VARIABLE] = "1"
    selection = ("-m", "cluster", "-k", f"not ({' or '.join(NEED_LOCAL_NETWORK)})", *TESTS)
    os.execv(sys.executable, [sys.executable, "-m", "pytest", f"--timeout={TEST_TIMEOUT_S}", *selection, *sys.argv[1:]])
