"""Runs a container's `post_start` and `pre_stop` commands."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial

import trio

from swarmtui.agent.containers.outages import retry_while_engine_down
from swarmtui.agent.task.executor import ignore_progress
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.objects.specs import Hook

HOOK_LIMIT_S = 300.0  # for each `post_start` or `pre_stop` command


async def run_hooks(engine: Engine, container: str, key: str, hooks: Iterable[Hook]) -> None:
    """Run the hooks in the container, one after another. Raises EngineRefused and EngineAway.

    `key` is "post_start" or "pre_stop", and is used only in error messages.
    """
    for hook in hooks:
        settings = {"User": hook.user, "Privileged": hook.privileged, "WorkingDir": hook.dir, "Env": list(hook.env)}
        exec_id = await engine.create_exec(container, hook.command, settings)
        with trio.move_on_after(HOOK_LIMIT_S) as limit:
            last_line = await engine.run_exec(exec_id)
        if limit.cancelled_caught:
            raise EngineRefused(500, f"{key} hook {hook.command[0]} timed out after {HOOK_LIMIT_S:g} s")
        if code := await engine.exec_exit_code(exec_id):
            text = f"{key} hook {hook.command[0]} exited with code {code}: {last_line}"
            raise EngineRefused(500, text.removesuffix(": "))


class PostStart:
    """A container's `post_start` hooks. They stay due until they succeed, so an engine outage cannot skip them."""

    def __init__(self, engine: Engine, hooks: tuple[Hook, ...]) -> None:
        self._engine = engine
        self._hooks = hooks
        self.is_due = True
        self.succeeded = trio.Event()
        self._failure = ""
        self._run_lock = trio.Lock()

    async def run(self, container: str) -> str:
        """Run the hooks if they are due. Return why they failed, or ""."""
        due_hooks = self._hooks if self.is_due else ()
        run = partial(run_hooks, self._engine, container, "post_start", due_hooks)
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
