"""How long `up`, `start` and `stack deploy` wait for slow services, and what they exit with."""

import math
from collections.abc import Mapping

import attrs
import pytest
import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Failure, Line, ProjectProgress
from swarmtui.objects.dependencies import make_lookup, unmet_dependencies
from swarmtui.objects.health import UNHEALTHY
from swarmtui.objects.jobs import job_spec_digest
from swarmtui.objects.operations import Advance, Create, Remove, Update
from swarmtui.objects.records import JobStatus, Node, Service, Task, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import apply_stop
from tests.commands.fake_answers import NOW

DATABASE = """
[services.db]
command = "db"
healthcheck = { test = "check", interval = "5s", retries = 30 }
"""
MIGRATION = """
[services.migrate]
command = "migrate"
restart = "no"
"""
AFTER_DATABASE = 'depends_on = { db = { condition = "service_healthy" } }\n'
AFTER_MIGRATION = 'depends_on = { migrate = { condition = "service_completed_successfully" } }\n'
APP = '[services.app]\ncommand = "app"\n'


@attrs.frozen
class Plan:
    """What a service's task does after its dependencies are met."""

    pulls_for_s: float = 0.0
    healthy_after_s: float = 0.0
    exits_after_s: float = math.inf
    exit_code: int = 0
    unhealthy_after_s: float = math.inf

    def status(self, age_s: float) -> TaskStatus:
        if age_s < self.pulls_for_s:
            return TaskStatus(TaskState.PREPARING, NOW - 5, "pulling postgres: 1 of 90 MB")
        if age_s >= self.exits_after_s:
            state = TaskState.FAILED if self.exit_code else TaskState.COMPLETE
            error = f"task: non-zero exit ({self.exit_code})" if self.exit_code else ""
            return TaskStatus(state, NOW + 1, error=error, exit_code=self.exit_code)
        if age_s >= self.unhealthy_after_s:
            return TaskStatus(TaskState.STARTING, NOW + 1, error=f"{UNHEALTHY}no answer")
        return TaskStatus(TaskState.RUNNING if age_s >= self.healthy_after_s else TaskState.STARTING, NOW - 5)


class Tasks:
    """Simulates the managers and the agent: each service has one task, which follows its plan."""

    def __init__(self, machine) -> None:
        self.plans: Mapping[str, Plan] = {}
        self._machine = machine
        self._started_at: dict[str, float] = {}
        machine.after_connect = lambda cluster: setattr(cluster, "play", lambda _: self._step())

    async def run(self) -> None:
        while True:
            await trio.sleep(0.5)
            if self._machine.cluster is not None:
                self._step()

    def _step(self) -> None:
        cluster = self._machine.cluster
        for service in cluster.store.all(Service):
            for task in cluster.store.tasks(service_id=service.id):
                if service.stopped or task.spec != service.spec.task_template:
                    cluster.write(Remove("task", task.id))
            if not service.stopped:
                self._advance(cluster, service)

    def _advance(self, cluster, service: Service) -> None:
        store = cluster.store
        if service.is_job and service.job_status is None:
            first_run = JobStatus(iteration=1, work=job_spec_digest(service.spec))
            cluster.write(Update(attrs.evolve(service, job_status=first_run), version=service.version))
        if not store.tasks(service_id=service.id):
            new = Task(
                id=f"task{store.index}".ljust(25, "x"),
                service_id=service.id,
                service_name=service.name,
                slot=1,
                job_iteration=int(service.is_job),
                node_id=cluster.manifest.nodes[0].id,
                spec=service.spec.task_template,
                desired_state=TaskState.READY,
                status=TaskStatus(TaskState.READY if service.spec.depends_on else TaskState.ASSIGNED),
            )
            cluster.write(Create(new))
        (task,) = store.tasks(service_id=service.id)
        known = make_lookup(store.all(Service), store.all(Task), store.all(Node), NOW)
        if task.id in self._started_at or not unmet_dependencies(service.awaited, known):
            age_s = trio.current_time() - self._started_at.setdefault(task.id, trio.current_time())
            status = self.plans.get(service.name, Plan()).status(age_s)
            if status != task.status and not task.status.state.is_terminal:
                cluster.write(
                    Advance(task.id, status, TaskState.SHUTDOWN if status.state.is_terminal else TaskState.RUNNING)
                )


@pytest.fixture
async def tasks(machine, nursery) -> Tasks:
    machine.cluster = None
    played = Tasks(machine)
    nursery.start_soon(played.run)
    return played


