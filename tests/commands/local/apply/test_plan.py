"""The plan of `up`, `run` and `stack deploy`. The expected results are the manual's rules."""

import random

import attrs
import pytest

from swarmtui.commands.local.apply.file_specs import COUNT_LABEL, with_file_digest
from swarmtui.commands.local.apply.inputs import Verb
from swarmtui.commands.local.apply.records import needs_write, operation_for
from swarmtui.commands.local.apply.steps import Action, LeaveOut, RemoveOrphans, WriteServices
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.renewal import Renewal
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import (
    Dependency,
    EndpointSpec,
    PortConfig,
    ReplicatedMode,
    ServiceSpec,
    with_forced_update,
)
from swarmtui.objects.states import TaskState
from swarmtui.project.cluster_file import parse_cluster_file
from tests.commands.local.apply.planning import decide, plan

BOTH = (False, True)


def web(keys: str = "") -> ServiceSpec:
    text = f'[services.web]\ncommand = ["sleep", "1"]\n{keys}'
    return parse_cluster_file(text, environment={}, name="x").services["web"]


def applied(file: ServiceSpec, replicas: int = 0, **fields) -> Service:
    """Return the service that `up` makes of the file, after the user has scaled it to `replicas`."""
    spec = attrs.evolve(file, mode=ReplicatedMode(replicas)) if replicas else file
    return Service(id=file.name, **{"spec": with_file_digest(file, spec), "file_spec": file, **fields})


def test_the_file_digest_of_the_first_release_is_unchanged() -> None:
    """Otherwise the next `up` after an upgrade would rewrite every service and restart its tasks."""
    spec = web('ports = ["8080:auto"]')
    assert spec.task_template.container_spec.image == "sleep:fd347df"
    assert applied(spec).spec.labels[FILE_LABEL] == "a84afee3b75d"


@pytest.mark.parametrize(
    ("keys", "options", "action", "replicas", "forced"),
    [
        ("", {}, Action.LEAVE, 3, 0),
        ("environment.A = 'b'", {}, Action.UPDATE, 3, 0),
        ("scale = 2", {}, Action.UPDATE, 2, 0),
        ("", {"reset": ["web"]}, Action.UPDATE, 1, 0),
        ("", {"scale": {"web": 1}}, Action.UPDATE, 1, 0),
        ("", {"recreate": Renewal.of(["web"])}, Action.RECREATE, 3, 1),
        ("", {"facts": {"newer_images": {"web": "sha256:2"}}}, Action.RECREATE, 3, 1),
        ("", {"facts": {"outdated_processes": {"web": "/venv/sleep"}}}, Action.RESTART, 3, 1),
    ],
)
def test_a_service_that_was_scaled_by_hand_gets_one_action(keys, options, action, replicas, forced) -> None:
    decision = decide(web(keys), applied(web(), replicas=3), **options)
    spec = operation_for(decision).record.spec
    assert (decision.action, spec.mode.replicas, spec.task_template.force_update) == (action, replicas, forced)
    assert needs_write(decision) == (action is not Action.LEAVE)


def test_a_new_replica_count_keeps_tasks_that_were_restarted_manually() -> None:
    """Resetting the `force_update` counter would make every task outdated."""
    forced = with_forced_update(applied(web("scale = 2")).spec)
    spec = decide(web("scale = 3"), Service(id="1", spec=forced)).spec
    assert (spec.mode, spec.task_template) == (ReplicatedMode(3), forced.task_template)


@pytest.mark.parametrize("state", [TaskState.COMPLETE, TaskState.FAILED])
@pytest.mark.parametrize("is_restore", BOTH)
def test_an_ended_service_runs_again_unless_a_backup_has_it_as_completed(state, is_restore) -> None:
    file = web('restart = "no"')
    task = Task(id="t", service_id="web", service_name="web", slot=1, spec=file.task_template)
    ended = attrs.evolve(task, status=TaskStatus(state), desired_state=TaskState.SHUTDOWN)
    decision = decide(file, applied(file), tasks=[ended], is_restore=is_restore)
    stays = is_restore and state is TaskState.COMPLETE
    assert decision.action is (Action.LEAVE if stays else Action.RUN_AGAIN)
    assert operation_for(decision).record.spec.task_template.force_update == (0 if stays else 1)


