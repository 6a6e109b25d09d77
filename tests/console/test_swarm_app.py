"""Tests the console on a Docker swarm: keys and outages on the fake engine, and a real swarm from a terminal."""

import copy
import gzip
import re
import subprocess
import sys
import time
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from swarmtui.console.keys.table import ALIASES, KEYS
from swarmtui.console.live import swarm_link
from swarmtui.console.model.swarm_assessment import SwarmAssessment
from swarmtui.docker_swarm import split_check
from swarmtui.health import stalled_update
from swarmtui.objects.records import Node, NodeStatus
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import NodeState
from tests.commands.docker_swarm.shell import writes
from tests.console.support.real_terminal import on_terminal
from tests.console.support.swarm_screen import run_scene
from tests.docker_swarm.fake_containers import check_runs, end_containers, inspections
from tests.docker_swarm.fake_engine import force_new_cluster
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster


@pytest.fixture
def console(fake_swarm, tmp_path, monkeypatch):
    """Return a function that runs a scene on a swarm: managers n1 to n3, worker n4, services solo and shop_web."""
    monkeypatch.chdir(tmp_path)
    fake_swarm.add_node("n4")
    fake_swarm.add_service("shop_web", 4, {"PASSWORD": "hunter2"}, stack="shop")
    fake_swarm.add_service("solo")

    def run(scene, *, write=False, size=(160, 48), contexts=fake_swarm.context):
        async def after_first_poll(screen):
            await screen.shows("solo")
            await scene(screen)

        run_scene(after_first_poll, contexts, write=write, size=size)

    return run


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.parametrize("size", [(80, 24), (160, 48)])
def test_the_screen_shows_dockers_state_and_no_raft_details(console, fake_swarm, size):
    async def scene(screen):
        text = await screen.shows("prod", "read-only", "n1 leads", "3 of 3", "4/4")
        assert not re.search(r"\bterm\b|Raft|commit", text)
        fake_swarm.kill_node("n1")
        text = await screen.shows("n2 leads", "AT RISK", "UNREACHABLE", "n1 is down: heartbeat failure", "4/4")
        assert "5/4" not in text

    console(scene, size=size)


@pytest.mark.slow
@pytest.mark.parametrize(("size", "origin"), [((80, 24), "←n4"), ((160, 48), "from n4")])
def test_the_table_and_the_cards_show_where_a_task_went(console, fake_swarm, size, origin):
    async def scene(screen):
        fake_swarm.kill_node("n4")
        await screen.shows(origin, "n4 is down", "✗ shop_web.4")

    console(scene, size=size)


@pytest.mark.slow
@pytest.mark.parametrize(("end", "headline"), [("complete", "HEALTHY"), ("failed", "solo UPDATE PAUSED")])
def test_a_migrations_paused_update_is_shown_only_if_it_failed(console, fake_swarm, end, headline):
    service = fake_swarm.find("services", "solo")
    service["Spec"]["TaskTemplate"]["RestartPolicy"] = {"Condition": "none"}
    (task,) = fake_swarm.tasks_of("solo")
    task["Spec"]["RestartPolicy"] = {"Condition": "none"}

    async def scene(screen):
        service["UpdateStatus"] = {"State": "updating"}
        await screen.shows("solo UPDATING")
        with fake_swarm.changed:
            fake_swarm.set_task(task, end)
            task["DesiredState"] = "shutdown"
            service["UpdateStatus"] = {"State": "paused"}
        text = await screen.shows(headline)
        assert ("update paused" in text) is (end == "failed")

    console(scene)


