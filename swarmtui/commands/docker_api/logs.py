"""Answers `docker service logs` by running swarmtui's own `logs` and encoding its lines as Docker does."""

import struct

import attrs
import trio

from swarmtui.commands.cluster.logs.lines import parse_tail
from swarmtui.commands.cluster.logs.task_output import LOG_OPTIONS, show_logs
from swarmtui.commands.cluster.query.inspect_json import format_api_time
from swarmtui.commands.cluster.query.targets import TargetKind
from swarmtui.commands.docker_api.reads import find_object, read_tables
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import SomeFailed
from swarmtui.commands.framework.output import Document, Item
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Send, StreamedResponse

UNSENT_BYTES_MAX = 64 * 1024 * 1024
STDOUT = 1
STDERR = 2
SERVER_ERROR = 3


async def service_logs(context: Context, request: HttpRequest) -> StreamedResponse:
    service = find_object("service", request.name, (await read_tables(context, "service")).services)
    lines = _LogBuffer(context, request, service.id, service.spec.task_template.container_spec.tty)
    return _log_response(lines, TargetKind.SERVICE, service.id)


async def task_logs(context: Context, request: HttpRequest) -> StreamedResponse:
    task = find_object("task", request.name, (await read_tables(context, "task")).tasks)
    return _log_response(
        _LogBuffer(context, request, task.service_id, task.spec.container_spec.tty), TargetKind.TASK, task.id
    )


def _log_response(lines: _LogBuffer, kind: TargetKind, id: str) -> StreamedResponse:
    arguments = _log_arguments(lines.request)

    async def write(send: Send) -> None:
        await send(b"")  # sends the headers, which the client waits for
        async with trio.open_nursery() as nursery:
            nursery.start_soon(lines.send_all, send)
            try:
                with lines.reading:
                    await show_logs(attrs.evolve(lines.context, out=lines), arguments, (id,), (kind,), as_docker=True)
            except SomeFailed:
                lines.finish("a node's output could not be read")
            else:
                lines.finish()

    stream_type = "raw" if lines.is_terminal else "multiplexed"
    return StreamedResponse(f"application/vnd.docker.{stream_type}-stream", write)


def _log_arguments(request: HttpRequest) -> Arguments:
    if not (request.get_flag("stdout") or request.get_flag("stderr")):
        raise ApiError("choose at least one of stdout and stderr")
    since = request.get_time("since")
    tail = request.query.get("tail", "all")
    try:
        count = parse_tail("all" if tail.startswith("-") else tail)
    except ValueError as error:
        raise ApiError(str(error)) from None
    return Arguments.of(LOG_OPTIONS, raw=True, follow=request.get_flag("follow"), tail=count, since=lambda now: since)


@attrs.define
class _LogBuffer:
    """The `Output` of the `logs` command, which buffers its lines until `send_all` sends them.

    `show` cannot wait for a slow client. If too much is unsent, it cancels `reading`, the scope in which `logs` runs.
    `is_terminal` says that the task has a TTY, for which Docker sends the output without frames.
    """

    context: Context
    request: HttpRequest
    service_id: str
    is_terminal: bool
    reading: trio.CancelScope = attrs.field(factory=trio.CancelScope)
    _unsent: bytearray = attrs.field(factory=bytearray)
    _unfinished: dict[tuple[str, bool], Document] = attrs.field(factory=dict)  # by task and stream
    _changed: trio.Event = attrs.field(factory=trio.Event)
    _is_finished: bool = False

    def show(self, item: Item) -> None:
        if not isinstance(item, Document):
            self.context.out.show(item)  # a note, such as that a node does not respond
        elif item.value and self.request.get_flag("stderr" if item.to_error else "stdout"):
            key = (item.value["task_id"], item.to_error)
            self._unfinished[key] = item
            if not item.is_partial:
                self._add_line(self._unfinished.pop(key))

    def finish(self, problem: str = "") -> None:
        """Queue the unfinished lines, and end the stream. `problem` says why the logs are incomplete, if they are."""
        for line in self._unfinished.values():
            self._add_line(line)
        if self.reading.cancelled_caught:
            problem = "the client read them too slowly"
        if problem:
            self._add_frame(SERVER_ERROR, f"the logs are incomplete, because {problem}\n".encode())
        self._is_finished = True
        self._changed.set()

    async def send_all(self, send: Send) -> None:
        while self._unsent or not self._is_finished:
            await self._changed.wait()
            self._changed = trio.Event()
            data = bytes(self._unsent)
            self._unsent = bytearray()
            await send(data)

    def _add_line(self, line: Document) -> None:
        # Docker's timestamps have nine decimal places and ours have six, so insert three zeros before the Z.
        prefix = f"{format_api_time(line.value['time'])[:-1]}000Z " if self.request.get_flag("timestamps") else ""
        if self.request.get_flag("details"):
            node = self.context.cluster.manifest.node(line.value["node"])
            ids = {"node": node.id if node else "", "service": self.service_id, "task": line.value["task_id"]}
            prefix += ",".join(f"com.docker.swarm.{kind}.id={id}" for kind, id in ids.items()) + " "
        stream = STDERR if line.to_error else STDOUT
        data = line.data or f"{line.text}\n".encode()
        self._add_frame(stream, prefix.encode() + data)

    def _add_frame(self, stream: int, data: bytes) -> None:
        if not self.is_terminal:
            self._unsent += struct.pack(">BxxxI", stream, len(data))
        self._unsent += data
        self._changed.set()
        if len(self._unsent) > UNSENT_BYTES_MAX:
            self.reading.cancel()
