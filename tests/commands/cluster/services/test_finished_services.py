"""Without names, `start` and `restart` do not run a finished service of another profile again, and `rm` keeps it."""

import attrs
import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.operations import Advance, Remove
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState

FILE = """
services:
  db: {command: db}
  migrate: {command: migrate}
  debug: {command: debug, profiles: [tools]}
  seed: {command: seed, profiles: [tools]}
  viewer: {command: viewer, profiles: [tools], depends_on: [seed]}
"""


def finish_one_shots(cluster, monkeypatch) -> None:
    write = cluster.write
    tasks = {one.service_name: one for one in cluster.store.all(Task)}
    for task in (tasks["migrate"], tasks["seed"]):
        write(Advance(task.id, attrs.evolve(task.status, state=TaskState.COMPLETE), TaskState.SHUTDOWN))

    def write_and_keep_history(*operations):
        stopped = (name for name in ("migrate", "seed") if cluster.store.by_name(Service, name).stopped)
        return None if operations in [(Remove("task", tasks[name].id),) for name in stopped] else write(*operations)

    monkeypatch.setattr(cluster, "write", write_and_keep_history)


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["restart"], "db debug migrate viewer"),
        (["stop", "start"], "db debug migrate"),
        (["stop", "restart"], "db debug migrate"),
        (["--profile tools restart"], "db debug migrate seed viewer"),
        (["restart seed"], "seed"),
        (["stop", "break the file", "start"], "db debug seed viewer"),
    ],
)
async def test_a_finished_service_runs_again_only_if_it_is_selected(
    run_command, empty, tmp_path, monkeypatch, autojump_clock, lines, expected
):
    (tmp_path / "compose.yaml").write_text(FILE)
    await run_command("up -d --profile tools")
    finish_one_shots(empty.cluster, monkeypatch)
    for line in lines:
        if line == "break the file":
            (tmp_path / "compose.yaml").write_text("services: [")
        else:
            await run_command(line)
    restarted = (one.name for one in empty.cluster.store.all(Service) if one.spec.task_template.force_update)
    assert sorted(restarted) == expected.split()


@pytest.mark.parametrize(("needed", "line"), [("seed", "start"), ("viewer", "start"), ("seed", "start web")])
async def test_an_optional_dependency_does_not_run_a_finished_service_again(
    run_command, empty, tmp_path, monkeypatch, autojump_clock, needed, line
):
    web = f"  web: {{command: web, depends_on: {{{needed}: {{condition: service_started, required: false}}}}}}"
    (tmp_path / "compose.yaml").write_text(FILE + web)
    await run_command("up -d --profile tools")
    finish_one_shots(empty.cluster, monkeypatch)
    await run_command("stop")
    await run_command(line)
    assert [empty.cluster.service(name).stopped for name in ("seed", "viewer", "web")] == [True, True, False]


@pytest.mark.parametrize(
    ("line", "left"),
    [
        ("rm -f", "debug gone seed viewer"),
        ("--profile tools rm -f", "gone"),
        ("rm -f debug gone", "db migrate seed viewer"),
    ],
)
async def test_rm_removes_only_the_services_of_its_files_and_profiles(
    run_command, empty, tmp_path, autojump_clock, line, left
):
    (tmp_path / "compose.yaml").write_text(f"{FILE}  gone: {{command: gone}}")
    await run_command("up -d --profile tools")
    await run_command("stop")
    (tmp_path / "compose.yaml").write_text("services: [")
    with pytest.raises(CommandFailed, match="nothing was removed"):
        await run_command("rm -f")
    (tmp_path / "compose.yaml").write_text(FILE)
    await run_command(line)
    assert sorted(one.name for one in empty.cluster.store.all(Service)) == left.split()
