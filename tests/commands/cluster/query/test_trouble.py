"""How `up`, `status` and the listings report services that crash, cannot bind a port or fit on no node."""

import os
import socket
from collections.abc import Callable
from functools import partial
from unittest.mock import AsyncMock

import attrs
import pytest
import trio

from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.output import Note
from swarmtui.inspection.port_holder import UNKNOWN_HOLDER, PortHolder
from swarmtui.inspection.port_lookup import find_port_holder
from swarmtui.objects.operations import Advance, Create, Remove, Update
from swarmtui.objects.records import Service, Task, TaskStatus, UpdateStatus
from swarmtui.objects.states import TaskState, UpdateState
from swarmtui.wire.host_calls import PublishedPort
from tests.commands.fake_answers import NOW
from tests.commands.fakes import FakeCluster
from tests.commands.local.up.output import texts
from tests.support.ports import free_port

FILE = """
[cluster]
name = "dev"
managers = 3
workers = 1
[services.web]
command = "sleep 100"
scale = 2
"""
KEY_ERROR = "task: non-zero exit (1): KeyError: 'DATABASE'"
CRASHING = "web is crashing: 2 restarts in 3 s: KeyError: 'DATABASE'"


def crash(
    cluster: FakeCluster,
    name: str = "web",
    *,
    times: int = 3,
    error: str = KEY_ERROR,
    at: float = NOW - 1,
    state: TaskState = TaskState.FAILED,
    message: str = "",
) -> None:
    """Add `times` failed tasks to the service's first slot, one second apart and ending at `at`."""
    service = cluster.store.by_name(Service, name)
    for number in range(times):
        task = Task(
            id=f"{name}{number}".ljust(25, "e"),
            service_id=service.id,
            service_name=name,
            slot=1,
            node_id=cluster.manifest.nodes[0].id,
            spec=service.spec.task_template,
            ports=service.spec.endpoint_spec.ports,
            status=TaskStatus(TaskState.RUNNING),
        )
        if cluster.store.get(Task, task.id) is None:
            cluster.write(Create(task))
            ended = TaskStatus(state, timestamp=at - times + number + 1, message=message, error=error)
            cluster.write(Advance(task.id, ended, TaskState.SHUTDOWN))


def crash_after(cluster: FakeCluster, seconds: float, *, times: int = 3) -> None:
    """Make `web` crash `times` times, with the last crash only after this many seconds on trio's clock."""
    last_at = trio.current_time() + seconds

    def play(cluster: FakeCluster) -> None:
        if cluster.store.by_name(Service, "web") is not None:
            crash(cluster, times=times - (trio.current_time() < last_at))

    before_each_poll(cluster, play)


def before_each_poll(cluster: FakeCluster, play: Callable[[FakeCluster], None]) -> None:
    """Call `play` before each read of the cluster's records."""
    records = cluster.records

    async def later(*tables: str, **how):
        play(cluster)
        return await records(*tables, **how)

    cluster.records = later


# ------------------------------------------------------------------------------------------------------------------- up


async def test_up_fails_at_once_on_a_crash_loop(run_command, empty, tmp_path, autojump_clock):
    """A crash-looping service has a running task at almost any moment, and must not count as healthy."""
    (tmp_path / "cluster.toml").write_text(FILE)
    empty.after_connect = lambda cluster: crash_after(cluster, 0.5, times=4)
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert texts(run_command.out)[-2:] == [
        "web is crashing: 3 restarts in 3 s: KeyError: 'DATABASE'; see: swarmtui logs web",
        "dev is running, but there are problems with web: leader n1, 4 of 4 nodes ready, 2 tasks running",
    ]
    assert trio.current_time() < 5


async def test_up_succeeds_once_a_service_has_stopped_crashing(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE)
    await run_command("up -d")
    crash(empty.cluster)
    run_command.wall = lambda: NOW + trio.current_time()
    assert texts(await run_command("up -d")) == [
        "web crashed recently but is running now",
        "dev is up: leader n1, 4 of 4 nodes ready, 2 tasks running",
    ]
    assert 8 < trio.current_time() < 12


