"""`swarm init --force-new-cluster`: choosing the survivor, the refusals, the preview and the confirmation."""

from collections.abc import Awaitable, Callable

import attrs
import pytest
from msgspec.structs import replace

from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.output import CollectedOutput, Document, Note
from swarmtui.commands.verbs.swarm_init import RecoveryPlan, describe_recovery, plan_recovery
from swarmtui.health.managers.assessment import Quorum
from swarmtui.health.status import ClusterStatus
from swarmtui.host.provision.recovery import Epoch
from swarmtui.host.provision.survey import DirectoryCondition, ManagerSurvey
from tests.commands.fake_machine import FakeMachine
from tests.commands.fakes import FakeCluster

RunCommand = Callable[..., Awaitable[CollectedOutput]]
FIVE = tuple(f"id{number}" for number in range(1, 6))


def one(
    number: int,
    condition: DirectoryCondition = DirectoryCondition.INTACT,
    last: int = 10,
    term: int = 3,
    **more: object,
) -> ManagerSurvey:
    fields: dict[str, object] = {"voters": FIVE, "commit": last, "term": term, **more}
    if condition not in (DirectoryCondition.INTACT, DirectoryCondition.RUNNING):
        fields = {"text": "its directory is gone"}
        last = term = 0
    return ManagerSurvey(
        name=f"n{number}", id=f"id{number}", condition=condition, last_index=last, last_term=term, **fields
    )  # type: ignore[arg-type]


def lost(*numbers: int) -> list[ManagerSurvey]:
    return [one(number, DirectoryCondition.LOST) for number in numbers]


def test_the_most_up_to_date_manager_is_chosen() -> None:
    surveys = [one(1, last=12, term=3), one(2, last=11, term=4), *lost(3, 4, 5)]
    plan = plan_recovery(surveys, "", force=False)
    assert plan.survivor.name == "n2"  # a later term counts more than a longer log
    assert plan.newer_manager is None
    assert [other.name for other in plan.others] == ["n1", "n3", "n4", "n5"]


def test_a_running_manager_wins_a_tie() -> None:
    assert (
        plan_recovery([one(1), one(2, DirectoryCondition.RUNNING), *lost(3, 4, 5)], "", force=False).survivor.name
        == "n2"
    )


def test_naming_another_manager_previews_the_lost_entries() -> None:
    plan = plan_recovery([one(1, last=9, commit=7), one(2, last=11), *lost(3, 4, 5)], "n1", force=False)
    assert plan == RecoveryPlan(plan.survivor, plan.others, plan.newer_manager)
    lines = describe_recovery(plan, "dev", "3 services")
    assert lines[0] == "n1 will become the only manager of dev:"
    assert "index 9, term 3, including 2 not known to be committed: 3 services" in lines[1]
    assert any("certainly lost: the later entries on n2, up to index 11" in line for line in lines)
    assert "  excluded: n2, which is intact but will not be started again" in lines
    assert "  excluded: n3, lost: its directory is gone" in lines


def test_recovery_is_refused_while_a_quorum_can_be_restored() -> None:
    surveys = [one(1, DirectoryCondition.RUNNING), one(2), one(3), *lost(4, 5)]
    with pytest.raises(CommandFailed) as refused:
        plan_recovery(surveys, "", force=False)
    assert str(refused.value) == (
        "3 of 5 managers are recoverable (n1 is running, n2 can be started, n3 can be started) and a quorum needs 3; "
        "bring them back with: swarmtui heal; to abandon them instead, use --force"
    )
    assert plan_recovery(surveys, "", force=True).survivor.name == "n1"


def test_a_joint_configuration_needs_a_quorum_in_both_halves() -> None:
    halves = {"voters": FIVE[:3], "outgoing": FIVE}
    with pytest.raises(CommandFailed, match="quorum"):
        plan_recovery([one(1, **halves), one(2, **halves), one(3, **halves), *lost(4, 5)], "", force=False)
    plan = plan_recovery([one(1, **halves), one(2, **halves), *lost(3, 4, 5)], "", force=False)
    assert plan.survivor.name == "n1"


@pytest.mark.parametrize(
    ("surveys", "wish", "reason"),
    [
        (lost(1, 2, 3), "", r"no manager is left .* swarmtui up --restore FILE"),
        ([one(1), *lost(2, 3, 4, 5)], "n7", "no such manager: n7; the managers are n1 n2 n3 n4 n5"),
        ([one(1), *lost(2, 3, 4, 5)], "n2", "cannot recover the cluster from n2: its directory is gone"),
        ([one(1, voters=("id1",)), *lost(2)], "", "n1 is the only voter of its cluster; start it with"),
    ],
)
def test_an_impossible_recovery_is_refused_with_the_reason(
    surveys: list[ManagerSurvey], wish: str, reason: str
) -> None:
    with pytest.raises(CommandFailed, match=reason):
        plan_recovery(surveys, wish, force=False)


def older(number: int, last: int = 10) -> ManagerSurvey:
    return replace(one(number, last=last), condition=DirectoryCondition.OLDER, text="a copy was put back")


def test_a_manager_restored_from_a_copy_does_not_count_towards_a_quorum() -> None:
    assert (
        plan_recovery([one(1, DirectoryCondition.RUNNING), older(2, 99), *lost(3)], "", force=False).survivor.name
        == "n1"
    )


