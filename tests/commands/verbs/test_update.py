"""`service update` and `service rollback`: the update policies, and waiting for the result."""

from functools import partial

import attrs
import pytest
import trio

from swarmtui.client import Refused
from swarmtui.commands.cluster.waiting.services import wait_for_services
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.output import CollectedOutput, Line
from swarmtui.commands.framework.place import Place
from swarmtui.objects.operations import Update
from swarmtui.objects.specs import ReplicatedMode, UpdateConfig
from swarmtui.objects.states import FailureAction, UpdateOrder, UpdateState
from swarmtui.objects.updates import MANUAL_ROLLBACK, apply_rollback, with_spec
from tests.commands.fakes import FakeCluster
from tests.commands.verbs.update_states import FAILED, FAILURE, set_state


async def test_policy_options_keep_the_settings_that_are_not_given(run_command, cluster):
    await run_command(
        "service create -d --name web --update-parallelism 2 --update-delay 1s --rollback-order start-first -- x"
    )
    await run_command(
        "service update -d --update-failure-action rollback --update-max-failure-ratio 0.25 --update-monitor 9s "
        "--update-order start-first --rollback-failure-action continue web"
    )
    second = 1_000_000_000
    assert cluster.service("web").spec.update_config == UpdateConfig(
        2, second, FailureAction.ROLLBACK, 9 * second, 0.25, UpdateOrder.START_FIRST
    )
    assert cluster.service("web").spec.rollback_config == UpdateConfig(
        failure_action=FailureAction.CONTINUE, order=UpdateOrder.START_FIRST
    )


@pytest.mark.parametrize("words", ["service rollback -d web", "service update -d --rollback web"])
async def test_rollback_swaps_the_current_and_previous_specs(run_command, cluster, words):
    await run_command("service create -d --name web --replicas 2 -- x")
    with pytest.raises(Refused, match="service web has no previous spec to roll back to"):
        await run_command(words)
    await run_command("service update -d --replicas 4 --env-add A=1 web")
    changed = cluster.service("web").spec
    assert (await run_command(words)).items == [Line("web")]
    service = cluster.service("web")
    assert (service.spec.mode, service.spec.task_template.container_spec.env) == (ReplicatedMode(2), ())
    assert service.previous_spec == changed
    assert (service.update_status.state, service.update_status.message) == (
        UpdateState.ROLLBACK_STARTED,
        MANUAL_ROLLBACK,
    )
    await run_command(words)
    assert cluster.service("web").spec == changed


async def test_rollback_skips_a_forced_restart(run_command, cluster):
    await run_command("service create -d --name web -- v1")
    await run_command("service update -d --args v2 web")
    await run_command("service update -d --force web")
    await run_command("service rollback -d web")
    assert cluster.service("web").spec.task_template.container_spec.args == ("v1",)


async def test_rollback_cannot_be_combined_with_other_changes(run_command):
    await run_command("service create -d --name web -- x")
    with pytest.raises(WrongUsage, match="leave out --env-add"):
        await run_command("service update --rollback --env-add A=1 web")


async def test_rollback_fails_if_the_spec_changed_concurrently(run_command, cluster):
    """After a concurrent change, the rollback would restore a spec that the user did not mean."""
    await run_command("service create -d --name web -- x")
    await run_command("service update -d --env-add A=1 web")
    found = cluster.service("web")
    transact = cluster.transact

    async def late(transaction):
        cluster.transact = transact
        changed = attrs.evolve(found.spec, labels={"new": "1"})
        cluster.write(Update(with_spec(found, changed), spec_version=found.spec_version))
        return await transact(transaction)

    cluster.transact = late
    with pytest.raises(Exception, match="update out of sequence"):
        await run_command("service rollback -d web")
    assert cluster.service("web").spec.labels == {"new": "1"}


async def test_a_rollback_is_not_disturbed_by_the_progress_of_the_update(run_command, cluster):
    await run_command("service create -d --name web -- x")
    await run_command("service update -d --env-add A=1 web")
    transact = cluster.transact

    async def late(transaction):
        cluster.transact = transact
        set_state(cluster, UpdateState.UPDATING, "update in progress")
        return await transact(transaction)

    cluster.transact = late
    await run_command("service rollback -d web")
    assert cluster.service("web").spec.task_template.container_spec.env == ()


async def test_update_resumes_a_paused_update_but_scale_does_not(run_command, cluster):
    await run_command("service create -d --name web -- x")
    for words, goes_on in (
        ("service scale -d web=3", False),
        ("service update -d web", True),
        ("service update -d --update-parallelism 3 web", True),
    ):
        set_state(cluster, UpdateState.PAUSED, f"update paused {FAILED}")
        await run_command(words)
        assert cluster.service("web").update_status.state is (UpdateState.UPDATING if goes_on else UpdateState.PAUSED)


async def test_update_waits_until_the_update_has_completed(run_command, cluster, autojump_clock):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web -- x")
    set_state(cluster, UpdateState.UPDATING, "update in progress")

    async def complete() -> None:
        await trio.sleep(7)
        set_state(cluster, UpdateState.COMPLETED, "update completed")

    async with trio.open_nursery() as nursery:
        nursery.start_soon(complete)
        await run_command("service update --label-add a=b web")
    assert 7 < trio.current_time() < 8


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (
            partial(set_state, state=UpdateState.PAUSED, message=f"update paused {FAILED}"),
            f"web: update paused {FAILED}; roll back with: swarmtui service rollback web, or resume with: "
            "swarmtui service update web",
        ),
        (
            lambda cluster: cluster.write(
                Update(
                    apply_rollback(cluster.service("web"), 0.0, FAILURE),
                    version=cluster.service("web").version,
                )
            ),
            f"web: update rolled back {FAILED}; see: swarmtui service ps web",
        ),
    ],
)
async def test_update_fails_if_the_update_is_paused_or_rolled_back(run_command, cluster, autojump_clock, change, said):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web -- x")

    async def fail() -> None:
        await trio.sleep(0.5)
        change(cluster)
        cluster.run_services()
        await trio.sleep(3)
        status = cluster.service("web").update_status
        if status.state is UpdateState.ROLLBACK_STARTED:
            set_state(cluster, UpdateState.ROLLBACK_COMPLETED, status.message)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(fail)
        with pytest.raises(CommandFailed) as failed:
            await run_command("service update --env-add A=1 web")
    assert str(failed.value) == said


async def test_a_rollback_is_reported_that_ends_while_another_service_is_awaited(run_command, cluster, autojump_clock):
    """`secret update` and `restart` wait for several services in turn."""
    cluster.play = FakeCluster.run_services
    for line in ("create -d --name api -- x", "create -d --name web -- x", "update -d --env-add A=1 web"):
        await run_command(f"service {line}")
    services = [cluster.service("api"), cluster.service("web")]
    back = apply_rollback(services[1], 0.0, FAILURE)
    cluster.write(Update(back, version=back.version))
    back = cluster.service("web")
    status = attrs.evolve(back.update_status, state=UpdateState.ROLLBACK_COMPLETED)
    cluster.write(Update(attrs.evolve(back, update_status=status), version=back.version))
    cluster.run_services()
    context = Context(
        out=CollectedOutput(), place=Place(None, cluster.directory, {}), machine=None, connected_cluster=cluster
    )
    with pytest.raises(CommandFailed, match="web: update rolled back"):
        await wait_for_services(context, services, until_updated=True)
