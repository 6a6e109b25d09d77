"""The advice for restoring a quorum, for each way of losing managers."""

import pytest

from swarmtui.commands.cluster.query.quorum_advice import quorum_advice
from swarmtui.host.provision.survey import DirectoryCondition, ManagerSurvey
from swarmtui.wire.host_calls import Power
from tests.commands.fakes import FakeCluster


@pytest.fixture
def broken(cluster: FakeCluster) -> FakeCluster:
    """A cluster in which n2 and n3 are down."""
    cluster.leader = None
    cluster.states = {"n2": "down", "n3": "down"}
    return cluster


@pytest.mark.parametrize(
    ("n2", "n3", "way"),
    [
        ((Power.EXITED, "killed by SIGKILL"), (Power.RUNNING, ""), "restore the quorum with: swarmtui heal"),
        ((Power.STOPPED, ""), (Power.STOPPED, ""), "restore the quorum with: swarmtui start n2 n3"),
        ((Power.REFUSED, "port 1 is taken"), (Power.RUNNING, ""), "n2 is refused: port 1 is taken"),
        ((Power.RUNNING, ""), (Power.RUNNING, ""), "n2 and n3 are running but not responding: swarmtui restart n2 n3"),
    ],
)
async def test_the_advice_depends_on_the_state_of_the_managers(broken: FakeCluster, n2, n3, way: str) -> None:
    broken.host.powers = {"n2": n2, "n3": n3}
    assert await quorum_advice(broken) == way


async def test_a_permanently_lost_majority_suggests_a_new_cluster_or_a_restore(
    broken: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lost(directory: object, off: list[str], refused: list[str]) -> list[ManagerSurvey]:
        return [
            ManagerSurvey(name=name, id=name, condition=DirectoryCondition.LOST, text="it is gone")
            for name in (*off, *refused)
        ]

    monkeypatch.setattr("swarmtui.commands.cluster.query.quorum_advice.lost_managers", lost)
    broken.host.powers = {"n2": (Power.KILLED, ""), "n3": (Power.REFUSED, "gone")}
    assert (await quorum_advice(broken)).endswith(
        "recover from a surviving manager: swarmtui swarm init --force-new-cluster"
    )
    broken.host.powers["n1"] = (Power.KILLED, "")
    assert (await quorum_advice(broken)).endswith("swarmtui down --volumes && swarmtui up --restore FILE")


async def test_there_is_no_advice_with_a_quorum(cluster: FakeCluster) -> None:
    assert await quorum_advice(cluster) == ""
