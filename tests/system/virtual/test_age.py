"""A cluster that is left running stays within the limits of the manual."""

import re
from collections import Counter
from pathlib import Path

import pytest
import trio

from swarmtui.objects.records import TABLES, Task
from swarmtui.storage.files import REAL
from swarmtui.storage.segments import read_log
from swarmtui.storage.snapshots import SnapshotFiles
from tests.system.virtual import world as world_module
from tests.system.virtual.world import World, simulated

FILE = """
[cluster]
managers = 3
workers = 1

[raft]
heartbeat = "250ms"

[services.web]
command = ["sleep", "infinity"]
environment = { ROUND = "%d" }
deploy = { replicas = 2, update_config = { monitor = "100ms" } }

[services.flaky]
command = ["sleep", "infinity"]
deploy = { replicas = 3, restart_policy = { condition = "any", delay = "100ms" } }

[services.tick]
command = ["true"]
schedule = "* * * * * *"
"""
ROUNDS = 100  # in each half
CRASHES_PER_SLOT = 4  # in each round, one a second
SLOTS = 2 + 3 + 1

# From docs/reference/limits.md.
TASKS_PER_SLOT_MAX = 5
ENTRIES_TO_REPLAY_MAX = 2_048
KEPT_ENTRIES = 500
ENTRIES_PER_FILE_MAX = 1_024
SESSIONS_MAX = 4_096
JOURNAL_BYTES_MAX = 16_000_000


async def age(world: World, rounds: range) -> None:
    for number in rounds:
        world.write("cluster.toml", FILE % number)
        await world.must("up -d")
        await world.must("run web true")
        await world.must("kill leader")
        await world.until(lambda: world.leader, 10, "a new leader")
        await world.must("heal")
        for _ in range(CRASHES_PER_SLOT):
            for task in world.running("flaky"):
                task.process.kill()
            await trio.sleep(1)
        await world.must("down")
    await world.must("up -d")
    await trio.sleep(20)  # longer than the interval between two snapshots
    await world.must("stop tick")  # so that no file is being created or deleted
    await trio.sleep(5)


def files_by_kind(root: Path) -> Counter[str]:
    """Count the files and directories, with every ID and number in their paths replaced."""
    paths = (str(path.relative_to(root)) for path in root.rglob("*"))
    return Counter(re.sub(r"[0-9a-z]{16,}|\d+", "*", path) for path in paths)


def assert_records_within_limits(world: World) -> None:
    store = world.store
    tasks = Counter((task.service_name, task.slot) for task in store.all(Task))
    assert len(tasks) == SLOTS
    assert max(tasks.values()) <= TASKS_PER_SLOT_MAX
    others = {name: store.count(kind) for name, kind in TABLES.items() if kind is not Task and store.count(kind)}
    assert others == {"cluster": 1, "node": 4, "service": 3}
    assert len(store.freeze().sessions.sessions) <= SESSIONS_MAX


def assert_logs_within_limits(world: World) -> None:
    """Read each manager's log from its disk, as a start would."""
    for name in ("n1", "n2", "n3"):
        directory = world.cluster_directory / "nodes" / name / "raft"
        image, _, _ = read_log(REAL, directory, world.nodes[name].node.entry.member_id)
        snapshot = SnapshotFiles(directory).newest()
        assert image.last - snapshot.index <= ENTRIES_TO_REPLAY_MAX
        assert snapshot.index - image.base <= KEPT_ENTRIES + ENTRIES_PER_FILE_MAX
        assert len(list(directory.glob("*.snap"))) == 1


def assert_journals_within_limits(world: World) -> None:
    directories = {path.parent for path in world.root.rglob("journal.jsonl")}
    assert len(directories) == len(world.nodes) + 1
    for directory in directories:
        assert sum(path.stat().st_size for path in directory.glob("journal*")) <= JOURNAL_BYTES_MAX


@pytest.fixture
def _two_hours(monkeypatch):
    monkeypatch.setattr(world_module, "SCENARIO_LIMIT_S", 2 * 3600)


@pytest.mark.release
@pytest.mark.timeout(2 * 3600)  # other parts of the release tier run beside it
@pytest.mark.usefixtures("_two_hours")
@simulated
async def test_records_files_and_the_log_stay_within_their_limits(world):
    await age(world, range(ROUNDS))
    halfway = files_by_kind(world.root)
    await age(world, range(ROUNDS, 2 * ROUNDS))
    runs = Counter(task.service for task in world.tasks)
    assert runs["flaky"] > 2 * ROUNDS * CRASHES_PER_SLOT * 3
    assert runs["tick"] > 2 * ROUNDS * 10

    assert_records_within_limits(world)
    assert_logs_within_limits(world)
    assert_journals_within_limits(world)
    for kind, count in files_by_kind(world.root).items():
        if not kind.endswith("*.log"):  # the segments come and go, and are checked above
            assert count <= halfway[kind], kind
