"""The commands that read from nodes directly: `logs`, `events` and `raft`."""

import time
from pathlib import Path
from types import SimpleNamespace

import attrs
import pytest
import trio
import trio.testing

from swarmtui.commands.cluster.logs.task_output import LOG_OPTIONS, show_logs
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater, WrongUsage
from swarmtui.commands.framework.output import CollectedOutput, Document, Note
from swarmtui.commands.framework.place import Place
from swarmtui.objects.events import Event
from swarmtui.objects.operations import Update
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec, TaskSpec
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import MountType, Runtime, TaskState
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import Done, GetStatus, LogLine, PeerReport, TakeSnapshot
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.commands.fake_answers import NOW
from tests.commands.fakes import FakeCluster


@pytest.fixture
async def with_output(run_command, cluster) -> FakeCluster:
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -- sleep 1")
    for task in cluster.store.all(Task):
        cluster.outputs[task.id] = tuple(
            OutputLine(
                NOW - 60 + 10 * number + task.slot, "stderr" if number else "stdout", f"line {number} of {task.slot}"
            )
            for number in range(3)
        )
    return cluster


async def test_logs_are_merged_by_time_and_prefixed_with_the_task(run_command, with_output):
    out = await run_command("logs web")
    assert [item.text for item in out.items][:3] == [
        "web.1@n1    | line 0 of 1",
        "web.2@n2    | line 0 of 2",
        "web.1@n1    | line 1 of 1",
    ]
    assert not any(item.to_error for item in out.items)
    as_docker = await run_command("service logs web")
    assert [item.to_error for item in as_docker.items] == [False, False, True, True, True, True]
    first = out.items[0]
    assert isinstance(first, Document)
    assert first.value["task"] == "web.1"
    assert first.value["stream"] == "stdout"


async def test_each_service_has_a_colour(run_command, with_output):
    await run_command("service create -d --name api -- sleep 1")
    task = next(task for task in with_output.store.all(Task) if task.service_name == "api")
    with_output.outputs[task.id] = (OutputLine(NOW, "stdout", "hello"),)
    shades = {(item.value["task"], item.shade) for item in (await run_command("logs")).items}
    assert shades == {("web.1", 0), ("web.2", 0), ("api.1", 1)}


async def test_service_logs_accepts_services_and_tasks(run_command, with_output):
    assert (await run_command("service logs web")).items
    assert (await run_command("service logs web.1")).items


async def test_service_logs_refuses_a_node(run_command):
    with pytest.raises(CommandFailed, match=r"^no such task or service: n1"):
        await run_command("service logs n1")


async def test_logs_selects_a_task_a_node_or_everything(run_command, with_output):
    assert len((await run_command("logs web.2")).items) == 3
    assert len((await run_command("logs n1")).items) == 3
    assert len((await run_command("logs")).items) == 6
    assert len((await run_command("service logs web")).items) == 6


async def test_logs_of_a_stack_are_those_of_its_services(run_command, with_output):
    for name in ("shop_api", "shop_db", "web_api"):
        await run_command(f"service create -d --name {name} --label {STACK_LABEL}={name.partition('_')[0]} -- sleep 1")
        task = next(task for task in with_output.store.all(Task) if task.service_name == name)
        with_output.outputs[task.id] = (OutputLine(NOW, "stdout", name),)
    assert sorted(item.text for item in (await run_command("logs --raw shop")).items) == ["shop_api", "shop_db"]
    assert len((await run_command("logs web")).items) == 6  # the service takes precedence over the stack
    assert [item.text for item in (await run_command("logs --raw stack/web")).items] == ["web_api"]
    with pytest.raises(CommandFailed, match="no such stack: shops"):
        await run_command("logs stack/shops")


async def test_logs_honours_tail_since_raw_and_timestamps(run_command, with_output):
    assert [item.text for item in (await run_command("logs -n 1 --raw web.1")).items] == ["line 2 of 1"]
    assert len((await run_command("logs --since 45s web.1")).items) == 1
    (line,) = (await run_command("logs -n 1 -t web.1")).items
    assert line.text.startswith("2023-11-14T22:12:")


