"""A Compose file gives the same specs as the equivalent cluster.toml, and is validated in the same way."""

import subprocess
import sys

import pytest

from swarmtui.objects.states import RestartCondition
from swarmtui.project.cluster_file import parse_cluster_file
from tests.objects.project_files import args, env, project, refusal


def test_a_compose_file_equals_the_equivalent_cluster_toml() -> None:
    compose = project(
        """
        name: shop
        x-swarmtui: {managers: 3}
        services:
          web:
            command: python app.py
            ports: ["8080:80"]
            environment: {DEBUG: 1}
            restart: always
            deploy: {replicas: 2}
        """
    )
    toml = parse_cluster_file(
        """
        [cluster]
        name = "shop"
        managers = 3
        [services.web]
        command = "python app.py"
        ports = ["8080:80"]
        environment = { DEBUG = 1 }
        restart = "always"
        deploy = { replicas = 2 }
        """,
        environment={},
        name="other",
    )
    assert compose == toml


def test_a_compose_file_defaults_to_one_manager_and_no_restarts() -> None:
    file = project("services:\n  web:\n    command: x\n")
    assert (len(file.nodes), file.has_explicit_nodes) == (1, False)
    assert file.services["web"].task_template.restart_policy.condition is RestartCondition.NONE


def test_an_empty_service_is_reported_as_missing_its_command() -> None:
    assert refusal("services:\n  web:\n").startswith("line 2: services.web.command: is missing")


@pytest.mark.slow
def test_the_yaml_library_is_not_imported_at_startup() -> None:
    program = "import sys, swarmtui.commands.local.up.bring_up; sys.exit('ruamel.yaml' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


def test_yaml_scalars_keep_their_spelling() -> None:
    file = project(
        """
        services:
          web:
            command: x
            restart: no
            environment:
              VERSION: 3.10
              MODE: 010
              BIG: 1_000
              HEX: 0x1F
              WHEN: 2024-01-02
              TIME: 22:22
              ANSWER: yes
              ON: true
              FROM_HERE:
              NOT_HERE:
        """,
        FROM_HERE="here",
    )
    assert env(file) == {
        "VERSION": "3.10",
        "MODE": "010",
        "BIG": "1_000",
        "HEX": "0x1F",
        "WHEN": "2024-01-02",
        "TIME": "22:22",
        "ANSWER": "yes",
        "ON": "true",
        "FROM_HERE": "here",
    }


def test_compose_port_notations_are_normalized_for_a_process() -> None:
    text = """
    services:
      web:
        command: x
        ports: [3000, "3001", "0.0.0.0:8000:80", "9000-9001:90-91", 53:53/udp, "127.0.0.1:8001:81/tcp",
                {target: 3002}, {target: 82, published: "8002", host_ip: 127.0.0.1, mode: host}]
    """
    file = project(text)
    ports = [(port.published_port, port.target_port) for port in file.services["web"].endpoint_spec.ports]
    own = [(3000, 3000), (3001, 3001), (3002, 3002)]
    assert sorted(ports) == sorted([*own, (8000, 80), (9000, 90), (9001, 91), (8001, 81), (8002, 82)])
    assert file.notes == (
        "web: ignored ports (UDP): UDP is not forwarded to a process",
        "web: ignored ports[7].host_ip: the port is not bound to that address",
    )
    assert "published ports listen on 127.0.0.1 only" in refusal(text.replace("0.0.0.0", "10.0.0.1"))


def test_anchors_and_merge_keys_are_resolved() -> None:
    file = project(
        """
        x-common: &common
          command: serve
          environment: &env {A: 1, B: 2}
        services:
          web:
            <<: *common
            environment: {<<: *env, B: 3}
          api:
            <<: [{command: first}, *common]
        """
    )
    assert (args(file), env(file)) == (("serve",), {"A": "1", "B": "3"})
    assert args(file, "api") == ("first",)


@pytest.mark.filterwarnings("error")
def test_an_anchor_may_be_redefined() -> None:
    file = project("x-a: &a {command: one}\nx-b: &a {command: two}\nservices: {web: *a}\n")
    assert args(file) == ("two",)


def test_all_errors_are_reported_with_their_lines() -> None:
    message = refusal(
        "services:\n  web:\n    comand: x\n  api:\n    command: x\n    ports:\n      - 80:81\n      - http\n"
    )
    assert message.splitlines() == [
        'line 2: services.web.command: is missing; specify the program to run, such as ["python", "app.py"]',
        "line 3: services.web.comand: unknown key; did you mean command? valid: "
        + message.splitlines()[1].rpartition("valid: ")[2],
        "line 8: services.api.ports[1]: " + message.splitlines()[2].partition("ports[1]: ")[2],
    ]


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("services:\n\tweb: x\n", "line 2: invalid YAML: a line begins with a tab; indent with spaces"),
        ("a: b: c\n", "line 1: invalid YAML: unexpected colon"),
        (
            "services:\n  web:\n    command: @x\n",
            "line 3: invalid YAML: '@' cannot start a value; put the value in quotes",
        ),
        (
            "services:\n  web:\n    command:\N{NO-BREAK SPACE}x\n    ports: [1]\n",
            "found a no-break space, perhaps copied from a web page",
        ),
        ("", "it has no services"),
        ("services: {a: {profiles: [x]}, b: {profiles: [x]}}", "all its services have profiles; start one of a and b"),
        ("services: {}\nservices: {}\n", "line 2: 'services' is defined twice; keep one"),
        ("- a\n", "must be a table with keys such as services, not a list"),
        ("servces: {}\n", "line 1: servces: unknown key; did you mean services?"),
        ("a: &a [*a]\n", "is nested too deeply"),
        (
            "x-a: &a [1, 1, 1, 1, 1, 1, 1, 1, 1, 1]\n"
            + "".join(
                f"x-{one}: &{one} [{', '.join(['*' + before] * 10)}]\n"
                for before, one in zip("abcde", "bcdef", strict=True)
            ),
            "contains more than 100000 values",
        ),
        (
            "services: {web: {command: caf\udce9}}\n",
            "line 1 contains invalid UTF-8 (0xe9); save the file as UTF-8",
        ),
        ("#" * 300_000, "the file is larger than 262144 bytes"),
    ],
)
def test_invalid_yaml_is_reported_with_its_cause(text: str, sentence: str) -> None:
    assert sentence in refusal(text)


def test_a_kind_of_check_under_x_swarmtui_replaces_the_test() -> None:
    file = project(
        """
        services:
          web:
            image: box
            ports: ["8000:8000"]
            healthcheck: {test: /code/check.sh, retries: 7}
            x-swarmtui: {command: python app.py, healthcheck: {http: /ready}}
        """
    )
    check = file.services["web"].task_template.container_spec.healthcheck
    assert ("/ready" in check.test[-1], check.retries) == (True, 7)


def test_a_command_under_x_swarmtui_turns_a_container_into_a_process() -> None:
    file = project(
        """
        services:
          web:
            build: .
            entrypoint: /entry.sh
            working_dir: /app
            environment: {A: 1, B: 2}
            x-swarmtui: {command: python app.py, environment: {B: 3}}
        """
    )
    assert (args(file), env(file)) == (("python", "app.py"), {"A": "1", "B": "3"})
    assert file.services["web"].task_template.container_spec.dir == ""


@pytest.mark.parametrize("name", ["compose.yaml", "cluster.toml"])
def test_a_markdown_fence_is_reported_as_the_cause_of_the_error(name: str) -> None:
    assert refusal("```\n\n```\n", names=(name,)).endswith("found a Markdown code fence; remove this line")