@pytest.mark.slow
@pytest.mark.parametrize("size", [(80, 24), (160, 48)])
def test_a_split_is_shown_for_as_long_as_both_sides_answer(console, fake_nodes, monkeypatch, tmp_path, size):
    monkeypatch.setattr(swarm_link, "SPLIT_CHECK_INTERVAL_S", 0.5)
    monkeypatch.setattr(split_check, "SPLIT_CHECK_LIMIT_S", 60)  # for a busy machine

    async def scene(screen):
        force_new_cluster(fake_nodes[2])
        await screen.shows("✗ SPLIT", "at n1,n2 the leader is n1", "(managers: n3)")
        await screen.type("record split.rec")
        await screen.shows("split.rec")
        fake_nodes[2].disconnect()
        await screen.shows("HEALTHY")

    console(scene, size=size, contexts="n1,n2,n3")
    RealCluster(tmp_path).run("replay", "split.rec", "--save", "split.txt")
    assert "at n1,n2 the leader is n1" in (tmp_path / "split.txt").read_text()


@pytest.mark.slow
def test_why_a_container_ended_is_asked_once_and_shown_without_the_checks_output(console, fake_swarm):
    async def scene(screen):
        with fake_swarm.changed:
            fake_swarm.add_crashes("solo", run_s=2, delay_s=5, ended_in_s=0)
            end_containers(fake_swarm, "solo", check_runs((127, "swordfish")))
        text = await screen.shows("solo", "its health check's program is missing", "{{json .State.Health}}")
        assert "swordfish" not in text
        await screen.type("status")
        await screen.shows("solo CRASHING, leader n1")
        assert list(inspections(fake_swarm).values()) == [1, 1, 1]

    console(scene)


@pytest.mark.slow
def test_a_crash_loop_is_judged_by_the_managers_clock(console, fake_swarm):
    async def scene(screen):
        fake_swarm.add_crashes("solo", run_s=2, delay_s=5, ended_in_s=fake_swarm.clock_ahead_s)
        await screen.shows("solo CRASHING")

    fake_swarm.clock_ahead_s = 600
    console(scene)


def test_a_task_is_lost_at_the_time_when_its_node_went_down():
    node = Node(id="id4", spec=NodeSpec("n4"), status=NodeStatus(NodeState.DOWN), updated_at=50.0)
    assessment = SwarmAssessment({}, [node], SimpleNamespace(managers=()), 60.0)
    assert assessment.outages.died == {"n4": assessment.banner.since} == {"n4": 50.0}


@pytest.mark.slow
def test_errors_updates_and_logs_are_shown(console, fake_swarm):
    async def scene(screen):
        fake_swarm.set_task(fake_swarm.tasks_of("solo")[0], "rejected", "No such image: box:1")
        await screen.shows("No such image: box:1")
        await screen.press("end")
        fake_swarm.log(fake_swarm.tasks_of("shop_web")[1], "GET /cart 200")
        await screen.shows("shop_web.2@n2", "GET /cart 200")
        with fake_swarm.changed:
            service = fake_swarm.find("services", "shop_web")
            spec = copy.deepcopy(service["Spec"])
            spec["TaskTemplate"]["ContainerSpec"] |= {"Image": "box:2", "Env": ["PASSWORD=swordfish"]}
            fake_swarm.update_service(service, spec)
            service["UpdateStatus"] |= {"State": "updating", "Message": "update in progress"}
        await screen.shows("updating 4/4")
        await screen.press("enter")
        text = await screen.shows("Image: box:1 → box:2", "Env.PASSWORD: <hidden> → <hidden>")
        assert not re.search("hunter2|swordfish", text)

    console(scene)


@pytest.mark.slow
def test_the_output_pane_says_if_the_log_driver_keeps_nothing(console, fake_swarm):
    async def scene(screen):
        await screen.type("logs solo")
        await screen.shows("Docker keeps no output")

    fake_swarm.tasks_of("solo")[0]["Spec"]["LogDriver"] = {"Name": "none"}
    console(scene)


@pytest.mark.slow
def test_the_output_pane_follows_a_stack(console, fake_swarm):
    async def scene(screen):
        await screen.type("logs shop")
        await screen.shows("GET /cart 200", "checkpoint done")

    fake_swarm.add_service("shop_db", stack="shop")
    fake_swarm.log(fake_swarm.tasks_of("shop_web")[0], "GET /cart 200")
    fake_swarm.log(fake_swarm.tasks_of("shop_db")[0], "checkpoint done")
    console(scene)


