"""When the holder of a port refuses a start, and with which remedy."""

from pathlib import Path

import pytest

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.typed_command import TypedCommand
from swarmtui.commands.local.ports.evidence.checkouts import judge_declared_ports, judge_default_ports
from swarmtui.commands.local.ports.evidence.record import Evidence, problems_to_report
from swarmtui.commands.local.ports.evidence.settings import judge_setting
from swarmtui.commands.local.ports.evidence.taken_ports import (
    judge_bound_port,
    judge_old_port,
    judge_unmovable_port,
)
from swarmtui.commands.local.ports.problems import PortProblem, join_problems
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.local.ports.taken.other_checkouts import OtherCheckout, SharedPort
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.commands.workspace.loading.loaded_project import ChosenPorts, LoadedProject
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.specs import ContainerSpec, Dependency, EndpointSpec, PortConfig, ServiceSpec, TaskSpec
from swarmtui.objects.states import Runtime

PROCESS = TaskSpec(ContainerSpec(args=("postgres",)))
CONTAINER = TaskSpec(ContainerSpec(image="postgres"), runtime=Runtime.CONTAINER)
WEB = ServiceSpec("web", depends_on=(Dependency("db"),))
OTHER = OtherCheckout(Path("/other"))
OTHERS_DB = OtherCheckout(Path("/other"), "db", ("postgres",))
TAKEN = TakenPort("db", 5432, PortHolder())
MOVED = ChosenPorts(PortTable(changes=(MovedPort("db", 5432, 20000),)), {})
FREE_PORTS = "give this project its own ports with: swarmtui up --free-ports"
AUTO = 'in the ports of db, use "5432:auto" and have the program listen on $PORT'
AUTO_8000 = AUTO.replace("5432", "8000")
ON_PURPOSE = "change it, or use that server on purpose with: swarmtui up --no-deps"


def db(*ports: PortConfig, template: TaskSpec = PROCESS) -> ServiceSpec:
    return ServiceSpec("db", task_template=template, endpoint_spec=EndpointSpec(ports))


def start_of(*specs: ServiceSpec, ports: ChosenPorts | None = None, verb: str = "up") -> Start:
    return Start(
        options=UpOptions(typed=TypedCommand(verb)),
        project=LoadedProject(base=Path("/shop"), source=None, ports=ports),
        services={spec.name: spec for spec in specs},
        is_running=False,
        moves_ports=ports is not None,
    )


@pytest.mark.parametrize(
    ("spec", "holder", "ports", "service", "remedy"),
    [
        (db(PortConfig(5432)), OTHER, None, "db", FREE_PORTS),
        (db(PortConfig(5432, 5432)), OTHER, None, "db", f"{AUTO}; then {FREE_PORTS}"),
        (db(), OTHERS_DB, None, "db", f"{AUTO}; then {FREE_PORTS}"),
        (
            db(PortConfig(5100)),
            OTHERS_DB,
            None,
            "db",
            f"have db listen on $PORT, and put its port 5100 in DATABASE_URL; then {FREE_PORTS}",
        ),
        (
            db(PortConfig(8000, 5432)),
            OTHER,
            None,
            "db",
            f"{AUTO_8000}, and put 8000 in DATABASE_URL; then {FREE_PORTS}",
        ),
        (db(PortConfig(20000)), OTHER, MOVED, "db", ON_PURPOSE),
        (db(), OTHER, None, "", ON_PURPOSE),
    ],
)
def test_the_remedy_for_a_setting_depends_on_whether_its_port_can_move(spec, holder, ports, service, remedy):
    start = start_of(WEB, spec, ports=ports)
    shared = SharedPort("web", "DATABASE_URL", 5432, holder, may_change_data=True)
    evidence = judge_setting(start, shared, start.services)
    assert (evidence.service, evidence.problem.remedy) == (service, remedy)
    assert evidence.problem.advises_free_ports == remedy.endswith(FREE_PORTS)


