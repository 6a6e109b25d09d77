"""Parsing of commands, and conflicts between the ports that their programs listen on."""

import json

import pytest

from swarmtui.objects.specs import PortConfig, ServiceSpec
from swarmtui.project.cluster_file import InvalidClusterFile, parse_cluster_file, parse_project
from swarmtui.project.compose.ports import port_conflicts
from swarmtui.project.file_text import FileText


def services(text: str, **environment: str) -> dict[str, ServiceSpec]:
    return dict(parse_cluster_file(text, environment=environment, name="x").services)


def refusal(text: str) -> str:
    with pytest.raises(InvalidClusterFile) as refused:
        services(text)
    return str(refused.value)


@pytest.mark.parametrize(
    ("command", "word"),
    [
        ("migrate && serve", "&&"),
        ("serve | tee log", "|"),
        ("serve > log", ">"),
        ("serve 2>&1", "2>&1"),
        ("DEBUG=1 serve", "DEBUG=1"),
    ],
)
def test_shell_syntax_is_refused_with_a_hint_to_use_sh(command: str, word: str) -> None:
    message = refusal(f'[services.web]\ncommand = "{command}"\n')
    assert f'{word!r} needs a shell, but commands run without one; use ["sh", "-c", "{command}"]' in message


@pytest.mark.parametrize(
    ("written", "args"),
    [
        ("command = \"grep '&&' log\"", ("grep", "&&", "log")),
        ('command = ["serve", "|"]', ("serve", "|")),
        ('entrypoint = "env"\ncommand = "A=1 serve"', ("env", "A=1", "serve")),
        ('command = "curl http://x/?a=1&b=2"', ("curl", "http://x/?a=1&b=2")),
    ],
)
def test_quoted_or_listed_shell_characters_are_kept_as_arguments(written: str, args: tuple[str, ...]) -> None:
    assert services(f"[services.web]\n{written}\n")["web"].task_template.container_spec.args == args


@pytest.mark.parametrize(
    ("ports", "port"),
    [("ports = ['8000:auto']", "{{.Task.Port}}"), ("", "99")],
    ids=["the task's own", "the variable, without one"],
)
def test_the_port_variable_in_a_command_is_the_tasks_port_if_it_has_one(ports: str, port: str) -> None:
    for command in ('"serve --port $PORT"', '["serve", "--port", "${PORT}"]'):
        web = services(f"[services.web]\ncommand = {command}\n{ports}\n", PORT="99")["web"]
        assert web.task_template.container_spec.args == ("serve", "--port", port)


def test_port_in_a_health_check_is_the_tasks_own() -> None:
    web = services("[services.web]\ncommand = 'x'\nports = ['8000:auto']\nhealthcheck.test = 'curl -f :$PORT$$X'\n")[
        "web"
    ]
    health = web.task_template.container_spec.healthcheck
    assert health is not None
    assert health.test == ("CMD-SHELL", "curl -f :{{.Task.Port}}$X")


def test_a_program_may_listen_on_the_published_port_itself() -> None:
    web = services("[services.web]\ncommand = 'x'\nports = ['8000:8000']\n")["web"]
    assert web.endpoint_spec.ports == (PortConfig(8000, 8000),)


@pytest.mark.parametrize("tasks", ["scale = 2", "deploy = { mode = 'global' }"])
def test_a_program_on_the_published_port_is_limited_to_one_task(tasks: str) -> None:
    assert refusal(f"[services.web]\ncommand = 'x'\nports = ['8000:8000']\n{tasks}\n") == (
        "line 3: services.web.ports: its program listens on port 8000 itself, so only one task can run; "
        'use "8000:auto" and have the program listen on $PORT'
    )


def test_tasks_that_would_share_a_port_get_a_warning() -> None:
    text = "[services.web]\ncommand = 'x'\nports = ['8080:80']\nscale = {}\n"
    (note,) = parse_cluster_file(text.format(2), environment={}, name="x").notes
    assert note == (
        "web: all its tasks listen on port 80, which most programs cannot share; "
        'use "8080:auto" and have the program listen on $PORT'
    )
    assert parse_cluster_file(text.format(1), environment={}, name="x").notes == ()


@pytest.mark.parametrize(
    ("first", "second", "message"),
    [
        ("8000:8000", "8000:auto", "both need port 8000; start one"),
        ("8000:80", "8001:80", 'both need port 80; use "8001:auto"'),
        ("8000:80", "80:auto", "both need port 80; start one"),
        ("80:auto", "8000:80", 'both need port 80; use "8000:auto"'),
    ],
)
def test_two_services_that_need_the_same_port_cannot_run_together(first: str, second: str, message: str) -> None:
    text = "".join(
        f"[services.{name}]\ncommand = 'x'\nports = ['{port}']\n" for name, port in (("a", first), ("b", second))
    )
    (conflict,) = port_conflicts(services(text))
    assert conflict.startswith(f"a and b cannot run together: {message}")


@pytest.mark.parametrize("runtime", ["process", "container"])
@pytest.mark.parametrize(
    ("text", "args"),
    [
        ("serve \\\n  --port 1 \\\n--quiet\n", ("serve", "--port", "1", "--quiet")),
        ("sh -c 'a \\\n b' c\\\\\nd", ("sh", "-c", "a \\\n b", "c\\", "d")),
        (r'sh -c "echo \"a\" && b"', ("sh", "-c", 'echo "a" && b')),
        ('serve --format="a | b" --name="b \'c"', ("serve", "--format=a | b", "--name=b 'c")),
        (r'sh -c "echo \$$f \`a\` \\$$g \d" \$$h', ("sh", "-c", r"echo $f `a` \$g \d", "$h")),
        (r"""echo '"\$$f"' "'\$$g'" """, ("echo", r'"\$f"', "'$g'")),
        (r"find -exec ls \;", ("find", "-exec", "ls", ";")),
    ],
)
def test_quotes_and_continued_lines_are_read_as_by_a_shell(runtime: str, text: str, args: tuple[str, ...]) -> None:
    web = services(f"[services.web]\nimage = 'x'\nruntime = '{runtime}'\ncommand = {json.dumps(text)}\n")["web"]
    assert web.task_template.container_spec.args == args


@pytest.mark.parametrize("name", ["compose.yaml", "cluster.toml"])
@pytest.mark.parametrize(
    ("written", "args"),
    [
        ('--dir {{.Volume "data"}}/db', ("--dir", '{{.Volume "data"}}/db')),
        ('"at {{.Volume "data"}}"', ('at {{.Volume "data"}}',)),
        ("'{{.Volume \"data\"}}'", ('{{.Volume "data"}}',)),
        ('"{{.Volume \\"data\\"}}"', ('{{.Volume "data"}}',)),
        ("{{add 4999 .Task.Slot}} {{ .Task.Name }}", ("{{add 4999 .Task.Slot}}", "{{ .Task.Name }}")),
        ('--tier={{index .Service.Labels "tier"}}', ('--tier={{index .Service.Labels "tier"}}',)),
    ],
)
def test_a_template_in_the_command_of_a_process_is_not_split(name: str, written: str, args: tuple[str, ...]) -> None:
    command = json.dumps(f"serve {written}")
    text = (
        f"[services.web]\ncommand = {command}"
        if name == "cluster.toml"
        else f"services: {{web: {{command: {command}}}}}"
    )
    file = parse_project([FileText(name, text)], environment={}, name="x")
    assert file.services["web"].task_template.container_spec.args == ("serve", *args)
