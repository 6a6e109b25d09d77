"""Random histories, in which another server takes and frees the port of `db` while the user works on the project.

After each step, no process has started with that server's address unless the step asked for it, and the migration has
run at most once. If nothing is in its way, `up` succeeds and every process has the file's release.
"""

import random

import pytest
import trio

from tests.system.virtual.taken_ports.project import (
    NEW_PORT,
    PORT,
    STYLES,
    cut_power,
    port_of,
    write_project,
)
from tests.system.virtual.world import World, simulate

STEPS = 10
COMMANDS = (
    *["up -d", "up -d", "up -d worker", "up -d db", "up -d --force-recreate", "down", "down"],
    *["start", "start migrate", "start worker", "stop", "stop worker", "kill worker", "kill db"],
    *["restart", "restart worker", "restart db", "restart worker db", "restart --yes n1"],
    *["scale web=3", "scale web=1", "service update --force web"],
)


class History:
    def __init__(self, world: World, seed: int) -> None:
        self.world = world
        self.chance = random.Random(seed)
        self.style = self.chance.choice(STYLES)
        self.taken = world.network.foreign_servers
        self.port = PORT
        self.address_port = PORT
        self.release = 1
        self.checked_count = 0  # of the world's tasks

    async def play(self) -> None:
        self.write()
        if self.chance.random() < 0.5:
            await self.run("up -d")
            await self.run(self.chance.choice(["down", "stop"]))
        await self.take_port()
        await self.run("up -d")
        weights = {
            self.run_any_command: 10,
            self.take_port: 4,
            self.free_port: 2,
            self.move_port: 3,
            self.move_port_but_no_address: 2,
            self.edit_release: 2,
            self.use_other_server: 1,
            self.cut_power: 2,
        }
        for step in self.chance.choices(list(weights), list(weights.values()), k=STEPS):
            print(step.__name__)
            await step()
        self.address_port = self.port
        self.write()
        await self.free_port()
        await self.run("up -d")

    def write(self) -> None:
        write_project(self.world, self.port, self.style, self.release, self.address_port)

    async def run(self, line: str) -> None:
        result = await self.world.run(line)
        print(f"  {line}: {result.code} (db {self.port}, {self.style} {self.address_port}, taken {list(self.taken)})")
        await trio.sleep(self.chance.choice([0.1, 5]))
        self.check_new_processes()
        if line == "up -d" and not {self.port, self.address_port} & self.taken.keys():
            assert result.code == 0, result.error
            callers = (task for task in self.world.running() if task.service != "db")
            assert {task.environment["RELEASE"] for task in callers} <= {str(self.release)}

    def check_new_processes(self) -> None:
        callers = [task for task in self.world.tasks[self.checked_count :] if task.service != "db"]
        self.checked_count = len(self.world.tasks)
        assert [task for task in callers if port_of(task) in self.taken] == []
        assert sum(task.service == "migrate" for task in callers) <= 1

    async def run_any_command(self) -> None:
        await self.run(self.chance.choice(COMMANDS))

    async def take_port(self) -> None:
        if self.port in self.taken:
            return
        await self.run(self.chance.choice(["down", "stop"]))  # until then, the host has the port
        self.taken[self.port] = "postgres"

    async def free_port(self) -> None:
        self.taken.pop(self.port, None)
        await trio.sleep(self.chance.choice([0.1, 5]))
        self.check_new_processes()

    async def move_port(self) -> None:
        self.address_port = NEW_PORT if self.port == PORT else PORT
        await self.move_port_but_no_address()

    async def move_port_but_no_address(self) -> None:
        self.port = NEW_PORT if self.port == PORT else PORT
        self.write()
        await self.run("up -d")

    async def edit_release(self) -> None:
        self.release += 1
        self.write()
        await self.run("up -d")

    async def use_other_server(self) -> None:
        """Ask for the other server, and take that back. The protection must then hold again."""
        if self.address_port != self.port:  # the address would stay on that server, as the user has asked
            return
        for line in ("up -d --scale db=0", "scale db=1"):
            await self.world.run(line)
        self.checked_count = len(self.world.tasks)

    async def cut_power(self) -> None:
        cut_power(self.world)
        if self.chance.random() < 0.5:  # the other server starts with the machine
            self.taken[self.port] = "postgres"
        await self.run("up -d")


@pytest.mark.parametrize("seed", range(3))
def test_no_history_reaches_the_other_server(seed: int):
    simulate(lambda world: History(world, seed).play(), seed)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(3, 300))
def test_no_history_of_many_reaches_the_other_server(seed: int):
    simulate(lambda world: History(world, seed).play(), seed)
