"""`run` against the fake engine: its place, its options, and every way in which it can end."""

import os
import signal

import pytest

from swarmtui.commands.docker_swarm import waiting
from swarmtui.commands.docker_swarm.run import command, options, output, service
from swarmtui.commands.registry import REGISTRY
from tests.commands.docker_swarm.shell import Shell, writes
from tests.console.support.swarm_screen import run_scene
from tests.docker_swarm.fake_state import now

pytestmark = pytest.mark.slow


class OneOffs:
    """Creates the posted services. Each poll of the task plays the next of `steps`, which get that task."""

    def __init__(self, swarm):
        self.swarm = swarm
        self.specs = []
        self.steps = [lambda task: self.end(task, "complete")]
        self.answer_to_create = None
        swarm.intercept = self.intercept

    def intercept(self, request):
        swarm = self.swarm
        if request.path == "/services/create":
            self.specs.append(request.body)
            created = swarm.add_service(request.body["Name"])
            created["Spec"] = request.body
            (self.task,) = swarm.tasks_of(created["ID"])
            self.task["Spec"] = request.body["TaskTemplate"]
            return self.answer_to_create or (201, {"ID": created["ID"]})
        if request.path == "/tasks" and "filters" in request.query and self.specs and self.steps:
            self.steps.pop(0)(self.task)
        return None

    def write(self, task, data, stream=1):
        self.swarm.messages.append((task, stream, now().encode() + b" " + data))

    def end(self, task, state, exit_code=0, error=""):
        self.swarm.set_task(task, state, error)
        task["Status"]["ContainerStatus"]["ExitCode"] = exit_code
        task["DesiredState"] = "shutdown"

    @property
    def left(self):
        return [each["Spec"]["Name"] for each in self.swarm.services.values() if "-run-" in each["Spec"]["Name"]]

    @property
    def node(self):
        (constraint,) = self.specs[-1]["TaskTemplate"]["Placement"]["Constraints"]
        return self.swarm.nodes[constraint.removeprefix("node.id==")]["Description"]["Hostname"]


@pytest.fixture
def one_offs(shell, fake_swarm, monkeypatch):
    for name in ("POLL_S", "LOG_RETRY_S"):
        monkeypatch.setattr(service, name, 0.01)
    monkeypatch.setattr(waiting, "POLL_S", 0.01)
    return OneOffs(fake_swarm)


def add_volume(swarm, name):
    mount = {"Type": "volume", "Source": "data", "Target": "/data"}
    swarm.find("services", name)["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"] = [mount]


def test_the_output_is_copied_once_and_the_exit_code_is_passed_on(shell, one_offs, capfdbinary):
    one_offs.steps = [
        lambda task: one_offs.write(task, b"one\n"),
        lambda task: one_offs.write(task, b"oops\n", stream=2),
        lambda task: one_offs.swarm.add_node("n5"),  # after which the log is read again
        lambda task: one_offs.write(task, b"\xfftwo"),
        lambda task: one_offs.end(task, "failed", 7),
    ]
    assert shell("--write run solo work", expect=7) == ("", "")
    assert capfdbinary.readouterr() == (b"one\n\xfftwo", b"oops\n")
    assert not one_offs.left


@pytest.mark.parametrize(
    ("state", "exit_code", "error", "expected", "text"),
    [
        ("shutdown", 0, "", 3, "Docker stopped the command on n1"),
        ("failed", -1, "No such container", 3, "Docker stopped the command on n1: No such container"),
        ("failed", 255, "task: non-zero exit (255)", 255, "as it also does if n1 has restarted"),
        ("failed", 127, "starting container failed: not found", 127, "could not start on n1"),
        ("rejected", 0, "No such image", 1, "could not start on n1: No such image"),
        ("failed", 128, 'starting container failed: bad "TOKEN=hunter2"', 1, "could not start"),
    ],
)
def test_only_the_commands_own_end_counts_as_its_result(shell, one_offs, state, exit_code, error, expected, text):
    one_offs.steps = [lambda task: one_offs.end(task, state, exit_code, error)]
    said = shell("--write run -e TOKEN=hunter2 solo work", expect=expected).err
    assert text in said
    assert "hunter2" not in said
    assert not one_offs.left


def test_without_room_it_gives_up_with_dockers_reason(shell, one_offs, monkeypatch):
    def stay_pending(task):
        del task["NodeID"]
        task["Status"] = {"State": "pending", "Err": "no suitable node"}

    monkeypatch.setattr(service, "UNPLACED_MAX_S", 0)
    one_offs.steps = [stay_pending]
    assert "did not start: no suitable node" in shell("--write run solo work", expect=1).err
    assert not one_offs.left


def test_the_service_is_kept_if_its_node_dies(shell, one_offs, fake_swarm):
    one_offs.steps = [lambda _: fake_swarm.find("nodes", "n1")["Status"].update(State="down")]
    said = shell("--write run solo work", expect=3).err
    (name,) = one_offs.left
    assert "n1 is down, so the command's result is unknown" in said
    assert f"remove it with: swarmtui --docker prod --write service rm {name}" in said