async def test_a_full_disk_is_never_reported_as_healthy(run_command, empty, tmp_path, monkeypatch, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE)
    await run_command("up -d")
    cluster, full = empty.cluster, "n1's disk has 5 bytes free"
    status, records = await cluster.status(), cluster.records
    nodes = [attrs.evolve(node, disk=full, refuses_writes=True) for node in status.nodes]

    async def frozen(*tables: str, **how):
        return attrs.evolve(await records(*tables, **how), stale=True, frozen=full)

    monkeypatch.setattr(cluster, "status", AsyncMock(return_value=attrs.evolve(status, nodes=nodes, stale=True)))
    monkeypatch.setattr(cluster, "records", frozen)
    assert (await run_command("status")).items[0].text.startswith("dev: WRITES REFUSED")
    assert texts(await run_command("service ls"))[0].endswith(f"because {full}")
    with pytest.raises(CommandFailed, match=f"^the tasks' states are not known: {full}"):
        await run_command("up -d")


async def test_service_create_fails_on_a_crash_loop(run_command, cluster, autojump_clock):
    cluster.play = FakeCluster.run_services
    crash_after(cluster, 0.5)
    with trio.fail_after(20), pytest.raises(CommandFailed) as failed:
        await run_command("service create --name web -- ./app")
    assert str(failed.value) == "web is crashing: 2 restarts in 2 s: KeyError: 'DATABASE'; see: swarmtui logs web"
    await run_command("service scale web=3")  # earlier crashes do not fail a later command


async def test_up_fails_as_soon_as_a_task_fails_for_good(run_command, empty, tmp_path, autojump_clock):
    """`up` does not wait for the other services."""
    text = FILE + '[services.once]\ncommand = "migrate"\ndeploy.restart_policy.condition = "none"\n'
    (tmp_path / "cluster.toml").write_text(text)

    def play(cluster: FakeCluster) -> None:
        service = cluster.store.by_name(Service, "once")
        if service is not None and trio.current_time() > 3 and not cluster.store.tasks(service_id=service.id):
            error = "task: non-zero exit (1): no such table"
            crash(cluster, "once", times=1, error=error, at=NOW + trio.current_time())

    def begin(cluster: FakeCluster) -> None:
        cluster.play = lambda cluster: None  # web never has a task
        before_each_poll(cluster, play)

    empty.after_connect = begin
    run_command.wall = lambda: NOW + trio.current_time()
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    said = "1 of 1 tasks failed and will not be restarted: task: non-zero exit (1): no such table"
    assert f"once: {said}; see: swarmtui logs once" in texts(run_command.out)
    assert 3 < trio.current_time() < 4


@pytest.mark.slow
async def test_up_keeps_waiting_while_tasks_make_progress(run_command, empty, tmp_path, autojump_clock):
    """The timeout counts from the last progress, so that a large service or a slow machine does not fail."""
    (tmp_path / "cluster.toml").write_text(FILE)
    steps = (TaskState.ASSIGNED, TaskState.PREPARING, TaskState.READY, TaskState.STARTING, TaskState.RUNNING)

    def play(cluster: FakeCluster) -> None:
        """Advance the tasks by one state every eight seconds."""
        FakeCluster.run_services(cluster)
        state = steps[min(int(trio.current_time() / 8), len(steps) - 1)]
        for task in cluster.store.tasks():
            if task.status.state is not state:
                status = attrs.evolve(task.status, state=state, timestamp=NOW + trio.current_time())
                cluster.write(Remove("task", task.id), Create(attrs.evolve(task, status=status)))

    empty.after_connect = lambda cluster: before_each_poll(cluster, play)
    run_command.wall = lambda: NOW + trio.current_time()
    await run_command("up -d --wait-timeout 10s")
    assert trio.current_time() > 32


async def test_service_create_fails_if_no_node_fits(run_command, cluster, autojump_clock):
    def play(cluster: FakeCluster) -> None:
        service = cluster.store.by_name(Service, "web")
        if service is not None and not cluster.store.tasks():
            status = TaskStatus(TaskState.PENDING, error="no suitable node (4 nodes: label zone is not x)")
            task = Task(id="t" * 25, service_id=service.id, service_name="web", slot=1, status=status)
            cluster.write(Create(attrs.evolve(task, spec=service.spec.task_template)))

    cluster.play = play
    with trio.fail_after(20), pytest.raises(CommandFailed) as failed:
        await run_command("service create --name web --constraint node.labels.zone==x -- ./app")
    assert str(failed.value) == (
        "web: 0 of 1 tasks running: no suitable node (4 nodes: label zone is not x); see: swarmtui service ps web"
    )