async def timed(run_command, line: str) -> tuple[int, float, str]:
    """Run the command line and return its exit code, duration and output."""
    began, code, error = trio.current_time(), 0, ""
    with trio.fail_after(200):
        try:
            await run_command(line)
        except CommandFailed as failed:
            code, error = failed.exit_code, str(failed)
    texts = [item.text for item in run_command.out.items if isinstance(item, Line | Failure)]
    return code, trio.current_time() - began, "\n".join([*texts, error])


def states(run_command, name: str) -> list[str]:
    shown = (item for item in run_command.out.items if isinstance(item, ProjectProgress))
    return list(dict.fromkeys(line.state for item in shown for line in item.lines if line.name == name))


@pytest.mark.slow
async def test_up_waits_as_long_as_a_health_check_allows(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "cluster.toml").write_text(DATABASE + APP + AFTER_DATABASE)
    tasks.plans = {"db": Plan(healthy_after_s=70)}
    code, took_s, _ = await timed(run_command, "up -d")
    assert code == 0
    assert 70 <= took_s < 75
    assert states(run_command, "db") == ["starting", "healthy"]
    assert states(run_command, "app") == ["waiting", "running"]


@pytest.mark.slow
async def test_up_waits_for_the_health_check_of_an_image(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "compose.yaml").write_text("services: {db: {image: postgres}}")
    tasks.plans = {"db": Plan(healthy_after_s=45)}
    code, _, text = await timed(run_command, "up -d")
    assert code == 0, text


@pytest.mark.slow
async def test_up_fails_when_the_health_check_gives_up(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "cluster.toml").write_text(DATABASE + APP + AFTER_DATABASE)
    tasks.plans = {"db": Plan(healthy_after_s=math.inf, unhealthy_after_s=40)}
    code, took_s, text = await timed(run_command, "up -d")
    assert (code, "db is unhealthy: no answer" in text) == (1, True)
    assert 40 <= took_s < 45
    assert states(run_command, "db") == ["starting", "unhealthy"]


@pytest.mark.slow
async def test_up_times_out_if_a_health_check_never_reports(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "cluster.toml").write_text(DATABASE.replace("retries = 30", 'retries = 2, timeout = "1s"'))
    tasks.plans = {"db": Plan(healthy_after_s=math.inf)}
    code, took_s, text = await timed(run_command, "up -d")
    assert (code, "not healthy after 30 s" in text) == (1, True)
    assert took_s < 45


@pytest.mark.parametrize(
    "file", [DATABASE.replace("retries = 30", 'start_period = "10m"'), MIGRATION + APP + AFTER_MIGRATION]
)
async def test_an_explicit_timeout_is_not_extended(run_command, tasks, autojump_clock, tmp_path, file):
    (tmp_path / "cluster.toml").write_text(file)
    tasks.plans = {"db": Plan(healthy_after_s=math.inf)}
    code, took_s, text = await timed(run_command, "up -d --wait-timeout 6s")
    assert (code, "not healthy after 6 s" in text) == (1, True)
    assert took_s < 8


@pytest.mark.slow
async def test_a_timeout_of_zero_is_no_limit(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "cluster.toml").write_text(DATABASE)
    tasks.plans = {"db": Plan(healthy_after_s=40)}
    assert (await timed(run_command, "up -d --wait-timeout 0"))[0] == 0


async def test_the_host_gets_the_timeout_to_start(run_command, tasks, autojump_clock, machine, tmp_path, monkeypatch):
    (tmp_path / "cluster.toml").write_text(APP)
    ensure_host, timeouts = machine.ensure_host, []

    async def recording(directory, timeout_s=0.0):
        timeouts.append(timeout_s)
        await ensure_host(directory)

    monkeypatch.setattr(machine, "ensure_host", recording)
    await run_command("up -d --wait-timeout 2m")
    assert timeouts == [120]


@pytest.mark.slow
async def test_up_waits_for_a_chain_of_slow_dependencies(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "cluster.toml").write_text(DATABASE + MIGRATION + AFTER_DATABASE + APP + AFTER_MIGRATION)
    tasks.plans = {"db": Plan(healthy_after_s=35), "migrate": Plan(exits_after_s=35)}
    code, took_s, _ = await timed(run_command, "up -d")
    assert (code, took_s >= 70) == (0, True)
    assert states(run_command, "migrate") == ["waiting", "running", "completed"]


