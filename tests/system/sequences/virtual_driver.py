"""Performs actions on the virtual cluster."""

import shlex
from contextlib import suppress

import trio

from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.objects.records import Service, Task
from swarmtui.store import Store
from swarmtui.wire.certificates import preload_credentials
from tests.system.sequences.actions import Command, PowerCut
from tests.system.sequences.driver import COMMAND_LIMIT_S, POLL_S, PROGRAM, TIMEOUT_S, Driver, Entry, Finding, Result
from tests.system.sequences.virtual_program import Program
from tests.system.virtual.world import World


class VirtualDriver(Driver):
    def __init__(self, world: World) -> None:
        super().__init__(world.root)
        self._world = world
        self._program = world.programs[PROGRAM.name] = Program(world.root / "shared")

    def journal(self) -> list[Entry]:
        return self._program.journal

    def serving(self) -> list[Entry]:
        return list(self._program.serving().values())

    async def update_states(self, directory: str, names: list[str]) -> dict[str, str]:
        store = await self._leaders_store(directory)
        updated = [service for service in store.all(Service) if service.update_status]
        return {service.name: service.update_status.state.value for service in updated if service.name in names}

    async def task_states(self, directory: str, name: str) -> set[str]:
        store = await self._leaders_store(directory)
        return {task.status.state.name.lower() for task in store.all(Task) if task.service_name == name}

    async def _leaders_store(self, directory: str) -> Store:
        """Reading the store is much cheaper than running a command."""
        nodes = self._world.hosts[self.root / directory / DIRECTORY_NAME].nodes.values()
        with trio.move_on_after(TIMEOUT_S):
            while not any(node.leader_term for node in nodes):
                await trio.sleep(POLL_S)
            return max(nodes, key=lambda node: node.leader_term).store
        raise Finding(f"{directory} has no leader")

    def _preload_credentials(self, directory: str) -> None:
        """Do as the process does from which real commands are forked. This saves a tenth of the CPU time."""
        layout = Layout(self.root / directory / DIRECTORY_NAME)
        with suppress(FileNotFoundError):
            preload_credentials(layout.certificate("admin"), layout.authority_certificate)

    async def _cut_power(self, cut: PowerCut) -> None:
        project = self.root / cut.directory
        if cut.words:
            running = self._world.start(shlex.join(cut.words), project)
            await trio.sleep(cut.delay_s)
            running.process.kill()
        if host := self._world.hosts.get(project / DIRECTORY_NAME):
            host.process.kill()

    async def _run(self, command: Command) -> Result:
        self._preload_credentials(command.directory)
        line = shlex.join(command.words)
        writes = command.kill.writes if command.kill else 0
        running = self._world.start(line, self.root / command.directory, kill_after_writes=writes)
        if command.signal:
            number, event = command.signal
            await self._wait_for(event, unless=lambda: not running.process.is_alive)
            running.send_signal(number)
        with trio.move_on_after(COMMAND_LIMIT_S) as limit:
            await running.process.wait()
        running.process.kill()
        code, out, error = await running.wait()
        if limit.cancelled_caught:
            self.last_output = out + error
            raise Finding(f"`{line}` hangs")
        return Result(code, out + error)
