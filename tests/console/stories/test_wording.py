"""Each sentence that a replay reads is read as the code that writes it means it, and old recordings still replay."""

import pytest

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.stories.catalogue import NoReplay, entry_replay, fault_replay
from swarmtui.console.stories.reports import Reports
from swarmtui.explain.event_fields import is_spec_change, new_update_state
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.objects import older_wording
from swarmtui.objects.records import Service
from swarmtui.raft.configuration import Configuration, Member, Promotion
from tests.console.support.recordings import RECORDING, loaded_replay
from tests.console.support.story_console import story_console
from tests.system.virtual.world import World, simulated

NO_OP = "noop"
CONFIGURATION = "configuration"
RECORDING_0_15 = RECORDING.with_name("recording-0.15.0.rec")


def members(*names: str) -> tuple[Member, ...]:
    return tuple(Member(f"id-{name}", name, "127.0.0.1:1") for name in names)


@pytest.mark.parametrize("instead_of", ["", "id-n3"])
def test_a_configuration_is_read_as_raft_writes_it(instead_of):
    promotions = (Promotion("id-n4", instead_of),)
    learning = Configuration(voters=members("n1", "n2", "n3"), learners=members("n4", "n5"), promotions=promotions)
    assert older_wording.voters_and_learners(str(learning)) == (("n1", "n2", "n3"), ("n4", "n5"))
    joint = Configuration(voters=members("n1", "n4"), outgoing=members("n1", "n3"))
    assert older_wording.voters_and_learners(str(joint)) == (("n1", "n4", "n3"), ())


@pytest.mark.slow
@simulated
async def test_a_running_cluster_writes_what_is_read(world: World):
    async with story_console(world) as console:
        await console.run("service update -d --args false web", 3)
        change = next(event for event in reversed(world.events) if is_spec_change(event))
        assert older_wording.without_table(change.text, change.kind) == "web updated"
        paused = next(event for event in reversed(world.events) if new_update_state(event))
        assert older_wording.update_message(paused.text) == world.store.by_name(Service, "web").update_status.message

        await console.run("kill n1", 3)
        snapshot = console.reports.snapshot
        names = [node.name for node in snapshot.nodes]
        assert older_wording.nodes_in_banner(snapshot.banner.parts, names) == ("n1", world.leader)

        await console.run("node promote n4", 3)
        lines = console.console.model.log.nodes[world.leader].lines.values()
        assert {NO_OP, CONFIGURATION} <= {entry.kind for entry in lines}
        for entry in lines:
            assert older_wording.entry_contents(entry.text) == entry.contents


def reports_at_end(path) -> Reports:
    replay = loaded_replay(RecordingReader(path))
    held = replay.show(replay.ends)
    return Reports(held.snapshot, held.model.events.events, replay.timeline.steps, replay.timeline.steps.last_position)


@pytest.mark.slow
def test_a_recording_of_0_15_replays_a_rollback_and_leaves_a_repair_to_explain():
    """It was made on three real managers and a worker. Never regenerate it."""
    reports = reports_at_end(RECORDING_0_15)
    *_, heal = filter(is_fault_or_repair, reports.events)
    with pytest.raises(NoReplay) as refusal:
        fault_replay(heal, reports)
    assert refusal.value.subject == heal
    update = next(event for event in reports.events if is_spec_change(event) and event.time > heal.time)
    rollback = entry_replay(update.index, reports).story
    assert rollback.title == "A rollback: the update of web failed, and is undone"
    assert rollback.steps[-1].why.startswith("The new web.1 had failed: exit 1.")
