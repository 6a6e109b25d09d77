"""`cp` copies to each process replica's working directory, and to each path once."""

import os
from pathlib import Path

import pytest

from swarmtui.commands.machine.child import run_program
from swarmtui.objects.records import Task
from swarmtui.wire.task_calls import EnterTask, TaskSurroundings
from tests.commands.fakes import FakeCluster


@pytest.mark.parametrize(
    ("workdir", "destination", "expected"),
    [
        ("d{{.Task.Slot}}", "new", "d1/new/a d2/new/a"),
        ("d{{.Task.Slot}}", "../new", "new/a"),
        ("d1", "new", "d1/new/a"),
    ],
)
async def test_cp_copies_to_every_replica_exactly_once(
    run_command, cluster, machine, monkeypatch, tmp_path: Path, workdir: str, destination: str, expected: str
):
    top, ask = tmp_path / "top", cluster.ask
    for directory in (top / "d1", top / "d2", tmp_path / "files"):
        directory.mkdir(parents=True)
    (tmp_path / "files" / "a").touch()
    cluster.play = FakeCluster.run_services
    await run_command(f"service create -d --name web --replicas 2 --workdir '{workdir}' -- sleep 1")
    slots = {task.id: task.slot for task in cluster.store.all(Task)}

    async def answer(node, call, *rest, **options):
        if not isinstance(call, EnterTask):
            return await ask(node, call, *rest, **options)
        return TaskSurroundings(directory=bytes(top / workdir.replace("{{.Task.Slot}}", str(slots[call.task_id]))))

    monkeypatch.setattr(cluster, "ask", answer)
    monkeypatch.setattr(machine, "run_program", run_program, raising=False)
    run_command.environment = {"PATH": os.defpath}
    await run_command(f"cp {tmp_path}/files web:{destination}")
    assert sorted(top.rglob("a")) == [top / name for name in expected.split()]
