"""`logs -f` prints the past output of several tasks in time order, and then their live output."""

from collections.abc import AsyncIterator
from contextlib import nullcontext
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import attrs
import pytest
import trio
import trio.testing

from swarmtui.client.errors import NoCluster, NoHost, NotReached, Refused
from swarmtui.commands.cluster.logs.merging import HELD_LINES_MAX, REORDER_WINDOW_S, LiveMerger
from swarmtui.commands.cluster.logs.task_output import (
    FIRST_RESPONSE_TIMEOUT_S,
    FOLLOW_FIRST_RESPONSE_TIMEOUT_S,
    LOG_OPTIONS,
    show_logs,
)
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import SomeFailed
from swarmtui.commands.framework.output import CollectedOutput, Document, Item, Note
from swarmtui.commands.framework.place import Place
from swarmtui.objects.operations import Advance
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.host_calls import Power
from swarmtui.wire.task_calls import LOST_TO_ROTATION, OUTPUT_TAIL_MAX, OutputLine, OutputLines, TaskOutput
from tests.commands.fake_answers import NOW
from tests.commands.fakes import FakeCluster

LIVE = "live"


class FakeStreams:
    """Streams for two tasks of `web`, each with three interleaved past lines followed by one live line."""

    def __init__(self, cluster: FakeCluster) -> None:
        self.cluster = cluster
        self.slots = {task.id: task.slot for task in cluster.store.all(Task)}
        self.delay_s = {1: 0.0, 2: FOLLOW_FIRST_RESPONSE_TIMEOUT_S / 2}  # response delay by slot
        self.read: list[int] = []  # slots whose live line was requested

    async def stream(self, node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        slot = self.slots[call.task_id]
        await trio.sleep(self.delay_s[slot])
        for number in range(3):
            yield _response(call, NOW + 10 * number + slot, f"{number}", caught_up=number == 2)
        self.read.append(slot)
        yield _response(call, NOW - 99, LIVE)  # an old timestamp must not hold back a live line
        await trio.sleep_forever()


def _response(call: TaskOutput, time: float, text: str, *, caught_up: bool = False) -> OutputLines:
    return OutputLines(call.task_id, (OutputLine(time, "stdout", text),), caught_up=caught_up)


@pytest.fixture
async def streams(run_command, cluster, monkeypatch) -> FakeStreams:
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -- sleep 1")
    streams = FakeStreams(cluster)
    monkeypatch.setattr(cluster, "stream", streams.stream)
    return streams


@pytest.fixture
def followed_items(cluster, machine):
    """Follow the logs of `web` for some seconds and return the output items."""

    async def follow(seconds: float, targets=("web",), **how) -> list[Item]:
        out = CollectedOutput()
        context = Context(
            out=out, place=Place(None, Path(), {}), machine=machine, connected_cluster=cluster, wall=lambda: NOW
        )
        with trio.move_on_after(seconds):
            await show_logs(context, Arguments.of(LOG_OPTIONS, **{"follow": True, **how}), targets)
        return out.items

    return follow


@pytest.fixture
def followed(followed_items):
    async def follow(seconds: float, **how) -> list[str]:
        items = await followed_items(seconds, **how)
        return [item.text.replace("    | ", " ") for item in items if isinstance(item, Document)]

    return follow


PAST = ["web.1@n1 0", "web.2@n2 0", "web.1@n1 1", "web.2@n2 1", "web.1@n1 2", "web.2@n2 2"]


async def test_past_output_is_merged_by_time_before_live_output(followed, streams, autojump_clock):
    shown = await followed(1.0)
    assert shown[:6] == PAST
    assert sorted(shown[6:]) == [f"web.1@n1 {LIVE}", f"web.2@n2 {LIVE}"]


async def test_live_output_is_not_read_until_past_output_is_printed(followed, streams, autojump_clock):
    """A slow node must not make the other tasks' output pile up in memory."""
    assert await followed(FOLLOW_FIRST_RESPONSE_TIMEOUT_S / 4) == []
    assert streams.read == []


async def test_a_new_task_is_followed_from_its_first_line_even_after_another_target_has_gone(
    followed, streams, cluster, run_command, monkeypatch, autojump_clock
):
    tails = []

    async def stream(node, call):
        tails.append(call.tail)
        yield OutputLines(call.task_id, (), caught_up=True)

    monkeypatch.setattr(cluster, "stream", stream)
    await run_command("service create -d --name db -- sleep 1")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(partial(followed, 10.0, targets=("db", "web"), tail=0))
        await trio.testing.wait_all_tasks_blocked()
        await run_command("service rm db")
        await run_command("service scale -d web=3")
    assert tails == [0, 0, 0, OUTPUT_TAIL_MAX]


async def test_all_live_lines_that_are_due_are_printed_in_one_step(autojump_clock):
    """One step per line would take quadratic time, because each step looks at all the lines."""
    steps = []
    live = LiveMerger(lambda source, line: steps.append(len(live._held)))
    for number in range(3):
        live.hold(SimpleNamespace(task=SimpleNamespace(id="t")), [OutputLine(number, "stdout", "")])
        await trio.sleep(REORDER_WINDOW_S)
    with trio.move_on_after(1):
        await live.run()
    assert steps == [0, 0, 0]


async def test_an_unresponsive_node_delays_the_others_only_briefly(followed, streams, autojump_clock):
    streams.delay_s[2] = 60.0
    assert await followed(FOLLOW_FIRST_RESPONSE_TIMEOUT_S + 0.1) == [*PAST[::2], f"web.1@n1 {LIVE}"]
    assert await followed(61.0) == [*PAST[::2], f"web.1@n1 {LIVE}", *PAST[1::2], f"web.2@n2 {LIVE}"]


async def test_a_task_without_output_does_not_delay_the_others(followed, streams, autojump_clock, cluster, monkeypatch):
    async def ended(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        if streams.slots[call.task_id] == 2:
            yield OutputLines(call.task_id, (), "n2 holds no output of it")
            return
        async for response in streams.stream(node, call):
            yield response

    monkeypatch.setattr(cluster, "stream", ended)
    assert await followed(0.1) == [*PAST[::2], f"web.1@n1 {LIVE}"]


async def test_live_lines_are_sorted_within_the_reorder_window(followed, streams, autojump_clock, monkeypatch):
    """The later line arrives first."""
    delays_s = {1: (0.9 * REORDER_WINDOW_S, 2.9 * REORDER_WINDOW_S), 2: (0.0, 2 * REORDER_WINDOW_S)}

    async def live(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        slot = streams.slots[call.task_id]
        yield OutputLines(call.task_id, (), caught_up=True)
        began = trio.current_time()
        for number, delay_s in enumerate(delays_s[slot]):
            await trio.sleep_until(began + delay_s)
            yield _response(call, NOW + 10 * number + slot, f"{number}")
        await trio.sleep_forever()

    monkeypatch.setattr(streams.cluster, "stream", live)
    assert await followed(4.1 * REORDER_WINDOW_S) == PAST[:4]
    assert await followed(1.1 * REORDER_WINDOW_S) == PAST[:2]
    assert await followed(0.5 * REORDER_WINDOW_S) == PAST[1:2]  # buffered lines are printed on exit


async def test_following_stops_at_until_although_a_node_has_not_responded(followed, streams, autojump_clock):
    streams.delay_s[2] = 60.0
    with trio.fail_after(5):
        assert await followed(60.0, until=lambda now: now + 1.0) == PAST[:1]


def slow_log(times: range, read: list[int]):
    """Return streams that need a second for each line."""

    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        for time in times:
            read.append(time)
            yield _response(call, NOW + time, f"{time}", caught_up=time == times[-1])
            await trio.sleep(1)

    return stream


@pytest.mark.parametrize(("how", "count"), [({"follow": False, "tail": 2}, 2), ({"follow": False}, 30), ({}, 30)])
async def test_until_loses_no_line_of_a_log_that_takes_long_to_read(followed, streams, autojump_clock, how, count):
    streams.cluster.stream = slow_log(range(-30, 0), [])
    assert len(await followed(60.0, until=lambda now: now + 1.0, **how)) == 2 * count


async def test_nothing_is_read_beyond_the_first_line_after_until(followed, streams, autojump_clock):
    read = []
    streams.cluster.stream = slow_log(range(-30, 0), read)
    assert len(await followed(60.0, follow=False, until=lambda now: now - 29.5)) == 2
    assert max(read) == -29


@pytest.mark.slow
async def test_long_past_output_is_streamed_with_bounded_buffers(followed, streams, autojump_clock, monkeypatch):
    told = dict.fromkeys((1, 2), 0)
    ahead = 0

    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        nonlocal ahead
        slot = streams.slots[call.task_id]
        for number in range(40):
            lines = tuple(OutputLine(NOW + 500 * number + n, "stdout", f"{500 * number + n}") for n in range(500))
            yield OutputLines(call.task_id, lines, caught_up=number == 39)
            told[slot] += 500
            ahead = max(ahead, told[slot] - min(told.values()))
        await trio.sleep_forever()

    monkeypatch.setattr(streams.cluster, "stream", stream)
    shown = await followed(1.0)
    assert [int(line.split()[1]) for line in shown] == [number // 2 for number in range(40_000)]
    assert ahead <= HELD_LINES_MAX + 500


@pytest.mark.parametrize("follow", [True, False])
async def test_a_split_line_is_joined_in_text_and_marked_partial_in_json(
    follow, streams, machine, autojump_clock, monkeypatch
):
    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        name = "a" if streams.slots[call.task_id] == 1 else "b"
        for number in range(3):
            line = OutputLine(NOW + number, "stdout", f"{name}{number}", partial=number < 2)
            yield OutputLines(call.task_id, (line,), caught_up=number == 2)
        if name == "b":
            yield OutputLines(call.task_id, (OutputLine(NOW + 9, "stdout", "begun", partial=True),))

    monkeypatch.setattr(streams.cluster, "stream", stream)
    out = CollectedOutput()
    context = Context(
        out=out, place=Place(None, Path(), {}), machine=machine, connected_cluster=streams.cluster, wall=lambda: NOW
    )
    with trio.move_on_after(1):
        await show_logs(context, Arguments.of(LOG_OPTIONS, follow=follow, raw=True), ("web",))
    documents = [item for item in out.items if isinstance(item, Document)]
    whole = sorted(item.text for item in documents if not item.is_partial)
    assert whole == ["a0a1a2", "b0b1b2", *(["begun"] * (not follow))]
    pieces = [(item.value["text"], item.value["partial"]) for item in documents if item.value]
    assert sorted(pieces) == [
        *(("a0", True), ("a1", True), ("a2", False), ("b0", True), ("b1", True), ("b2", False), ("begun", True)),
    ]


async def test_an_unfinished_line_is_previewed_and_then_shown_whole(streams, machine, autojump_clock, monkeypatch):
    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        for text in ("Sure? ", "..", "yes"):
            yield OutputLines(call.task_id, (OutputLine(NOW, "stdout", text, partial=text != "yes"),), caught_up=True)
            await trio.sleep(2)

    monkeypatch.setattr(streams.cluster, "stream", stream)
    out = CollectedOutput()
    context = Context(
        out=out, place=Place(None, Path(), {}), machine=machine, connected_cluster=streams.cluster, wall=lambda: NOW
    )
    with trio.move_on_after(6):
        await show_logs(context, Arguments.of(LOG_OPTIONS, follow=True), ("web.1",))
    assert [item.text[item.prefix_length :] for item in out.items if not item.is_partial] == [
        "Sure? …",
        "..…",
        "Sure? ..yes",
    ]
    assert [item.value["text"] for item in out.items if item.value] == ["Sure? ", "..", "yes"]


async def test_reconnecting_neither_skips_nor_repeats_lines(followed, streams, autojump_clock, monkeypatch):
    """Several lines share a timestamp, so the reader must count how many of them to skip."""
    written = [OutputLine(NOW + number // 3, "stdout", str(number)) for number in range(20)]
    asked: list[float] = []

    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        if streams.slots[call.task_id] == 2:
            return
        asked.append(call.since)
        lines = [line for line in written if line.time >= call.since]
        yield OutputLines(call.task_id, tuple(lines[:4]), caught_up=True)
        yield OutputLines(call.task_id, tuple(lines[4:7]))
        if len(lines) > 7:
            raise NotReached("n1", "the connection ended")

    monkeypatch.setattr(streams.cluster, "stream", stream)
    shown = await followed(10.0)
    assert [line.split()[1] for line in shown] == [str(number) for number in range(20)]
    assert asked == [0.0, NOW + 2, NOW + 4, NOW + 6]


async def test_following_a_cluster_that_was_deleted_ends(followed, streams, autojump_clock, monkeypatch):
    async def gone(*_: object, **__: object) -> None:
        raise NoCluster("the cluster dev was deleted: .swarmtui is gone")

    async def delete() -> None:
        await trio.sleep(2)
        monkeypatch.setattr(streams.cluster, "records", gone)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(delete)
        with trio.fail_after(5), pytest.raises(ExceptionGroup) as ended:
            await followed(60.0)
    assert isinstance(primary_error(ended.value), NoCluster)


async def test_following_a_cluster_that_was_taken_down_ends(followed, streams, autojump_clock, monkeypatch):
    async def nobody(*_: object, **__: object) -> None:
        raise NoHost("the cluster dev does not run; start it with swarmtui up")

    monkeypatch.setattr(streams.cluster, "records", nobody, raising=True)
    with trio.fail_after(5), pytest.raises(NoHost):
        await followed(60.0)


async def test_a_repeated_start_failure_is_reported_once(followed_items, streams, autojump_clock, monkeypatch):
    """Each attempt is a new task in the same slot."""
    first = streams.cluster.store.all(Task)[0]
    failed = attrs.evolve(first.status, state=TaskState.REJECTED, error="exec: no such file")

    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        yield OutputLines(call.task_id, (), "the task wrote nothing", caught_up=True)

    async def fail_again() -> None:
        for number in range(5):
            await trio.sleep(0.5)
            streams.cluster.add_task(attrs.evolve(first, id=f"{number}".ljust(25, "n"), status=failed))

    monkeypatch.setattr(streams.cluster, "stream", stream)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(fail_again)
        items = await followed_items(5.0)
    notes = [item.text for item in items if isinstance(item, Note)]
    assert notes.count("web.1@n1: exec: no such file; the task wrote nothing") == 1
    assert len(notes) == 3  # one more for each of the two original tasks


async def test_logs_does_not_wait_for_a_node_that_the_host_has_paused(run_command, streams, autojump_clock):
    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        if node == "n2":
            await trio.sleep_forever()
        yield OutputLines(call.task_id, (OutputLine(NOW, "stdout", f"from {node}"),))

    streams.cluster.stream = stream
    streams.cluster.host.powers["n2"] = (Power.PAUSED, "")
    with trio.fail_after(0.1), pytest.raises(SomeFailed) as failed:
        await run_command("logs --raw web")
    texts = [item.text for item in run_command.out.items]
    assert texts == ["from n1", "web.2@n2: n2 is paused, so its output is not shown"]
    assert failed.value.exit_code == 4


async def test_an_unresponsive_node_is_reported_after_a_timeout(run_command, streams, autojump_clock):
    streams.delay_s[2] = 60.0
    stream = streams.stream

    async def ended(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        async for response in stream(node, call):
            yield response
            if response.caught_up:
                return

    streams.cluster.stream = ended
    began = trio.current_time()
    with pytest.raises(SomeFailed) as failed:
        await run_command("logs web")
    assert failed.value.exit_code == 4
    assert trio.current_time() - began < FIRST_RESPONSE_TIMEOUT_S + 0.1
    texts = [item.text.replace("    | ", " ") for item in run_command.out.items]
    assert texts == [*PAST[::2], "web.2@n2: n2 is not responding, so its logs are not shown"]


@pytest.mark.parametrize("words", ["logs", "service logs web", f"logs -f --until {NOW + 2}"])
@pytest.mark.parametrize(("error", "code"), [(NotReached("n2", "refused"), 4), (Refused("absent", "no such node"), 0)])
async def test_logs_fails_if_existing_output_cannot_be_read(run_command, streams, autojump_clock, words, error, code):
    async def stream(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        if node == "n2":
            raise error
        yield _response(call, NOW, "one", caught_up=True)

    streams.cluster.stream = stream
    with pytest.raises(SomeFailed, check=lambda failed: failed.exit_code == code) if code else nullcontext():
        await run_command(words)
    assert {item.text for item in run_command.out.items} == {
        "web.1@n1    | one",
        f"web.2@n2: cannot read output: {error}",
    }


@pytest.mark.parametrize(("since", "is_noted"), [(NOW - 1, True), (NOW + 1, False)])
async def test_missing_output_is_not_noted_for_a_task_that_ended_before_since(
    followed_items, streams, autojump_clock, cluster, monkeypatch, since, is_noted
):
    async def without_output(node: str, call: TaskOutput) -> AsyncIterator[OutputLines]:
        yield OutputLines(call.task_id, (), "the task has no output", caught_up=True)

    monkeypatch.setattr(cluster, "stream", without_output)
    cluster.play = lambda cluster: None
    for task in list(cluster.store.all(Task)):
        failed = attrs.evolve(task.status, state=TaskState.FAILED, timestamp=NOW, pid=0)
        cluster.write(Advance(task.id, failed, TaskState.SHUTDOWN))
    assert bool(await followed_items(0.1, since=lambda _: since)) == is_noted


@pytest.mark.parametrize(("resumes_at", "gaps"), [(NOW, 2), (NOW + 1, 3)], ids=["resumed", "rotated while away"])
async def test_each_gap_is_reported(followed_items, streams, cluster, monkeypatch, autojump_clock, resumes_at, gaps):
    async def stream(node, call):
        assert not call.backlog_max
        if call.since == NOW:
            yield _response(call, resumes_at, "line")
            return
        for _ in range(2):
            yield OutputLines(call.task_id, (), LOST_TO_ROTATION, is_loss=True)
        yield _response(call, NOW, "line", caught_up=True)
        raise NotReached(node, "connection lost")

    monkeypatch.setattr(cluster, "stream", stream)
    items = await followed_items(2.0, ("web.1",))
    assert items.count(Note(f"web.1@n1: {LOST_TO_ROTATION}")) == gaps
