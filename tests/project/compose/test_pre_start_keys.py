"""A container's `pre_start` steps are read, or else ignored together with a warning."""

import pytest

from swarmtui.commands.cluster.query.inspect_json import task_spec_json
from swarmtui.objects.specs import Hook
from swarmtui.project.cluster_file import ClusterFile
from tests.objects.project_files import project

WARNING = "web: ignored pre_start: these commands do not run; move them to a service and wait for it with depends_on"


def with_steps(steps: str, program: str = "image: web") -> ClusterFile:
    return project(f"services:\n  web:\n    {program}\n    pre_start: {steps}\n")


def steps_of(file: ClusterFile) -> tuple[Hook, ...]:
    return file.services["web"].task_template.container_spec.pre_start


def test_steps_are_read_in_order_and_shown_by_inspect() -> None:
    file = with_steps("[{command: migrate -v, per_replica: false, x-note: a}, {image: tools, user: 0}]")
    assert not file.notes
    shown = task_spec_json(file.services["web"].task_template)["ContainerSpec"]["PreStart"]
    assert shown == [{"Command": ["migrate", "-v"]}, {"Image": "tools", "User": "0"}]


@pytest.mark.parametrize("variables", ["[A, B=, 'C={{.X}}']", "{A: , B: '', C: '{{.X}}'}"])
def test_a_name_without_a_value_is_dropped_and_braces_stay_text(variables: str) -> None:
    file = with_steps(f"[{{environment: {variables}}}]")
    assert steps_of(file) == (Hook((), env=("B=", "C={{.X}}")),)


@pytest.mark.parametrize(
    ("step", "why"),
    [
        ("{command: b, volumes: [/data]}", "pre_start[1].volumes: is not supported here"),
        ("{command: b, per_replica: true}", "pre_start[1].per_replica: only false is supported"),
        ("{privileged: maybe}", "pre_start[1].privileged: must be true or false, not 'maybe'"),
        ("seed", "pre_start[1]: must be a table, not 'seed'"),
    ],
)
def test_one_unusable_step_has_all_ignored(step: str, why: str) -> None:
    file = with_steps(f"[{{command: a}}, {step}]")
    assert steps_of(file) == ()
    assert list(file.notes) == [f"{WARNING} ({why})"]


def test_a_process_ignores_its_steps() -> None:
    file = with_steps("[{command: a}]", "command: serve")
    assert steps_of(file) == ()
    assert list(file.notes) == [WARNING]
