"""On a busy machine, the host's report does not wait for its poll of the sockets. A verdict must."""

import pytest
import trio

from swarmtui.host.ports.listening import watch
from tests.system.virtual.programs.servers import ASSIGNED_PORT, Observer, Servers
from tests.system.virtual.world import simulated

pytestmark = pytest.mark.slow
each_duration = pytest.mark.parametrize("poll_s", [0.3, 1.5])


class SlowPolls:
    """Delays the result of each poll of the processes."""

    def __init__(self, monkeypatch, poll_s):
        self._poll_s = poll_s
        self._began = trio.Event()
        self.has_callers = False  # whether the published port has just turned a caller away
        monkeypatch.setattr(watch, "run_in_thread", self._poll)

    async def _poll(self, read, histories, now):
        facts = read(histories, now)
        self._began.set()
        if self.has_callers:
            for history in histories:
                history.declared[0].turned_away_at = now
        await trio.sleep(self._poll_s)
        return facts

    async def wait_for_next(self):
        self._began = trio.Event()
        await self._began.wait()


async def start_server(world):
    world.write("compose.yaml", "services: {web: {command: sh server.sh uses-assigned-port, ports: ['8000:auto']}}")
    servers = Servers(world)
    await world.must("up -d")
    return servers


@each_duration
@pytest.mark.parametrize("has_callers", [False, True])
@pytest.mark.parametrize(("command", "verdict"), [("status", ": HEALTHY"), ("up -d", "is up:")])
@simulated
async def test_a_server_that_listens_again_is_healthy(world, monkeypatch, poll_s, has_callers, command, verdict):
    polls = SlowPolls(monkeypatch, poll_s)
    servers = await start_server(world)
    observer = Observer(world, ASSIGNED_PORT)
    servers.is_broken = True
    polls.has_callers = has_callers
    (problem,) = (await observer.check_status())["problems"]
    assert ("connections are closed" in problem["cause"]) == has_callers
    await trio.sleep(10)
    await polls.wait_for_next()
    servers.is_broken = False
    polls.has_callers = False
    await world.until(lambda: not observer.failing(), 5, "the listener")
    assert verdict in await world.must(command)


@each_duration
@pytest.mark.parametrize("command", ["status", "up -d"])
@simulated
async def test_a_server_that_has_stopped_listening_is_not_healthy(world, monkeypatch, poll_s, command):
    polls = SlowPolls(monkeypatch, poll_s)
    servers = await start_server(world)
    await trio.sleep(20)
    await polls.wait_for_next()
    servers.is_broken = True
    await world.until(Observer(world, ASSIGNED_PORT).failing, 5, "the port to close")
    assert "web NOT ANSWERING" in await world.must(command)


@each_duration
@simulated
async def test_status_waits_for_only_one_new_poll(world, monkeypatch, poll_s):
    SlowPolls(monkeypatch, poll_s)
    await start_server(world)
    await trio.sleep(20)
    with trio.fail_after(2 * poll_s + 1):  # another poll may have just begun
        assert ": HEALTHY" in await world.must("status")
