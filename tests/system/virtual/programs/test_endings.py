"""Every command that waits for a service ends with what its callers, the next `status` and the console find."""

import json
import random

import pytest
import tomli_w
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.interpreter import captured_run
from tests.system.virtual.programs.last_lines import last_line
from tests.system.virtual.programs.servers import ASSIGNED_PORT, CONSOLE_DELAY_S, PORT, Observer, Servers
from tests.system.virtual.world import simulate, simulated

pytestmark = pytest.mark.slow

SOAK_RUNS = 30
COMMANDS = ("apply", "restart", "restart-all", "restart-task", "start", "scale", "update", "rollback", "secret")
CONDITIONS = ("works", "is-slow", "never-listens", "quits")
CREATE = "service create --name web --publish 8000:auto"
SERVER = "sh server.sh uses-assigned-port"


async def start_empty_cluster(world) -> Servers:
    world.write("cluster.toml", "[cluster]\nmanagers = 1\nworkers = 0")
    await world.must("up -d")
    return Servers(world)


class Run:
    """Creates a server with `origin`, and then gives it new tasks with each command, in a random condition."""

    def __init__(self, world, origin: str, seed: int, conditions) -> None:
        self._conditions = conditions
        self._world = world
        self._origin = origin
        self._chance = random.Random(seed)
        self._name = "app_web" if origin == "deploy" else "web"
        self._has_fixed_port = origin == "up"
        self._version = 0

    async def play(self, commands) -> None:
        self._servers = await start_empty_cluster(self._world)
        self._world.write("token", "0")
        await self._world.must("secret create token token")
        observer = Observer(self._world, PORT if self._has_fixed_port else ASSIGNED_PORT, self._name)
        async with observer.watching_console():
            for command in ("apply", *self._chance.sample(commands, len(commands))):
                self._version += 1
                line = await self._prepare(command)
                self._set_condition(self._chance.choice(self._conditions))
                await observer.check_command(line)
                await observer.check_status(after_s=CONSOLE_DELAY_S)
                self._set_condition("works")
                await self._world.must(f"restart -y {self._name}")

    def _set_condition(self, condition: str) -> None:
        self._servers.start_s = {"works": 0, "is-slow": 7, "never-listens": 3600, "quits": 7}[condition]
        self._servers.quits_at_start = condition == "quits"

    async def _prepare(self, command: str) -> str:
        """Do what must come before the command, and return its line."""
        world = self._world
        name = self._name
        update = f"service update --env-add CHANGE={self._version} {name}"
        match command:
            case "apply":
                return await self._prepare_to_apply()
            case "start":
                await world.must(f"stop -y {name}")
                return f"start {name}"
            case "scale":
                await world.must(f"scale {name}=0")
                return f"scale {name}=1"
            case "update":
                return update
            case "rollback":
                await world.must(update)
                return f"service rollback {name}"
            case "secret":
                await world.must(f"service update --secret-add token {name}")
                world.write("token", str(self._version))
                return "secret update token token"
            case "restart-task":
                (task,) = await world.rows("ps")
                return f"restart -y {task['Name']}"
            case "restart-all":
                return "restart -y"
        return f"restart -y {name}"

    async def _prepare_to_apply(self) -> str:
        if self._origin == "create":
            await self._world.run("service rm web")
            return f"{CREATE} --restart-condition on-failure -- {SERVER}"
        web = {
            "command": "sh server.sh retries $PORT" if self._has_fixed_port else SERVER,
            "ports": [f"{PORT}:{PORT}" if self._has_fixed_port else "8000:auto"],
            "environment": [f"VERSION={self._version}"],
            "deploy": {"restart_policy": {"condition": "on-failure"}},
        }
        if self._origin == "deploy":
            self._world.write("stack.yaml", json.dumps({"services": {"web": web}}))
            return "stack deploy --detach=false -c stack.yaml app"
        file = {"cluster": {"managers": 1, "workers": 0}, "services": {"web": web}}
        self._world.write("cluster.toml", tomli_w.dumps(file))
        return "up -d"


def check_run(seed: int, commands=COMMANDS, conditions=CONDITIONS) -> None:
    origin = ("up", "create", "deploy")[seed % 3]
    simulate(lambda world: Run(world, origin, seed, conditions).play(commands), seed)


@pytest.mark.parametrize("seed", range(3))
def test_each_command_names_a_server_that_never_listens(seed):
    check_run(seed, COMMANDS[seed::3], ["never-listens"])


