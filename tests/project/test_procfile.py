"""Each line of a Procfile becomes a service that runs in a shell, with the port that foreman would give it."""

import pytest

from swarmtui.objects.states import RestartCondition
from swarmtui.project.cluster_file import InvalidClusterFile, parse_project
from swarmtui.project.file_text import FileText
from tests.objects.project_files import project
from tests.project.procfiles import procfile


def test_a_line_is_run_by_a_shell_as_it_was_written() -> None:
    line = "A=1 flask run --port $PORT && echo '{{name}} $$' | cat > out"
    file = procfile(f"# processes\nweb: {line}\n\nworker:python worker.py \n")
    web, worker = (file.services[name].task_template for name in ("web", "worker"))
    assert web.container_spec.args == ("sh", "-c", line.replace("{{", '{{"{{"}}'))
    assert worker.container_spec.args == ("sh", "-c", "python worker.py")
    assert worker.restart_policy.condition is RestartCondition.NONE
    assert len(file.nodes) == 1


def test_a_procfile_command_keeps_its_stdin_open():
    file = project("web: esbuild --watch", names=("Procfile",))
    assert file.services["web"].task_template.container_spec.open_stdin


@pytest.mark.parametrize(
    ("keys", "variables"),
    [
        ("ports: ['80:auto']", ()),
        ("ports: [{published: 80}]", ()),
        ("ports: ['80:auto'], environment: [PORT=7]", ("PORT=7",)),
        ("ports: ['9229:9229']", ("PORT={{add 4999 .Task.Slot}}",)),
    ],
)
def test_an_auto_port_replaces_the_port_of_the_procfile(keys, variables):
    file = project("web: serve", f"services: {{web: {{{keys}}}}}", names=("Procfile", "more.yaml"))
    assert file.services["web"].task_template.container_spec.env == (*variables, "PS=web.{{.Task.Slot}}")


@pytest.mark.parametrize(("environment", "first"), [({}, 5000), ({"PORT": "8000"}, 8000)])
def test_ports_are_numbered_as_in_foreman(environment: dict[str, str], first: int) -> None:
    file = procfile("web: x\nworker: y\n", **environment)
    ports = [service.task_template.container_spec.env[:-1] for service in file.services.values()]
    assert ports == [(f"PORT={{{{add {first - 1} .Task.Slot}}}}",), (f"PORT={{{{add {first + 99} .Task.Slot}}}}",)]


def test_ps_names_the_process_and_its_number_as_in_foreman() -> None:
    assert "PS=worker.{{.Task.Slot}}" in procfile("worker: y").services["worker"].task_template.container_spec.env


@pytest.mark.timeout(20)
def test_a_line_with_many_spaces_is_read_in_linear_time() -> None:
    command = f"echo{' ' * 300_000}x"
    assert procfile(f"web: {command} ").services["web"].task_template.container_spec.args[-1] == command


def test_a_name_may_have_a_dot() -> None:
    assert list(procfile("worker.high: x\n").services) == ["worker.high"]


def test_all_invalid_lines_are_reported() -> None:
    with pytest.raises(InvalidClusterFile) as refused:
        procfile("web python app.py\napi: x\napi: y\nworker/high: x\nweb:\n")
    assert str(refused.value).splitlines() == [
        "line 1: invalid entry 'web python app.py': expected NAME: COMMAND",
        "line 3: 'api' is defined twice; keep one",
        "line 4: invalid process name 'worker/high': expected letters, digits, dots, - and _",
        "line 5: invalid entry 'web:': expected NAME: COMMAND",
    ]


@pytest.mark.parametrize("name", ["Procfile-dev", "Procfile_test", "processes.txt", "dev"])
def test_a_procfile_may_have_any_name(name: str) -> None:
    text = "# for development\n\nweb: serve\nservices: start-all\n"
    file = parse_project([FileText(name, text)], environment={}, name="shop")
    assert (file.services, len(file.nodes)) == (procfile(text).services, 1)
    with pytest.raises(InvalidClusterFile, match="expected NAME: COMMAND"):
        parse_project([FileText(name, text + "worker")], environment={}, name="shop")


def test_other_files_with_unusual_names_are_not_taken_for_procfiles() -> None:
    toml = FileText("Procfile-dev", "# web: serve\n[services.web]\ncommand = 'serve'")
    assert len(parse_project([toml], environment={}, name="shop").nodes) == 3
    for file in (FileText("compose", "name: shop\nservices:\n  web: {command: x}"), FileText("a.toml", "web: serve")):
        with pytest.raises(InvalidClusterFile, match="TOML"):
            parse_project([file], environment={}, name="shop")