@pytest.mark.slow
def test_a_task_that_moves_is_not_blamed_on_an_older_failure(console, fake_swarm):
    async def scene(screen):
        with fake_swarm.changed:
            service = fake_swarm.find("services", "solo")
            fake_swarm.set_task(fake_swarm.tasks_of("solo")[0], "failed", "task: non-zero exit (3)")
            fake_swarm.update_service(service, service["Spec"])
            fake_swarm.kill_node("n1")
            fake_swarm.set_task(fake_swarm.tasks_of("solo")[-1], "preparing")
        assert "restarting" not in await screen.shows("0/1", "preparing")

    console(scene)


@pytest.mark.slow
def test_a_pending_promotion_and_a_managers_fallback_address_are_shown(console, fake_swarm):
    async def scene(screen):
        with fake_swarm.changed:
            fake_swarm.find("nodes", "n1")["Status"]["Addr"] = "0.0.0.0"
            fake_swarm.find("nodes", "n4")["Spec"]["Role"] = "manager"
        assert "192.0.2.1" in await screen.shows("promoting")

    console(scene)


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "word"), [("lose_leader", "NO LEADER"), ("disconnect", "NO CONNECTION")])
def test_the_last_state_stays_on_screen_and_keys_work_during_an_outage(console, fake_swarm, fault, word):
    async def scene(screen):
        getattr(fake_swarm, fault)()
        text = await screen.shows(word, "solo", "4/4")
        assert "n1 leads" not in text
        await screen.press("end", "enter")
        await screen.shows("service shop_web", "spec, without defaults")
        await screen.press("escape", "R")
        await screen.shows("swarmtui --docker prod --write restart shop_web")
        fake_swarm.recover()
        await screen.shows("HEALTHY", "n1 leads")

    console(scene, write=True)
    assert not writes(fake_swarm)


@pytest.mark.slow
def test_without_write_no_key_or_command_sends_a_change(console, fake_swarm):
    changing = [key.key for key in KEYS if key.changes] + list(ALIASES) + ["s"]

    async def scene(screen):
        for pane in "023":
            for key in changing:
                await screen.press(pane, key)
                assert screen.app.screen is screen.app.main_screen, key
        for line, answer in {
            "scale solo=2": "needs --write",
            "exec solo sh": "is open read-only",
            "up": "not available",
            "kill n1": "not available",
        }.items():
            await screen.type(line)
            await screen.shows(line.split()[0], answer)
        await screen.type("--write drain n2")
        await screen.shows("--write needs --docker")

    console(scene)
    assert not writes(fake_swarm)


@pytest.mark.slow
def test_the_page_of_a_node_lists_its_volumes(console, fake_swarm):
    fake_swarm.find("nodes", "n1")["Spec"]["Labels"]["swarmtui.volume.shop_rows"] = "yes"

    async def scene(screen):
        await screen.press("0", "enter")
        assert re.search(r"volumes +shop_rows", await screen.shows("shop_rows"))

    console(scene)


@pytest.mark.slow
def test_with_write_each_key_asks_first(console, fake_swarm):
    async def scene(screen):
        await screen.press("N", "3", "enter")
        await screen.shows("Change the swarm at prod?", "scale solo from 1 to 3", "quorum is not affected")
        await screen.press("n")
        await screen.shows("solo", "1/1")
        assert not writes(fake_swarm)
        await screen.press("0", "right", "right", "M")
        await screen.shows("demote n3", "managers 3 -> 2")
        await screen.press("y")
        await screen.shows("2 of 2")

    console(scene, write=True)
    assert [request.body["Role"] for request in writes(fake_swarm)] == ["worker"]