async def test_up_fails_for_a_port_that_another_program_has(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE + 'ports = ["8080:auto"]\n')
    ports = (PublishedPort(8080, "web", 2, trouble="Address already in use; tried again every second"),)
    empty.after_connect = lambda cluster: setattr(cluster.host, "published", ports)
    empty.holders[8080] = PortHolder(7, "python3", "/shop")
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert "port 8080 is taken by python3, process 7, in /shop" in texts(run_command.out)
    said = "port 8080 of web is not listening: Address already in use; tried again every second"
    assert texts(run_command.out)[-2].startswith(said)
    assert not any("is up" in text for text in texts(run_command.out))
    assert trio.current_time() < 5


async def test_up_does_not_call_the_services_other_port_taken(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE + 'ports = ["8080:auto", "8081:auto"]\n')
    taken = PublishedPort(8080, "web", 2, trouble="Address already in use; tried again every second")
    ports = (taken, PublishedPort(8081, "web", 2, listening=True))
    empty.after_connect = lambda cluster: setattr(cluster.host, "published", ports)
    empty.holders[8080] = PortHolder(7, "python3", "/shop")
    empty.holders[8081] = PortHolder(8, "python3", cluster=tmp_path / ".swarmtui", is_host=True)
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    notes = [text for text in texts(run_command.out) if "is taken by" in text]
    assert notes == ["port 8080 is taken by python3, process 7, in /shop"]


def test_the_process_that_listens_on_a_port_is_found():
    with socket.create_server(("127.0.0.1", free_port())) as server:
        port = server.getsockname()[1]
        assert f"process {os.getpid()}, in {os.getcwd()}" in find_port_holder(port).describe()
    assert find_port_holder(port) == UNKNOWN_HOLDER


async def test_up_waits_for_a_port_that_is_about_to_be_released(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE + 'ports = ["8080:auto"]\n')
    taken = PublishedPort(8080, "web", 2, trouble="Address already in use; tried again every second")

    def free_soon(cluster: FakeCluster) -> None:
        report = cluster.host.report

        async def later():
            free = trio.current_time() > 1
            return attrs.evolve(
                await report(), published=(attrs.evolve(taken, trouble="", listening=True) if free else taken,)
            )

        cluster.host.report = later

    empty.after_connect = free_soon
    result, address = texts(await run_command("up -d"))[-2:]
    assert result.startswith("dev is up")
    assert address == "web is at 127.0.0.1:8080"


async def test_up_watches_newly_started_tasks_for_a_second(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE)
    await run_command("up -d")
    began = trio.current_time()
    assert began < 0.5  # the tasks have been running for minutes
    for task in empty.cluster.store.tasks():
        young = attrs.evolve(task, id=task.id.replace("x", "y"), status=attrs.evolve(task.status, timestamp=NOW))
        empty.cluster.write(Remove("task", task.id), Create(young))
    await run_command("up -d")
    assert 1 <= trio.current_time() - began < 1.5


async def test_up_that_gives_up_says_why_a_task_does_not_run(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE)

    def reject_once(cluster: FakeCluster) -> None:
        if cluster.store.all(Service):
            crash(cluster, times=1, error='exec: "nope": executable file not found in $PATH')

    empty.after_connect = lambda cluster: setattr(cluster, "play", reject_once)
    said = r'web has 0 of 2 tasks running: exec: "nope": executable file not found in \$PATH'
    with pytest.raises(CommandFailed, match=said):
        await run_command("up -d --wait-timeout 2s")


async def test_only_services_of_the_file_fail_up(run_command, empty, tmp_path, autojump_clock):
    """A crashing service that was removed from the file is only reported."""
    (tmp_path / "cluster.toml").write_text(FILE + '[services.old]\ncommand = "x"\n')
    await run_command("up -d")
    (tmp_path / "cluster.toml").write_text(FILE)
    crash(empty.cluster, "old")
    assert texts(await run_command("up -d")) == [
        "old is no longer in the file and keeps running; remove it with: swarmtui service rm old",
        "old is crashing: 2 restarts in 3 s: KeyError: 'DATABASE'; see: swarmtui logs old",
        "dev is up, but not healthy (old CRASHING): leader n1, 4 of 4 nodes ready, 3 tasks running",
    ]


# ------------------------------------------------------------------------------------------------ status and the tables