@pytest.mark.soak
@pytest.mark.parametrize("number", range(SOAK_RUNS))
def test_no_last_line_of_a_random_run_contradicts_the_next_status(number):
    check_run(random.SystemRandom().randrange(1 << 32))


@simulated
async def test_silent_servers_share_one_period_and_are_never_called_converged(world):
    await start_empty_cluster(world)
    services = {f"s{port}": {"command": "sleep infinity", "ports": [f"{port}:auto"]} for port in (8000, 8001, 8002)}
    world.write("stack.yaml", json.dumps({"services": services}))
    for line in ("stack deploy --detach=false -c stack.yaml app", "restart -y"):
        with trio.fail_after(15):
            result = await world.run(line)
        assert result.code == 0
        assert "converged" not in result.error
        assert last_line(line, result).endswith("but not healthy (3 SERVICES NOT ANSWERING)")


@simulated
async def test_only_a_new_server_of_the_command_itself_is_waited_for(world):
    await start_empty_cluster(world)
    with trio.fail_after(0.5):
        await world.must("service create --detach --name silent --replicas 2 --publish 8001:auto -- sleep infinity")
    with trio.fail_after(2):
        assert (await world.run(f"{CREATE} -- {SERVER}")).error.endswith("(Service web converged)\n")
    await trio.sleep(15)
    with trio.fail_after(6):
        assert (await world.run("scale web=2")).error.endswith("(Service web converged)\n")
        assert (await world.run("scale silent=1")).error.endswith("done, but not healthy (silent NOT ANSWERING)\n")


@simulated
async def test_an_unused_debug_port_delays_no_command(world):
    await start_empty_cluster(world)
    create = "service create --name worker --publish 9229:9229 --update-monitor 1s -- sleep infinity"
    for line in (create, "restart -y worker", "service update --env-add A=1 worker"):
        with trio.fail_after(5):
            assert (await world.run(line)).error.endswith("(Service worker converged)\n")


@simulated
async def test_a_program_that_has_listened_before_is_waited_for(world):
    servers = await start_empty_cluster(world)
    await world.must(f"service create --name api --publish {PORT}:{PORT} -- sh server.sh retries")
    servers.start_s = 3600
    assert (await world.run("restart -y api")).error.endswith("done, but not healthy (api NOT ANSWERING)\n")


@pytest.mark.parametrize(
    ("flags", "ending"),
    [
        ("--publish 8000:auto --quiet", "done, but not healthy (api NOT ANSWERING)"),
        ("--publish 8000:auto --mode global --constraint node.labels.a==b", "done, but not healthy (api STUCK)"),
    ],
)
@simulated
async def test_the_last_line_says_what_is_wrong_and_the_command_succeeds(world, flags, ending):
    await start_empty_cluster(world)
    result = await world.run(f"service create --name api {flags} -- sleep infinity")
    assert result.code == 0
    assert result.error.splitlines()[-1] == ending


@pytest.mark.parametrize("fault", ["kill -y web", "kill -y n1", "pause -y n1", "down"])
@simulated
async def test_a_fault_during_the_time_to_listen_is_named_but_fails_nothing(world, fault):
    await start_empty_cluster(world)
    create = world.start(f"{CREATE} --restart-condition none -- sleep infinity")
    await trio.sleep(4)
    await world.must(fault)
    with trio.fail_after(20):
        result = await create.wait()
    assert result.code == 0
    assert "converged" not in result.error
    assert result.error.splitlines()[-1].startswith("done, but not ")


@simulated
async def test_a_frozen_host_is_named_but_fails_nothing(world):
    await start_empty_cluster(world)
    create = world.start(f"{CREATE} -- sleep infinity")
    await trio.sleep(4)
    world.hosts[world.cluster_directory].process.pause()
    result = await create.wait()
    assert result.code == 0
    assert result.error.endswith("done, but not healthy (HOST SILENT)\n")


@simulated
async def test_the_time_to_listen_ends_before_the_consoles_time_limit(world, monkeypatch):
    await start_empty_cluster(world)
    await world.must(f"{CREATE} --replicas 0 -- sleep infinity")
    monkeypatch.setattr(captured_run, "COMMAND_TIMEOUT_S", 5.0)
    async with connect_to(world.cluster_directory) as cluster:
        answer = await captured_run.run_captured(cluster, ["service", "scale", "web=1"])
    assert answer.exit_code == 0
    assert "not known to be healthy" in answer.error