def test_a_drain_says_that_it_stops_the_command_and_advises_no_restart(shell, one_offs, fake_swarm):
    add_volume(fake_swarm, "solo")
    one_offs.steps = [lambda _: fake_swarm.find("nodes", "n1")["Status"].update(State="down")]
    shell("--write run solo work", expect=3)
    fake_swarm.find("nodes", "n1")["Status"]["State"] = "ready"
    (name,) = one_offs.left
    said = shell("--write drain --accept-risk n1").err
    assert f"this stops the one-off command {name}" in said
    assert f"restart {name}" not in said
    assert f"task of {name} may" not in said


def test_a_service_that_someone_removes_has_no_result(shell, one_offs, fake_swarm):
    one_offs.steps = [lambda task: fake_swarm.remove_service(task["ServiceID"])]
    assert "was removed, which stops the command" in shell("--write run solo work", expect=3).err


def test_the_service_is_kept_if_its_log_never_arrives(shell, one_offs, fake_swarm, monkeypatch):
    monkeypatch.setattr(output, "SILENCE_LIMIT_S", 0.1)
    monkeypatch.setattr(service, "LOG_ATTEMPTS_MAX", 2)
    monkeypatch.setattr(fake_swarm, "holds_back", lambda request: request.path.endswith("/logs"))
    assert "exited with 0, but its output may be incomplete" in shell("--write run solo work", expect=3).err
    assert one_offs.left


def test_a_lost_answer_to_the_creation_is_not_sent_again(shell, one_offs):
    one_offs.answer_to_create = 500, {"message": "rpc error: code = Unavailable desc = transport is closing"}
    shell("--write run solo work")
    assert len(one_offs.specs) == 1
    assert not one_offs.left


def test_dockers_refusal_is_shown_without_a_value(shell, fake_swarm):
    refusal = 400, {"message": 'invalid variable "TOKEN=hunter2"'}
    fake_swarm.intercept = lambda request: refusal if request.method == "POST" else None
    said = shell("--write run -e TOKEN=hunter2 solo work", expect=1).err
    assert "invalid variable" in said
    assert "hunter2" not in said
    assert len(writes(fake_swarm)) == 1


def test_it_continues_through_another_manager_if_its_own_dies(one_offs, fake_nodes, monkeypatch, capfdbinary):
    for engine in fake_nodes:
        engine.intercept = one_offs.intercept
    one_offs.steps = [
        lambda task: one_offs.write(task, b"before\n"),
        lambda _: fake_nodes[0].disconnect(),
        lambda task: one_offs.write(task, b"after\n"),
        lambda task: one_offs.end(task, "failed", 7),
    ]
    Shell("n1,n2", monkeypatch)("--write run solo work", expect=7)
    assert capfdbinary.readouterr().out == b"before\nafter\n"
    assert len(one_offs.specs) == 1
    assert not one_offs.left


def test_the_result_is_unknown_if_the_only_manager_stays_away(shell, one_offs, fake_swarm, monkeypatch):
    monkeypatch.setattr(waiting, "OUTAGE_MAX_S", 0.1)
    one_offs.steps = [lambda _: fake_swarm.disconnect()]
    said = shell("--write run solo work", expect=3).err
    assert "the command may still be running: cannot reach prod" in said
    assert f"service ps {one_offs.left[0]}" in said


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_stops_the_command(shell, one_offs, number):
    one_offs.steps = [lambda _: None, lambda _: os.kill(os.getpid(), number)]
    shell("--write run solo work", expect=128 + number)
    assert not one_offs.left


def test_it_runs_beside_the_newest_task_and_prefers_a_running_one(shell, one_offs, fake_swarm):
    *_, newest = fake_swarm.tasks_of("shop_web")
    shell("--write run shop_web work")
    assert one_offs.node == "n4"
    fake_swarm.set_task(newest, "failed")
    add_volume(fake_swarm, "shop_web")
    one_offs.steps = [lambda task: one_offs.end(task, "complete")]
    assert "using data on n3; shop_web also has a copy on n1, n2, n4" in shell("--write run shop_web work").err
    assert one_offs.node == "n3"


def test_it_is_refused_only_if_the_node_with_the_volume_is_unknown_or_unavailable(shell, one_offs, fake_swarm):
    fake_swarm.add_service("idle", 0)
    fake_swarm.find("nodes", "n1")["Spec"]["Availability"] = "pause"
    for name, way in (("idle", "--label-add swarmtui.volume.data=yes NODE"), ("solo", "activate n1")):
        one_offs.steps = [lambda task: one_offs.end(task, "complete")]
        shell(f"--write run {name} work")
        assert not one_offs.specs[-1]["TaskTemplate"]["Placement"]
        add_volume(fake_swarm, name)
        assert way in shell(f"--write run {name} work", expect=1).err


