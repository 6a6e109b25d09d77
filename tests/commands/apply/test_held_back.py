"""Which services `up` holds back on a running cluster, if another cluster holds the port of `db`."""

from __future__ import annotations

from pathlib import Path

import pytest

from swarmtui.commands.apply.steps import Action
from swarmtui.commands.ports.taken_ports import TakenPort
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from tests.commands.apply.planning import plan
from tests.commands.temporary.projects import read

SERVICES = read("""
services:
  db: {image: x, ports: ["5432:5432"]}
  migrate: {command: x, depends_on: [db]}
  report: {command: x, depends_on: {db: {condition: service_started, required: false}}}
  api: {image: x, depends_on: [db]}
  docs: {command: x}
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
