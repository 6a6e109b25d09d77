"""Runs a container's `post_start` and `pre_stop` commands, and records their output with the task's."""

from collections.abc import Iterable
from functools import partial

import trio

from swarmtui.agent.containers.outages import retry_while_engine_down
from swarmtui.agent.containers.streams import ContainerStreams
from swarmtui.agent.task.executor import ignore_progress
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.objects.specs import Hook

HOOK_LIMIT_S = 300.0  # for each `post_start` or `pre_stop` command
OUTPUT_WAIT_S = 1.0  # how long the rest of a hook's output may take, once the hook or its container has ended
OPEN_LINE_BYTES_MAX = 1024 * 1024  # a longer line is split


class HookRunner:
    """Runs the hooks of one task."""

    def __init__(self, engine: Engine, streams: ContainerStreams) -> None:
        self._engine = engine
        self._streams = streams
        self._ends: set[trio.Event] = set()  # one for each running hook; `pre_stop` may begin during `post_start`

    async def run(self, container: str, key: str, hooks: Iterable[Hook]) -> None:
        """Run the hooks in the container, one after another. Raises EngineRefused and EngineAway.

        `key` is "post_start" or "pre_stop", and is used only in error messages.
        """
        for hook in hooks:
            settings = {"User": hook.user, "Privileged": hook.privileged, "WorkingDir": hook.dir, "Env": list(hook.env)}
            exec_id = await self._engine.create_exec(container, hook.command, settings)
            with trio.move_on_after(HOOK_LIMIT_S) as limit:
                last_line = await self._run_and_record(exec_id)
            if limit.cancelled_caught:
                raise EngineRefused(500, f"{key} hook {hook.command[0]} timed out after {HOOK_LIMIT_S:g} s")
            if code := await self._engine.exec_exit_code(exec_id):
                text = f"{key} hook {hook.command[0]} exited with code {code}: {last_line}"
                raise EngineRefused(500, text.removesuffix(": "))

    async def wait_for_output(self) -> None:
        """After the container has exited, wait for the last output of the hooks that have ended with it."""
        with trio.move_on_after(OUTPUT_WAIT_S):
            for end in list(self._ends):
                await end.wait()

    async def _run_and_record(self, exec_id: str) -> str:
        output = _WholeLines(self._streams)
        end = trio.Event()
        self._ends.add(end)
        try:
            return await self._engine.run_exec(exec_id, output.add)
        finally:
            with trio.move_on_after(OUTPUT_WAIT_S, shield=True):
                await output.finish()
            self._ends.remove(end)
            end.set()


class _WholeLines:
    """Records a hook's output line by line, so that the program's output cannot end up inside one of its lines."""

    def __init__(self, streams: ContainerStreams) -> None:
        self._streams = streams
        self._open_lines: dict[int, bytes] = {}  # by the number of the hook's stream

    async def add(self, stream: int, data: bytes) -> None:
        text = self._open_lines.pop(stream, b"") + data
        lines, newline, self._open_lines[stream] = text.rpartition(b"\n")
        if newline:
            await self._streams.add_lines(lines + newline)
        if len(self._open_lines[stream]) >= OPEN_LINE_BYTES_MAX:
            await self._streams.add_lines(self._open_lines.pop(stream) + b"\n")

    async def finish(self) -> None:
        for line in filter(None, self._open_lines.values()):
            await self._streams.add_lines(line + b"\n")


class PostStart:
    """A container's `post_start` hooks. They stay due until they succeed, so an engine outage cannot skip them."""

    def __init__(self, engine: Engine, runner: HookRunner, hooks: tuple[Hook, ...]) -> None:
        self._engine = engine
        self._runner = runner
        self._hooks = hooks
        self.is_due = True
        self.succeeded = trio.Event()
        self._failure = ""
        self._run_lock = trio.Lock()

    async def run(self, container: str) -> str:
        """Run the hooks if they are due. Return why they failed, or ""."""
        due_hooks = self._hooks if self.is_due else ()
        run = partial(self._runner.run, container, "post_start", due_hooks)
        async with self._run_lock:
            try:
                await retry_while_engine_down(self._engine, ignore_progress, run)  # The workload reports the outage.
            except EngineRefused as error:
                self._failure = str(error)
            else:
                self.is_due = False
                self._failure = ""
                self.succeeded.set()
        return self._failure

    async def wait_for_failure(self) -> str:
        """Wait until no hook runs. Return why the last run failed, or ""."""
        async with self._run_lock:
            return self._failure
