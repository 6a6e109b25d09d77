"""Every command in every phase of an update, checked against the table in the docstring of `objects.updates`."""

from collections.abc import Callable

import attrs
import pytest

from swarmtui.objects import updates
from swarmtui.objects.records import Service, UpdateStatus
from swarmtui.objects.specs import ContainerSpec, ReplicatedMode, ServiceSpec, TaskSpec, with_forced_update
from swarmtui.objects.states import Runtime, UpdateState
from swarmtui.objects.updates import Phase, phase_of, tasks_digest

Command = Callable[[Service], Service]


def written(before: Service, after: Service) -> Service:
    """Stamp the versions as the store does."""
    version = before.version + 1
    return attrs.evolve(
        after, version=version, spec_version=before.spec_version if after.spec == before.spec else version
    )


def apply(service: Service, *commands: Command) -> Service:
    for command in commands:
        service = written(service, command(service))
    return service


def update(version: str, image: str = "app") -> Command:
    def command(service: Service) -> Service:
        template = attrs.evolve(service.spec.task_template, container_spec=ContainerSpec(image, (version,)))
        return updates.with_spec(service, attrs.evolve(service.spec, task_template=template))

    return command


def scale(replicas: int) -> Command:
    return lambda service: updates.with_spec(service, attrs.evolve(service.spec, mode=ReplicatedMode(replicas)))


def set_state(state: UpdateState) -> Command:
    return lambda one: attrs.evolve(one, update_status=UpdateStatus(state, tasks=tasks_digest(one.spec), slots=1))


def pin(image_id: str) -> Command:
    return lambda service: attrs.evolve(service, image_id=image_id)


def roll_back(service: Service) -> Service:
    return updates.apply_rollback(service, 1.0)


def force(service: Service) -> Service:
    return updates.apply_force(service, with_forced_update(service.spec))


def version(spec: ServiceSpec | None) -> str:
    assert spec is not None
    return spec.task_template.container_spec.args[0]


V1 = Service(
    id="web", spec=ServiceSpec("web", task_template=TaskSpec(ContainerSpec("app", ("v1",)), runtime=Runtime.CONTAINER))
)
V2 = apply(V1, update("v2"), set_state(UpdateState.COMPLETED))
IN_PHASE = {
    Phase.SETTLED: V2,
    Phase.PENDING: apply(V2, update("v3")),
    Phase.UPDATING: apply(V2, update("v3"), set_state(UpdateState.UPDATING)),
    Phase.PAUSED: apply(V2, update("v3"), set_state(UpdateState.PAUSED)),
    Phase.ROLLING_BACK: apply(V2, roll_back),
    Phase.ROLLBACK_PAUSED: apply(V2, roll_back, set_state(UpdateState.ROLLBACK_PAUSED)),
}
COMMANDS: dict[str, dict[str, Command]] = {
    "update": {"update": update("v4")},
    "resume": {"resume": updates.apply_resume},
    "rollback": {"rollback": roll_back},
    "force": {"force": force},
    "restart": {
        "restart": updates.apply_restart,
        "restart by spec": lambda service: updates.with_spec(service, with_forced_update(service.spec)),
    },
    "start": {
        "start": updates.apply_start,
        "stop and start": lambda one: updates.apply_start(apply(one, updates.apply_stop)),
    },
    "stop": {"stop": updates.apply_stop},
    "scale": {"scale": scale(5), "scale to 0": scale(0)},
}
HEADINGS, *ROWS = (line.split() for line in (updates.__doc__ or "").splitlines() if line.startswith("    "))
CELLS = [
    pytest.param(row, command, Phase[before.upper()], Phase[after.upper()], id=f"{name} when {before}")
    for row, *cells in ROWS
    for name, command in COMMANDS[row].items()
    for before, after in zip(HEADINGS[1:], cells, strict=True)
]


def test_the_table_has_every_command_and_phase() -> None:
    assert [row[0] for row in ROWS] == list(COMMANDS)
    assert HEADINGS[1:] == [phase.name.lower() for phase in Phase]
    assert all(phase_of(service) is phase for phase, service in IN_PHASE.items())


@pytest.mark.parametrize(("row", "command", "before", "after"), CELLS)
def test_a_command_leads_to_the_phase_in_the_table(row: str, command: Command, before: Phase, after: Phase) -> None:
    service = IN_PHASE[before]
    changed = command(service)
    changed = service if changed == service else written(service, changed)
    assert phase_of(changed) is after
    expected = {"update": "v4", "rollback": version(service.previous_spec)}.get(row, version(service.spec))
    assert version(changed.spec) == expected
    if before in (Phase.PENDING, Phase.UPDATING, Phase.PAUSED) and row != "rollback":
        assert version(changed.previous_spec) == "v2"  # the last version that completed


@pytest.mark.parametrize("command", [updates.apply_restart, updates.apply_start, force])
def test_a_restart_does_not_change_the_rollback_target(command: Command) -> None:
    assert version(apply(V2, command, roll_back).spec) == "v1"
    assert version(apply(V2, command, update("v3"), roll_back).spec) == "v2"


def test_undoing_a_scale_after_a_restart_replaces_no_task() -> None:
    service = apply(V2, scale(3), updates.apply_restart)
    back = apply(service, roll_back)
    assert (back.spec.mode, back.spec.task_template) == (ReplicatedMode(1), service.spec.task_template)


def test_undoing_a_scale_from_0_leaves_no_rollback_open() -> None:
    assert phase_of(apply(V2, scale(0), scale(3), roll_back)) is Phase.SETTLED


def test_a_start_stored_by_version_0_6_0_is_not_a_pending_update() -> None:
    started = apply(V2, lambda one: attrs.evolve(one, spec=with_forced_update(one.spec), update_status=None))
    assert phase_of(started) is Phase.SETTLED


@pytest.mark.parametrize(
    ("commands", "image_id"),
    [
        ((updates.apply_restart, updates.apply_stop, updates.apply_start, scale(0), scale(2)), "A"),
        ((update("v3"),), "A"),
        ((update("v3", "other"),), ""),
        ((force,), ""),
        ((update("v3", "other"), pin("B"), roll_back), "A"),
        ((update("v3", "other"), pin("B"), roll_back, roll_back), "B"),
        ((update("v3", "other"), pin("B"), update("v4", "third"), pin("C"), roll_back), "A"),
        ((lambda one: updates.with_newer_image(one, "B", one.spec),), "B"),
        ((lambda one: updates.with_newer_image(one, "B", one.spec), updates.apply_restart, roll_back), "A"),
    ],
)
def test_the_pinned_image_follows_the_spec(commands: tuple[Command, ...], image_id: str) -> None:
    assert apply(V2, pin("A"), *(commands[:1]), updates.with_pending_status, *commands[1:]).image_id == image_id
