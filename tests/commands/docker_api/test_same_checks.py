"""The command line, Python and the Engine API refuse the same changes, on a real cluster with a real engine."""

import shlex
from collections.abc import Iterator

import attrs
import pytest
from docker.errors import APIError

import swarmtui
from swarmtui.client import BlockingCluster, Refused
from swarmtui.commands.docker_api.service_json import spec_json
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import Create, Transaction
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, HealthConfig, Mount, Placement, ReplicatedMode, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType, Runtime, TaskState
from tests.commands.docker_api.served import Served, served_cluster
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import BARE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

PROGRAM = ContainerSpec(IMAGE, args=("sleep", "999"), stop_grace_period_ns=0)
IDLE = ReplicatedMode(0)


def process(*constraints: str, **fields) -> TaskSpec:
    return TaskSpec(attrs.evolve(PROGRAM, **fields), placement=Placement(constraints))


def container(**fields) -> TaskSpec:
    return attrs.evolve(process(**fields), runtime=Runtime.CONTAINER)


def volume(source: str, target: str) -> Mount:
    return Mount(MountType.VOLUME, source, target)


@attrs.frozen
class Change:
    """The changed task, the options of `service update` for it if there are any, and a part of the refusal."""

    task: TaskSpec
    options: str = ""
    refusal: str = ""
    can_be_posted: bool = True  # the Engine API takes the braces in some fields as plain text


CHANGES = {
    "constraint": Change(process("nonsense"), "--constraint-add nonsense", "invalid constraint"),
    "key": Change(process("node.zone!=a"), "--constraint-add node.zone!=a", "unknown key"),
    "role": Change(process("node.role==boss"), "--constraint-add node.role==boss", "manager or worker"),
    "address": Change(process("node.ip!=here"), "--constraint-add node.ip!=here", "address or a network"),
    "variable": Change(process(env=("A={{.Nope}}",)), "--env-add A={{.Nope}}", "unknown template"),
    "directory": Change(process(dir="{{.Nope}}"), "--workdir {{.Nope}}", "unknown template", can_be_posted=False),
    "check": Change(process(healthcheck=HealthConfig(("HTTP", "/{{.Nope}}"))), "", "template", can_be_posted=False),
    "hostname": Change(container(engine_options={"Hostname": "{{.Nope}}"}), "", "unknown template"),
    "signal": Change(process(stop_signal="SIGFOO"), "--stop-signal SIGFOO", "unknown signal"),
    "container-signal": Change(container(stop_signal="SIGFOO"), "--stop-signal SIGFOO", "unknown signal"),
    "no-command": Change(process(args=()), "--args ''", "command"),
    "relative-target": Change(container(mounts=(volume("data", "data"),)), "", "invalid mount target"),
    "root-target": Change(container(mounts=(volume("data", "/"),)), "", "invalid mount target"),
    "same-target": Change(container(mounts=(volume("one", "/a"), volume("two", "/a/"))), "", "two mounts"),
    "volume-name": Change(container(mounts=(volume("my data", "/a"),)), "", "invalid volume name"),
    "volume-path": Change(process(mounts=(volume("my/data", "/a"),)), "", "invalid volume name"),
    "unmet-constraint": Change(process("node.labels.gpu==yes"), "--constraint-add node.labels.gpu==yes"),
    "known-template": Change(process(env=("A={{.Task.Slot}}",)), "--env-add A={{.Task.Slot}}"),
    "missing-program": Change(process(args=("no-such-program",)), "--args no-such-program"),
    "images-command": Change(container(args=())),
}
MISTAKES = [name for name, change in CHANGES.items() if change.refusal]


class FrontEnds:
    """Each method that is named after a front end updates the service `web`, and returns the refusal or ""."""

    def __init__(self, api: Served, client: BlockingCluster) -> None:
        self.api = api
        self.services = client.services
        self._client = client

    def store(self, task: TaskSpec, mode: ReplicatedMode = IDLE, **fields) -> None:
        """Replace the service without any check, as an earlier release would."""
        for service in self.services.list():
            self.services.remove(service.id)
        spec = ServiceSpec("web", task_template=task, mode=mode)
        self._client.transact(Transaction((Create(Service(id=new_id(), spec=spec, **fields)),)))

    @property
    def spec(self) -> ServiceSpec:
        return self.services.inspect("web").spec

    def command_line(self, spec: ServiceSpec, options: str) -> str:
        result = self.api.cluster.run("service", "update", "--detach", *shlex.split(options), "web", expect=None)
        return result.stderr if result.returncode else ""

    def python(self, spec: ServiceSpec, options: str) -> str:
        try:
            self.services.update("web", lambda _: spec)
        except Refused as error:
            return str(error)
        return ""

    def engine_api(self, spec: ServiceSpec, options: str) -> str:
        body = spec_json(spec, self._client.manifest)
        version = self.api.sdk.services.get("web").version
        try:
            self.api.sdk.api.update_service("web", version, body["TaskTemplate"], "web", mode=body["Mode"])
        except APIError as error:
            if error.status_code != 400:
                raise
            return error.explanation
        return ""


