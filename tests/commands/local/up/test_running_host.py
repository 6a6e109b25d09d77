"""`up` on a cluster whose host runs another version or has just been killed, and its message after Ctrl-C."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import attrs
import pytest
import trio

from swarmtui.client.errors import NotReached
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import CollectedOutput, Line, Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.up.bring_up import bring_up
from swarmtui.datadir.markers.left_out import transactions_to_stop
from swarmtui.interpreter.grammar import parse, split_line
from swarmtui.objects.operations import Update
from swarmtui.objects.records import Cluster, Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec
from swarmtui.objects.states import Runtime
from swarmtui.objects.updates import with_hold
from swarmtui.version import NEWER, OLDER, SAME, __version__, compare_versions
from tests.commands.fake_answers import NOW
from tests.commands.fake_machine import FakeMachine, VersionedHost

FILE = '[cluster]\nname = "dev"\nmanagers = 1\n[services.web]\ncommand = "sleep 100"\n'

Up = Callable[..., Awaitable[list[str]]]


@pytest.fixture
def context(machine: FakeMachine, tmp_path: Path) -> Context:
    machine.cluster = None
    (tmp_path / "cluster.toml").write_text(FILE)
    place = Place(None, tmp_path, {}, is_terminal=False)
    return Context(out=CollectedOutput(), place=place, machine=machine, wall=lambda: NOW)


@pytest.fixture
def up(context: Context) -> Up:
    async def up(confirm: Callable[[str], bool] | None = None) -> list[str]:
        context.out, context.confirm = CollectedOutput(), confirm
        await bring_up(context, UpOptions.from_arguments(parse(split_line("up -d")).arguments))
        return [item.text for item in context.out.items if isinstance(item, (Line, Note))]

    return up


@pytest.fixture
def host(machine: FakeMachine) -> Callable[[], VersionedHost]:
    def of_cluster() -> VersionedHost:
        assert machine.cluster is not None
        assert isinstance(machine.cluster.host, VersionedHost)
        return machine.cluster.host

    return of_cluster


@pytest.mark.parametrize("confirm", [None, lambda question: True])
async def test_up_upgrades_an_older_cluster_unless_declined(up, host, autojump_clock, confirm):
    await up()
    host().version, host().orders = "0.0.9", []
    with pytest.raises(CommandFailed, match="was not upgraded"):
        await up(lambda question: False)
    assert "shut down" not in host().orders
    _, first, *_, last = await up(confirm)
    assert first == f"dev runs swarmtui 0.0.9, and this is {__version__}: restarting it with its data"
    assert last.startswith("dev is up")


async def test_up_warns_of_containers_before_it_asks(up, host, machine, context, autojump_clock):
    await up()
    container = ServiceSpec(
        "db", task_template=TaskSpec(container_spec=ContainerSpec(image="postgres"), runtime=Runtime.CONTAINER)
    )
    machine.cluster.add_service(Service(id="db", spec=container))
    host().version = "0.0.9"
    notes = []

    def decline(question):
        notes.extend(item.text for item in context.out.items if isinstance(item, Note))
        raise CommandFailed("seen enough")

    with pytest.raises(CommandFailed, match="seen enough"):
        await up(decline)
    assert notes == ["an upgrade replaces the containers of db, and deletes their files outside volumes"]


async def test_an_upgrade_stops_no_running_service_that_up_does_not_name(up, host, context, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text(FILE + '[services.db]\ncommand = "sleep 100"\n')
    await up()
    host().version = "0.0.9"
    await bring_up(context, UpOptions.from_arguments(parse(split_line("up -d db")).arguments))
    assert "shut down" in host().orders
    web = Service(id="web", spec=ServiceSpec("web"))
    assert transactions_to_stop(tmp_path / ".swarmtui", [web]) == []


async def test_up_upgrades_a_cluster_whose_managers_do_not_answer(up, host, machine, autojump_clock):
    await up()
    host().version = "0.0.9"

    async def records_of_dead_managers(*tables, **options):
        del machine.cluster.records  # the restarted managers answer again
        raise NotReached("n1", "connection refused")

    machine.cluster.records = records_of_dead_managers
    assert (await up())[-1].startswith("dev is up")
    assert "shut down" in host().orders


async def test_up_refuses_to_change_a_newer_cluster(up, host, machine, tmp_path, autojump_clock):
    await up()
    host().version = "99.10"
    (tmp_path / "cluster.toml").write_text(FILE.replace("100", "200"))
    written = len(machine.cluster.transactions)
    with pytest.raises(CommandFailed) as refused:
        await up()
    expected = f"dev runs swarmtui 99.10, and this is {__version__}: use the newer one; nothing was changed"
    assert str(refused.value) == expected
    assert len(machine.cluster.transactions) == written


@pytest.mark.parametrize("failed_calls", [1, 3])
async def test_up_starts_a_new_host_if_the_old_one_exits_without_answering(
    up, host, machine, autojump_clock, failed_calls
):
    """A killed process can take a while to exit, for example if it was writing to a slow disk."""
    await up()
    calls = []

    async def report_of_killed_host():
        calls.append("report")
        if len(calls) == failed_calls:
            machine.cluster.running = False
            del host().report  # the next host answers again
        raise NotReached("the host", "connection reset")

    host().report = report_of_killed_host
    assert (await up())[-1].startswith("dev is up")
    assert machine.cluster.running


async def test_up_reports_a_host_that_neither_answers_nor_exits(up, host, autojump_clock):
    await up()

    async def report_of_suspended_host():
        raise NotReached("the host", "connection timed out")

    host().report = report_of_suspended_host
    with pytest.raises(NotReached, match="connection timed out"):
        await up()


@pytest.mark.parametrize("is_applied", [False, True])
async def test_up_says_at_once_that_its_host_has_ended(up, machine, autojump_clock, is_applied):
    def end(cluster):
        cluster.running, cluster.leader = False, None

    machine.after_connect = (lambda cluster: setattr(cluster, "play", end)) if is_applied else end
    with pytest.raises(CommandFailed, match=r"the cluster stopped while up was waiting; see .*host\.log") as failed:
        await up()
    assert failed.value.exit_code == 1
    assert trio.current_time() < 1


async def test_up_releases_a_service_that_the_starting_host_holds_late(up, machine, autojump_clock):
    await up()
    cluster = machine.cluster

    def set_shutting_down(value: bool) -> None:
        [record] = cluster.store.all(Cluster)
        cluster.write(Update(attrs.evolve(record, shutting_down=value), version=record.version))

    async def slow_host() -> None:
        await trio.sleep(10)
        web = cluster.service("web")
        cluster.write(Update(with_hold(web), version=web.version))
        set_shutting_down(False)

    cluster.running = False
    set_shutting_down(True)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(slow_host)
        await up()
    assert cluster.service("web").run_state is RunState.RUNNING


async def test_status_names_the_services_that_an_interrupted_up_has_not_released(
    up, machine, run_command, autojump_clock
):
    await up()
    web = machine.cluster.service("web")
    machine.cluster.write(Update(with_hold(web), version=web.version))
    assert "up has not started web yet" in str((await run_command("status")).items)


@pytest.mark.parametrize(("older", "newer"), [("", "0.9"), ("0.9", "0.9.1"), ("0.9.1", "0.10.0")])
def test_versions_are_compared_by_their_numbers(older, newer):
    assert compare_versions(older, newer) == OLDER
    assert compare_versions(newer, older) == NEWER
    assert compare_versions(older, older) == SAME


@pytest.mark.parametrize(
    ("method", "left"),
    [
        ("create", ""),
        ("ensure_host", "the cluster may be starting; check it with: swarmtui status"),
        ("register", "the cluster is still running; check it with: swarmtui status"),
    ],
)
async def test_the_ctrl_c_message_matches_the_step_reached(up, context, machine, monkeypatch, method, left):

    class Interrupted(Exception):
        """Stands in for KeyboardInterrupt, which would end the test run."""

    def interrupt(*_: Any) -> Any:
        raise Interrupted

    monkeypatch.setattr(machine, method, interrupt)
    with pytest.raises(Interrupted):
        await up()
    assert context.interrupted == left
