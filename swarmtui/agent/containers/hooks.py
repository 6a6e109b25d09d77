"""Runs a container's `post_start` and `pre_stop` commands."""

from __future__ import annotations

from collections.abc import Iterable

import trio

from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.objects.specs import Hook

HOOK_LIMIT_S = 300.0  # limits `post_start` and `pre_stop` commands, since a starting task cannot be stopped


async def run_hooks(engine: Engine, container: str, key: str, hooks: Iterable[Hook]) -> None:
    """Run `post_start` or `pre_stop` commands in the container. Raises EngineRefused and EngineAway."""
    for hook in hooks:
        settings = {"User": hook.user, "Privileged": hook.privileged, "WorkingDir": hook.dir, "Env": list(hook.env)}
        program = await engine.create_exec(container, hook.command, settings)
        with trio.move_on_after(HOOK_LIMIT_S) as limit:
            last_line = await engine.run_exec(program)
        if limit.cancelled_caught:
            raise EngineRefused(500, f"{key} hook {hook.command[0]} timed out after {HOOK_LIMIT_S:g} s")
        if code := await engine.exec_exit_code(program):
            text = f"{key} hook {hook.command[0]} exited with code {code}: {last_line}"
            raise EngineRefused(500, text.removesuffix(": "))
