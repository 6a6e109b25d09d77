"""`service rebalance` and `drain --order start-first`, on a cluster whose leader never moves a task."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.records import Node, Service, Task, TaskStatus
from swarmtui.objects.states import TaskState, UpdateOrder
from tests.manager.minicluster import make_spec


@pytest.fixture(autouse=True)
def _three_tasks_on_n1(cluster) -> None:
    web = cluster.add_service(Service(id="web", spec=make_spec("web", 3)))
    for slot in (1, 2, 3):
        cluster.add_task(
            Task(
                id=f"t{slot}",
                service_id="web",
                service_name="web",
                slot=slot,
                node_id=cluster.manifest.nodes[0].id,
                spec=web.spec.task_template,
                status=TaskStatus(TaskState.RUNNING),
            )
        )


async def test_a_dry_run_writes_nothing_and_a_second_rebalance_is_refused(run_command, cluster):
    index = cluster.store.index
    (listing,) = (await run_command("service rebalance --dry-run web")).items
    assert ([row.values["Name"] for row in listing.rows], cluster.store.index) == (["web.3", "web.2"], index)
    await run_command("service rebalance -d --max-moves 1 web")
    assert [move.task_id for move in cluster.store.get(Service, "web").moves] == ["t3"]
    with pytest.raises(CommandFailed, match="already being rebalanced"):
        await run_command("service rebalance web")


async def test_a_global_service_is_not_rebalanced(run_command, cluster):
    cluster.add_service(Service(id="agent", spec=make_spec("agent", None)))
    with pytest.raises(CommandFailed, match="not a replicated service"):
        await run_command("service rebalance agent")


@pytest.mark.parametrize("plain", ["drain n1", "node update --availability drain n1"])
async def test_a_stalled_drain_times_out_and_a_plain_drain_overrides_it(run_command, cluster, autojump_clock, plain):
    with pytest.raises(CommandFailed, match=r"no progress for 2 s: web\.1 still on n1") as raised:
        await run_command("drain --order start-first --timeout 2s n1")
    assert raised.value.exit_code == 3
    assert cluster.store.by_name(Node, "n1").spec.drain_order is UpdateOrder.START_FIRST
    await run_command(plain)
    assert cluster.store.by_name(Node, "n1").spec.drain_order is UpdateOrder.STOP_FIRST
