"""Reads the output of a service or a task.

Docker sends each message as `TIMESTAMP ATTRIBUTES TEXT`, in a frame unless the service has a TTY. A long line is split
into several messages, and only the last ends in a newline. Messages of different tasks are not ordered by time.
"""

import math
import re
from collections import defaultdict
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import aclosing, asynccontextmanager
from typing import Literal, NamedTuple

import attrs
import trio

from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.errors import SwarmError, SwarmRefused
from swarmtui.docker_swarm.fields import JsonFields, parse_time
from swarmtui.docker_swarm.log_positions import LogPosition
from swarmtui.docker_swarm.records import read_node
from swarmtui.docker_swarm.redaction import without_tokens
from swarmtui.docker_swarm.specs import LOG_DRIVER, LOG_OPTIONS
from swarmtui.engine.responses import LINE_BYTES_MAX, STREAM_HEAD_BYTES
from swarmtui.objects.specs import TaskSpec
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.screen_text import one_line

RETRY_S = 1.0
RETRY_MAX_S = 8.0
CHECK_INTERVAL_S = 5.0
FAILOVER_CHECK_INTERVAL_S = 1.0  # with several contexts, since it is these checks that notice a silent manager
OVERLAP_S = 30.0  # how much is read again after a reconnect, as clocks differ and a silent node is noticed late
REJOIN_S = 60.0  # how long the nodes may take to reach a new leader, and to send it their lines
SILENCE_LIMIT_S = 15.0
STDOUT = 1
DOCKER_ERRORS = 3  # the highest stream number; it carries Docker's own errors
READABLE_DRIVERS = ("", "json-file", "local", "journald")  # for the others, Docker reads a local cache

_HEADER = re.compile(
    rb"(\d{4}-\d\d-\d\dT[\d:.]+Z) \S*?com\.docker\.swarm\.node\.id=(\w*),"
    rb"\S*?com\.docker\.swarm\.service\.id=(\w*),\S*?com\.docker\.swarm\.task\.id=(\w*)\S* "
)
_ERROR = b"Error grabbing logs: "
_MISSING_NODE = re.compile(r"node (\w+) (?:is not available|disconnected unexpectedly)")

Kind = Literal["service", "task"]


@attrs.frozen
class SwarmLogLine:
    """One line of output. `stream` is 1 for stdout and 2 for stderr. `text` may contain escape sequences."""

    time: float
    node_id: str
    service_id: str
    task_id: str
    stream: int
    text: str


@attrs.frozen
class LogGap:
    """Some output is missing. `node_ids` are the nodes that Docker could not reach."""

    text: str
    node_ids: tuple[str, ...] = ()


Report = Callable[[SwarmLogLine | LogGap], Awaitable[object]]


def why_unreadable(spec: TaskSpec) -> str:
    """Return why Docker keeps no output for the task, or "". Docker itself just sends nothing."""
    options = spec.container_spec.engine_options
    driver = options.get(LOG_DRIVER, "")
    if driver == "none":
        return "Docker keeps no output, because the log driver is none"
    if driver not in READABLE_DRIVERS and options.get(LOG_OPTIONS, {}).get("cache-disabled") == "true":
        return f"Docker keeps no output, because the log driver is {driver} and its cache is disabled"
    return ""