@pytest.mark.slow
@pytest.mark.parametrize("command", ["up -d", "stack deploy --detach=false"])
@pytest.mark.parametrize("exit_code", [0, 2])
async def test_a_migration_that_runs_again_is_waited_for(
    run_command, tasks, autojump_clock, tmp_path, command, exit_code
):
    (tmp_path / "cluster.toml").write_text(MIGRATION + APP + AFTER_MIGRATION)
    tasks.plans = {"migrate": Plan(exits_after_s=1)}
    await run_command("up -d")
    tasks.plans = {"migrate": Plan(exits_after_s=65, exit_code=exit_code)}
    code, took_s, text = await timed(run_command, command)
    assert (code, took_s >= 65) == (1 if exit_code else 0, True)
    assert ("non-zero exit (2)" in text) == bool(exit_code)
    assert not (exit_code and "is up" in text)


@pytest.mark.parametrize(("flag", "shown"), [("", ["pulling", "running"]), ("--quiet-pull", ["starting", "running"])])
async def test_a_pull_is_shown_unless_it_is_quiet(run_command, tasks, autojump_clock, tmp_path, flag, shown):
    (tmp_path / "compose.yaml").write_text("services: {db: {image: postgres}}")
    tasks.plans = {"db": Plan(pulls_for_s=3)}
    await run_command(f"up -d {flag}")
    assert states(run_command, "db") == shown


async def test_a_one_shot_that_nothing_depends_on_is_not_waited_for(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "cluster.toml").write_text(MIGRATION + APP)
    code, took_s, _ = await timed(run_command, "up -d")
    assert (code, took_s < 5) == (0, True)


@pytest.mark.slow
@pytest.mark.parametrize("exit_code", [0, 2])
async def test_start_waits_for_a_slow_migration_and_fails_with_it(
    run_command, tasks, autojump_clock, tmp_path, exit_code
):
    (tmp_path / "cluster.toml").write_text(MIGRATION + APP + AFTER_MIGRATION)
    tasks.plans = {"migrate": Plan(exits_after_s=1)}
    await run_command("up -d")
    await run_command("stop")
    tasks.plans = {"migrate": Plan(exits_after_s=65, exit_code=exit_code)}
    code, took_s, text = await timed(run_command, "start")
    assert code == (1 if exit_code else 0)
    assert 65 <= took_s < 70
    assert ("non-zero exit (2)" in text) == bool(exit_code)


@pytest.mark.parametrize("command", ["up -d", "up -d app"])
async def test_a_new_service_waits_for_the_stopped_dependency_that_up_starts(
    run_command, empty, tasks, autojump_clock, tmp_path, command
):
    app = "app: {command: app, depends_on: {db: {condition: service_healthy}}}"
    (tmp_path / "compose.yaml").write_text(f"services: {{db: {{command: db}}, {app}}}")
    await run_command("up -d db")
    await run_command("stop")
    lines = [item.text for item in (await run_command(command)).items if isinstance(item, Line)]
    assert lines[-3:-1] == ["started db", "created app"]  # Nothing waits for a dependency that is still stopped.
    assert not empty.cluster.service("db").stopped


async def test_up_does_not_say_is_up_when_a_change_was_refused(run_command, tasks, autojump_clock, tmp_path):
    (tmp_path / "cluster.toml").write_text(APP)
    await run_command("up -d")
    (tmp_path / "cluster.toml").write_text(APP + 'deploy = { mode = "global" }\n')
    code, _, text = await timed(run_command, "up -d")
    assert code == 1
    assert "is running, but some changes were not applied" in text


async def test_up_fails_if_the_migration_is_stopped(run_command, machine, tasks, autojump_clock, tmp_path, nursery):
    (tmp_path / "cluster.toml").write_text(MIGRATION + APP + AFTER_MIGRATION)

    async def stop_migration() -> None:
        await trio.sleep(10)
        migrate = machine.cluster.service("migrate")
        machine.cluster.write(Update(apply_stop(migrate), version=migrate.version))

    nursery.start_soon(stop_migration)
    code, _, shown = await timed(run_command, "up -d")
    assert (code, "migrate is stopped and has not completed; run it with: swarmtui start migrate" in shown) == (1, True)
    await trio.sleep(5)
    (app,) = machine.cluster.store.tasks()
    assert app.desired_state is TaskState.READY
    assert (await timed(run_command, "up -d --no-deps app"))[0] == 0


async def test_up_fails_at_once_if_a_job_that_must_complete_fails(run_command, tasks, autojump_clock, tmp_path):
    job = MIGRATION + 'deploy.mode = "replicated-job"\n'
    (tmp_path / "cluster.toml").write_text(job + APP + AFTER_MIGRATION)
    tasks.plans = {"migrate": Plan(exits_after_s=1, exit_code=2)}
    code, _, shown = await timed(run_command, "up -d")
    assert (code, "non-zero exit (2)" in shown, states(run_command, "migrate")[-1]) == (1, True, "failed")
