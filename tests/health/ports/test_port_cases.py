"""Plays the situations in port_cases.txt, which explains their notation, and tests what else outlasts a task."""

from collections import defaultdict
from pathlib import Path

import attrs
import pytest

from swarmtui.health.ports.history import PortFacts, TaskFacts
from swarmtui.health.ports.memory import PortMemory
from swarmtui.objects.image_label import image_label
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, Placement, PortConfig, RestartPolicy, TaskSpec
from swarmtui.objects.states import Runtime, TaskState

FACTS_BY_SUFFIX = {
    "": PortFacts("0.0.0.0", is_reachable=True),
    "L": PortFacts("127.0.0.1"),
    "P": PortFacts("127.0.0.1", is_reachable=True),
    "C": PortFacts(connections=1),
    "W": PortFacts("0.0.0.0", is_reachable=True, waiting_callers=frozenset([("127.0.0.1", 50000)])),
}
VERDICTS = ("alarm", "healthy", "note", "quiet", "lacks")


def make_task(description, runtime=Runtime.CONTAINER, **settings):
    name, *words = description.split()
    env = ("PORT={{add 4999 .Task.Slot}}",) if "procfile" in words else ()
    args = tuple(word.removeprefix("runs:") for word in words if word.startswith("runs:"))
    return Task(
        id="t",
        service_id="s",
        service_name=name,
        slot=1,
        spec=TaskSpec(ContainerSpec(args=args, env=env, **settings), runtime=runtime),
        ports=tuple(PortConfig(10_000 + int(word), int(word)) for word in words if word.isdecimal()),
        job_iteration=int("job" in words),
        status=TaskStatus(TaskState.RUNNING),
    )


def parse_facts(words):
    ports = {
        int(word.rstrip("LPCW")): FACTS_BY_SUFFIX[word.lstrip("0123456789")] for word in words if word[0].isdigit()
    }
    return TaskFacts(ports, may_listen_unseen="unix" in words)


def read_cases():
    for line in Path(__file__).with_name("port_cases.txt").read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        title, task, steps = line.split(" | ")
        if "container" not in task:
            yield pytest.param(make_task(task, Runtime.PROCESS), steps, id=f"{title} (process)")
        if "process" not in task and "procfile" not in task:
            yield pytest.param(make_task(task), steps, id=f"{title} (container)")


class Timeline:
    def __init__(self, task):
        self._memory = PortMemory()
        self._begin(task, 0)

    def _begin(self, task, now):
        if not task.spec.is_container:  # as when a file is read, the label follows the settings
            program = attrs.evolve(task.spec.container_spec, image=image_label(task.spec))
            task = attrs.evolve(task, spec=attrs.evolve(task.spec, container_spec=program))
        self.evaluator = self._memory.begin_task(task, now, now)
        self.facts = TaskFacts()

    def apply(self, words, now):
        task = self.evaluator.history.task
        match words:
            case ["refuses", port]:
                self.evaluator.history.ports[int(port)].turned_away_at = now
            case ["restart"]:
                self._begin(attrs.evolve(task, spec=attrs.evolve(task.spec, force_update=now)), now)
            case ["change"]:
                program = task.spec.container_spec
                changed = attrs.evolve(program, env=(*program.env, f"CHANGED={now}"))
                self._begin(attrs.evolve(task, spec=attrs.evolve(task.spec, container_spec=changed)), now)
            case ["policy"]:
                policy = RestartPolicy(max_attempts=now)
                self._begin(attrs.evolve(task, spec=attrs.evolve(task.spec, restart_policy=policy)), now)
            case ["placement"]:
                placement = Placement((f"node.labels.rack=={now}",))
                self._begin(attrs.evolve(task, spec=attrs.evolve(task.spec, placement=placement)), now)
            case ["stop"]:
                self._memory.note_stopped()
                self._begin(task, now)
            case _:
                self.facts = parse_facts(words)

    def check(self, words, now):
        expected, *ports = words
        if expected == "lacks":
            missing = self.evaluator.summary.missing
            assert ([str(missing.port)] if missing else ["nothing"]) == ports, f"at {now} s"
            return
        verdict = self.evaluator.verdict
        assert bool(verdict.silent or verdict.turning_away) == (expected == "alarm"), f"at {now} s"
        noted_ports = [str(note.port) for note in self.evaluator.notes]
        if ports or expected == "quiet":
            assert noted_ports == ports, f"at {now} s"
        elif expected == "note":
            assert noted_ports, f"at {now} s"


@pytest.mark.parametrize(("task", "steps"), list(read_cases()))
def test_a_situation_has_its_verdict(task, steps):
    changes = defaultdict(list)
    checks = {}
    for time, *words in map(str.split, steps.split(";")):
        if words[0] in VERDICTS:
            checks[int(time)] = words
        else:
            changes[int(time)].append(words)
    timeline = Timeline(task)
    for now in range(max(checks) + 1):
        for words in changes[now]:
            timeline.apply(words, now)
        timeline.evaluator.observe(timeline.facts, now, now)
        if now in checks:
            timeline.check(checks[now], now)


def run_task(memory, task, began_at, listening=""):
    evaluator = memory.begin_task(task, began_at, began_at)
    evaluator.observe(parse_facts(listening.split()), began_at + 10, began_at + 10)
    return evaluator


def test_a_port_that_has_left_the_services_ports_is_forgotten():
    memory = PortMemory()
    run_task(memory, make_task("api 80 81"), 0, "80 81")
    assert not run_task(memory, make_task("api 80"), 20, "80").notes
    assert not run_task(memory, make_task("api 80 81"), 40, "80").notes


def test_commands_wait_for_a_program_that_listened_with_other_settings():
    memory = PortMemory()
    assert run_task(memory, make_task("api 80"), 0).summary.is_optional
    run_task(memory, make_task("api 80"), 20, "80")
    assert not run_task(memory, make_task("api 80", user="ann"), 40).summary.is_optional


@pytest.mark.parametrize(("facts", "is_active"), [(None, True), (TaskFacts(), False)])
def test_unknown_facts_and_paused_tasks_give_no_note(facts, is_active):
    memory = PortMemory()
    run_task(memory, make_task("api 80"), 0, "80")
    evaluator = run_task(memory, make_task("api 80"), 20)
    assert evaluator.notes
    evaluator.observe(facts, 40, 40, is_active=is_active)
    assert not evaluator.notes


@pytest.mark.parametrize(
    ("options", "age_s", "has_other_listener", "may_forward"),
    [
        ({"HostConfig.CapAdd": ["CAP_NET_ADMIN"]}, 10, True, True),
        ({"HostConfig.CapAdd": ["ALL"]}, 10, True, True),
        ({"HostConfig.Privileged": True}, 10, True, True),
        ({"HostConfig.Privileged": True}, 9, True, False),
        ({"HostConfig.Privileged": True}, 10, False, False),
        ({"HostConfig.CapAdd": ["CAP_SYS_PTRACE"]}, 10, True, False),
    ],
)
def test_nat_needs_the_privilege_and_another_listener(options, age_s, has_other_listener, may_forward):
    evaluator = PortMemory().begin_task(make_task("gateway 80", engine_options=options), 0, 0)
    evaluator.observe(TaskFacts(has_other_listener=has_other_listener), age_s, age_s)
    assert evaluator.may_forward_by_nat == may_forward
