"""Which services `up` holds back, if another cluster or program holds the port of `db`."""

from __future__ import annotations

from pathlib import Path

import attrs
import pytest

from swarmtui.commands.apply.steps import Action, LeaveOut
from swarmtui.commands.ports.foreign_ports import ForeignPort
from swarmtui.commands.ports.taken_ports import TakenPort
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ReplicatedMode
from tests.commands.apply.planning import plan
from tests.commands.temporary.projects import read

SERVICES = read("""
services:
  db: {image: x, ports: ["5432:5432"]}
  migrate: {command: x, depends_on: [db]}
  report: {command: x, depends_on: {db: {condition: service_started, required: false}}}
  api: {image: x, depends_on: [db]}
  docs: {command: x}
  web: {command: x, depends_on: [migrate]}
  proxy: {image: x, depends_on: [web]}
  front: {command: x, depends_on: [api]}
""").services
TAKEN = TakenPort("db", SERVICES["db"].endpoint_spec.ports[0], Path("/shop"))


@pytest.mark.parametrize(
    ("selected", "running", "left_out", "held_back"),
    [
        ("db migrate docs", "docs", "", "db migrate"),
        ("db report docs", "", "", "db report"),
        ("db migrate docs", "docs", "db migrate", "db migrate"),
        ("db migrate docs", "db", "", "migrate"),
        ("db migrate docs", "migrate", "", ""),  # it was started with --no-deps
        ("db api docs", "", "", ""),  # a container needs no published port
        ("db docs", "", "", ""),
    ],
)
def test_only_new_processes_and_their_new_dependency_are_held_back(selected, running, left_out, held_back) -> None:
    states = dict.fromkeys(running.split(), RunState.RUNNING) | dict.fromkeys(left_out.split(), RunState.LEFT_OUT)
    stored = [
        Service(id=name, spec=SERVICES[name], file_spec=SERVICES[name], run_state=state)
        for name, state in states.items()
    ]
    decisions = plan([SERVICES[name] for name in selected.split()], stored, facts={"taken_ports": [TAKEN]}).decisions
    assert [decision.name for decision in decisions if decision.action is Action.REJECT] == held_back.split()


FOREIGN = {"foreign_ports": [ForeignPort("db", 5432, "postgres")]}


def stored_services(**names_by_state: str) -> list[Service]:
    return [
        Service(id=name, spec=SERVICES[name], file_spec=SERVICES[name], run_state=RunState[state.upper()])
        for state, names in names_by_state.items()
        for name in names.split()
    ]


def held_back_names(decisions) -> set[str]:
    assert all(decision.is_held_back == (decision.action is Action.REJECT) for decision in decisions)
    return {decision.name for decision in decisions if decision.is_held_back}


@pytest.mark.parametrize(
    ("selected", "states", "held_back"),
    [
        ("db migrate docs", {}, "migrate"),
        ("db report api front docs", {}, ""),  # an optional dependency, and a container with its caller
        ("db migrate web proxy", {}, "migrate web proxy"),
        ("db migrate web docs", {"held": "db migrate web docs"}, "migrate web"),
        ("db migrate", {"running": "db", "left_out": "migrate"}, "migrate"),
        ("db migrate", {"left_out": "db migrate"}, "migrate"),
        ("db migrate", {"running": "db migrate"}, ""),  # it was started with --no-deps
        ("db migrate docs", {"running": "db docs", "stopped": "migrate"}, ""),
        ("db migrate docs", {"running": "docs", "stopped": "db"}, ""),
        ("db migrate", {"stopped": "db"}, ""),  # `stop db` after a hold-back
        ("db migrate", {"stopped": "db", "left_out": "migrate"}, ""),
        ("db migrate", {"stopped": "db migrate"}, "migrate"),  # `up` after `stop` starts db too
        ("db migrate docs", {"stopped": "db docs"}, "migrate"),
    ],
)
def test_another_program_holds_back_what_requires_the_dependency_and_would_start(selected, states, held_back) -> None:
    wanted = [SERVICES[name] for name in selected.split()]
    decisions = plan(wanted, stored_services(**states), facts=FOREIGN, is_compose=True).decisions
    assert held_back_names(decisions) == set(held_back.split())


def test_a_new_version_of_a_running_process_is_held_back_and_the_old_one_is_left_alone() -> None:
    changed = read("services: {db: {image: x}, migrate: {command: y, depends_on: [db]}}").services["migrate"]
    result = plan([SERVICES["db"], changed], stored_services(running="db migrate"), facts=FOREIGN)
    assert held_back_names(result.decisions) == {"migrate"}
    assert not [step for step in result.steps if isinstance(step, LeaveOut)]


def test_at_a_cold_start_the_old_version_is_left_out_before_the_holds_are_released() -> None:
    wanted = [SERVICES[name] for name in ("db", "migrate", "docs")]
    result = plan(wanted, stored_services(held="db migrate docs"), facts=FOREIGN, was_running=False)
    assert [step.service.name for step in result.steps if isinstance(step, LeaveOut)] == ["migrate"]
    assert result.releases_holds


def test_naming_a_dependent_starts_the_stopped_dependency_and_so_holds_it_back() -> None:
    wanted = [SERVICES["db"], SERVICES["migrate"]]
    decisions = plan(wanted, stored_services(stopped="db"), facts=FOREIGN, names_services=True).decisions
    assert held_back_names(decisions) == {"migrate"}


def test_a_dependency_without_replicas_holds_nothing_back() -> None:
    unused = attrs.evolve(SERVICES["db"], mode=ReplicatedMode(0))
    assert not held_back_names(plan([unused, SERVICES["migrate"]], facts=FOREIGN).decisions)