@pytest.fixture(scope="module")
def ends(tmp_path_factory, engine: OwnEngine) -> Iterator[FrontEnds]:
    directory = tmp_path_factory.mktemp("checks")
    file = BARE.format(name="checks", managers=1, workers=0)
    with served_cluster(directory, file, engine.address) as api, swarmtui.connect(directory) as client:
        yield FrontEnds(api, client)


@pytest.mark.parametrize("name", CHANGES)
def test_every_front_end_gives_the_same_answer(ends: FrontEnds, name: str) -> None:
    change = CHANGES[name]
    senders = [ends.python]
    if change.options:
        senders.append(ends.command_line)
    if change.can_be_posted:
        senders.append(ends.engine_api)
    for send in senders:
        ends.store(TaskSpec(PROGRAM, runtime=change.task.runtime))
        before = ends.spec
        refusal = send(attrs.evolve(before, task_template=change.task), change.options)
        if change.refusal:
            assert change.refusal in refusal, send
            assert ends.spec == before, send
        else:
            assert (refusal, ends.spec.task_template) == ("", change.task), send


@pytest.mark.parametrize("name", MISTAKES)
def test_a_stored_mistake_never_runs_and_can_be_scaled_down_and_repaired(ends: FrontEnds, name: str) -> None:
    task = CHANGES[name].task
    if name != "no-command":  # a new service may get its command later
        with pytest.raises(Refused, match=CHANGES[name].refusal):
            ends.services.create("new", spec=ServiceSpec("new", task_template=task))
    ends.store(task, ReplicatedMode(1))
    failed = wait_for(lambda: [task for task in ends.services.tasks("web") if task.status.error], "an error")
    assert failed[0].status.exit_code is None
    assert ends.engine_api(attrs.evolve(ends.spec, mode=IDLE), "") == ""
    assert ends.spec.mode == IDLE
    assert ends.python(attrs.evolve(ends.spec, task_template=TaskSpec(PROGRAM, runtime=task.runtime)), "") == ""


def test_the_command_line_repairs_one_mistake_at_a_time(ends: FrontEnds) -> None:
    ends.store(process("nonsense", "rubbish", stop_signal="SIGFOO"), ReplicatedMode(2))
    ends.services.scale("web", 1)
    for options in ("--replicas 0", "--constraint-rm nonsense", "--stop-signal TERM"):
        assert ends.command_line(ends.spec, options) == ""
    assert ends.spec.task_template == process("rubbish")
    ends.api.cluster.run("service", "update", "--constraint-rm", "nonsense", "web", expect=2)


@pytest.mark.parametrize(
    ("previous", "image_id", "refusal"),
    [
        (container(image="gone:1"), "sha256:" + "1" * 64, "is no longer on the engine"),
        (container(stop_signal="SIGFOO"), "", "unknown signal"),
    ],
    ids=["deleted-image", "mistake"],
)
def test_no_front_end_rolls_back_to_what_cannot_run(ends: FrontEnds, previous, image_id, refusal) -> None:
    ends.store(
        container(),
        ReplicatedMode(1),
        previous_spec=ServiceSpec("web", task_template=previous),
        previous_image_id=image_id,
    )
    ends.api.cluster.wait_running("web", 1)
    wait_for(lambda: ends.services.inspect("web").image_id, "the image's pin")
    assert refusal in ends.command_line(ends.spec, "--rollback")
    assert refusal in ends.api.docker("service", "rollback", "--detach", "web", expect=1)
    with pytest.raises(Refused, match=refusal):
        ends.services.rollback("web")
    assert ends.spec.task_template == container()


@pytest.mark.parametrize(
    "task",
    [
        process("node.labels.gpu ==", "node.role != boss", stop_signal="term", mounts=(volume("my data", "data"),)),
        container(
            stop_signal="35",
            mounts=(volume("d{{.Task.Slot}}", "/a"), volume("", "/b"), Mount(MountType.BIND, "{{here}}", "/c")),
        ),
    ],
    ids=["process", "container"],
)
def test_python_accepts_unusual_specs_that_run(ends: FrontEnds, task: TaskSpec) -> None:
    ends.store(TaskSpec(PROGRAM, runtime=task.runtime))
    assert ends.python(ServiceSpec("web", task_template=task), "") == ""
    wait_for(lambda: TaskState.RUNNING in [task.status.state for task in ends.services.tasks("web")], "a running task")