@pytest.mark.slow
def test_the_past_and_a_recording_show_a_failover_without_values(console, fake_swarm, tmp_path):
    async def scene(screen):
        await screen.type("record incident.rec")
        fake_swarm.kill_node("n1")
        await screen.shows("n2 leads")
        await screen.press("left_curly_bracket")
        await screen.shows("PAST", "n2 leads")
        await screen.press("at", *"connected", "enter")
        await screen.shows("PAST", "n1 leads")
        await screen.press("space")
        await screen.shows("n2 leads")

    console(scene)
    assert b"hunter2" not in gzip.decompress((tmp_path / "incident.rec").read_bytes())
    shell = RealCluster(tmp_path)
    assert "node n1 is down" in shell.run("replay", "incident.rec", "--events").stdout
    for at, leader in ((), "n1"), (("--at", "is the leader"), "n2"):
        shell.run("replay", "incident.rec", *at, "--save", f"{leader}.txt")
        assert f"{leader} leads" in (tmp_path / f"{leader}.txt").read_text()


@pytest.mark.slow
def test_a_real_swarm_is_scaled_from_a_terminal(one_node_swarm, tmp_path):
    one_node_swarm.create_service("web", command="echo ready to serve; exec sleep 1000")
    with on_terminal(RealCluster(tmp_path), "--docker n1 --write", 120, 35) as terminal:
        terminal.type("", "n1 leads", "1/1", "web  ready to serve")
        terminal.type("N2\r", "Change the swarm at n1?")
        terminal.type("y", "2/2", "web.2  ready to serve")
        terminal.type("E", "exit returns to the console", "/ #")
        terminal.type("echo $((6 * 7))x\r", "42x")
        terminal.type("exit\r", "n1 leads")
    assert len(one_node_swarm.running_tasks("web")) == 2


@pytest.mark.release
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_three_real_managers_lose_their_leader_and_then_the_quorum(tmp_path):
    with real_swarm(managers=3) as swarm:
        swarm.create_service("web", "--replicas=3")
        shell = RealCluster(tmp_path)
        shell.environment |= swarm.environment
        with on_terminal(shell, "--docker n2", 120, 35) as terminal:
            terminal.type("", "HEALTHY", "n1 leads", "3/3")
            swarm.nodes[0].kill()
            terminal.type("", "NO LEADER", "3/3")
            terminal.type("", "AT RISK", " leads", patience_s=120)
            swarm.nodes[2].kill()
            terminal.type("", "NO LEADER", "web")
            terminal.type("?", "Keys and symbols")
            swarm.nodes[2].start()
            terminal.type("\r", "AT RISK", " leads", patience_s=120)


@pytest.mark.slow
def test_a_paused_update_names_its_cause_once(console, fake_swarm):
    async def scene(screen):
        with fake_swarm.changed:
            service = fake_swarm.find("services", "solo")
            bad = copy.deepcopy(service["Spec"])
            bad["TaskTemplate"]["ContainerSpec"]["Image"] = "box:2"
            fake_swarm.update_service(service, bad)
            task = fake_swarm.tasks_of("solo")[-1]
            fake_swarm.set_task(task, "failed", "task: non-zero exit (1)")
            message = f"update paused due to failure or early termination of task {task['ID']}"
            service["UpdateStatus"] |= {"State": "paused", "Message": message, "StartedAt": "2020-01-01T00:00:00Z"}
        text = await screen.shows("update paused at 0/1: solo.1: exit 1")
        assert "exit 1: exit 1" not in text

    console(scene)


@pytest.mark.slow
def test_a_rollback_is_reported_with_the_exit_that_caused_it(console, fake_swarm):
    async def scene(screen):
        with fake_swarm.changed:
            service = fake_swarm.find("services", "shop_web")
            good = copy.deepcopy(service["Spec"])
            bad = copy.deepcopy(good)
            bad["TaskTemplate"]["ContainerSpec"]["Image"] = "box:2"
            fake_swarm.update_service(service, bad)
            task = next(task for task in reversed(fake_swarm.tasks_of("shop_web")) if task["Slot"] == 2)
            fake_swarm.set_task(task, "failed", "task: non-zero exit (1)")
            fake_swarm.update_service(service, good, is_rollback=True)
            del service["PreviousSpec"]
            completed = service["UpdateStatus"] | {"StartedAt": "2020-01-01T00:00:00Z"}
            message = f"update rolled back due to failure or early termination of task {task['ID']}"
            service["UpdateStatus"] = {
                "State": "rollback_started",
                "StartedAt": completed["StartedAt"],
                "Message": message,
            }
        await screen.shows("shop_web is rolling back: shop_web.2: exit 1")
        with fake_swarm.changed:
            fake_swarm.update_service(service, good)
            del service["PreviousSpec"]
            service["UpdateStatus"] = completed
        await screen.shows("shop_web rolled back: shop_web.2: exit 1")

    console(scene)