@pytest.mark.parametrize("verb", Verb)
@pytest.mark.parametrize("is_restore", BOTH)
def test_a_stopped_service_starts_unless_the_command_deploys_or_restores(verb, is_restore) -> None:
    stored = applied(web(), run_state=RunState.STOPPED)
    made = plan([web()], [stored], verb=verb, is_restore=is_restore)
    starts = verb is not Verb.DEPLOY and not is_restore
    assert (made.decisions[0].action is Action.RUN_AGAIN) == (LeaveOut(stored) in made.preparation) == starts


def test_only_services_that_have_left_the_file_are_removed() -> None:
    stored = [applied(ServiceSpec(name)) for name in ("web", "tools", "old")]
    made = plan([ServiceSpec("web")], stored, others=("tools",), remove_orphans=True)
    assert made.preparation == [RemoveOrphans(stored[2:], waits=True)]


def test_a_service_without_file_spec_gets_one_and_keeps_its_spec() -> None:
    """The spec stays the same, so nothing is reported and no task is replaced."""
    old = applied(web(), replicas=4).spec
    scaled = Service(id="1", spec=attrs.evolve(old, labels={**old.labels, COUNT_LABEL: "1"}), version=7)
    decision = decide(web(), scaled)
    assert (decision.action, needs_write(decision)) == (Action.LEAVE, True)
    record = operation_for(decision).record
    assert (record.file_spec, record.spec.mode, record.previous_spec) == (web(), ReplicatedMode(4), None)
    spec = decide(attrs.evolve(web(), labels={"a": "b"}), scaled).spec
    assert (spec.mode, spec.labels["a"]) == (ReplicatedMode(4), "b")


def test_a_fixed_port_is_rejected_for_a_service_that_was_scaled_by_hand() -> None:
    scaled = applied(web('ports = ["8000:auto"]'), replicas=3)
    fixed = web('ports = ["8000:8000"]')
    decision = decide(fixed, scaled)
    assert (needs_write(decision), "only one task can run" in decision.reason) == (False, True)
    assert decide(fixed, scaled, reset=["web"]).spec.mode == ReplicatedMode(1)


@pytest.mark.parametrize(
    ("run_state", "options", "action"),
    [
        (RunState.RUNNING, {"recreate": Renewal.of(["web"])}, Action.RECREATE),
        (RunState.STOPPED, {}, Action.RUN_AGAIN),
    ],
)
def test_a_dependency_that_starts_again_is_written_before_a_new_dependent(run_state, options, action) -> None:
    proxy = ServiceSpec("proxy", depends_on=(Dependency("web"),))
    steps = plan([proxy, web()], [applied(web(), run_state=run_state)], **options).steps
    writes = [step for step in steps if isinstance(step, WriteServices) and not step.is_optional]
    written = [(decision.name, decision.action) for write in writes for decision in write.decisions]
    assert written == [("web", action), ("proxy", Action.CREATE)]


@pytest.mark.slow
def test_no_service_is_written_before_its_dependencies_and_a_port_moves_in_one_transaction() -> None:
    chance = random.Random(1)
    names = "abcdef"

    def project() -> list[ServiceSpec]:
        specs = []
        for index, port in enumerate(chance.sample(range(1, 12), len(names))):
            needs = tuple(Dependency(name) for name in names[:index] if chance.random() < 0.3)
            endpoint = EndpointSpec((PortConfig(published_port=port),))
            specs.append(ServiceSpec(names[index], depends_on=needs, endpoint_spec=endpoint))
        return chance.sample(specs, len(specs))

    for _ in range(50):
        wanted = project()
        stored = [applied(spec, run_state=chance.choice(list(RunState))) for spec in project()[:4]]
        writes = [
            step for step in plan(wanted, stored).steps if isinstance(step, WriteServices) and not step.is_optional
        ]
        turn = {decision.name: index for index, write in enumerate(writes) for decision in write.decisions}
        for spec in (spec for spec in wanted if spec.name in turn):
            assert all(turn.get(need.service, 0) <= turn[spec.name] for need in spec.depends_on)
            assert all(
                turn[old.name] == turn[spec.name] for old in stored if old.spec.endpoint_spec == spec.endpoint_spec
            )
