"""How `status`, `ps` and `heal` show paused tasks, other faults and a pre-vote."""

import attrs
import pytest

from swarmtui.commands.cluster.query.status_text import format_status, status_json
from swarmtui.commands.framework.output import Note
from swarmtui.health.faults import list_faults
from swarmtui.health.problems import HealthFacts, find_problems
from swarmtui.health.status import quorum_from_status
from swarmtui.objects.operations import Advance
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec
from swarmtui.wire.host_calls import FaultReport
from tests.commands.fake_answers import NOW

ADVICE = "web.2 stays paused; resume it with: swarmtui resume web.2"


@pytest.fixture
def web(cluster):
    cluster.add_service(Service(id="web".ljust(25, "0"), spec=ServiceSpec("web", mode=ReplicatedMode(2))))
    cluster.run_services()


@pytest.fixture
def paused(cluster, web):
    task = next(task for task in cluster.store.tasks() if task.slot == 2)
    cluster.write(Advance(task.id, attrs.evolve(task.status, timestamp=NOW - 179, paused_at=NOW - 5)))


async def test_status_names_a_paused_task_and_the_command_that_resumes_it(run_command, paused) -> None:
    (document,) = (await run_command("status")).items
    assert document.text.startswith("dev: web PAUSED")
    assert document.text.endswith(ADVICE)
    assert "swarmtui heal" not in document.text


async def test_ps_shows_a_paused_task(run_command, paused) -> None:
    (row,) = (await run_command("ps --status paused")).items[0].rows
    assert (row.values["Name"], row.cells["CurrentState"]) == ("web.2", "Paused 5 seconds ago")


@pytest.mark.parametrize("line", ["heal", "undo"])
async def test_heal_leaves_a_task_paused_and_says_so(run_command, cluster, paused, line) -> None:
    assert (await run_command(line)).items[-1] == Note(ADVICE)
    assert not cluster.asked


def problems_of(status, faults=()):
    return find_problems(HealthFacts(quorum=quorum_from_status(status), faults=faults))


async def test_status_is_not_healthy_with_a_cut_between_services(cluster) -> None:
    faults = list_faults([FaultReport(1, "cut", "cut web db", NOW, None, ())], (), {}, ())
    status = await cluster.status()
    assert format_status(status, problems_of(status, faults), faults=faults).startswith("dev: LINK CUT, leader n1")


async def test_a_pre_vote_is_not_called_a_candidate_except_in_the_released_json_value(cluster) -> None:
    status = await cluster.status()
    asking = attrs.evolve(status.nodes[1], state="candidate", pre_vote=True)
    status = attrs.evolve(status, nodes=(status.nodes[0], asking, *status.nodes[2:]))
    assert "n2    manager  pre-vote " in format_status(status, ())
    assert status_json(status, ())["nodes"][1]["state"] == "candidate"


async def test_status_states_no_term_and_no_tasks_if_no_manager_answers(cluster) -> None:
    status = await cluster.status()
    nodes = tuple(attrs.evolve(node, state="down", term=None) for node in status.nodes)
    quorum = attrs.evolve(status.quorum, reachable=0, held=False)
    silent = attrs.evolve(status, term=0, leader=None, quorum=quorum, stale=True, nodes=nodes, services=(), tasks={})
    lines = format_status(silent, problems_of(silent)).splitlines()
    assert lines[0] == "dev: NO QUORUM, no leader"
    assert lines[-1] == "tasks: not known, because no manager answers"
    assert not [line for line in lines if "last known" in line]
