"""`status`, `up` and the console call a project healthy exactly if its callers are served and its nodes run."""

import json

import pytest
import trio

from tests.system.virtual.programs.console import open_console
from tests.system.virtual.programs.servers import OTHER_PORT, PORT, Observer, Servers
from tests.system.virtual.world import simulated

pytestmark = pytest.mark.slow
each_file = pytest.mark.parametrize("file", ["Procfile", "compose.yaml"])


def write_project(world, file="compose.yaml", habit="retries", others=""):
    """Write a project with the server `web`. In a Compose file, it also has a debug port that it never opens."""
    if file == "Procfile":
        world.write(file, f"web: sh server.sh {habit}\nworker: sleep infinity")
    else:
        web = f"{{command: sh server.sh {habit} $PORT, ports: ['{PORT}:{PORT}', '5678:5678']}}"
        world.write(file, f"services: {{web: {web}, {others}}}")
    return Servers(world)


@each_file
@simulated
async def test_a_server_that_stops_listening_is_reported_until_it_listens_again(world, file):
    servers = write_project(world, file)
    observer = Observer(world)
    await world.must("up -d")
    servers.is_broken = True
    assert (await observer.check_status())["headline"] == "web NOT ANSWERING"
    await observer.check_up()
    await world.must("restart web")
    await observer.check_status()
    servers.is_broken = False
    await observer.check_status()
    await observer.check_up()


@simulated
async def test_a_read_only_console_reports_a_silent_server_whose_port_variable_it_cannot_see(world):
    write_project(world, "Procfile").is_broken = True
    await world.must("up -d")
    async with open_console(world, "observer") as headline:
        await world.until(lambda: headline() == "web NOT ANSWERING", 20, "the headline")


@simulated
async def test_quick_reloads_are_healthy(world):
    servers = write_project(world)
    await world.must("up -d")
    for _ in range(2):
        servers.is_broken = True
        await world.until(lambda: not world.network.holder_of(PORT), 5, "the reload")
        status = world.start("status")
        await trio.sleep(2)
        servers.is_broken = False
        assert ": HEALTHY" in (await status.wait()).out
        await trio.sleep(10)


@simulated
async def test_a_server_that_never_listens_is_reported(world):
    write_project(world).is_broken = True
    observer = Observer(world)
    assert f"nothing is listening on port {PORT} of web.1" in await observer.check_up()
    await observer.check_status()


@pytest.mark.parametrize(("habit", "port"), [("retries", PORT), ("ignores-port", OTHER_PORT)])
@simulated
async def test_a_procfiles_web_is_reported_until_it_listens_somewhere(world, habit, port):
    servers = write_project(world, "Procfile", habit)
    servers.is_broken = True
    observer = Observer(world, port)
    await world.must("up -d")
    assert (await observer.check_status())["headline"] == "web NOT ANSWERING"
    await observer.check_up()
    servers.is_broken = False
    await observer.check_status()
    await observer.check_up()


@each_file
@pytest.mark.parametrize("has_listened", [False, True])
@simulated
async def test_a_restart_does_not_make_a_broken_server_healthy(world, file, has_listened):
    servers = write_project(world, file)
    servers.is_broken = not has_listened
    await world.must("up -d")
    servers.is_broken = True
    await Observer(world).check_status()
    await Observer(world).check_command("restart web")
    assert (await world.must("status")).startswith("shop: web NOT ANSWERING")


@each_file
@pytest.mark.parametrize(("command", "verdict"), [("status", ": HEALTHY"), ("up -d", "is up:")])
@simulated
async def test_the_replacement_of_a_broken_server_gets_time_to_listen(world, file, command, verdict):
    servers = write_project(world, file)
    servers.is_broken = True
    await world.must("up -d")
    await Observer(world).check_status()
    restart = world.start("restart web")
    await trio.sleep(2)
    running = world.start(command)
    await trio.sleep(3)
    servers.is_broken = False
    assert verdict in (await running.wait()).out
    assert "not healthy" not in (await restart.wait()).error


@simulated
async def test_status_says_once_that_a_task_has_never_passed_its_check(world):
    check = "{test: [CMD, 'false'], interval: 1s, retries: 1}"
    world.write("compose.yaml", f"services: {{db: {{command: sleep infinity, healthcheck: {check}}}}}")
    assert (await world.run("up -d")).code == 1
    assert (await world.must("status")).count("db is unhealthy") == 1


