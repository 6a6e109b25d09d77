"""`swarm init --force-new-cluster` recovers a project's only manager from its damaged files."""

import errno
import shutil
from pathlib import Path

import pytest

from swarmtui.storage.log import RaftStorage
from tests.system.virtual.projects import compose, running, warnings_of
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

RECOVER = "swarm init --force-new-cluster --yes"
KEYS = ["before-snapshot", "after-snapshot", "last-key"]


def flip(raft: Path, pattern: str, text: bytes) -> None:
    [file] = raft.glob(pattern)
    data = bytearray(file.read_bytes())
    data[data.index(text)] ^= 1
    file.write_bytes(data)


def cut(raft: Path, *, between_frames: bool) -> None:
    [file] = raft.glob("*.log")
    data = file.read_bytes().partition(b"last-key")[0]
    file.write_bytes(data.rpartition(b"SWF")[0] if between_frames else data)


# Each kind of damage, with the number of keys that are still readable.
DAMAGE = {
    "cut short": (lambda raft: cut(raft, between_frames=False), 2),
    "cut between frames": (lambda raft: cut(raft, between_frames=True), 2),
    "entry after the snapshot": (lambda raft: flip(raft, "*.log", b"after-snapshot"), 1),
    "entry before the snapshot": (lambda raft: flip(raft, "*.log", b"before-snapshot"), 3),
    "header": (lambda raft: flip(raft, "*.log", b"swarmlog"), 3),
    "snapshot": (lambda raft: flip(raft, "*.snap", b""), 3),
    "empty files": (lambda raft: [file.write_bytes(b"") for file in raft.iterdir()], 0),
    "no files": (shutil.rmtree, 0),
}


async def use_and_stop(world: World) -> Path:
    """Leave a stopped project with a volume, keys and a snapshot. Return its Raft directory."""
    compose(world, db="data")
    await world.must("up -d")
    (world.cluster_directory / "volumes/data/rows").write_text("mine")
    raft = world.cluster_directory / "nodes/n1/raft"
    await world.must(f"kv put {KEYS[0]} yes")
    await world.must("raft snapshot")
    await world.until(lambda: list(raft.glob("*.snap")), 5, "the snapshot")
    for key in KEYS[1:]:
        await world.must(f"kv put {key} yes")
    for line in ("down", "up -d", "down"):  # a start records outside the log how long it is
        await world.must(line)
    return raft


def contents(directory: Path, pattern: str = "*") -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in directory.glob(pattern)}


async def stored_keys(world: World) -> list[str]:
    return [key for key in KEYS if (await world.run(f"kv get {key}")).code == 0]


@pytest.mark.parametrize("kind", DAMAGE)
@simulated
async def test_the_volumes_and_the_readable_state_are_kept(world: World, kind: str):
    damage, kept_count = DAMAGE[kind]
    raft = await use_and_stop(world)
    damage(raft)
    damaged = contents(raft)
    assert "--yes" in await world.must_fail("swarm init --force-new-cluster")
    assert contents(raft) == damaged

    assert "lost: " in await warnings_of(world, RECOVER)
    assert contents(raft.parent, "damaged-*/*") == damaged
    await world.must("up -d")
    assert running(world) == ["db"]
    assert (world.cluster_directory / "volumes/data/rows").read_text() == "mine"
    assert await stored_keys(world) == KEYS[:kept_count]


@simulated
async def test_a_recovery_that_fails_halfway_can_be_repeated(world: World, monkeypatch: pytest.MonkeyPatch):
    def fail(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    cut(await use_and_stop(world), between_frames=False)
    with monkeypatch.context() as patch:
        patch.setattr(RaftStorage, "create", fail)
        assert "No space left" in await world.must_fail(RECOVER)
    await world.must(RECOVER)
    await world.must("up -d")
    assert await stored_keys(world) == KEYS[:2]


@simulated
async def test_intact_files_and_those_of_a_newer_release_are_left_alone(world: World):
    raft = await use_and_stop(world)
    assert "start it with: swarmtui up" in await world.must_fail(RECOVER)
    [snapshot] = raft.glob("*.snap")
    snapshot.write_bytes(snapshot.read_bytes()[:-1] + b"\x02")
    before = contents(raft)
    assert "use a newer swarmtui" in await world.must_fail(RECOVER)
    assert contents(raft) == before