async def test_a_line_with_invalid_utf8_keeps_its_raw_bytes(run_command, with_output):
    task = next(task for task in with_output.store.all(Task) if task.slot == 1)
    begun = OutputLine(NOW, "stderr", "é", partial=True)
    with_output.outputs[task.id] = (begun, OutputLine(NOW, "stderr", "\ufffd", raw=b"\xff"))
    (_, raw) = (await run_command("service logs --raw web.1")).items
    assert (raw.text, raw.data, raw.to_error) == ("é\ufffd", "é".encode() + b"\xff\n", True)
    assert (await run_command("logs web.1")).items[1].data == "web.1@n1    | é".encode() + b"\xff\n"


async def test_logs_stops_at_until(run_command, with_output):
    """As in Docker, --tail counts back from --until."""
    for words, expected in (
        ("--until 55s", ["line 0 of 1"]),
        ("--since 55s --until 45s", ["line 1 of 1"]),
        ("--until 40s -n 1", ["line 1 of 1"]),
        ("--follow --until 40s -n 1", ["line 1 of 1"]),
        ("--until 40s -n 0", []),
        ("--until 10m", []),
    ):
        assert [item.text for item in (await run_command(f"logs --raw {words} web.1")).items] == expected, words
    with pytest.raises(WrongUsage, match=r"^--until is 30 s before --since; .*later"):
        await run_command("logs --since 30s --until 1m web")


async def test_the_prefix_options_control_task_and_node_ids(run_command, with_output):
    task = next(task for task in with_output.store.all(Task) if task.slot == 1)
    for words, prefix in (
        ("", "web.1@n1"),
        ("--no-task-ids", "web.1@n1"),
        ("--no-trunc", f"web.1.{task.id}@n1"),
        ("--no-trunc --no-task-ids", "web.1@n1"),
        ("--no-resolve", f"web.1@{task.node_id}"),
    ):
        (line,) = (await run_command(f"service logs -n 1 {words} web.1")).items
        assert line.text == f"{prefix}    | line 2 of 1", words
        assert (line.value["task"], line.value["task_id"], line.value["node"]) == ("web.1", task.id, "n1")


async def test_logs_begin_with_the_last_start_of_the_cluster(run_command, with_output):
    first = next(task for task in with_output.store.all(Task) if task.slot == 1)
    with_output.write(Update(attrs.evolve(first, status=ended(first, at=NOW - 39.5)), version=first.version))
    with_output.host.started_at = NOW - 38.5  # only web.2's last line is newer
    assert [item.text for item in (await run_command("logs --raw")).items] == ["line 2 of 2"]
    assert [item.text for item in (await run_command("logs --raw web")).items] == ["line 2 of 2"]
    assert len((await run_command("logs --all")).items) == 6
    assert len((await run_command("logs --since 10m")).items) == 6
    assert len((await run_command("service logs web")).items) == 6
    assert len((await run_command("logs web.1")).items) == 3  # a named slot shows all its output
    with_output.host.started_at = NOW - 5
    (note,) = (await run_command("logs")).items
    assert note == Note("no output since the cluster started; for earlier output, use: logs --all")
    with_output.host.started_at = NOW + 60  # the clock was put back
    assert len((await run_command("logs")).items) == 6


async def test_logs_does_not_deny_the_output_that_an_option_has_left_out(run_command, with_output):
    with_output.host.started_at = NOW - 100
    assert not (await run_command("logs --until 90s web")).items
    with_output.host.started_at = NOW - 5
    (note,) = (await run_command("logs --latest web")).items
    assert note.text.startswith("no output from the newest tasks since the cluster started")