@pytest.mark.slow
def test_the_tasks_of_an_unreachable_manager_are_not_shown_as_running(console, fake_swarm):
    async def scene(screen):
        await screen.shows("● shop_web.2")
        with fake_swarm.changed:
            node = fake_swarm.find("nodes", "n2")
            node["ManagerStatus"]["Reachability"] = "unreachable"
        await screen.shows("UNREACHABLE", "? shop_web.2")

    console(scene)


@pytest.mark.slow
def test_the_header_and_its_history_name_the_context_in_use(console, fake_nodes):
    async def scene(screen):
        await screen.shows("via n1")
        fake_nodes[0].disconnect()
        await screen.shows("via n2", "HEALTHY")
        await screen.press("at", *"connected", "enter")
        await screen.shows("PAST", "via n1")

    console(scene, contexts="n1,n2")


def context_in_use(terminal):
    match = re.match(r" via (n\d)", terminal.read())
    return match and match[1]


def open_a_shell_on_each_node(terminal, swarm):
    for row, node in enumerate(swarm.nodes):
        terminal.type("3g" + "j" * row, f"▸agent.{node.name}")
        terminal.type("E", "exit returns to the console", "/ #")
        terminal.type("echo on-$NODE\r", f"on-{node.name}")
        terminal.type("clear; exit\r", " leads")


def counts_of_n4(text):
    return [int(number) for number in re.findall(r"n4 counts (\d+)", text)]


def returned_managers(events):
    return set(re.findall(r"manager (n\d) is unreachable(?=.*manager \1 is reachable)", events, re.DOTALL))


def kill_and_restart(terminal, node):
    """Wait for the move to another manager. `test_failover.py` checks how long it takes, in virtual time."""
    node.kill()
    killed_at = time.monotonic()
    wait_for(lambda: context_in_use(terminal) not in (None, node.name), "another context", timeout_s=180)
    print(f"via {context_in_use(terminal)}, {time.monotonic() - killed_at:.1f} s after {node.name} died")
    terminal.type("", "2 of 3", " leads", f"{node.name} is down", patience_s=180)
    node.start()
    terminal.type("", "3 of 3", "4/4", patience_s=180)


@pytest.mark.release
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_a_console_a_recording_and_logs_outlast_each_real_manager(tmp_path):
    with real_swarm(managers=3, workers=1) as swarm, ExitStack() as stack:
        counter = "while :; do echo $NODE counts $((i=i+1)); sleep 1; done"
        swarm.create_service("agent", "--mode=global", "--env=NODE={{.Node.Hostname}}", command=counter)
        shell = RealCluster(tmp_path)
        shell.environment |= swarm.environment
        output = tmp_path / "output"
        output_file = stack.enter_context(output.open("w"))
        for words in ("record", "incident.rec"), ("logs", "-f", "agent"):
            argv = [sys.executable, "-m", "swarmtui", "--docker", "n1,n2,n3", *words]
            process = stack.enter_context(
                subprocess.Popen(argv, cwd=tmp_path, env=shell.environment, stdout=output_file)
            )
            stack.callback(process.terminate)

        def recorded_events():
            return shell.run("replay", "incident.rec", "--events", expect=None).stdout

        wait_for(lambda: "connected to the swarm" in recorded_events(), "the recording to start")
        wait_for(lambda: counts_of_n4(output.read_text()), "the logs to start")
        with on_terminal(shell, "--docker n1,n2,n3,n4 --write", 160, 48) as terminal:
            terminal.type("", "via n", "HEALTHY", "4/4")  # n1 is skipped if it is slow to answer
            open_a_shell_on_each_node(terminal, swarm)
            terminal.type("2")
            managers = {node.name: node for node in swarm.nodes[:3]}
            while managers:
                in_use = context_in_use(terminal)
                kill_and_restart(terminal, managers.pop(in_use if in_use in managers else min(managers)))
            worker = swarm.nodes[3]
            later = len(worker.docker("logs", worker.docker("ps", "--quiet")).splitlines()) + 5
            wait_for(lambda: max(counts_of_n4(terminal.read()), default=0) >= later, "later output on the screen")
        wait_for(lambda: later in counts_of_n4(output.read_text()), "the logs")
        wait_for(lambda: returned_managers(recorded_events()) == {"n1", "n2", "n3"}, "each return in the recording")
    counts = counts_of_n4(output.read_text())
    assert counts == list(range(1, len(counts) + 1))
    assert re.search(r"now using n\d instead of n\d", shell.run("replay", "incident.rec", "--events").stdout)


