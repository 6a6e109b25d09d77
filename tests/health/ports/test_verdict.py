"""The verdict on a task's ports, for histories of the kernel's facts."""

import pytest

from swarmtui.health.ports.history import Ipv6Listener, PortFacts, TaskFacts, TaskHistory
from swarmtui.health.ports.verdict import evaluate_ports
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, PortConfig, TaskSpec
from swarmtui.objects.states import Runtime, TaskState

OPEN = PortFacts("0.0.0.0", is_reachable=True)
LOOPBACK = PortFacts("127.0.0.1")
IN_SESSION = PortFacts(connections=1)
each_runtime = pytest.mark.parametrize("runtime", [Runtime.PROCESS, Runtime.CONTAINER])


def waiting(*callers):
    return PortFacts("0.0.0.0", is_reachable=True, waiting_callers=frozenset(("::1", port) for port in callers))


def start(name="web", runtime=Runtime.PROCESS, ports=(80, 9229), env=()):
    task = Task(
        id="t",
        service_id="s",
        service_name=name,
        slot=1,
        spec=TaskSpec(
            ContainerSpec(args=("serve", "$PORT") if name == "web" and ports else (), env=env), runtime=runtime
        ),
        ports=tuple(PortConfig(10_000 + port, port) for port in ports),
        status=TaskStatus(TaskState.RUNNING, health="healthy"),
    )
    return TaskHistory(task, 0)


def start_procfile_line(name="web"):
    return start(name, ports=(), env=("PORT={{add 4999 .Task.Slot}}",))


def poll(history, now, ports, **facts):
    history.observe(TaskFacts(ports, **facts), now)
    verdict = evaluate_ports(history)
    if silent := verdict.silent:
        reason = "has waiting callers" if silent.has_waiting_callers else silent.unreachable_address or "is closed"
        return f"{silent.port} {reason}"
    if verdict.turning_away:
        return f"{verdict.turning_away[0].port} turns callers away"
    return "undecided" if verdict.is_undecided else "fine"


@each_runtime
def test_a_server_has_ten_seconds_to_open_a_port(runtime):
    web = start(runtime=runtime)
    assert poll(web, 9, {}) == "fine"
    assert poll(web, 10, {}) == "80 is closed"
    assert poll(web, 11, {80: OPEN}) == "fine"


@each_runtime
def test_a_worker_need_not_open_its_port(runtime):
    assert poll(start("worker", runtime), 100, {}) == "fine"


@each_runtime
def test_the_main_port_may_close_for_five_seconds_whatever_the_others_do(runtime):
    web = start(runtime=runtime)
    poll(web, 1, {9229: OPEN})
    poll(web, 2, {80: OPEN, 9229: OPEN})
    assert poll(web, 20, {9229: OPEN}) == "undecided"
    assert poll(web, 25, {9229: OPEN}) == "80 is closed"
    assert poll(web, 26, {80: OPEN}) == "fine"
    assert poll(web, 99, {80: OPEN}) == "fine"


@pytest.mark.parametrize(("opened_at", "verdict"), [(1, "80 is closed"), (15, "fine")])
def test_a_silent_tasks_successor_must_open_the_main_port_that_it_had_from_its_start(opened_at, verdict):
    """A port that opened later may be that of a breakpoint."""
    task = start("api")
    poll(task, opened_at, {80: OPEN, 9229: OPEN})
    for _ in range(2):
        predecessor = task
        task = start("api")
        task.inherited_alarm = predecessor.alarm_for_successor
        assert poll(task, 10, {9229: OPEN}) == verdict
    assert poll(task, 11, {80: OPEN, 9229: OPEN}) == "fine"


def test_a_port_with_a_session_counts_as_open():
    debugged = start("debugged", ports=(5005,))
    poll(debugged, 1, {5005: OPEN})
    poll(debugged, 2, {5005: IN_SESSION})
    assert poll(debugged, 99, {5005: IN_SESSION}) == "fine"


@each_runtime
def test_a_caller_may_wait_for_ten_seconds(runtime):
    api = start("api", runtime)
    assert poll(api, 20, {80: waiting(1)}) == "fine"
    assert poll(api, 29, {80: waiting(1, 2)}) == "undecided"
    assert poll(api, 30, {80: waiting(1, 2)}) == "80 has waiting callers"
    assert poll(api, 31, {80: OPEN}) == "fine"


def test_a_busy_server_whose_queue_moves_is_fine():
    web = start()
    assert {poll(web, now, {80: waiting(now, now + 1, now + 2)}) for now in range(60)} == {"fine"}


