"""What `up` does about `pre_start` steps: it pulls their images, names the running one, and waits for it."""

import attrs
import pytest
import trio

from swarmtui.commands.cluster.waiting.polling import STALL_TIMEOUT_S, Poller
from swarmtui.commands.cluster.waiting.up_progress import service_line
from swarmtui.commands.local.images.transfer import service_images, used_images
from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.dependencies import make_lookup
from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskCause, TaskState
from tests.health.records import NODES, WEB, task
from tests.objects.project_files import project

WAITING = task(1, TaskState.STARTING, status=TaskStatus(TaskState.STARTING, cause=TaskCause.AWAITS_STEPS))
IN_STEP = task(2, TaskState.STARTING, status=TaskStatus(TaskState.STARTING, cause=TaskCause.RUNS_STEP, detail="1"))


def test_the_state_names_the_step_so_that_a_plain_log_has_a_line_for_each() -> None:
    tasks = [WAITING, IN_STEP]
    lookup = make_lookup([WEB], tasks, NODES, wall=0.0)
    convergence = compute_convergence(WEB, tasks, NODES)
    line = service_line(WEB, tasks, convergence, lookup, must_complete=False, quiet_pull=False)
    assert line.state == "running pre_start[1]"


@pytest.mark.parametrize(("desired", "has_stalled"), [(TaskState.RUNNING, False), (TaskState.SHUTDOWN, True)])
async def test_a_step_is_progress_until_its_task_is_given_up(autojump_clock, desired, has_stalled) -> None:
    tasks = [WAITING, attrs.evolve(IN_STEP, desired_state=desired)]
    poller = Poller()
    poller.observe(tasks)
    await trio.sleep(86_400)
    poller.observe(tasks)
    assert poller.has_stalled(STALL_TIMEOUT_S) is has_stalled


def test_the_image_of_a_step_is_used_but_is_no_services_image() -> None:
    file = project("services: {web: {image: web, pre_start: [{image: tools}, {command: migrate}]}}")
    assert used_images(file) == {"web:latest", "tools:latest"}
    assert service_images(file) == {"web:latest"}