@pytest.mark.parametrize(
    ("template", "verb", "is_held_by_cluster", "remedy"),
    [
        (PROCESS, "up", False, "stop it, or use it on purpose with: swarmtui up --scale db=0"),
        (PROCESS, "run", False, "stop it, or use it on purpose with: swarmtui run --no-deps"),
        (PROCESS, "up", True, AUTO),
        (CONTAINER, "up", True, FREE_PORTS),
    ],
)
def test_the_remedy_for_a_bound_port_depends_on_its_holder(template, verb, is_held_by_cluster, remedy):
    start = start_of(WEB, db(PortConfig(5432, 5432), template=template), verb=verb)
    problem = judge_bound_port(start, TAKEN, is_held_by_cluster=is_held_by_cluster).problem
    cause = "port 5432 of db is taken by another program, so web would use that server"
    assert problem == PortProblem(cause, remedy, advises_free_ports=remedy == FREE_PORTS)


def test_the_remedy_for_a_bound_target_keeps_the_published_port():
    start = start_of(WEB, db(PortConfig(8000, 5432)))
    assert judge_bound_port(start, TAKEN, is_held_by_cluster=True).problem.remedy == AUTO_8000


@pytest.mark.parametrize(
    ("refuses_callers", "lacks_env_file", "is_refused"),
    [(False, False, True), (True, True, True), (True, False, False)],
)
def test_an_old_port_is_harmless_if_its_holder_refuses_the_callers(refuses_callers, lacks_env_file, is_refused):
    evidence = judge_old_port(TAKEN, ["web"], refuses_callers=refuses_callers, lacks_env_file=lacks_env_file)
    assert (evidence is not None) == is_refused


@pytest.mark.parametrize(
    ("specs", "holder", "services"),
    [
        ([WEB, db()], OTHERS_DB, ["db"]),
        ([WEB, db()], OtherCheckout(Path("/other"), "db", ("postgres", "--other")), []),
        ([WEB, db()], OTHER, []),
        ([db()], OTHERS_DB, []),
    ],
)
def test_a_default_port_counts_if_the_same_command_holds_it_and_has_callers(specs, holder, services):
    start = start_of(*specs)
    assert [evidence.service for evidence in judge_default_ports(start, {5432: holder}, start.services)] == services


def test_a_missing_env_file_is_reported_only_with_a_port_that_another_checkout_holds():
    start = start_of(WEB, db(PortConfig(5432)))
    lack = PortProblem("no .env", "copy it")
    assert judge_declared_ports(start, {}, {5432: "db"}, lack) == []
    found = judge_declared_ports(start, {5432: OTHER}, {5432: "db"}, lack)
    assert [evidence.problem.remedy for evidence in found] == [FREE_PORTS, "copy it"]


@pytest.mark.parametrize(("published", "ports"), [(5432, None), (20000, MOVED)])
def test_the_remedy_for_a_port_that_cannot_move_has_the_files_number(published, ports):
    spec = db(PortConfig(published, 5432))
    problem = judge_unmovable_port(start_of(spec, ports=ports), spec, 5432, PortHolder()).problem
    assert problem.remedy == 'use "5432:auto" and have the program listen on $PORT'


@pytest.mark.parametrize(
    ("may_lack_variables", "lacks_env_file", "causes"),
    [(True, True, ["no .env", "other"]), (True, False, ["taken", "other"]), (False, True, ["taken", "other"])],
)
def test_a_missing_env_file_replaces_only_what_it_may_have_caused(may_lack_variables, lacks_env_file, causes):
    found = [Evidence("db", PortProblem("taken", ""), may_lack_variables), Evidence("web", PortProblem("other", ""))]
    problems = problems_to_report(found, PortProblem("no .env", "copy it") if lacks_env_file else None)
    assert [problem.cause for problem in problems] == causes


@pytest.mark.parametrize(
    ("remedies", "printed"),
    [
        (["edit", "edit"], ["edit"]),
        ([FREE_PORTS, "edit"], ["edit", FREE_PORTS]),
        ([FREE_PORTS, f"edit; then {FREE_PORTS}", "stop it"], ["stop it", f"edit; then {FREE_PORTS}"]),
    ],
)
def test_each_remedy_is_printed_once_and_the_move_comes_last(remedies, printed):
    problems = [PortProblem("taken", remedy, advises_free_ports=FREE_PORTS in remedy) for remedy in remedies]
    assert str(join_problems(problems, FREE_PORTS)).splitlines() == [f"taken; {remedy}" for remedy in printed]
