"""Which services `up` holds back, if another cluster or program holds the port of `db`."""

from pathlib import Path

import attrs
import pytest

from swarmtui.commands.local.apply.steps import Action
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ReplicatedMode
from tests.commands.local.apply.planning import plan
from tests.commands.local.temporary.projects import read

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
TAKEN = TakenPort("db", 5432, PortHolder(cluster=Path("/shop/.swarmtui")))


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
    decisions = plan(
        [SERVICES[name] for name in selected.split()], stored, facts={"taken_by_clusters": [TAKEN]}
    ).decisions
    assert [decision.name for decision in decisions if decision.action is Action.REJECT] == held_back.split()


FOREIGN = {"taken_by_programs": [TakenPort("db", 5432, PortHolder(7, "postgres"))]}


def stored_services(**names_by_state: str) -> list[Service]:
    return [
        Service(
            id=name,
            spec=SERVICES[name],
            file_spec=SERVICES[name],
            run_state=RunState[state.upper()],
            stopped_by_name=state == "stopped",
        )
        for state, names in names_by_state.items()
        for name in names.split()
    ]


def held_back_names(decisions) -> set[str]:
    assert all(decision.is_held_back == (decision.action is Action.REJECT) for decision in decisions)
    return {decision.name for decision in decisions if decision.is_held_back}


CHANGED = read("services: {db: {image: x}, migrate: {command: y, depends_on: [db]}}").services["migrate"]


@pytest.mark.parametrize("holder", [FOREIGN, {"taken_by_clusters": [TAKEN]}])
@pytest.mark.parametrize(
    ("states", "processes", "options", "held_back"),
    [
        ({"running": "db migrate"}, "migrate", {}, "migrate"),
        ({"running": "db migrate"}, "", {}, ""),  # its new task waits, and no other is lost
        ({"running": "migrate", "stopped": "db"}, "migrate", {}, "migrate"),  # db starts too
    ],
)
def test_a_running_process_keeps_its_old_version(holder, states, processes, options, held_back) -> None:
    facts = holder | {"running_processes": processes.split()}
    decisions = plan([SERVICES["db"], CHANGED], stored_services(**states), facts=facts, **options).decisions
    assert held_back_names(decisions) == set(held_back.split())


def test_a_dependency_without_replicas_holds_nothing_back() -> None:
    unused = attrs.evolve(SERVICES["db"], mode=ReplicatedMode(0))
    assert not held_back_names(plan([unused, SERVICES["migrate"]], facts=FOREIGN).decisions)
