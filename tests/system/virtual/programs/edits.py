"""Simulated programs whose code the test edits while they run, as under a reloader."""

from collections import Counter

import trio

from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

WRONG_ANSWER = "HTTP 500"
CHECKED = "command: sleep infinity, healthcheck: {test: sh check.sh, interval: 10m, retries: 1}"
OFTEN_CHECKED = CHECKED.replace("10m", "1m")


class Edits:
    """Runs `sh check.sh`, which fails for the services that are `broken`, and takes `check_s` for each service."""

    def __init__(self, world: World) -> None:
        self.broken: set[str] = set()
        self.check_s: dict[str, float] = {}
        self.check_counts: Counter[str] = Counter()
        self.has_overlap = False
        self._world = world
        self._checked_tasks: set[str] = set()
        world.programs["check.sh"] = self._check

    async def start(self, options: str = "", **services: str) -> None:
        """Start a project. Each value has the keys of a service."""
        lines = [f"  {name}: {{{keys}}}" for name, keys in services.items()]
        self._world.write("compose.yaml", "\n".join(["services:", *lines]))
        await self._world.must(f"up -d {options}")

    async def make_unhealthy(self, service: str) -> None:
        """Break a service that is OFTEN_CHECKED, and wait for its next check."""
        self.broken.add(service)
        count = self.check_counts[service]
        await self._world.until(lambda: self.check_counts[service] > count, 61, f"a check of {service}")
        await trio.sleep(1)

    async def _check(self, check: TaskProcess) -> int:
        task = check.environment["SWARMTUI_TASK"]
        self.check_counts[check.service] += 1
        self.has_overlap |= task in self._checked_tasks
        self._checked_tasks.add(task)
        try:
            await trio.sleep(self.check_s.get(check.service, 0.01))
        finally:
            self._checked_tasks.discard(task)
        if check.service in self.broken:
            check.last_line = WRONG_ANSWER
            return 1
        return 0
