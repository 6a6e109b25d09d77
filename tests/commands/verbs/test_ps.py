"""`ps` has the fields and filters that scripts written for Compose use."""

import attrs
import pytest

from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.output import Listing
from swarmtui.interpreter.formats import listing_lines, parse_format
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import Listener

FAILED = TaskStatus(TaskState.FAILED, exit_code=3)


@pytest.fixture
async def rows(run_command, cluster):
    """web.1 has replaced a task and is not healthy yet, web.2 has failed for good, and web.3 waits to restart."""
    await run_command("service create -d --name web --replicas 3 -- sleep 1")
    service = cluster.store.by_name(Service, "web")
    task = Task(id="", service_id=service.id, service_name="web", slot=1, spec=service.spec.task_template)
    starting = TaskStatus(TaskState.STARTING, container_id="c" * 64, health="starting")
    for one in (
        attrs.evolve(task, id="replaced", status=FAILED, desired_state=TaskState.SHUTDOWN),
        attrs.evolve(task, id="starting", status=starting),
        attrs.evolve(task, id="failed", slot=2, status=FAILED, desired_state=TaskState.SHUTDOWN),
        attrs.evolve(task, id="waiting", slot=3, restarts=1, desired_state=TaskState.READY),
    ):
        cluster.add_task(one)

    async def rows(options: str):
        (listing,) = (item for item in (await run_command(f"ps {options}")).items if isinstance(item, Listing))
        return {row.values["ID"]: row.values for row in listing.rows}

    return rows


async def test_ps_has_composes_fields(rows):
    found = await rows("--all")
    fields = ("ContainerID", "Service", "State", "Health", "ExitCode")
    assert [found["starting"][field] for field in fields] == ["c" * 12, "web", "running", "starting", 0]
    assert [found["failed"][field] for field in fields] == ["", "web", "exited", "", 3]


@pytest.mark.parametrize(
    ("options", "ids"),
    [
        ("--status running", {"starting"}),
        ("--filter status=exited", {"failed"}),
        ("--status exited --all", {"failed", "replaced"}),
        ("--status restarting --status running web", {"waiting", "starting"}),
    ],
)
async def test_ps_filters_the_current_task_of_each_slot_by_state(rows, options, ids):
    assert (await rows(options)).keys() == ids


async def test_an_unknown_state_is_refused(rows):
    with pytest.raises(WrongUsage, match="status=runing"):
        await rows("--status runing")


async def printed(run_command, form: str = "table") -> str:
    (listing,) = (item for item in (await run_command("ps")).items if isinstance(item, Listing))
    return "\n".join(listing_lines(listing, parse_format(form), quiet=False, width=None))


def add_running_task(cluster, health: str = "", slot: int = 1) -> None:
    service = cluster.store.by_name(Service, "web")
    task = Task(id="running", service_id=service.id, service_name="web", slot=slot, spec=service.spec.task_template)
    cluster.add_task(attrs.evolve(task, status=TaskStatus(TaskState.RUNNING, pid=7, health=health)))


@pytest.mark.parametrize(
    ("health", "text"), [("healthy", "(healthy)"), ("unhealthy", "(unhealthy)"), ("starting", "(health: starting)")]
)
async def test_only_the_default_table_adds_the_health_to_the_state(run_command, cluster, health, text):
    await run_command("service create -d --name web -- sleep 1")
    add_running_task(cluster, health)
    assert text in await printed(run_command)
    for form in ("json", "plain", "{{.CurrentState}}", "table {{.CurrentState}}"):
        assert text not in await printed(run_command, form)


async def test_the_table_shows_an_assigned_port_only_while_something_listens(run_command, cluster):
    await run_command("service create -d --name web -e PORT={{.Task.Slot}} -- sleep 1")
    add_running_task(cluster, slot=5000)
    assert ":5000/tcp" not in await printed(run_command)
    assert ":5000/tcp" in await printed(run_command, "json")
    cluster.host.listeners = (Listener("0.0.0.0", 5000),)
    assert ":5000/tcp" in await printed(run_command)
    cluster.host.listeners = (Listener("::1", 5173),)
    assert (await printed(run_command)).endswith(" [::1]:5173/tcp")
