"""Describes what a test would share with other programs (`sharing`): as a refusal, or else as a warning."""

import json
import os
import shlex

from swarmtui.client.start_protocol import StartRequest
from swarmtui.commands.local.temporary.own_databases import plan_own_databases
from swarmtui.commands.local.temporary.sharing import Shared, TemporaryPlan
from swarmtui.util.prose import join_names

TEST_FILES = ("test.yaml", "test-data.yaml")  # the first that is unused or already among the test's files is suggested


def describe_refusal(shared: Shared, request: StartRequest, plan: TemporaryPlan) -> str:
    """Return one line for each entry of the list, and then the lines to add. The safe way comes first."""
    lines = _list_entries(shared)
    if shared.databases:
        lines += _advise_own_databases(shared, request, plan)
    if shared.ports:
        lines += _advise_own_servers(shared, request)
    return "\n".join(lines)


def describe_warning(shared: Shared, request: StartRequest, plan: TemporaryPlan) -> str:
    """Return one line for each entry of the list, followed by the remedies."""
    lines = _list_entries(shared)
    if shared.ports:
        lines.append(
            "a service that uses such a port can change the data there, so stop what listens on it; "
            f"if no service uses it, {_how_to_accept(shared, request)}"
        )
    if shared.databases:
        lines.append(
            f"the test's tasks share files with {plan.directory}, so keep each database in a volume; "
            f"if no task opens it, or a test may change it, {_how_to_allow(shared, request, plan)}"
        )
    return "\n".join(lines)


def _list_entries(shared: Shared) -> list[str]:
    return [*(port.problem for port in shared.ports), *(f"a test can change {path}" for path in shared.databases)]


def _advise_own_databases(shared: Shared, request: StartRequest, plan: TemporaryPlan) -> list[str]:
    own = plan_own_databases(shared.databases, plan)
    reads = [f"the path of {database} from ${name}" for database, name in own.new_variables.items()]
    step = f"have your code read {join_names(reads)}, and then add" if reads else "add"
    files = list(request.files) or [os.path.relpath(path, plan.directory) for path in plan.paths]
    unused = (name for name in TEST_FILES if not (plan.directory / name).exists())
    test_file = next((name for name in TEST_FILES if name in files), None) or next(unused, TEST_FILES[0])
    lines = [f"to give the test its own database, {step}:", "", f"# {test_file}", *own.lines(), ""]
    if test_file not in files:
        lines += _setting_of_files([*files, test_file], request)
    if own.new_variables:
        lines.append(f"only if no task opens it, leave your code as it is, and {test_file} needs only its first line")
    return lines


def _setting_of_files(files: list[str], request: StartRequest) -> list[str]:
    if not request.is_for_fixture:
        return [f"and call swarmtui.start({', '.join(map(json.dumps, files))})"]
    return [*_setting("swarmtui_files", files, request), ""]


def _advise_own_servers(shared: Shared, request: StartRequest) -> list[str]:
    steps = [
        f'give the test its own server: add a service with `ports: ["{port.number}:auto"]` that listens on $PORT'
        for port in shared.ports
        if not port.is_declared
    ]
    if any(port.is_declared for port in shared.ports):
        steps.append("stop what listens there, so that a port in your code cannot lead to it")
    condition = "or, if your code has no such port, and a test may use each server that a setting names"
    if all(port.is_declared for port in shared.ports):
        condition = "or, if your code takes every address from a variable"
    ports = [*request.accept_ports, *shared.port_numbers]
    if not request.is_for_fixture:
        return [*steps, f"{condition}, pass accept_ports={ports!r}"]
    return [*steps, f"{condition}, add:", "", *_setting("swarmtui_accept_ports", list(map(str, ports)), request)]


def _setting(name: str, words: list[str], request: StartRequest) -> list[str]:
    """Return the lines that set one of pytest's settings, in the syntax of the file that has the others."""
    file = request.settings_file or "pytest.ini"
    if file.endswith(".toml"):
        table = "tool.pytest.ini_options" if file == "pyproject.toml" else "pytest"
        return [f"# {file}", f"[{table}]", f"{name} = {json.dumps(words)}"]
    section = "tool:pytest" if file == "setup.cfg" else "pytest"
    return [f"# {file}", f"[{section}]", f"{name} = {shlex.join(words)}"]


def _how_to_accept(shared: Shared, request: StartRequest) -> str:
    if request.is_for_fixture:
        return f"add {' '.join(map(str, shared.port_numbers))} to swarmtui_accept_ports in pytest's settings"
    return f"pass accept_ports={[*request.accept_ports, *shared.port_numbers]!r}"


def _how_to_allow(shared: Shared, request: StartRequest, plan: TemporaryPlan) -> str:
    """Name each database, because "." would also let containers start on every database mounted from the project."""
    paths = [*plan.file.allow_volumes, *shared.databases]
    if request.is_for_fixture:
        return f"add `x-swarmtui: {{allow_volumes: {paths!r}}}` to a Compose file in swarmtui_files"
    return f"pass allow_volumes={paths!r}"