@pytest.mark.slow
def test_an_update_stalls_by_time_alone_and_a_rejoined_manager_counts_once(console, fake_swarm, monkeypatch):
    async def scene(screen):
        fake_swarm.stall_update("shop_web", "n4")
        assert "STALLED" not in await screen.shows("n4 is down", "updating 1/4")
        monkeypatch.setattr(stalled_update, "STALLED_AFTER_S", 0)
        await screen.shows("UPDATE STALLED", "the update has stalled")
        with fake_swarm.changed:
            address = fake_swarm.find("nodes", "n3")["ManagerStatus"]["Addr"]
            fake_swarm.add_node("n3", "manager")["ManagerStatus"]["Addr"] = address
        await screen.shows("3 of 4")
        await screen.press("end", "enter")
        await screen.shows("next step     start n4", ":service", "--force")

    console(scene)


@pytest.mark.slow
def test_a_service_that_has_left_its_data_is_a_problem_with_a_way_back(console, fake_swarm):
    template = fake_swarm.find("services", "shop_web")["Spec"]["TaskTemplate"]
    template["ContainerSpec"]["Mounts"] = [{"Type": "volume", "Source": "rows", "Target": "/data"}]

    async def scene(screen):
        with fake_swarm.changed:
            node = fake_swarm.find("nodes", "n1")
            fake_swarm.update_node(node, node["Spec"] | {"Labels": {"swarmtui.volume.rows": "yes"}})
        await screen.shows("WRONG NODE", "writes to a copy of volume rows")
        await screen.press("end", "enter")
        await screen.shows("next step     to return it to n1", "--constraint-add")

    console(scene)


@pytest.mark.slow
def test_an_update_whose_status_docker_has_erased_gets_a_note(console, fake_swarm, monkeypatch):
    monkeypatch.setattr(stalled_update, "STALLED_AFTER_S", 0)

    async def scene(screen):
        with fake_swarm.changed:
            service, _ = fake_swarm.stall_update("shop_web", "n4")
            del service["UpdateStatus"]
        assert "STALLED" not in await screen.shows("◇ shop_web: 1/4 updated")
        await screen.press("end", "enter")
        await screen.shows("service shop_web", ":service", "--force")

    console(scene)


@pytest.mark.slow
@pytest.mark.parametrize("is_deployed_twice", [False, True])
def test_a_rollback_is_offered_only_if_it_leads_to_a_good_version(console, fake_swarm, is_deployed_twice):
    async def scene(screen):
        with fake_swarm.changed:
            service = fake_swarm.find("services", "shop_web")
            good_spec = copy.deepcopy(service["Spec"])
            service["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "box:2"
            service["PreviousSpec"] = service["Spec"] if is_deployed_twice else good_spec
            service["UpdateStatus"] = {"State": "paused", "Message": "update paused"}
        if is_deployed_twice:
            text = await screen.shows("UPDATE PAUSED", "do not roll back", "box:1")
            assert not re.search(r"roll ?back shop_web", text)
        else:
            text = await screen.shows("UPDATE PAUSED")
            assert re.search(r"roll ?back shop_web", text)

    console(scene, write=True)