@simulated
async def test_up_names_a_debug_port_that_nobody_has_used_but_it_is_no_problem(world):
    write_project(world, others="worker: {command: sleep infinity, ports: ['9229:9229']}")
    last = json.loads((await world.must("up -d --format json")).splitlines()[-1])
    assert last["Name"].startswith("shop is up, but no port of worker is open: ")
    assert last["Healthy"]
    with trio.fail_after(2):
        assert "no port of worker is open" in await world.must("up -d")


@simulated
async def test_a_server_on_its_own_port_is_shown_there_and_reported_when_it_stops(world):
    servers = write_project(world, "Procfile", "ignores-port")
    observer = Observer(world, OTHER_PORT)
    await world.must("up -d")
    await observer.check_status()
    for listing in ("ps", "service ls"):
        table = await world.must(listing)
        assert f"127.0.0.1:{OTHER_PORT}/tcp" in table
        assert f":{PORT}/" not in table
        web = json.loads((await world.must(f"{listing} --format json")).splitlines()[0])
        assert web["Ports"] == f"127.0.0.1:{PORT}/tcp"
        assert web["ListeningPorts"] == [OTHER_PORT]
    servers.is_broken = True
    assert (await observer.check_status())["headline"] == "web NOT ANSWERING"
    servers.is_broken = False
    await observer.check_status()


@simulated
async def test_status_reports_a_crash_while_it_waits_for_a_reload(world):
    servers = write_project(world)
    await world.must("up -d")
    servers.is_broken = True
    await world.until(lambda: not world.network.holder_of(PORT), 5, "the reload")
    status = world.start("status")
    await trio.sleep(1)
    servers.has_quit = True
    assert (await status.wait()).out.startswith("shop: web EXITED")


@each_file
@simulated
async def test_a_server_that_exits_with_0_is_reported(world, file):
    servers = write_project(world, file)
    await world.must("up -d")
    servers.has_quit = True
    observer = Observer(world)
    assert (await observer.check_status())["headline"] == "web EXITED"
    await observer.check_up()


@each_file
@simulated
async def test_a_server_that_gives_up_on_its_taken_port_fails_up(world, file):
    write_project(world, file, "gives-up").start_other_program()
    observer = Observer(world)
    assert "is taken by httpd" in await observer.check_up(code=1)
    await observer.check_status()


@each_file
@simulated
async def test_a_server_that_waits_for_its_taken_port_is_reported_until_it_has_it(world, file):
    other = write_project(world, file).start_other_program()
    observer = Observer(world)
    await world.must("up -d --wait-timeout 5")
    assert (await observer.check_up()).count("is taken by httpd") == 1
    assert (await observer.check_status())["headline"] == "web UNREACHABLE"
    other.kill()
    await observer.check_status()


@simulated
async def test_the_holder_of_a_port_may_be_another_service(world):
    Servers(world)
    world.write("Procfile", "web: sh server.sh gives-up\napi: sh server.sh retries")
    await world.must("up -d api")
    assert "is taken by api" in await Observer(world).check_up(code=1)


@simulated
async def test_a_program_that_ignores_its_taken_port_is_healthy_at_once(world):
    other = write_project(world, "Procfile", "ignores-port").start_other_program()
    observer = Observer(world, OTHER_PORT)
    with trio.fail_after(5):
        notes = await observer.check_up()
    assert f"web.1 listens on port {OTHER_PORT}; its $PORT ({PORT}) belongs to httpd" in notes
    await observer.check_status()
    other.kill()
    await observer.check_status()


@simulated
async def test_what_the_user_has_turned_off_or_never_used_is_healthy(world):
    write_project(world, others="migrate: {command: 'true'}, worker: {command: sleep infinity, ports: ['9229:9229']}")
    observer = Observer(world)
    await world.must("up -d")
    await observer.check_status()
    await world.must("stop web")
    observer.port = None
    await observer.check_status()


@pytest.mark.parametrize("remedy", ["up -d", "node update --availability drain n2", "node rm --force n2"])
@simulated
async def test_a_dead_worker_is_reported_until_it_runs_or_is_not_needed(world, remedy):
    world.write("cluster.toml", "[cluster]\nmanagers = 1\nworkers = 1")
    observer = Observer(world, port=None)
    await world.must("up -d")
    world.nodes["n2"].kill_node()
    assert (await observer.check_status())["headline"] == "n2 DOWN"
    await world.must(remedy)
    observer.retired.add("n2")
    await observer.check_status()


@simulated
async def test_a_cluster_that_is_stopping_slowly_is_not_healthy(world):
    write_project(world)
    await world.must("up -d")
    (server,) = world.running("web")
    server.ignores_signals = True
    down = world.start("down")
    await trio.sleep(3)
    assert server.process.is_alive
    assert (await world.must("status")).startswith("shop: STOPPING")
    assert (await down.wait()).code == 0