def test_a_container_on_its_own_loopback_is_named_with_its_address():
    web = start(runtime=Runtime.CONTAINER)
    assert poll(web, 1, {80: LOOPBACK}) == "fine"  # a database does this while it initializes
    assert poll(web, 10, {80: LOOPBACK}) == "80 127.0.0.1"
    assert poll(web, 11, {80: LOOPBACK, 9229: OPEN}) == "fine"  # either of the two may be the debugger


@pytest.mark.parametrize(("name", "port", "facts"), [("web", 9229, {80: OPEN}), ("api", 80, {80: LOOPBACK})])
def test_an_optional_port_is_a_problem_for_thirty_seconds_after_a_caller(name, port, facts):
    task = start(name, Runtime.CONTAINER)
    assert poll(task, 20, facts) == "fine"
    task.ports[port].turned_away_at = 20
    assert poll(task, 49, facts) == f"{port} turns callers away"
    assert poll(task, 50, facts) == "fine"


def test_a_hang_up_of_an_open_port_is_forgotten():
    sink = start("sink", Runtime.CONTAINER)
    sink.ports[80].turned_away_at = 20
    poll(sink, 20, {80: OPEN})
    poll(sink, 21, {})
    assert poll(sink, 30, {}) == "fine"


def test_unknown_facts_raise_no_alarm():
    web = start()
    assert poll(web, 10, {}) == "80 is closed"
    web.observe(None, 11)
    assert evaluate_ports(web).silent is None


@pytest.mark.parametrize("name", ["web", "api"])
def test_the_ports_that_a_procfile_line_chose_are_evaluated_together(name):
    line = start_procfile_line(name)
    poll(line, 1, {3000: OPEN, 3001: OPEN})
    poll(line, 11, {3000: OPEN, 3001: OPEN})
    poll(line, 20, {3000: OPEN})
    assert poll(line, 90, {3000: OPEN, 9229: OPEN}) == "fine"
    poll(line, 110, {9229: OPEN})
    assert poll(line, 115, {9229: OPEN}) == "3000 is closed"
    assert poll(line, 116, {4000: OPEN}) == "fine"


@pytest.mark.parametrize(("opened_at", "closed_at"), [(1, 9), (61, 200)])
@pytest.mark.parametrize(("name", "verdict"), [("worker", "fine"), ("web", "4444 is closed")])
def test_a_brief_or_late_port_matters_only_if_a_web_has_no_other(opened_at, closed_at, name, verdict):
    line = start_procfile_line(name)
    poll(line, opened_at, {4444: OPEN})
    poll(line, closed_at - 1, {4444: OPEN})
    poll(line, closed_at, {})
    assert poll(line, 300, {}) == verdict
    assert poll(line, 301, {}, may_listen_unseen=True) == "fine"


def on_ipv6(inode=1, passive_opens=0, sent_resets=0):
    return {80: PortFacts("::", is_reachable=True, ipv6_listener=Ipv6Listener(inode, passive_opens, sent_resets))}


def drop_caller(web, facts_afterwards):
    web.ports[80].turned_away_at = 20
    poll(web, 20, facts_afterwards)
    return poll(web, 25, facts_afterwards)


@pytest.mark.parametrize(
    ("facts", "verdict"),
    [
        pytest.param(on_ipv6(sent_resets=1), "80 ::", id="refused"),
        pytest.param(on_ipv6(passive_opens=1), "fine", id="accepted and closed"),
        pytest.param(on_ipv6(passive_opens=1, sent_resets=1), "fine", id="accepted and reset"),
        pytest.param(on_ipv6(inode=2, sent_resets=1), "fine", id="reloaded"),
        pytest.param(on_ipv6(), "fine", id="never arrived"),
        pytest.param({80: PortFacts("::", is_reachable=True)}, "fine", id="no counters"),
    ],
)
def test_a_listener_accepts_only_ipv6_if_the_kernel_has_refused_its_caller(facts, verdict):
    web = start(runtime=Runtime.CONTAINER)
    poll(web, 1, on_ipv6())
    assert drop_caller(web, facts) == verdict
    assert web.ports[80].may_accept
    assert poll(web, 26, on_ipv6(inode=3, sent_resets=1)) == "fine"


def test_resets_do_not_count_against_a_listener_that_has_replied_or_dropped_nobody():
    web = start(runtime=Runtime.CONTAINER)
    poll(web, 1, on_ipv6())
    assert poll(web, 2, on_ipv6(sent_resets=1)) == "fine"
    web.ports[80].note_served()
    assert drop_caller(web, on_ipv6(sent_resets=2)) == "fine"