async def test_logs_of_a_slot_include_its_crashed_tasks(run_command, with_output):
    crashed = next(task for task in with_output.store.all(Task) if task.slot == 1)
    with_output.write(Update(attrs.evolve(crashed, status=ended(crashed, at=NOW - 30)), version=crashed.version))
    with_output.host.started_at = NOW - 100
    successor = with_output.add_task(
        attrs.evolve(crashed, id="next".ljust(25, "0"), status=TaskStatus(TaskState.READY))
    )
    lines = [f"line {number} of 1" for number in range(3)]
    assert [item.text for item in (await run_command("logs --raw web.1")).items] == lines
    with_output.write(Update(attrs.evolve(successor, status=crashed.status), version=successor.version))
    with_output.outputs[successor.id] = (OutputLine(NOW, "stdout", "again"),)
    assert [item.text for item in (await run_command("logs --raw web.1")).items] == [
        *lines,
        "web.1@n1: a new task started here",
        "again",
    ]
    assert [item.text for item in (await run_command(f"logs --raw {successor.id}")).items] == ["again"]


def ended(task: Task, at: float) -> TaskStatus:
    return attrs.evolve(task.status, state=TaskState.FAILED, timestamp=at)


async def test_a_silent_task_gets_a_note_only_if_its_whole_service_is_silent(run_command, with_output):
    task = with_output.store.all(Task)[0]
    del with_output.outputs[task.id]
    assert len((await run_command("logs web")).items) == 3
    await run_command("service create -d --name mute -- sleep 1")
    assert (await run_command("logs")).items[-1] == Note("mute.1@n1: nothing was written")


async def test_a_task_without_output_gets_a_note(run_command, with_output):
    with_output.outputs.clear()
    out = await run_command("logs web.1")
    assert out.items == [Note("web.1@n1: nothing was written")]


