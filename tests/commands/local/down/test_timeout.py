"""`down --timeout` changes how long tasks may take to stop, and not what runs at the next `up`."""

import pytest

from swarmtui.objects.operations import Advance
from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskState


@pytest.mark.parametrize("state", [TaskState.COMPLETE, TaskState.FAILED])
async def test_a_service_that_has_finished_is_left_alone(run_command, empty, tmp_path, autojump_clock, state):
    (tmp_path / "cluster.toml").write_text("[services.web]\ncommand = 'x'\n")
    await run_command("up -d")
    await run_command("service create -d --name seed --restart-condition none -- x")
    cluster = empty.cluster
    seed = cluster.service("seed")
    (task,) = cluster.store.tasks(service_id=seed.id)
    cluster.write(Advance(task.id, TaskStatus(state), TaskState.SHUTDOWN))
    await run_command("down -t 5")
    assert (cluster.service("web").stopped, cluster.service("seed")) == (True, seed)
