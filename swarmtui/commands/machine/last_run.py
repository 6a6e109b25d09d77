"""Saves and reads the records of a cluster that `up --foreground` or `run` has stopped, for `logs` and `ps`.

The nodes and the host keep stopped containers only if the records' file exists when they shut down. The records are
read before the shutdown, so each task's final status comes from the task's own directory instead.
`down` and the next start delete the file.
"""

from collections.abc import AsyncGenerator
from functools import partial
from pathlib import Path

import attrs
import trio

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.output import read_output
from swarmtui.client.status import ClusterStatus
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note, Output
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.exited import EXITED_NAME
from swarmtui.datadir.markers.marker import Marker
from swarmtui.datadir.markers.sealed_marker import sealed_marker
from swarmtui.datadir.secrets_keys import read_sealer
from swarmtui.objects.encoding.codec import decode, encode
from swarmtui.objects.records import AnyRecord, Node, Task, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.node_calls import Consistency, Records
from swarmtui.wire.task_calls import OutputLines, TaskOutput

SAVE_LIMIT_S = 5.0
NOT_KEPT = "logs and containers will not be kept"


@attrs.frozen
class SavedRun:
    started_at: float  # seconds since the epoch
    status: ClusterStatus
    records: Records
    only_logs: bool = False  # it was saved by `run`, which keeps no containers, so there is nothing to stop or remove


async def read_run(context: Context, directory: Path) -> SavedRun | None:
    """Read the cluster's status and records. A failure is only reported, because the cluster must still be stopped."""
    reason = "the cluster does not respond"
    try:
        with trio.move_on_after(SAVE_LIMIT_S):
            async with context.machine.connect(directory) as cluster:
                status, records, host = await cluster.status_with_sources()
            if records is None or host is None:
                return None  # the cluster was stopped while starting, so nothing has run
            return SavedRun(host.started_at, status, records)
    except ExpectedError as error:
        reason = str(error)
    context.out.show(Note(f"{NOT_KEPT}: {reason}"))
    return None


def save_run(out: Output, directory: Path, run: SavedRun | None, *, only_logs: bool = False) -> None:
    if run is None:
        return
    try:
        _write_saved_run(directory, attrs.evolve(run, only_logs=only_logs))
    except CommandFailed as error:
        out.show(Note(f"{NOT_KEPT}: {error}"))


def _marker(directory: Path) -> Marker[SavedRun]:
    return sealed_marker(directory, directory / EXITED_NAME, encode, partial(_decode, directory))


def _decode(directory: Path, data: bytes) -> SavedRun:
    """0.21.0 sealed parts of the records, and not the whole file."""
    saved = decode(data, SavedRun)
    records = tuple(map(read_sealer(directory).open, saved.records.records))
    return attrs.evolve(saved, records=attrs.evolve(saved.records, records=records))


def _write_saved_run(directory: Path, saved: SavedRun) -> None:
    try:
        _marker(directory).write(saved, durable=False)
    except OSError as error:
        raise CommandFailed(f"cannot write to {directory}: {error.strerror}") from None


class LastRun:
    """Implements `framework.command.StateReader` from the saved records. Every task in them has ended."""

    def __init__(self, directory: Path, saved: SavedRun) -> None:
        self.directory = directory
        self.started_at = saved.started_at
        self.only_logs = saved.only_logs
        self._saved = saved
        self._node_names = {record.id: record.name for record in saved.records.records if isinstance(record, Node)}

    @classmethod
    def load(cls, directory: Path) -> LastRun | None:
        saved = _marker(directory).read()
        return None if saved is None else cls(directory, saved)

    async def status(self) -> ClusterStatus:
        return self._saved.status

    async def records(self, *tables: str, consistency: Consistency, service_id: str, node_id: str) -> Records:
        records: list[AnyRecord] = []
        for record in self._saved.records.records:
            if record.TABLE not in tables:
                continue
            if not isinstance(record, Task):
                records.append(record)
            elif service_id in ("", record.service_id) and node_id in ("", record.node_id):
                records.append(
                    attrs.evolve(record, desired_state=TaskState.SHUTDOWN, status=self._final_status(record))
                )
        return attrs.evolve(self._saved.records, stale=False, records=tuple(records))

    def output(self, node: str, call: TaskOutput) -> AsyncGenerator[OutputLines]:
        directory = TaskDirectory(Layout(self.directory).node(node).tasks, call.task_id).output
        return read_output(call.task_id, directory, call.tail, follow=False, is_running=lambda: False, since=call.since)

    def remove_tasks(self, service_ids: set[str]) -> None:
        """Delete the services' tasks from the saved records. Raises CommandFailed."""
        records = self._saved.records
        kept_records = tuple(
            record for record in records.records if not (isinstance(record, Task) and record.service_id in service_ids)
        )
        self._saved = attrs.evolve(self._saved, records=attrs.evolve(records, records=kept_records))
        _write_saved_run(self.directory, self._saved)

    def _final_status(self, task: Task) -> TaskStatus:
        if task.status.state.is_terminal:
            return task.status
        node = self._node_names.get(task.node_id)
        stored = TaskDirectory(Layout(self.directory).node(node).tasks, task.id).load_status() if node else None
        if stored is not None and stored.state.is_terminal:
            # The shutdown stopped the task, so its exit is not a failure. The managers record it in the same way.
            return attrs.evolve(
                stored,
                state=TaskState.SHUTDOWN,
                error="",
                pid=0,
                image_id=task.status.image_id,
                container_id=task.status.container_id,
            )
        return TaskStatus(TaskState.SHUTDOWN, task.status.timestamp)  # never started, or killed with its node