@pytest.fixture
async def web(run_command, cluster) -> Service:
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -p 8080:auto -- sleep 100")
    return cluster.store.by_name(Service, "web")


async def status_of(run_command) -> tuple[list[str], dict]:
    (document,) = (await run_command("status")).items
    return document.text.splitlines(), document.value


async def test_status_reports_a_crashing_service_instead_of_healthy(run_command, cluster, web):
    assert (await status_of(run_command))[0][0] == "dev: HEALTHY, leader n1, term 7"
    crash(cluster)
    lines, value = await status_of(run_command)
    assert lines[0] == "dev: web CRASHING, leader n1, term 7"
    assert f"  {CRASHING}; see: swarmtui logs web" in lines
    counts = {"running": 2, "wanted": 2, "stopped": False, "completed": 0, "job": ""}
    assert list(value["services"]) == [{"name": "web", **counts, "trouble": CRASHING, "addresses": ["127.0.0.1:8080"]}]


async def test_status_names_a_port_that_does_not_listen(run_command, cluster, web):
    cluster.host.published = (PublishedPort(8080, "web", 2, trouble="Address already in use"),)
    lines, _ = await status_of(run_command)
    assert lines[0] == "dev: web UNREACHABLE, leader n1, term 7"
    assert (
        "  port 8080 of web is not listening: Address already in use; "
        "free it; or publish another port, and change every address that has the old one" in lines
    )


async def test_a_service_that_is_unhealthy_and_not_restarted_is_in_trouble(run_command, cluster, web):
    (task, *_) = cluster.store.tasks(service_id=web.id)
    sick = attrs.evolve(task.status, timestamp=NOW, error="unhealthy: /health answers 500")
    cluster.write(Advance(task.id, sick))
    lines, _ = await status_of(run_command)
    assert lines[0] == "dev: web UNHEALTHY, leader n1, term 7"
    assert "  web is unhealthy: /health answers 500; see: swarmtui logs web" in lines


async def test_status_reports_a_lost_quorum_before_service_problems(run_command, cluster, web):
    crash(cluster)
    cluster.states, cluster.leader = {"n2": "down", "n3": "down"}, None
    assert "NO QUORUM" in (await status_of(run_command))[0][0]


async def test_tables_say_why_a_service_crashes(run_command, cluster, web):
    crash(cluster)
    listing, note = (await run_command("service ls")).items
    assert note == Note(f"{CRASHING}; see: swarmtui logs web")
    assert len((await run_command("service ls -q")).items) == 1
    (listing,) = (await run_command("ps web")).items
    assert [row.cells.get("Error") for row in listing.rows] == [CRASHING.removeprefix("web is "), None]
    assert {row.values["Error"] for row in listing.rows} == {""}  # scripts get each task's own error


async def test_ps_says_why_a_service_has_no_task(run_command, cluster):
    cluster.play = partial(
        FakeCluster.run_services_once, state=TaskState.FAILED, error="task: non-zero exit (1): taken"
    )
    await run_command("service create -d --name web --restart-condition none -- x")
    failed = Note(
        "web: 1 of 1 tasks failed and will not be restarted: task: non-zero exit (1): taken; see: swarmtui logs web"
    )
    for words in ("ps", "ps web"):
        listing, note = (await run_command(words)).items
        assert (listing.rows, note) == ([], failed)
    assert len((await run_command("ps -q")).items) == len((await run_command("ps -a")).items) == 1


def update_status(cluster: FakeCluster, state: UpdateState, why: str) -> None:
    service = cluster.store.by_name(Service, "web")
    if service is not None and (service.update_status is None or service.update_status.state is not state):
        status = UpdateStatus(state, started_at=NOW + trio.current_time(), message=why)
        cluster.write(Update(attrs.evolve(service, update_status=status), version=service.version))


FAILED = "due to failure or early termination of task web.1: exit status 1"


async def test_a_paused_update_is_reported_by_service_ls_and_retried_by_up(
    run_command, empty, tmp_path, autojump_clock
):
    (tmp_path / "cluster.toml").write_text(FILE)
    await run_command("up -d")
    update_status(empty.cluster, UpdateState.PAUSED, f"update paused {FAILED}")
    said = f"web: update paused {FAILED}; see: swarmtui logs web; once it is repaired, run: swarmtui up --wait"
    assert said in texts(await run_command("service ls"))
    await run_command("up -d")
    assert said not in texts(await run_command("service ls"))


