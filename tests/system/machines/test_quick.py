"""Runs the quick simulated environments. `python -m tests.system.machines` runs all of them."""

from pathlib import Path

import pytest

from tests.system.machines.controls import Skipped
from tests.system.machines.machines import MACHINES

pytestmark = [pytest.mark.cluster, pytest.mark.release]


@pytest.mark.parametrize("name", [name for name, machine in MACHINES.items() if machine.quick])
def test_everyday_commands_work_in_a_simulated_environment(name: str, tmp_path: Path) -> None:
    try:
        MACHINES[name].live(tmp_path)
    except Skipped as why:
        pytest.skip(str(why))
