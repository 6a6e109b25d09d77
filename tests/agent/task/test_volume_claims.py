"""Which task waits for which other task's volumes, with two nodes' claims in one directory."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import attrs
import pytest
import trio

from swarmtui.agent.containers import volumes as container_volumes
from swarmtui.agent.task import volume_claims
from swarmtui.agent.task.sweep import MARK, mark_for
from swarmtui.agent.task.volume_claims import VolumeClaims, WritableVolume, read_claims
from swarmtui.agent.task.volumes import writable_volumes
from swarmtui.agent.task_runner import TaskRunner
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, Mount
from swarmtui.objects.states import DataOwner, MountType, TaskState
from tests.agent.fakes import NODE, FakeExecutor, make_task
from tests.support.waiting import until

DATA = WritableVolume("data", "data", per_slot=False)
OWN = WritableVolume("data", "data", per_slot=True)
CLUSTER_ID = new_id()
OLD = make_task("old", spec_version=10)


def claims_of(nodes: Path, name: str) -> VolumeClaims:
    (nodes / name).mkdir(parents=True, exist_ok=True)
    return VolumeClaims(nodes / name, attrs.evolve(NODE, id=name, name=name), CLUSTER_ID)


def replacement(owner: DataOwner = DataOwner.SERVICE, **more: Any) -> Task:
    return make_task("new", **{"spec_version": 20, "data_owner": owner, **more})


@pytest.fixture
def holder(tmp_path: Path) -> Iterator[VolumeClaims]:
    claims = claims_of(tmp_path / "nodes", "n1")
    assert claims.try_claim(OLD, [DATA]) is None
    yield claims
    claims.release(OLD)


@pytest.mark.parametrize(
    ("task", "volume", "waits"),
    [
        (replacement(), DATA, True),
        (replacement(service_id="created again"), DATA, True),
        (replacement(slot=2), DATA, True),
        (replacement(slot=2, spec_version=5), DATA, False),  # The holder was added by scaling up.
        (replacement(service_name="web2"), DATA, False),
        (replacement(), WritableVolume("other", "other", per_slot=False), False),
        (replacement(DataOwner.SLOT), DATA, False),
        (replacement(DataOwner.SLOT), OWN, True),
        (replacement(DataOwner.SLOT, slot=2), OWN, False),
        (replacement(DataOwner.ANYONE), OWN, False),
    ],
)
def test_a_task_waits_only_for_its_own_data(tmp_path: Path, holder, task: Task, volume: WritableVolume, waits) -> None:
    claims = claims_of(tmp_path / "nodes", "n2")
    assert (claims.try_claim(task, [volume]) is not None) is waits
    holder.release(OLD)
    if waits:
        assert claims.try_claim(task, [volume]) is None
    claims.release(task)
    assert not list(tmp_path.glob("nodes/*/claims/*"))


@pytest.fixture
def leftovers(tmp_path: Path, holder: VolumeClaims) -> Iterator[dict[str, subprocess.Popen[bytes]]]:
    """Processes of two tasks of n1. The node has died, which drops the lock of its claim for the task "old"."""
    command = [sys.executable, "-c", "print(flush=True); input()"]
    processes = {
        task: subprocess.Popen(
            command,
            env={**os.environ, MARK: mark_for(CLUSTER_ID, "n1", task)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        for task in ("old", "other")
    }
    for process in processes.values():
        process.stdout.readline()
    holder._locked_files.pop("old").close()
    yield processes
    for process in processes.values():
        process.kill()
        process.communicate()


@pytest.mark.parametrize(("owner", "is_killed"), [(DataOwner.SERVICE, True), (DataOwner.ANYONE, False)])
def test_a_dead_nodes_processes_are_killed_before_their_volume_is_claimed(
    tmp_path, leftovers, owner, is_killed
) -> None:
    claims, task = claims_of(tmp_path / "nodes", "n2"), replacement(owner)
    assert claims.try_claim(task, [DATA]) is None
    claims.release(task)
    assert [name for name, process in leftovers.items() if process.poll() is not None] == ["old"] * is_killed


def test_a_task_waits_for_a_leftover_that_survives_the_kill(tmp_path, leftovers, monkeypatch) -> None:
    """A process that is writing to a slow disk does not end at once."""
    monkeypatch.setattr(volume_claims, "kill_marked_blocking", lambda *_: [])
    assert claims_of(tmp_path / "nodes", "n2").try_claim(replacement(), [DATA]) is not None


def test_a_claim_does_not_count_in_a_copy_of_the_project(tmp_path: Path, holder) -> None:
    shutil.copytree(tmp_path / "nodes", tmp_path / "copy")
    assert [len(read_claims(tmp_path / name, "web")) for name in ("nodes", "copy")] == [1, 0]


def test_of_two_tasks_that_start_at_once_the_later_one_withdraws(tmp_path: Path, monkeypatch) -> None:
    first, second = claims_of(tmp_path, "n1"), claims_of(tmp_path, "n2")
    publish = second._publish
    monkeypatch.setattr(second, "_publish", lambda *what: (first.try_claim(OLD, [DATA]), publish(*what)))
    assert second.try_claim(replacement(), [DATA]) is not None
    assert [claim.task_id for claim in read_claims(tmp_path, "web")] == ["old"]
    first.release(OLD)


async def test_a_waiting_task_can_be_shut_down_and_never_starts(tmp_path: Path, holder) -> None:
    executor, reports = FakeExecutor(), list[TaskStatus]()
    executor.volumes = (DATA,)

    async def remember(task: Task, status: TaskStatus) -> None:
        await trio.lowlevel.checkpoint()

    claims = claims_of(tmp_path / "nodes", "n2")
    runner = TaskRunner(
        replacement(), executor, dict, lambda _, one: reports.append(one), remember, print, claims=claims
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(runner.run)
        await until(lambda: "swarmtui kill n1" in runner.status.error, "the reason")
        runner.set_desired_state(TaskState.SHUTDOWN)
    assert (reports[-1].state, reports[-1].error) == (TaskState.SHUTDOWN, "")
    assert executor.workloads["new"].actions == []


@pytest.mark.parametrize(
    ("word", "per_slot"),
    [
        ('{{.Volume "pg-data"}}', False),
        ("$SWARMTUI_VOLUME_PG_DATA/log --id {{.Task.Slot}}", False),
        ('--data-dir={{.Volume "pg-data"}}/member{{.Task.Slot}}', True),
        ('{{ .Volume "pg-data" }}/{{add 10 .Task.Slot}}', True),
        ('cd "${SWARMTUI_VOLUME_PG_DATA}"/$SWARMTUI_SLOT', True),
    ],
)
def test_a_process_names_its_volume_by_template_or_variable(word: str, per_slot: bool) -> None:
    (volume,) = writable_volumes(ContainerSpec(args=("db", word)))
    assert (volume.key, volume.per_slot) == ("SWARMTUI_VOLUME_PG_DATA", per_slot)


def test_a_read_only_volume_of_a_process_is_not_claimed() -> None:
    mount = Mount(MountType.VOLUME, "data", "/data", read_only=True)
    assert writable_volumes(ContainerSpec(args=("$SWARMTUI_VOLUME_DATA",), mounts=(mount,))) == ()


def test_a_container_has_a_path_per_slot_below_the_mount_point() -> None:
    mounts = tuple(Mount(MountType.VOLUME, name, f"/{name}") for name in ("data", "logs"))
    spec = ContainerSpec(args=("/data/{{.Task.Slot}}", "/var/logs/{{.Task.Slot}}"), mounts=mounts)
    entries = [{"Type": "volume", "Source": f"shop_{one.source}", "Target": one.target} for one in mounts]
    found = container_volumes.writable_volumes(spec, {"HostConfig": {"Mounts": entries}})
    assert found == (WritableVolume("shop_data", "data", True), WritableVolume("shop_logs", "logs", False))
