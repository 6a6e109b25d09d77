"""Jobs and other services that run to completion."""

from functools import partial

import attrs
import pytest
import trio

from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.objects.jobs import is_run_requested
from swarmtui.objects.operations import Update
from swarmtui.objects.records import JobStatus, Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.states import TaskState
from tests.commands.fakes import FakeCluster


async def test_a_service_whose_tasks_succeeded_is_listed_as_completed(run_command, cluster):
    cluster.play = partial(FakeCluster.run_services_once, state=TaskState.COMPLETE)
    await run_command("service create -d --name migrate --replicas 2 --restart-condition none -- true")
    (row,) = (await run_command("service ls")).items[0].rows
    assert row.cell("Replicas") == "0/2 (2/2 completed)"
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web -- sleep 1")
    web = (await run_command("service ls")).items[0].rows[1]
    assert web.cell("Replicas") == "1/1"


async def test_scale_keeps_a_jobs_settings_and_they_are_shown_as_in_docker(run_command, cluster):
    await run_command("service create -d --name batch --mode replicated-job --replicas 5 --max-concurrent 2 -- work")
    await run_command("service scale -d batch=7")
    (row,) = (await run_command("service ls -f mode=replicated-job")).items[0].rows
    assert row.cell("Replicas") == "0/2 (0/7 completed)"
    (shown,) = (await run_command("service inspect batch")).items[0].objects
    assert shown["Spec"]["Mode"] == {"ReplicatedJob": {"MaxConcurrent": 2, "TotalCompletions": 7}}


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        ("--max-concurrent 2", "requires mode replicated-job"),
        ("--mode global-job --replicas 2", "one task on every eligible node"),
        ("--mode global-job --timezone UTC", "needs a schedule"),
        ("--schedule ''", "is empty"),
        ("--schedule @daily --update-delay 1s", "cannot have an update or rollback config"),
    ],
)
async def test_conflicting_job_options_are_refused(run_command, cluster, words, sentence):
    with pytest.raises(WrongUsage, match=sentence):
        await run_command(f"service create -d {words} -- work")


async def test_starting_a_scheduled_job_succeeds_even_if_its_last_run_failed(run_command, cluster):
    await run_command("service create -d --name backup --schedule @daily -- work")
    job = cluster.store.by_name(Service, "backup")
    version = job.spec_version
    status = JobStatus(iteration=1, ordered_by=version, spec_version=version, ended_at=1, total=1, failed=1, next_at=2)
    cluster.write(Update(attrs.evolve(job, job_status=status, run_state=RunState.STOPPED), version=job.version))
    await run_command("start backup")
    after = cluster.store.get(Service, job.id)
    assert (after.stopped, after.spec) == (False, job.spec)


async def test_the_wait_for_a_job_fails_if_the_job_is_stopped(run_command, cluster, autojump_clock, nursery):
    async def stop() -> None:
        await trio.sleep(5)
        await run_command("stop batch")

    nursery.start_soon(stop)
    with pytest.raises(CommandFailed, match="batch was stopped before it completed"):
        await run_command("service create --name batch --mode replicated-job -- work")
    await run_command("service update --env-add A=1 batch")  # it stays stopped, so there is no run to wait for


@pytest.mark.parametrize(("line", "runs"), [("restart backup", True), ("restart", False), ("start backup", False)])
async def test_a_stopped_scheduled_job_runs_only_if_it_is_restarted_by_name(
    run_command, cluster, autojump_clock, line, runs
):
    await run_command("service create -d --name backup --schedule @daily -- work")
    await run_command("stop backup")
    with trio.move_on_after(5) as waiting:  # no leader starts the run here
        await run_command(line)
    job = cluster.service("backup")
    assert (job.stopped, is_run_requested(job), waiting.cancelled_caught) == (False, runs, runs)