@pytest.mark.parametrize(("since", "is_shown"), [(NOW - 60, True), (NOW + 60, False)])
async def test_a_past_since_does_not_hide_new_lines_after_the_clock_goes_back(with_output, machine, since, is_shown):
    async def stream(node, call):
        yield OutputLines(call.task_id, (), caught_up=True)
        yield OutputLines(call.task_id, (OutputLine(NOW - 600, "stdout", "hello"),))

    with_output.stream = stream
    out = CollectedOutput()
    context = Context(
        out=out, place=Place(None, Path(), {}), machine=machine, connected_cluster=with_output, wall=lambda: NOW
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(show_logs, context, Arguments.of(LOG_OPTIONS, follow=True, since=lambda _: since), ("web",))
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()
    assert any(item.text.endswith("hello") for item in out.items) == is_shown


@pytest.mark.parametrize("options", [{}, {"since": lambda now: now}], ids=["logs", "up --foreground"])
@pytest.mark.parametrize("clock_step_s", [0, -600])
async def test_following_picks_up_tasks_that_appear(with_output, machine, autojump_clock, clock_step_s, options):
    with_output.host.started_at = NOW - 100
    out = CollectedOutput()
    context = Context(
        out=out, place=Place(None, Path(), {}), machine=machine, connected_cluster=with_output, wall=lambda: NOW
    )

    async def add_later() -> None:
        await trio.sleep(1)
        newer = attrs.evolve(with_output.store.all(Task)[0], id="new".ljust(25, "n"), slot=7)
        with_output.outputs[newer.id] = (OutputLine(NOW + clock_step_s, "stdout", "hello"),)
        with_output.add_task(newer)

    with trio.move_on_after(3):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(add_later)
            await show_logs(context, Arguments.of(LOG_OPTIONS, follow=True, **options), ("web",))
    assert "web.7@n1    | hello" in [item.text for item in out.items]


async def test_events_honours_filters_and_since(run_command, cluster):
    cluster.recent = [
        Event(NOW - 100, "n1", 1, "election", "won term 7", term=7),
        Event(NOW - 10, "n2", 1, "task", "web.1 running", object="web.1"),
    ]
    assert len((await run_command("events --no-follow")).items) == 2
    (event,) = (await run_command("events --no-follow --since 30s")).items
    assert event.value["kind"] == "task"
    assert set(event.value) == {"time", "node", "seq", "kind", "text", "term", "index", "object", "data"}
    assert event.text.endswith("n2    task     web.1 running")
    for words, count in (("kind=election", 1), ("node=n2", 1), ("object=web", 1), ("text=TERM", 1), ("kind=node", 0)):
        assert len((await run_command(f"events --no-follow --filter {words}")).items) == count, words
    with pytest.raises(WrongUsage, match="did you mean election"):
        await run_command("events --filter kind=elections")
    with pytest.raises(WrongUsage, match="invalid filter 'knd'"):
        await run_command("events --filter knd=x")


@pytest.mark.parametrize("kind", ["secret", "config"])
async def test_events_of_secrets_and_configs_can_be_selected(run_command, cluster, kind):
    cluster.recent = [
        Event(NOW - 2, "n1", 1, "secret", "secret password created"),
        Event(NOW - 1, "n1", 2, "config", "config site created"),
    ]
    (event,) = (await run_command(f"events --no-follow --filter kind={kind}")).items
    assert event.value["kind"] == kind


async def test_control_characters_are_removed_from_an_event_line(run_command, cluster):
    cluster.recent = [Event(NOW - 1, "n1", 1, "task", "web.1 failed: \x1b[31ma\rb\nc")]
    (event,) = (await run_command("events --no-follow")).items
    assert event.text.endswith("web.1 failed: a b c")
    assert event.value["text"] == "web.1 failed: \x1b[31ma\rb\nc"


@pytest.mark.parametrize("command", ["events --no-follow", "explain"])
async def test_yesterdays_event_has_its_day_in_text_but_not_in_json(run_command, cluster, command):
    moment = NOW - 24 * 3600
    cluster.recent = [Event(moment, "host", 1, "fault", "web.1 killed", data={"action": "begin"})]
    (document,) = (await run_command(command)).items
    day = time.strftime("%b %d", time.localtime(moment))
    assert day in " ".join(document.text.split())
    assert day not in str(document.value)


async def test_events_stops_at_until(run_command, cluster):
    """As in Docker, --until alone starts at the oldest retained event."""
    cluster.recent = [Event(NOW - age, "n1", age, "raft", f"{age} s ago") for age in (100, 50, 10)]
    for words, expected in (
        ("--since 60s --until 30s", ["50 s ago"]),
        ("--until 30s", ["100 s ago", "50 s ago"]),
        (f"--since 60s --until {NOW - 50:.0f}", ["50 s ago"]),
        ("--no-follow --since 60s --until 2099-01-31T13:23:37Z", ["50 s ago", "10 s ago"]),
    ):
        assert [item.value["text"] for item in (await run_command(f"events {words}")).items] == expected, words


async def test_events_refuses_until_before_since(run_command, cluster):
    with pytest.raises(WrongUsage, match=r"^--until is 30 s before --since; .*later"):
        await run_command("events --since 30s --until 1m")


async def test_raft_log_pages_through_a_nodes_own_log(run_command, cluster):
    cluster.log = [LogLine(index, 7, "transactions", f"put k{index}", 40, index < 1200) for index in range(101, 1300)]
    (listing,) = (await run_command("raft log -n 3")).items
    assert [row.values["index"] for row in listing.rows] == [1297, 1298, 1299]
    assert listing.rows[0].values == {
        "index": 1297,
        "term": 7,
        "kind": "transactions",
        "text": "put k1297",
        "bytes": 40,
        "committed": False,
    }
    assert {node for node, _ in cluster.asked} == {"n1"}
    note, listing = (await run_command("raft log -a n2")).items
    assert len(listing.rows) == 1199
    assert note == Note("entries before 101 are compacted into a snapshot on n2")
    cluster.leader = None
    with pytest.raises(TryLater, match="there is no leader; specify a node"):
        await run_command("raft log")


async def test_raft_state_has_a_row_for_an_unresponsive_manager(run_command, cluster):
    cluster.states = {"n3": "down"}
    (listing,) = (await run_command("raft state")).items
    assert [row.values["role"] for row in listing.rows] == ["leader", "follower", "unknown"]
    assert listing.rows[0].cell("heard") == "n1 n2 n3"


async def test_raft_state_shows_how_far_a_learner_is(run_command, cluster):
    leader = await cluster.ask("n1", GetStatus())
    peers = (PeerReport("idn3", "n3", "replicate", 400, 0.1, True, 12, "round 2 to 412, last 730 ms"),)
    cluster.answers[GetStatus] = attrs.evolve(leader, peers=peers)
    (listing,) = (await run_command("raft state")).items
    row = listing.rows[2]
    assert (row.values["lag"], row.values["catch_up"]) == (12, "round 2 to 412, last 730 ms")
    assert row.cell("role").endswith("(round 2 to 412, last 730 ms)")


async def test_raft_snapshot_is_sent_to_the_named_node(run_command, cluster):
    cluster.answers[TakeSnapshot] = Done(text="snapshot at 412")
    line, note = (await run_command("raft snapshot n2")).items
    assert "n2 keeps its last 500 entries" in note.text
    assert line.text == "snapshot at 412"
    assert cluster.asked[-1][0] == "n2"


@pytest.fixture
def saved(cluster, monkeypatch) -> list[dict]:
    """Record backup requests, and answer each with a backup of index 412 from n2."""
    asked: list[dict] = []

    async def save(path: Path, **how):
        asked.append({"file": path.name, **how})
        return SimpleNamespace(head=SimpleNamespace(cluster="c1", index=412, term=7, saved_by="n2"), size_bytes=99)

    monkeypatch.setattr(cluster, "save_backup", save, raising=False)
    return asked


async def test_a_backup_reports_its_index(run_command, saved):
    (document,) = (await run_command("raft snapshot save b.swarm")).items
    assert "at index 412 to " in document.text
    assert "stale" not in document.value
    assert saved == [{"file": "b.swarm", "node": "", "replace": False, "stale": False, "with_secrets": False}]


async def test_a_backup_warns_that_it_lacks_container_volumes(run_command, cluster, saved):
    for name, mounts in {"db": (Mount(MountType.VOLUME, "data", "/data"),), "web": ()}.items():
        template = TaskSpec(ContainerSpec(image="box", mounts=mounts), runtime=Runtime.CONTAINER)
        cluster.add_service(Service(id=name.ljust(25, "0"), spec=ServiceSpec(name=name, task_template=template)))
    _, note = (await run_command("raft snapshot save --without-secrets b.swarm")).items
    assert note == Note("container volumes are not included; back up the data of db separately")


async def test_a_stale_backup_warns_of_missing_writes(run_command, saved):
    document, note = (await run_command("raft snapshot save --stale --node n2 b.swarm")).items
    assert document.value["stale"] is True
    assert note == Note(
        "stale: saved without a quorum; this is what n2 had applied, up to index 412, "
        "and writes acknowledged later are missing"
    )
    assert saved == [{"file": "b.swarm", "node": "n2", "replace": False, "stale": True, "with_secrets": False}]


@pytest.mark.parametrize(("last", "says"), [(412, False), (415, True)])
async def test_a_stale_backup_mentions_log_entries_that_recovery_would_keep(
    run_command, cluster, saved, monkeypatch, last, says
):
    """A lost leader may have acknowledged entries that this manager holds but has not applied."""
    plain = cluster._report
    monkeypatch.setattr(cluster, "_report", lambda name: attrs.evolve(plain(name), last=last, applied=412))
    _, note = (await run_command("raft snapshot save --stale b.swarm")).items
    added = (
        "; the log of n2 continues to index 415 and may contain acknowledged writes that are not in this "
        "file; swarm init --force-new-cluster --node n2 keeps them"
    )
    assert note.text.endswith("later are missing" + (added if says else ""))
    assert "up to index 412" in note.text


async def test_a_stale_backup_warns_even_if_its_manager_has_since_gone_down(run_command, cluster, saved):
    cluster.host.powers["n2"] = (Power.KILLED, "")
    _, note = (await run_command("raft snapshot save --stale b.swarm")).items
    assert note.text.endswith("later are missing")