class LogParser:
    """Turns the bytes of a response into whole lines."""

    def __init__(self) -> None:
        self._is_unframed: bool | None = None  # true for a service with a TTY; None until the first byte
        self._buffer = b""
        self._partial: dict[tuple[str, int], tuple[SwarmLogLine, bytes]] = {}  # unfinished lines, by task and stream

    def feed(self, data: bytes) -> Iterator[SwarmLogLine | LogGap]:
        if self._is_unframed is None and data:  # a frame starts with its stream number, and a bare message with text
            self._is_unframed = data[0] > DOCKER_ERRORS
        self._buffer += data
        return self._parse_unframed() if self._is_unframed else self._parse_frames()

    def finish(self) -> Iterator[SwarmLogLine | LogGap]:
        """Yield the remaining lines, which have no newline."""
        if self._is_unframed:
            yield from self._split_at_headers(self._buffer)
        yield from (_with_text(line, text) for line, text in self._partial.values())

    def _parse_frames(self) -> Iterator[SwarmLogLine | LogGap]:
        buffer = self._buffer
        start = 0
        while (body_start := start + STREAM_HEAD_BYTES) <= len(buffer):
            size = int.from_bytes(buffer[start + 4 : body_start])
            if size > LINE_BYTES_MAX:
                raise SwarmError("Docker sent logs in an unknown format")
            if body_start + size > len(buffer):
                break
            yield from self._parse_message(buffer[start], buffer[body_start : body_start + size])
            start = body_start + size
        self._buffer = buffer[start:]

    def _parse_unframed(self) -> Iterator[SwarmLogLine | LogGap]:
        *lines, self._buffer = self._buffer.split(b"\n")
        for line in lines:
            yield from self._split_at_headers(line + b"\n")
        if len(self._buffer) > LINE_BYTES_MAX:
            last_header_start = max((header.start() for header in _HEADER.finditer(self._buffer)), default=0)
            end = last_header_start or len(self._buffer)
            yield from self._split_at_headers(self._buffer[:end])
            self._buffer = self._buffer[end:]

    def _split_at_headers(self, data: bytes) -> Iterator[SwarmLogLine | LogGap]:
        """Split unframed data before each `TIMESTAMP ATTRIBUTES` header, since a partial message has no newline."""
        starts = [header.start() for header in _HEADER.finditer(data)]
        for start, end in zip([0, *starts], [*starts, len(data)], strict=True):
            yield from self._parse_message(STDOUT, data[start:end])

    def _parse_message(self, stream: int, data: bytes) -> Iterator[SwarmLogLine | LogGap]:
        """Yield the lines that this message completes. A message without a header is an error from Docker."""
        header = _HEADER.match(data)
        if header is None:
            error = data.removeprefix(_ERROR).decode(errors="replace")
            if reason := error.rpartition("desc = ")[2].strip():
                yield LogGap(one_line(without_tokens(reason)), tuple(_MISSING_NODE.findall(reason)))
            return
        time, node, service, task = (group.decode() for group in header.groups())
        new_line = SwarmLogLine(parse_time(time), node, service, task, stream, "")
        line, text = self._partial.pop((task, stream), (new_line, b""))
        *whole_lines, rest = (text + data[header.end() :]).split(b"\n")
        if len(rest) >= LINE_BYTES_MAX:
            whole_lines.append(rest)
        elif rest:
            self._partial[task, stream] = line, rest
        yield from (_with_text(line, line_text) for line_text in whole_lines)


def _with_text(line: SwarmLogLine, text: bytes) -> SwarmLogLine:
    return attrs.evolve(line, text=without_tokens(text.removesuffix(b"\r").decode(errors="replace")))


@asynccontextmanager
async def open_logs(
    swarm: DockerSwarm, kind: Kind, id: str, *, follow: bool = False, tail: int | None = None, since: float = 0.0
) -> AsyncIterator[AsyncIterator[SwarmLogLine | LogGap]]:
    """Open the logs and yield their lines. `tail` is the number of past lines per task; `since` is a Unix time."""
    query = dict.fromkeys(("stdout", "stderr", "timestamps", "details"), "1")
    query |= {"follow": str(int(follow)), "tail": "all" if tail is None else str(tail)}
    if since:
        query["since"] = f"{since:.9f}"
    async with swarm.stream(f"/{kind}s/{id}/logs", query) as chunks, aclosing(_parse_lines(chunks, follow)) as lines:
        yield lines


async def _parse_lines(chunks: AsyncIterator[bytes], follow: bool) -> AsyncGenerator[SwarmLogLine | LogGap]:
    """Parse the stream. Without `follow`, time out on silence, because Docker keeps waiting for a dead node."""
    parser = LogParser()
    while True:
        chunk = None
        with trio.move_on_after(math.inf if follow else SILENCE_LIMIT_S) as silence:
            chunk = await anext(chunks, None)
        if chunk is None:
            break
        for line in parser.feed(chunk):
            yield line
    for line in parser.finish():
        yield line
    if silence.cancelled_caught:
        yield LogGap(f"the logs may be incomplete: Docker sent nothing for {SILENCE_LIMIT_S:g} s")


async def follow_logs(
    swarm: DockerSwarm, kind: Kind, id: str, report: Report, *, tail: int | None = None, since: float = 0.0
) -> None:
    """Report the output, and which nodes are down, until the service or task is gone. Reconnect as needed."""
    follower = _Follower(swarm, kind, id, report)
    async with open_unwrapping_nursery() as nursery:
        nursery.start_soon(follower.read, tail, since)
        await follower.supervise()
        nursery.cancel_scope.cancel()


class _Membership(NamedTuple):
    leader_ids: set[str]
    unreachable_ids: set[str]  # of managers
    down_ids: set[str]


