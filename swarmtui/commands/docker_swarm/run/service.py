"""Creates, follows and removes the service of a one-off command, through elections and broken connections."""

from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Any

import trio

from swarmtui.commands.docker_swarm.run.ending import raise_if_not_started
from swarmtui.commands.docker_swarm.run.output import LogIncomplete, OutputCopier
from swarmtui.commands.docker_swarm.waiting import retry_through_outages
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.docker_swarm.client import filters
from swarmtui.docker_swarm.errors import ChangeUnconfirmed, SwarmError, SwarmRefused
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_task
from swarmtui.docker_swarm.snapshot import SnapshotBuilder
from swarmtui.objects.one_off import LOST_CONTAINER_CODE, leftover_advice, own_exit_code
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import NodeState, TaskState
from swarmtui.util.exception_groups import open_unwrapping_nursery

POLL_S = 0.25
POLL_MAX_S = 1.0  # for a command that takes long
POLL_GROWTH = 1.1
UNPLACED_MAX_S = 15.0
LOG_RETRY_S = 1.0
LOG_ATTEMPTS_MAX = 5  # after an election, the task's node may need a moment to offer its log again
CLEANUP_MAX_S = 10.0


class OneOffService:
    """The service with this `spec`, which is a copy of `source`. Always call `remove` after `create`."""

    def __init__(self, context: Context, source: Service, spec: Mapping[str, Any]) -> None:
        self._context = context
        self._swarm = context.swarm
        self._source = source
        self._spec = spec
        self._name: str = spec["Name"]
        self._id = ""
        self._must_remove = False
        self._task: Task | None = None
        self._node: Node | None = None
        self._nodes = SnapshotBuilder()
        self._output = OutputCopier(context.swarm)
        self._log_read = trio.CancelScope()

    async def create(self) -> None:
        """Send the spec once. If Docker's answer is lost, find out by the name whether the service exists."""
        self._context.interrupted = f"the command may be running; {leftover_advice(self._name)}"
        self._must_remove = True
        try:
            with trio.CancelScope(shield=True):  # without the answer, the command could start after its removal
                self._id = (await self._swarm.post("/services/create", body=self._spec))["ID"]
        except SwarmError as error:
            is_unknown = error.is_uncertain or (
                isinstance(error, SwarmRefused) and error.status >= HTTPStatus.INTERNAL_SERVER_ERROR
            )
            if is_unknown:
                with suppress(SwarmError):
                    await retry_through_outages(self._context, self._find_id)
            if self._id:
                return
            if is_unknown:
                raise self._keep(f"the command may have started: {error}") from None
            self._must_remove = False
            raise

    async def _find_id(self) -> None:
        self._id = (await self._swarm.get(f"/services/{self._name}"))["ID"]

    async def follow(self) -> int:
        """Copy the output until the command has ended by itself, and return its exit code. Otherwise raise."""
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(self._output.write)
            try:
                task = await self._follow_task()
                raise_if_not_started(task.status, self._node_name)
                await self._copy_rest_of_output(task)
            except SwarmError as error:
                failure: SwarmError | None = error  # what has been read is still written
            else:
                failure = None
            self._output.finish()
        if failure is not None:
            raise failure
        exit_code = own_exit_code(task.status)
        if exit_code is None:
            raise ChangeUnconfirmed(
                f"Docker stopped the command on {self._node_name}: {task.status.error or task.status.message}\n"
                "check what it has done before you run it again"
            )
        if exit_code == LOST_CONTAINER_CODE:
            text = f"Docker reports the exit code {exit_code}, as it also does if {self._node_name} has restarted"
            self._context.out.show(Note(text))
        return exit_code

    async def _follow_task(self) -> Task:
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(self._follow_log)
            try:
                await retry_through_outages(self._context, self._wait_for_end)
            except SwarmError as error:
                if _is_not_found(error):
                    raise ChangeUnconfirmed(
                        f"{self._name} was removed, which stops the command; "
                        "check what it has done before you run it again"
                    ) from None
                raise self._keep(f"the command may still be running: {error.__context__ or error}") from None
            nursery.cancel_scope.cancel()
        assert self._task is not None
        if not self._task.node_id:
            raise await self._give_up(self._task)
        if not self._task.status.state.is_terminal:
            raise self._keep(f"{self._node_name} is down, so the command's result is unknown", "once it is back, ")
        return self._task

    async def _wait_for_end(self) -> None:
        """Wait until the task has ended, its node is down, or it has found no node in time."""
        self._log_read.cancel()  # after an outage
        give_up_at = trio.current_time() + UNPLACED_MAX_S
        pause_s = POLL_S
        while True:
            await self._poll()
            task = self._task
            if task is not None and (task.status.state.is_terminal or self._is_node_down):
                return
            if task is not None and not task.node_id and trio.current_time() > give_up_at:
                return
            await trio.sleep(pause_s)
            pause_s = min(POLL_MAX_S, POLL_GROWTH * pause_s)

    async def _poll(self) -> None:
        if await self._swarm.read_nodes(self._nodes):
            self._log_read.cancel()  # a node that has moved to another manager sends nothing more for an old request
        listing = await self._swarm.get("/tasks", filters(service=[self._id]))
        tasks = (read_task(JsonFields(task), self._source) for task in listing)
        self._task = min(tasks, key=lambda task: task.created_at, default=None)
        nodes = self._nodes.build(self._swarm.cluster, self._swarm.now()).nodes
        self._node = next((node for node in nodes if self._task and node.id == self._task.node_id), None)

    @property
    def _is_node_down(self) -> bool:
        return self._node is not None and self._node.status.state is NodeState.DOWN

    @property
    def _node_name(self) -> str:
        return self._node.name if self._node is not None else "its node"

    async def _follow_log(self) -> None:
        while True:
            if self._task is None or self._task.status.state is not TaskState.RUNNING:
                await trio.sleep(POLL_S)
                continue
            with trio.CancelScope() as self._log_read, suppress(SwarmError):
                await self._output.read(self._task.id, follow=True)
            await trio.sleep(LOG_RETRY_S)

    async def _copy_rest_of_output(self, task: Task) -> None:
        async def read_log() -> None:
            for _ in range(LOG_ATTEMPTS_MAX - 1):
                with suppress(LogIncomplete):
                    await self._output.read(task.id, follow=False)
                    return
                await trio.sleep(LOG_RETRY_S)
                await self._swarm.verify()  # if the manager is the cause, wait as for any outage
            await self._output.read(task.id, follow=False)

        try:
            await retry_through_outages(self._context, read_log)
        except SwarmError as error:
            exit_code = own_exit_code(task.status)
            ending = "was stopped" if exit_code is None else f"exited with {exit_code}"
            cause = error.__context__ if isinstance(error, ChangeUnconfirmed) else error
            raise self._keep(f"the command {ending}, but its output may be incomplete: {cause}") from None

    def _keep(self, problem: str, condition: str = "") -> ChangeUnconfirmed:
        """Return the error for an unknown result. The service stays, as the only record of what has happened."""
        self._must_remove = False
        advice = f"{condition}see: swarmtui service ps {self._name}; {leftover_advice(self._name)}"
        return ChangeUnconfirmed(f"{problem}\n{advice}")

    async def _give_up(self, task: Task) -> ChangeUnconfirmed | CommandFailed:
        """Remove a service whose task has found no node. Docker may have found one since the last poll."""
        try:
            await self._swarm.delete(f"/services/{self._id}")
            self._must_remove = False
            remaining = await self._fetch_task(task.id)
        except SwarmError as error:
            return self._keep(f"the command has not started, but still may: {error}")
        if remaining is not None and remaining.node_id:
            return ChangeUnconfirmed("the command was stopped just as it started; check what it has done")
        reason = task.status.error or "Docker has not given it a node"
        return CommandFailed(f"the command did not start: {reason}\ntry again later, and see: swarmtui node ls")

    async def remove(self) -> None:
        """Remove the service, unless it is kept. That stops a command that still runs, so wait until it has ended."""
        if not self._must_remove:
            return
        if not await self._delete():
            self._context.interrupted = ""
            has_ended = self._task is not None and self._task.status.state.is_terminal
            state = "has ended" if has_ended else "may still be running"
            text = f"the command {state}, and its service could not be removed; {leftover_advice(self._name)}"
            self._context.out.show(Note(text))
            return
        self._context.interrupted = f"Docker is stopping the command on {self._node_name}"
        if self._task is None:
            return
        grace_s = self._source.spec.task_template.container_spec.stop_grace_period_ns / SECOND_NS
        with trio.move_on_after(grace_s + CLEANUP_MAX_S), suppress(SwarmError):
            task: Task | None = self._task
            while task is not None and not task.status.state.is_terminal:
                await trio.sleep(POLL_S)
                task = await self._fetch_task(task.id)
            self._context.interrupted = "the command was stopped"

    async def _delete(self) -> bool:
        """Return whether the service is gone. Without its ID, its creation may still be under way."""
        with trio.move_on_after(CLEANUP_MAX_S):
            try:
                await self._swarm.delete(f"/services/{self._id or self._name}")
            except SwarmError as error:
                return _is_not_found(error) and bool(self._id)
            return True
        return False

    async def _fetch_task(self, task_id: str) -> Task | None:
        """Return None once Docker has deleted the task."""
        try:
            return read_task(JsonFields(await self._swarm.get(f"/tasks/{task_id}")), self._source)
        except SwarmRefused as error:
            if _is_not_found(error):
                return None
            raise


def _is_not_found(error: SwarmError) -> bool:
    return isinstance(error, SwarmRefused) and error.status == HTTPStatus.NOT_FOUND