async def test_a_paused_forced_update_offers_no_rollback(run_command, cluster):
    """A rollback would revert the earlier update, which had completed."""
    await run_command("service create -d --name web -- v1")
    await run_command("service update -d --args v2 web")
    update_status(cluster, UpdateState.COMPLETED, "update completed")
    await run_command("service update -d --force web")
    update_status(cluster, UpdateState.PAUSED, f"update paused {FAILED}")
    assert f"web: update paused {FAILED}; resume with: swarmtui service update web" in texts(
        await run_command("service ls")
    )


async def test_a_paused_update_whose_tasks_are_not_restarted_names_logs_and_force(run_command, cluster):
    """A plain `service update` would start nothing."""
    cluster.play = partial(FakeCluster.run_services_once, state=TaskState.FAILED, error="task: non-zero exit (1)")
    await run_command("service create -d --name web --restart-condition none -- x")
    update_status(cluster, UpdateState.PAUSED, f"update paused {FAILED}")
    said = f"web: update paused {FAILED}; see: swarmtui logs web; try again with: swarmtui service update --force web"
    assert said in texts(await run_command("service ls"))


async def test_up_fails_if_its_update_was_rolled_back(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE)
    run_command.wall = lambda: NOW + trio.current_time()
    rolled_back = partial(update_status, state=UpdateState.ROLLBACK_COMPLETED, why=f"rollback completed: {FAILED}")
    empty.after_connect = lambda cluster: before_each_poll(cluster, rolled_back)
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert f"web: rollback completed: {FAILED}; see: swarmtui logs web" in texts(run_command.out)
    empty.after_connect = lambda cluster: None
    await trio.sleep(1)
    await run_command("up -d")  # an earlier rollback does not fail it


async def test_a_task_that_passes_its_health_check_is_ready_at_once(run_command, cluster, autojump_clock):
    """Without a health check, a task must run for a second first."""
    cluster.play = FakeCluster.run_services
    await run_command("service create --name plain -- ./app")
    assert trio.current_time() >= 1
    began = trio.current_time()
    await run_command("service create --name web --health-cmd true -- ./app")
    assert trio.current_time() - began < 0.5


async def test_up_starts_a_service_whose_task_is_reported_lost_after_a_power_cut(
    run_command, empty, tmp_path, autojump_clock
):
    (tmp_path / "cluster.toml").write_text(FILE + '[services.db]\ncommand = "db"\nrestart = "no"\n')

    def play(cluster: FakeCluster) -> None:
        db = cluster.store.by_name(Service, "db")
        if db is not None and not db.spec.task_template.force_update:
            cluster.run_services_once(TaskState.FAILED, "node was restarted")
        else:
            cluster.run_services()

    empty.after_connect = lambda cluster: setattr(cluster, "play", play)
    assert texts(await run_command("up -d db")).count("started db") == 1


@pytest.mark.parametrize("how", [{"state": TaskState.REJECTED}, {"message": "could not be started"}])
async def test_a_program_that_never_started_is_not_reported_as_crashing(run_command, cluster, how):
    await run_command("service create -d --name web -- app")
    crash(cluster, error="image web:1 cannot be pulled", **how)
    said = str((await run_command("status")).items)
    assert "web is not starting: 3 attempts in 3 s: image web:1 cannot be pulled; see: swarmtui service ps" in said
    assert "crash" not in said.lower()


async def test_the_last_line_of_up_counts_tasks_that_are_not_ready(run_command, empty, tmp_path, autojump_clock):
    def play(cluster) -> None:
        cluster.run_services()
        for task in (one for one in cluster.store.tasks() if one.status.state is TaskState.RUNNING):
            cluster.write(Remove("task", task.id))
            state = TaskState.STARTING if task.service_name == "db" else TaskState.FAILED
            status = attrs.evolve(task.status, state=state, exit_code=1, timestamp=NOW)
            desired = TaskState.RUNNING if task.service_name == "db" else TaskState.SHUTDOWN
            cluster.write(Create(attrs.evolve(task, status=status, desired_state=desired)))

    (tmp_path / "compose.yaml").write_text("services: {db: {command: db}, web: {command: web}}")
    empty.after_connect = lambda cluster: setattr(cluster, "play", play)
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert texts(run_command.out)[-1].endswith("0 tasks running, 1 not ready yet")