def test_without_a_task_it_runs_on_the_node_that_has_the_label(shell, one_offs, fake_swarm):
    fake_swarm.add_service("idle", 0)
    add_volume(fake_swarm, "idle")
    fake_swarm.find("nodes", "n2")["Spec"]["Labels"]["swarmtui.volume.data"] = "yes"
    shell("--write run idle work")
    assert one_offs.specs[-1]["TaskTemplate"]["Placement"] == {"Constraints": ["node.labels.swarmtui.volume.data==yes"]}
    fake_swarm.find("nodes", "n2")["Spec"]["Availability"] = "drain"
    assert "activate n2" in shell("--write run idle work", expect=1).err


def test_every_option_is_applied_or_refused_with_a_way(shell, one_offs, fake_swarm):
    applied = {"env", "user", "workdir", "entrypoint"}
    always_true = {"rm", "no_deps", "no_tty"}
    flags = {parameter.name: parameter for parameter in REGISTRY[("run",)].parameters if parameter.flags}
    assert flags.keys() == applied | always_true | options.REFUSED_OPTIONS.keys()
    values = {"volume": "./a:/a", "pull": "never"}
    for name in options.REFUSED_OPTIONS:
        option = flags[name].flags[-1] + ("" if flags[name].is_flag else f"={values.get(name, 'a')}")
        said = shell(f"--write run -e TOKEN=hunter2 {option} solo work", expect=2).err
        assert f"{flags[name].flags[-1]} is not available" in said
        assert ": swarmtui --docker prod --write " in said
        assert "hunter2" not in said
    assert "omit it" in shell("--write run --format json solo work", expect=2).err
    assert not writes(fake_swarm)
    shell("--write run --rm --no-deps -T -e PASSWORD={{x}} -u me -w /tmp --entrypoint 'sh -c' shop_web work")
    container = one_offs.specs[0]["TaskTemplate"]["ContainerSpec"]
    assert container["Env"] == ['PASSWORD={{"{{"}}x}}']
    assert (container["User"], container["Dir"], container["Command"]) == ("me", "/tmp", ["sh", "-c"])


@pytest.mark.parametrize(
    ("line", "exit_code", "way"),
    [
        ("run -e A=hunter2 solo work", 1, "needs --write"),
        ("--write run -e A=hunter2 solo", 2, "for example: swarmtui --docker prod --write run solo env"),
        ("--write run -e =hunter2 solo work", 2, "write -e KEY=VALUE"),
        ("--write run -e A=1 B=hunter2 solo work", 1, "put -e before each variable"),
    ],
)
def test_a_wrong_command_line_changes_nothing_and_shows_no_value(shell, fake_swarm, line, exit_code, way):
    said = shell(line, expect=exit_code).err
    assert way in said
    assert "hunter2" not in said
    assert not writes(fake_swarm)


def test_a_failed_leftover_is_only_a_note_and_goes_with_its_stack(shell, one_offs, fake_swarm):
    def refuse_removal(request):
        return (503, {"message": "not now"}) if request.method == "DELETE" else one_offs.intercept(request)

    fake_swarm.intercept = refuse_removal
    one_offs.steps = [lambda task: one_offs.end(task, "failed", 7, "task: non-zero exit (7)")]
    assert "has ended, and its service could not be removed" in shell("--write run shop_web work", expect=7).err
    fake_swarm.intercept = lambda _: None
    (name,) = one_offs.left
    (status,) = shell("status --format json").json
    assert status["healthy"]
    assert [note["text"].partition(";")[0] for note in status["notes"]] == [
        f"{name}: a one-off command that exited with 7"
    ]

    async def scene(screen):
        await screen.shows("HEALTHY", "a one-off command that exited with 7")

    run_scene(scene, fake_swarm.context)
    for change in (f"restart {name}", f"service update --force {name}", f"scale {name}=2"):
        assert f"service rm {name}" in shell(f"--write {change}", expect=1).err
    shell("--write stack rm shop")
    assert not one_offs.left


def test_on_a_node_that_buffers_its_logs_the_command_gets_a_buffer_that_drops_nothing(shell, one_offs):
    def refuse_blocking_log(task):
        one_offs.end(
            task, "rejected", error="logger: max-buffer-size option is only supported with 'mode=non-blocking'"
        )
        del task["Status"]["ContainerStatus"]

    one_offs.steps = [refuse_blocking_log, lambda task: one_offs.end(task, "failed", 7)]
    assert shell("--write run solo work", expect=7) == ("", "")
    assert [spec["TaskTemplate"]["LogDriver"]["Options"]["mode"] for spec in one_offs.specs] == [
        "blocking",
        "non-blocking",
    ]
    assert not one_offs.left


def test_input_is_refused_before_anything_is_created(shell, one_offs, tmp_path, monkeypatch):
    (tmp_path / "dump.sql").write_text("rows")
    with (tmp_path / "dump.sql").open() as dump:
        monkeypatch.setattr(command, "STANDARD_INPUT", dump.fileno())
        said = shell("--write run solo psql", expect=1).err
    assert "add </dev/null; otherwise use: swarmtui --docker prod --write exec solo COMMAND" in said
    assert not one_offs.specs
