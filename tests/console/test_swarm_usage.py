"""The CPU and memory in the console of a Docker swarm."""

import pytest

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.history.recorder import read_observations
from swarmtui.console.live import swarm_link
from swarmtui.console.model.observations import SwarmSeen, UsageSeen
from swarmtui.docker_swarm import usage
from tests.console.support.swarm_screen import run_scene
from tests.docker_swarm.fake_containers import container_of, report_usage, samples

pytestmark = pytest.mark.slow


@pytest.fixture
def nodes(fake_nodes, monkeypatch):
    monkeypatch.setattr(usage, "FIRST_INTERVAL_S", 0)
    monkeypatch.setattr(swarm_link, "USAGE_INTERVAL_S", 0.2)
    for engine in fake_nodes:
        report_usage(engine)
    return fake_nodes


def test_a_total_that_lacks_a_task_is_marked_and_the_details_name_the_context_to_add(fake_swarm, nodes, tmp_path):
    fake_swarm.add_service("solo")
    fake_swarm.add_service("web", 4)

    async def scene(screen):
        await screen.shows("1/1   25%   16 MB", "4/4  ≥75%  ≥48 MB", "not measured: n4", "    –       –")
        screen.app.state.recorder.start(tmp_path / "usage.rec", screen.app.state.now())
        screen.app.state.recorder.stop()
        await screen.press("2", "G", "enter")
        await screen.shows("add a context for n4", "--docker n1,n2,n3,CONTEXT")

    run_scene(scene, "n1,n2,n3")
    recorded = {type(seen): seen for _, seen in read_observations(RecordingReader(tmp_path / "usage.rec"))}
    assert [gap.nodes for gap in recorded[SwarmSeen].usage_gaps] == [("n4",)]
    assert len(recorded[UsageSeen].tasks) == 4


def test_only_the_services_on_the_screen_are_measured(fake_swarm, nodes):
    for number in range(60):
        fake_swarm.add_service(f"app{number:02}")
    (last,) = map(container_of, fake_swarm.tasks_of("app59"))

    async def scene(screen):
        await screen.shows("app00       1/1   25%")
        assert last not in samples(nodes[0])
        await screen.press("2", "G")
        await screen.shows("app59       1/1   25%")

    run_scene(scene, "n1", size=(80, 24))
