"""`program.sh` for the virtual cluster. Its journal is a list, and its volumes and marker files are real."""

from dataclasses import dataclass, field
from pathlib import Path

import trio

from tests.system.sequences.driver import Entry
from tests.system.virtual.tasks import TaskProcess

JOB_S = 0.2
BAD_JOB_S = 2.0
SHELL_START_S = 0.003
HOLD_POLL_S = 0.1


@dataclass
class Program:
    shared: Path
    journal: list[Entry] = field(default_factory=list)
    _ready: dict[TaskProcess, Entry] = field(default_factory=dict)

    def serving(self) -> dict[TaskProcess, Entry]:
        return {task: entry for task, entry in self._ready.items() if task.process.is_alive}

    async def __call__(self, task: TaskProcess) -> int:
        await trio.sleep(SHELL_START_S)
        match task.argv[1:]:
            case ["check"]:
                ready = {server.environment["SWARMTUI_TASK_DIR"] for server in self.serving()}
                return int(task.environment["SWARMTUI_TASK_DIR"] not in ready)
            case ["once", code]:
                self._note("once", _identify(task))
                return int(code)
            case ["job"]:
                return await self._run_job(_identify(task))
            case _:
                return await self._serve(task, _identify(task))

    async def _run_job(self, identity: Entry) -> int:
        self._note("job", identity)
        if "bad" in identity.version:
            await trio.sleep(BAD_JOB_S)
            self._note("failed", identity)
            return 1
        await trio.sleep(JOB_S)
        self._note("done", identity)
        return 0

    async def _serve(self, task: TaskProcess, identity: Entry) -> int:
        self._note("start", identity)
        while (self.shared / "hold").exists():
            await trio.sleep(HOLD_POLL_S)
        if "bad" in identity.version:
            return 1
        if (self.shared / "fail-once").exists():
            (self.shared / "fail-once").unlink()
            return 1
        await trio.sleep(float(task.environment.get("START_S", 0)))
        task.ignores_signals = True
        self._ready[task] = self._note("ready", identity)
        return await trio.sleep_forever()

    def _note(self, event: str, identity: Entry) -> Entry:
        entry = identity._replace(event=event, time=f"{trio.current_time():.4f}")
        self.journal.append(entry)
        return entry


def _identify(task: TaskProcess) -> Entry:
    """Return what all entries of this process have in common. The first process on a volume writes its ID there."""
    variables = task.environment
    version = "+".join(filter(None, (variables["VERSION"], variables.get("MODE"))))
    own_id = str(task.process.pid)
    data = "-"
    if "DATA" in variables:
        rows = Path(variables["DATA"], "rows")
        if not rows.exists():
            rows.write_text(own_id)
        data = rows.read_text()
    return Entry("", variables["PROJECT"], variables["SERVICE"], version, own_id, data, "")