def test_a_manager_restored_from_a_copy_can_be_the_survivor() -> None:
    plan = plan_recovery([*lost(1), older(2), older(3, 11)], "", force=False)
    assert plan.survivor.name == "n3"
    assert any("its directory was restored from a copy" in line for line in describe_recovery(plan, "dev", ""))
    assert plan_recovery([one(1), older(2), *lost(3)], "n2", force=False).newer_manager is None


class RecoverableCluster(FakeCluster):
    """A cluster whose number of voters drops from three to one on recovery."""

    voters = 3

    async def status(self) -> ClusterStatus:
        status = await super().status()
        up = min(self.voters, status.quorum.reachable)
        needed = self.voters // 2 + 1
        return attrs.evolve(status, quorum=Quorum(self.voters, needed, up, up >= needed and self.leader is not None))


class RecoveringMachine(FakeMachine):
    """A machine that reports the given `surveys` and records each recovery in `begun`."""

    surveys: tuple[ManagerSurvey, ...] = ()
    begun: tuple[str, ...] = ()

    def survey_managers(self, directory: object) -> list[ManagerSurvey]:
        return list(self.surveys)

    def force_new_cluster(self, directory: object, node: str) -> Epoch:
        self.begun += (node,)
        assert isinstance(self.cluster, RecoverableCluster)
        self.cluster.leader = node
        self.cluster.voters = 1
        return Epoch(node, 1000, 70, ("id2", "id3"))


@pytest.fixture
def machine(tmp_path) -> RecoveringMachine:
    machine = RecoveringMachine(tmp_path)
    machine.cluster = cluster = RecoverableCluster(tmp_path / ".swarmtui")
    cluster.leader = None
    cluster.states = {"n2": "down", "n3": "down"}
    ids = [node.id for node in cluster.manifest.managers]
    running = ManagerSurvey(name="n1", id=ids[0], condition=DirectoryCondition.RUNNING)
    gone = [
        ManagerSurvey(name=f"n{n}", id=ids[n - 1], condition=DirectoryCondition.LOST, text="its log is gone")
        for n in (2, 3)
    ]
    machine.surveys = (running, *gone)
    return machine


async def test_nothing_is_changed_without_confirmation(run_command: RunCommand, machine: RecoveringMachine) -> None:
    with pytest.raises(CommandFailed, match="nothing was changed; to proceed, run the command again with --yes"):
        await run_command("swarm init --force-new-cluster")
    assert machine.begun == ()
    shown = [item.text for item in run_command.out.items if isinstance(item, Note)]  # type: ignore[attr-defined]
    assert shown[0] == "n1 will become the only manager of dev:"
    assert "up to index 412, term 7" in shown[1]


async def test_recovery_stops_the_survivor_writes_the_epoch_and_restarts_it(
    run_command: RunCommand, machine: RecoveringMachine
) -> None:
    out = await run_command("swarm init --force-new-cluster --yes")
    assert machine.begun == ("n1",)
    assert machine.cluster is not None
    assert machine.cluster.host.orders == ["stop n1", "start n1", "heal n2 n3"]
    (document,) = [item for item in out.items if isinstance(item, Document)]
    assert document.value == {"survivor": "n1", "index": 1000, "term": 70, "out": ["id2", "id3"]}
    assert document.text == "n1 is now the only manager, starting at index 1000 and term 70; n1 is the leader"


async def test_recovery_is_refused_with_a_quorum_even_with_force(
    run_command: RunCommand, machine: RecoveringMachine
) -> None:
    assert machine.cluster is not None
    machine.cluster.leader = "n1"
    machine.cluster.states = {"n3": "down"}
    with pytest.raises(CommandFailed, match="there is a quorum: n1 is the leader, 2 of 3 managers reachable, 2 needed"):
        await run_command("swarm init --force-new-cluster --force")
    assert machine.begun == ()


async def test_managers_that_were_promoted_again_can_come_back_too(
    run_command: RunCommand, machine: RecoveringMachine
) -> None:
    """A manager that was promoted again has a new member ID, while a running manager reports node IDs."""
    n1, *lost = machine.surveys
    back = [replace(one, id=f"{one.id}.1", condition=DirectoryCondition.INTACT, text="") for one in lost]
    machine.surveys = (n1, *back)
    with pytest.raises(
        CommandFailed, match=r"3 of 3 managers are recoverable \(n1 is running, n2 can be started, n3 can be"
    ):
        await run_command("swarm init --force-new-cluster --yes")
    assert machine.begun == ()


async def test_a_stopped_cluster_is_recovered_without_being_started(
    run_command: RunCommand, machine: RecoveringMachine
) -> None:
    assert machine.cluster is not None
    machine.cluster.running = False
    ids = tuple(node.id for node in machine.cluster.manifest.managers)
    n1 = ManagerSurvey(name="n1", id=ids[0], condition=DirectoryCondition.INTACT, last_index=9, last_term=2, voters=ids)
    machine.surveys = (n1, *machine.surveys[1:])
    out = await run_command("swarm init --force-new-cluster --yes")
    assert out.items[-2].text.endswith("start it with: swarmtui up")  # type: ignore[union-attr]
    assert machine.cluster.host.orders == []


async def test_swarm_init_without_force_new_cluster_suggests_up(
    run_command: RunCommand, machine: RecoveringMachine
) -> None:
    with pytest.raises(WrongUsage, match="create a cluster with: swarmtui up"):
        await run_command("swarm init")
