"""`up`, `down` and `ls`: which cluster they select, what they create or change, and how they report failures."""

import errno
import os
import re
import signal
from pathlib import Path

import attrs
import pytest
import trio

from swarmtui.client.discovery import CopiedCluster, UntrustedCluster
from swarmtui.client.errors import NoCluster, NoHost, NotReached
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed, WrongUsage
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import CollectedOutput, Failure, Line, Note, ProjectProgress
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.project import load_project
from swarmtui.interpreter.grammar import parse
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.operations import Advance, Create, Update
from swarmtui.objects.records import Node, NodeStatus, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import Availability, NodeState, TaskState
from swarmtui.project.naming import cluster_name_for
from swarmtui.wire.host_calls import FaultReport, Power, PublishedPort
from tests.commands.fake_answers import NOW
from tests.commands.fake_machine import FakeMachine
from tests.commands.fakes import FakeCluster
from tests.commands.local.up.output import texts
from tests.support.waiting import PATIENCE_S

FILE = """
[cluster]
name = "dev"
managers = 3
workers = 1
[services.web]
command = "sleep 100"
scale = 2
"""


def write(base: Path, text: str = FILE) -> Path:
    path = base / "cluster.toml"
    path.write_text(text)
    return path


async def test_up_creates_applies_waits_and_returns(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    out = await run_command("up -d")
    assert texts(out) == [
        "created cluster dev: 3 managers, 1 worker",
        "created web",
        "dev is up: leader n1, 4 of 4 nodes ready, 2 tasks running",
    ]
    assert [item for item in out.items if isinstance(item, ProjectProgress)][-1].done


async def test_up_starts_a_stopped_service(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    await run_command("stop web")
    assert "web is stopped; start it with: swarmtui start web" in texts(await run_command("ps"))
    assert texts(await run_command("up -d")) == [
        "started web",
        "dev is up: leader n1, 4 of 4 nodes ready, 2 tasks running",
    ]


async def test_up_again_changes_nothing(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    out = await run_command("up -d")
    assert texts(out) == ["dev is up: leader n1, 4 of 4 nodes ready, 2 tasks running"]


async def test_up_applies_only_what_the_file_changed(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    await run_command("service scale -d web=5")
    assert "updated web" not in texts(await run_command("up -d"))  # the file is unchanged, so the manual count stays
    write(tmp_path, FILE.replace("scale = 2", "scale = 3") + '[services.api]\ncommand = "sleep 1"\n')
    out = await run_command("up -d")
    assert [item.text for item in out.items if isinstance(item, Line)][1:3] == ["updated web", "created api"]
    assert empty.cluster.store.by_name(Service, "web").spec.mode == ReplicatedMode(3)
    write(tmp_path)
    assert "api is no longer in the file and keeps running; remove it with: swarmtui service rm api" in texts(
        await run_command("up -d")
    )


async def test_a_manual_replica_count_survives_other_changes_and_is_reported(
    run_command, empty, tmp_path, autojump_clock
):
    write(tmp_path)
    await run_command("up -d")
    await run_command("service scale -d web=5")
    back = "revert with: swarmtui up --reset web"
    by_hand = f"web differs from the file: replicas 5 (the file says 2); {back}"
    assert by_hand in texts(await run_command("up -d"))
    write(tmp_path, FILE.replace("sleep 100", "sleep 200"))
    assert texts(await run_command("up -d"))[:2] == ["updated web", by_hand]
    web = empty.cluster.store.by_name(Service, "web").spec
    assert (web.mode, web.task_template.container_spec.args) == (ReplicatedMode(5), ("sleep", "200"))
    write(tmp_path, FILE.replace("scale = 2", "scale = 3"))  # a new count in the file wins
    taken_back = "web: the file overrides manual changes to: replicas"
    assert texts(await run_command("up -d"))[:2] == ["updated web", taken_back]
    assert empty.cluster.store.by_name(Service, "web").spec.mode == ReplicatedMode(3)


async def test_a_manual_variable_survives_a_new_replica_count(run_command, empty, tmp_path, autojump_clock):

    def env() -> tuple[str, ...]:
        return empty.cluster.store.by_name(Service, "web").spec.task_template.container_spec.env

    write(tmp_path)
    await run_command("up -d")
    await run_command("service update -d --env-add COLOR=red web")
    write(tmp_path, FILE.replace("scale = 2", "scale = 3"))
    out = texts(await run_command("up -d"))
    assert out[0] == "updated web"
    assert out[1].startswith("web differs from the file: environment COLOR; revert with")
    assert env() == ("COLOR=red",)
    with pytest.raises(CommandFailed, match="--reset: no such service in the file: wbe; did you mean web"):
        await run_command("up -d --reset wbe")
    assert texts(await run_command("up -d --reset web"))[:2] == [
        "updated web",
        "web: the file overrides manual changes to: environment COLOR",
    ]
    assert env() == ()
    assert not any("differs" in text for text in texts(await run_command("up -d")))


async def test_services_that_swap_ports_are_written_together(run_command, empty, tmp_path, autojump_clock):
    """Written one at a time, each would be rejected because another still holds its port."""

    def publishing(**ports: int) -> str:
        tables = (f'[services.{name}]\ncommand = "x"\nports = ["{port}:auto"]\n' for name, port in ports.items())
        return FILE + "".join(tables)

    write(tmp_path, publishing(aa=8001, bb=8002, cc=8003))
    await run_command("up -d")
    write(tmp_path, publishing(aa=8002, bb=8001, cc=8004, dd=8003))
    assert texts(await run_command("up -d"))[:4] == ["updated aa", "updated bb", "updated cc", "created dd"]
    ports = {one.name: one.spec.endpoint_spec.ports for one in empty.cluster.store.all(Service)}
    assert [ports[name][0].published_port for name in ("aa", "bb", "cc", "dd")] == [8002, 8001, 8004, 8003]


async def test_services_are_written_together_if_one_publishes_a_port(run_command, empty, tmp_path, autojump_clock):
    """A task of `web` that starts before `db` is written would have no SWARMTUI_DB_ADDR."""
    write(tmp_path, FILE + '[services.db]\ncommand = "x"\nports = ["8001:auto"]\n')
    await run_command("up -d")
    created = [
        [
            one.record.name
            for one in transaction.operations
            if isinstance(one, Create) and isinstance(one.record, Service)
        ]
        for transaction in empty.cluster.transactions
    ]
    assert list(filter(None, created)) == [["web", "db"]]


async def test_up_succeeds_if_a_concurrent_up_writes_first(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    asked = []

    def other_is_first(cluster) -> None:
        transact = cluster.transact

        async def late(transaction):
            if not asked:
                asked.append(transaction)
                await transact(transaction)  # the other `up` writes the same services first
            return await transact(transaction)

        cluster.transact = late

    empty.after_connect = other_is_first
    assert "dev is up: leader n1, 4 of 4 nodes ready, 2 tasks running" in texts(await run_command("up -d"))
    assert len(empty.cluster.store.all(Service)) == 1


async def test_a_port_of_another_service_is_rejected(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    await run_command("service create -d --name other -p 8001:auto -- sleep 1")
    write(tmp_path, FILE + 'ports = ["8001:auto"]\n')
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert [
        text
        for text in texts(run_command.out)
        if text.startswith("web: port '8001' is already in use by service 'other'")
    ]


async def test_a_different_node_count_is_only_a_note(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    write(tmp_path, FILE.replace("workers = 1", "workers = 2"))
    messages = (await run_command("up -d")).items
    assert [item.text.partition(":")[0] for item in messages if isinstance(item, Note)] == [
        "node n5 is in the file but not in the cluster; run"
    ]


async def test_a_different_history_limit_is_a_note_until_it_is_applied(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    write(tmp_path, FILE.replace("workers = 1", "workers = 1\ntask_history_limit = 10"))
    assert texts(await run_command("up -d"))[0].endswith("run: swarmtui docker swarm update --task-history-limit 10")
    (settings,) = (await empty.cluster.records("cluster")).records
    empty.cluster.write(Update(attrs.evolve(settings, task_history_limit=10), version=settings.version))
    assert not any("differs" in text for text in texts(await run_command("up -d")))


async def test_up_works_without_a_writable_home_and_warns(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    empty.unregistered = "it is not found by name"
    assert texts(await run_command("up -d")) == [
        "created cluster dev: 3 managers, 1 worker",
        "it is not found by name",
        "created web",
        "dev is up: leader n1, 4 of 4 nodes ready, 2 tasks running",
    ]


async def test_up_fails_for_a_changed_profile_or_service_mode(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    write(
        tmp_path,
        FILE.replace('name = "dev"', 'name = "dev"\nprofile = "docker"').replace("workers = 1", "workers = 2")
        + '[nodes.n2]\navailability = "drain"\nlabels = { disk = "ssd" }\n',
    )
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    write(tmp_path, FILE.replace("scale = 2", 'deploy = { mode = "global" }'))
    with pytest.raises(SomeFailed):
        await run_command("up -d")


async def test_node_differences_are_reported_with_their_commands(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    write(
        tmp_path,
        FILE.replace("workers = 1", "workers = 2") + '[nodes.n2]\navailability = "drain"\nlabels = { disk = "ssd" }\n',
    )
    out = await run_command("up -d")
    messages = texts(out)
    join = "swarmtui swarm join --role worker --name n5 --label zone=b"
    assert f"node n5 is in the file but not in the cluster; run: {join}" in messages
    assert "n2 has availability drain in the file; run: swarmtui node update --availability drain n2" in messages
    assert "n2 has different labels in the file; run: swarmtui node update --label-add disk=ssd n2" in messages
    node = next(node for node in empty.cluster.store.all(Node) if node.name == "n2")
    spec = attrs.evolve(node.spec, availability=Availability.DRAIN, labels={**node.spec.labels, "disk": "ssd"})
    empty.cluster.write(Update(attrs.evolve(node, spec=spec), spec_version=node.spec_version))
    assert not any("n2" in line for line in texts(await run_command("up -d")))


async def test_up_without_a_file_announces_the_packaged_default(run_command, empty, tmp_path, autojump_clock):
    out = await run_command("up")
    assert texts(out)[0] == (
        f"no cluster.toml, Compose file or Procfile in this directory or its parents: "
        f"using the built-in default cluster 'demo', with data in {tmp_path / 'state'}"
    )
    assert not (tmp_path / ".swarmtui").exists()


async def test_a_bare_cluster_is_created_in_the_current_directory(run_command, empty, tmp_path, autojump_clock):
    out = await run_command("up --managers 1 --workers 2")
    assert "created cluster" in texts(out)[0]
    assert (tmp_path / ".swarmtui").is_dir()
    assert len(empty.created[0].services) == 0
    assert len(empty.created[0].nodes) == 3


async def test_an_invalid_manager_count_is_rejected_with_the_valid_range(run_command, empty, tmp_path):
    for count in (0, -1, 16):
        with pytest.raises(WrongUsage, match=f"^--managers: must be a whole number from 1 to 15, not {count}$"):
            await run_command(f"up -d --managers {count}")


@pytest.mark.parametrize(
    ("directory", "name"),
    [("Übungen für Öl", "Ubungen-fur-Ol"), ("my__project.2", "my-project-2"), ("日本", "swarm"), ("x" * 99, "x" * 63)],
)
def test_the_cluster_name_is_derived_from_the_directory(directory, name):
    assert cluster_name_for(directory) == name


def test_a_directory_name_that_is_not_utf_8_is_rejected(tmp_path):
    directory = tmp_path / os.fsdecode(b"caf\xe9")
    context = Context(out=CollectedOutput(), place=Place(None, directory, {}), machine=FakeMachine(tmp_path))
    with pytest.raises(CommandFailed, match=r"/caf\ufffd is not valid UTF-8; rename it or use another directory$"):
        load_project(
            context.place, context.machine, UpOptions.from_arguments(parse(["up", "--managers", "3"]).arguments)
        )


async def test_a_named_file_is_used_and_a_missing_one_refused(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "sub").mkdir()
    write(tmp_path / "sub")
    await run_command("up -f sub/cluster.toml")
    assert (tmp_path / "sub" / ".swarmtui").is_dir()
    await run_command("up -f sub")
    (tmp_path / "empty").mkdir()
    with pytest.raises(CommandFailed, match=r"^no cluster\.toml, Compose file or Procfile in empty$"):
        await run_command("up -f empty -d")
    with pytest.raises(CommandFailed, match=r"no such file: nope\.toml"):
        await run_command("up -f nope.toml")
    with pytest.raises(WrongUsage, match="cannot be combined with -f"):
        await run_command("up --cluster dev -f sub/cluster.toml")


async def test_an_invalid_file_gives_one_error_and_creates_nothing(run_command, empty, tmp_path):
    write(tmp_path, "[cluster]\nmanager = 3\n")
    with pytest.raises(
        CommandFailed, match=r"cluster\.toml: line 2: cluster\.manager: unknown key; did you mean managers\?"
    ):
        await run_command("up")
    write(tmp_path).write_bytes(b"\n[cluster]\nname = 'caf\xe9'\n")
    with pytest.raises(CommandFailed, match=r"line 3: cluster.name: contains invalid UTF-8 \(0xe9\)"):
        await run_command("up")
    assert not (tmp_path / ".swarmtui").exists()


async def test_variables_come_from_the_env_file_beside_the_project(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path, FILE.replace("sleep 100", "sleep ${HOW_LONG} ${NOT_SET}"))
    (tmp_path / ".env").write_text("HOW_LONG=7\n")
    out = await run_command("up -d")
    assert empty.created[0].services["web"].task_template.container_spec.args == ("sleep", "7")
    assert "variable NOT_SET is not set and defaults to an empty string" in texts(out)
    (tmp_path / ".env").write_text("HOW_LONG=7\nmy notes = here\n")
    messages = texts(await run_command("up -d"))
    assert f"{tmp_path / '.env'}: line 2: this is not a valid variable; expected KEY=value; ignored" in messages


async def test_a_timeout_lists_what_is_not_healthy(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)

    def break_it(cluster) -> None:
        node = next(node for node in cluster.store.all(Node) if node.name == "n4")
        cluster.write(Update(attrs.evolve(node, status=NodeStatus(NodeState.DOWN)), version=node.version))
        cluster.states = {"n4": "paused"}
        cluster.disks = {"n1": "n1's disk has 5 bytes free, 67108864 are kept in reserve; free some space"}
        cluster.play = lambda cluster: None

    empty.after_connect = break_it
    with pytest.raises(CommandFailed) as failed:
        await run_command("up -d --wait-timeout 2s")
    assert str(failed.value) == (
        "not healthy after 2 s: n4 is paused, not ready; web has 0 of 2 tasks running; n1's disk has 5 bytes free, "
        "67108864 are kept in reserve; free some space; the cluster is still running; check it with: swarmtui status"
    )


async def test_a_timeout_also_names_a_lost_node(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)

    def break_it(cluster) -> None:
        cluster.host.powers["n4"] = (Power.REFUSED, "n4 cannot listen on 127.0.0.1:7104")
        cluster.states, cluster.play = {"n4": "down"}, lambda cluster: None

    empty.after_connect = break_it
    with pytest.raises(CommandFailed, match=r"web has 0 of 2 tasks running; n4: n4 cannot listen on 127\.0\.0\.1:7104"):
        await run_command("up -d --wait-timeout 1s")


async def test_a_timeout_without_a_leader_gives_the_manager_count(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)

    def break_it(cluster) -> None:
        cluster.leader, cluster.states = None, {"n2": "down", "n3": "down"}

    empty.after_connect = break_it
    with pytest.raises(CommandFailed, match="no leader, 1 of 3 managers reachable, 2 needed"):
        await run_command("up -d --wait-timeout 1s")


async def test_a_request_to_a_busy_host_is_retried(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)

    def make_busy(cluster) -> None:
        report, answers = cluster.host.report, iter((False, True, False, True, False))

        async def sometimes():
            if next(answers, True):
                return await report()
            raise NotReached("the host", "no connection in 1 s")

        cluster.host.report = sometimes

    empty.after_connect = make_busy
    assert texts(await run_command("up -d"))[1:] == [
        "created web",
        "dev is up: leader n1, 4 of 4 nodes ready, 2 tasks running",
    ]


async def test_a_host_that_has_ended_is_not_waited_for(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)

    def end(cluster) -> None:
        async def nobody():
            cluster.running = False
            raise NoHost("nothing runs here")

        cluster.host.report = nobody

    empty.after_connect = end
    with pytest.raises(NoHost):
        await run_command("up -d")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "power", "since", "expected"),
    [
        ("pause", Power.PAUSED, 0.0, "n3 is paused; resume it with: swarmtui resume n3"),
        ("partition", Power.RUNNING, 0.0, "n3 is cut off (partition n3); reconnect it with: swarmtui heal"),
        # The clock was set back.
        ("partition", Power.RUNNING, 4e9, "n3 is cut off (partition n3); reconnect it with: swarmtui heal"),
    ],
)
async def test_a_node_with_a_lasting_fault_is_reported_without_waiting(
    run_command, empty, tmp_path, autojump_clock, kind, power, since, expected
):
    write(tmp_path)
    await run_command("up -d")
    host = empty.cluster.host
    host.powers["n3"], host.since = (power, ""), since
    host.active = (FaultReport(1, kind, f"{kind} n3", 0.0, None, ("n3",)),)
    empty.cluster.states = {"n3": "paused" if kind == "pause" else "unknown"}
    began = trio.current_time()
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert trio.current_time() - began < 5
    assert texts(run_command.out) == [
        expected,
        "dev is running, but not on all nodes: leader n1, 3 of 4 nodes ready, 2 tasks running",
    ]
    host.active = (attrs.evolve(host.active[0], until=99.0),)
    with pytest.raises(CommandFailed, match="not healthy after 30 s"):  # a temporary fault is waited for
        await run_command("up -d")


async def test_a_paused_majority_is_not_waited_for(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    host = empty.cluster.host
    host.powers = dict.fromkeys(("n2", "n3"), (Power.PAUSED, ""))
    host.active = (FaultReport(1, "pause", "pause n2 n3", 0.0, None, ("n2", "n3")),)
    empty.cluster.leader, empty.cluster.states = None, {"n2": "paused", "n3": "paused"}
    with pytest.raises(CommandFailed, match="n2 is paused; resume it with: swarmtui resume n2; n3 is paused"):
        await run_command("up -d")


async def test_a_refused_manager_is_named_and_the_others_come_up(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    empty.cluster.host.powers["n3"] = (Power.REFUSED, "its directory is gone: it must be removed and join anew")
    empty.cluster.states = {"n3": "down"}
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert texts(run_command.out) == [
        "n3: its directory is gone: it must be removed and join anew",
        "dev is running, but not on all nodes: leader n1, 3 of 4 nodes ready, 2 tasks running",
    ]


async def test_a_node_that_cannot_start_does_not_block_the_others(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    host = empty.cluster.host
    host.powers = dict.fromkeys(("n2", "n3"), (Power.KILLED, ""))
    host.refuses, host.orders = {"n2": "its directory is gone"}, []
    await run_command("up -d")
    assert [line for line in host.orders if line.startswith("start")] == ["start n2", "start n3"]


async def test_up_fails_if_refused_managers_leave_no_quorum(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    for name in ("n2", "n3"):
        empty.cluster.host.powers[name] = (Power.REFUSED, "its directory is gone")
        empty.cluster.states[name] = "down"
    empty.cluster.leader = None
    with pytest.raises(CommandFailed, match="n2: its directory is gone; n3: its directory is gone"):
        await run_command("up -d --wait-timeout 10s")


async def test_managers_that_exit_again_are_not_waited_for(run_command, empty, tmp_path, autojump_clock):
    """This happens on a full disk."""
    write(tmp_path)
    await run_command("up -d")
    host = empty.cluster.host
    host.powers["n2"] = host.ends["n2"] = (Power.EXITED, "ended with status 1: no space left on device")
    host.powers["n3"] = (Power.REFUSED, "its directory is gone")
    for name in ("n2", "n3"):
        empty.cluster.states[name] = "down"
    empty.cluster.leader = None
    with pytest.raises(
        CommandFailed,
        match="n2: ended with status 1: no space left on device; try again with: swarmtui start n2; n3: its",
    ):
        await run_command("up -d --wait-timeout 10s")


async def test_up_starts_killed_and_stopped_nodes(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")
    empty.cluster.host.powers |= {"n2": (Power.KILLED, ""), "n4": (Power.STOPPED, ""), "n3": (Power.PAUSED, "")}
    await run_command("up -d")
    assert empty.cluster.host.orders == ["start n2", "start n4"]


async def test_an_unplaceable_service_is_named_and_not_waited_for(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)

    def unplaceable(cluster) -> None:
        for service in cluster.store.all(Service):
            if not cluster.store.tasks(service_id=service.id):
                for slot in (1, 2):
                    cluster.write(Create(pending(service, slot)))

    from swarmtui.objects.records import Task, TaskStatus

    def pending(service: Service, slot: int) -> Task:
        status = TaskStatus(TaskState.PENDING, error="no suitable node (there are no nodes)")
        return Task(
            id=f"p{slot}".ljust(25, "0"),
            service_id=service.id,
            service_name=service.name,
            slot=slot,
            spec=service.spec.task_template,
            status=status,
        )

    empty.after_connect = lambda cluster: setattr(cluster, "play", unplaceable)
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    assert texts(run_command.out)[-2:] == [
        "web: no suitable node (there are no nodes); see: swarmtui service ps web",
        "dev is running, but there are problems with web: leader n1, 4 of 4 nodes ready, 0 tasks running",
    ]


async def test_a_service_that_ran_once_is_not_waited_for(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path, FILE + 'restart = "no"')
    empty.after_connect = lambda cluster: setattr(
        cluster, "play", lambda cluster: cluster.run_services_once(TaskState.COMPLETE)
    )
    assert texts(await run_command("up -d"))[-1].startswith("dev is up")


async def test_a_service_that_failed_for_good_is_not_up(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path, FILE + 'restart = "no"')
    empty.after_connect = lambda cluster: setattr(
        cluster, "play", lambda cluster: cluster.run_services_once(TaskState.FAILED, "task: non-zero exit (3)")
    )
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    messages = "web: 2 of 2 tasks failed and will not be restarted: task: non-zero exit (3); see: swarmtui logs web"
    assert messages in texts(run_command.out)
    assert not any("is up" in text for text in texts(run_command.out))


async def test_down_stops_and_is_idempotent(run_command, cluster, machine):
    out = await run_command("down")
    assert out.items[-1] == Line("dev is down")
    assert not cluster.running
    out = await run_command("down")
    assert out.items == [Note("dev is not running")]
    out = await run_command("down --volumes")
    assert machine.removed == [cluster.directory]


async def test_ls_lists_clusters(run_command, cluster):
    (listing,) = (await run_command("ls")).items
    assert listing.rows[0].values == {
        "Name": "dev",
        "Status": "running",
        "Nodes": 4,
        "ID": cluster.manifest.id,
        "Directory": str(cluster.directory),
    }


async def test_detach_and_foreground_exclude_each_other(run_command, empty, tmp_path):
    write(tmp_path)
    with pytest.raises(WrongUsage, match="--detach cannot be combined with --foreground"):
        await run_command("up -d --foreground")


async def test_a_service_that_fails_while_others_are_created_is_reported(run_command, empty, tmp_path, autojump_clock):
    """An early failure must not count as one from before `up`."""
    write(tmp_path, "".join(f'[services.{name}]\ncommand = "x"\nrestart = "no"\n' for name in ("early", "late")))
    run_command.wall = lambda: NOW + (len(empty.cluster.store.all(Service)) if empty.cluster else 0)

    def play(cluster) -> None:
        cluster.run_services()
        for task in cluster.store.all(Task):
            if task.status.state is TaskState.RUNNING:
                at = NOW + (task.service_name == "late") * 2
                status = attrs.evolve(task.status, state=TaskState.FAILED, error=task.service_name, timestamp=at)
                cluster.write(Advance(task.id, status, TaskState.SHUTDOWN))

    empty.after_connect = lambda cluster: setattr(cluster, "play", play)
    with pytest.raises(SomeFailed):
        await run_command("up -d")
    failed = [item.text for item in run_command.out.items if isinstance(item, Failure)]
    assert [text.partition(":")[0] for text in failed] == ["early", "late"]


async def test_a_bare_cluster_in_the_current_directory_is_resumed(run_command, empty, tmp_path, autojump_clock):
    await run_command("up --managers 1")
    (tmp_path / ".swarmtui").chmod(0o700)
    (tmp_path / ".swarmtui" / "cluster.json").write_text("{}")
    out = await run_command("up -d")
    assert texts(out) == [f"{empty.cluster.manifest.name} is up: 1 of 1 nodes ready, 0 tasks running"]
    (status,) = (await run_command("status")).items
    assert not re.search(r"(?i)leader|term|commit|needed", status.text), "one manager has no Raft to tell of"
    assert (status.value["leader"], status.value["quorum"]["needed"]) == ("n1", 1)
    (tmp_path / ".swarmtui").chmod(0o777)  # a directory that others can write to is not trusted
    with pytest.raises(UntrustedCluster, match="is writable by other users"):
        await run_command("up -d")


async def test_connections_waiting_at_a_port_are_reported(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    ports = (PublishedPort(8081, "web", 2, listening=True, trouble="others wait"),)
    empty.after_connect = lambda cluster: setattr(cluster.host, "published", ports)
    assert texts(await run_command("up -d"))[-2:] == [
        "port 8081 of web: others wait; see: swarmtui logs web",
        "dev is up, but not healthy (web NOT ANSWERING): leader n1, 4 of 4 nodes ready, 2 tasks running",
    ]


async def test_a_node_that_exits_again_is_reported_without_waiting(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path)
    await run_command("up -d")

    def break_it(cluster) -> None:
        node = next(node for node in cluster.store.all(Node) if node.name == "n4")
        cluster.write(Update(attrs.evolve(node, status=NodeStatus(NodeState.DOWN)), version=node.version))

        async def stays_off(node: str, action: str, for_s: float | None = None) -> str:
            cluster.host.powers["n4"] = (Power.EXITED, "ended with status 1: port 7104 is taken")
            return ""

        cluster.host.powers["n4"] = (Power.EXITED, "")
        cluster.host.power = stays_off

    empty.after_connect = break_it
    began = trio.current_time()
    with pytest.raises(SomeFailed):
        await run_command("up -d --wait-timeout 30s")
    assert trio.current_time() - began < 2
    gone, summary = texts(run_command.out)
    assert gone == "n4: ended with status 1: port 7104 is taken; try again with: swarmtui start n4"
    assert summary.startswith("dev is running, but not on all nodes: leader n1, 3 of 4 nodes ready")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
async def test_a_signal_in_the_foreground_stops_the_cluster(run_command, empty, tmp_path, number):
    write(tmp_path)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_command, "up --foreground")
        with trio.fail_after(PATIENCE_S):
            while not any("dev is up" in line for line in texts(getattr(run_command, "out", CollectedOutput()))):
                await trio.sleep(0.01)
        signal.raise_signal(number)
    assert texts(run_command.out)[-2:] == ["stopping dev …", "dev is down"]
    assert not empty.cluster.running


async def test_an_output_error_in_the_foreground_stops_the_cluster(run_command, empty, tmp_path, monkeypatch):
    """Writes to a closed terminal fail with EIO."""
    write(tmp_path)

    def show(self, item) -> None:
        if isinstance(item, Line) and "dev is up" in item.text:
            raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(CollectedOutput, "show", show)
    with trio.fail_after(PATIENCE_S):
        await run_command("up --foreground")
    assert not empty.cluster.running


async def test_the_packaged_default_can_be_deleted_once_it_is_stopped(run_command, empty, tmp_path, autojump_clock):
    await run_command("up -d")
    await run_command("down")
    out = await run_command("down --volumes")
    assert texts(out)[0] == "demo is not running"
    assert empty.removed == [tmp_path / "state" / ".swarmtui"]
    with pytest.raises(NoCluster):
        await run_command("down --cluster other")


async def test_down_cleans_up_after_a_dead_or_unresponsive_host(run_command, cluster, machine, monkeypatch):
    machine.left_over = ["n1"]

    async def say_nothing() -> str:
        raise NoHost("the host does not answer")

    monkeypatch.setattr(cluster.host, "shut_down", say_nothing)
    assert texts(await run_command("down")) == ["dev is down"]
    assert texts(await run_command("down")) == ["dev is down; its host had already exited"]
    assert texts(await run_command("down")) == ["dev is not running"]


async def test_down_in_a_copy_never_touches_the_original(run_command, machine, cluster, tmp_path):
    copy, original = tmp_path / "copy" / ".swarmtui", tmp_path / "original dir" / ".swarmtui"
    (original / "nodes").mkdir(parents=True)

    def find(selector: str | None, start: Path, **meant: bool) -> Path:
        raise CopiedCluster(copy, original)

    machine.find = find
    with pytest.raises(CopiedCluster) as refused:
        await run_command("down")
    assert str(refused.value) == (
        f"{copy.parent} holds a copy of the cluster in {original.parent}; make it a separate cluster with swarmtui up, "
        f"or select the original with --cluster '{original.parent}'"
    )
    assert not machine.removed
    out = await run_command("down --volumes")
    assert texts(out) == [f"deleted the copy {copy}; the cluster in {original.parent} is unchanged"]
    assert machine.removed == [copy]
    assert cluster.running


async def test_services_are_created_once_every_node_has_registered(
    run_command, empty, tmp_path, autojump_clock, monkeypatch
):
    """A node that registers a moment after the election would get no task, and its killed tasks would seem to run."""
    write(tmp_path)
    registers_at = trio.current_time() + 0.5
    report, transact, written_at = FakeCluster.report, FakeCluster.transact, []

    async def with_a_late_node(self, node):
        return attrs.evolve(await report(self, node), is_behind=node == "n4" and trio.current_time() < registers_at)

    async def timed(self, transaction):
        written_at.append(trio.current_time())
        return await transact(self, transaction)

    monkeypatch.setattr(FakeCluster, "report", with_a_late_node)
    monkeypatch.setattr(FakeCluster, "transact", timed)
    await run_command("up -d")
    assert registers_at <= written_at[0] < registers_at + 0.5


@pytest.mark.parametrize(("silent", "is_refused"), [(set(), True), ({5000}, False), ({5100}, False)])
async def test_up_gives_no_server_the_port_of_a_deleted_procfile_line_that_still_listens(
    run_command, empty, tmp_path, autojump_clock, silent, is_refused
):
    (tmp_path / "Procfile").write_text("aa: serve\nbb: serve\n")
    await run_command("up -d")
    (tmp_path / "Procfile").write_text("bb: serve\n")
    empty.silent_ports = silent
    if is_refused:
        with pytest.raises(CommandFailed, match=r"bb would get PORT 5000, on which aa .* swarmtui stop aa"):
            await run_command("up -d")
        assert slot_ports(empty.cluster.store.by_name(Service, "bb").spec) == [5100]
    else:
        assert "updated bb" in texts(await run_command("up -d"))


async def test_a_deleted_service_that_has_ended_is_not_said_to_run(run_command, empty, tmp_path, autojump_clock):
    write(tmp_path, FILE + '[services.api]\ncommand = "x"\nrestart = "no"\n')
    await run_command("up -d")
    (task,) = (task for task in empty.cluster.store.all(Task) if task.service_name == "api")
    empty.cluster.write(Advance(task.id, attrs.evolve(task.status, state=TaskState.FAILED), TaskState.SHUTDOWN))
    write(tmp_path)
    assert texts(await run_command("up -d"))[0].startswith("api is no longer in the file and has ended;")