def _read_membership(nodes: Mapping[str, JsonFields]) -> _Membership:
    return _Membership(
        {id for id, node in nodes.items() if node["ManagerStatus"].get("Leader", False)},
        {id for id, node in nodes.items() if node["ManagerStatus"].text("Reachability") == "unreachable"},
        {id for id, node in nodes.items() if node["Status"].text("State") == "down"},
    )


class _Follower:
    """Follows the logs of a service or task across reconnects, without repeating lines."""

    def __init__(self, swarm: DockerSwarm, kind: Kind, id: str, report: Report) -> None:
        self._swarm = swarm
        self._kind = kind
        self._id = id
        self._report = report
        self._positions = defaultdict[tuple[str, int], LogPosition](LogPosition)  # by task and stream
        self._complete_until = 0.0  # the time up to which the lines of all nodes are taken to have arrived
        self._pause_s = RETRY_S
        self._attempt = trio.CancelScope()  # the current connection; cancelling it makes `read` reconnect
        self._last_gap: LogGap | None = None

    async def read(self, tail: int | None, since: float) -> None:
        """Report lines forever. After a reconnect, resume shortly before the outage began."""
        began_at = self._swarm.now()
        while True:
            context = self._swarm.context
            with trio.CancelScope() as self._attempt:
                try:
                    await self._read_stream(tail, since)
                except SwarmError as error:
                    await self._report_gap(LogGap(str(error)))
            if tail == 0:  # otherwise the lines that were written during the gap would count as past lines
                tail = None
                since = max(since, began_at)
            if self._positions:
                tail = None
                since = max(since, self._complete_until - OVERLAP_S)
            if self._swarm.context == context:
                with trio.move_on_after(self._pause_s):
                    await self._swarm.wait_for_move()
            self._pause_s = min(2 * self._pause_s, RETRY_MAX_S)

    async def _read_stream(self, tail: int | None, since: float) -> None:
        for position in self._positions.values():
            position.reconnect(since)
        async with open_logs(self._swarm, self._kind, self._id, follow=True, tail=tail, since=since) as lines:
            # Soon after an outage, a line from one node does not show that the others have sent theirs.
            all_rejoined_at = trio.current_time() + (REJOIN_S if self._positions else 0)
            async for line in lines:
                if isinstance(line, LogGap):
                    await self._report_gap(attrs.evolve(line, text=f"logs interrupted: {line.text}"))
                    continue
                position = self._positions[line.task_id, line.stream]
                if position.is_new(line.time, line.text):
                    self._last_gap = None
                    self._pause_s = RETRY_S
                    await self._report(line)
                    position.advance(line.time, line.text)
                    if trio.current_time() >= all_rejoined_at:
                        self._complete_until = max(self._complete_until, line.time)

    async def supervise(self) -> None:
        """Poll for failures that leave a stream open but silent, until the service or task has been removed.

        Report a node that has gone down. Reconnect whenever a node or manager comes or goes: the nodes that reached the
        leader through a failed manager find another, but send nothing more for our request.
        """
        previous: _Membership | None = None
        has_failed = False
        while True:
            try:
                await self._swarm.get(f"/{self._kind}s/{self._id}")
                listing = await self._swarm.get("/nodes")
                nodes = {node.text("ID"): node for node in map(JsonFields, listing)}
                membership = _read_membership(nodes)
                if has_failed or previous not in (None, membership):
                    self._attempt.cancel()
                known_down_ids = previous.down_ids if previous else set()
                await self._report_down_nodes({id: nodes[id] for id in membership.down_ids - known_down_ids})
                previous = membership
                has_failed = False
            except SwarmError as error:
                if isinstance(error, SwarmRefused) and error.status == 404:
                    return
                has_failed = True
            await trio.sleep(FAILOVER_CHECK_INTERVAL_S if self._swarm.has_several_contexts else CHECK_INTERVAL_S)

    async def _report_down_nodes(self, nodes: Mapping[str, JsonFields]) -> None:
        if nodes:
            for id in sorted(nodes.keys() & await self._fetch_task_node_ids()):
                name = read_node(nodes[id]).name
                await self._report(LogGap(f"node {name} is down; its logs are not available", (id,)))

    async def _fetch_task_node_ids(self) -> set[str]:
        query = filters(service=[self._id]) if self._kind == "service" else filters(id=[self._id])
        tasks = await self._swarm.get("/tasks", query)
        return {JsonFields(task).text("NodeID") for task in tasks}

    async def _report_gap(self, gap: LogGap) -> None:
        if gap != self._last_gap:
            self._last_gap = gap
            await self._report(gap)
