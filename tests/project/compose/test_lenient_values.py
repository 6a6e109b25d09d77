"""Values that Compose accepts in another case or empty, and the errors that name a limit or a format."""

import pytest

from swarmtui.project.cluster_file import parse_project
from swarmtui.project.compose.service import ServiceInputs
from swarmtui.project.export.stack_file import build_swarm_file
from swarmtui.project.file_text import FileText
from tests.objects.project_files import project, refusal


def web(keys: str) -> str:
    return f"services: {{web: {{{keys}}}}}"


@pytest.mark.parametrize("is_stack", [False, True])
@pytest.mark.parametrize("program", ["image: box", "command: serve"])
@pytest.mark.parametrize(
    ("written", "meant"),
    [
        ('ports: ["5353:53/UDP", "8080:80/Tcp"]', 'ports: ["5353:53/udp", "8080:80"]'),
        ('ports: ["53-54:53-54/UDP", "53:53/udp"]', 'ports: ["53-54:53-54/udp"]'),
        ("ports: [{published: 8080, target: 80, protocol: TCP}]", 'ports: ["8080:80"]'),
        ("ports: [{published: 8080, target: 80, protocol: ''}]", 'ports: ["8080:80"]'),
        ('restart: "${UNSET:-}"', ""),
        ("stop_signal: ''", ""),
        ("deploy: {restart_policy: {condition: '', delay: 1s}}", "deploy: {restart_policy: {delay: 1s}}"),
    ],
)
def test_both_spellings_give_the_same_service(written: str, meant: str, program: str, is_stack: bool) -> None:
    files = ([FileText("compose.yaml", web(f"{program}, {keys}"))] for keys in (written, meant))
    first, second = (parse_project(file, environment={}, name="shop", is_stack=is_stack) for file in files)
    assert first.services == second.services


def test_an_empty_restart_is_left_out_of_a_stack_file() -> None:
    files = ([FileText("compose.yaml", web(keys))] for keys in ("image: box, restart: ''", "image: box"))
    first, second = (build_swarm_file(file, ServiceInputs({}), name="shop", directory="/shop") for file in files)
    assert first.tables == second.tables


def test_an_unknown_protocol_is_quoted_as_written() -> None:
    assert "unknown protocol 'SCTP'" in refusal(web('image: box, ports: ["53:53/SCTP"]'))


@pytest.mark.parametrize("text", ["10000-11024:10000-11024/udp", "10000-11024", "0.0.0.0:10000-11024:20000-21024"])
def test_a_long_range_names_the_limit(text: str) -> None:
    message = refusal(web(f'image: box, ports: ["{text}"]'))
    assert f"services.web.ports: '{text}' has 1025 ports, but a range can have at most 1024; split it" in message


def test_the_longest_range_loads_and_a_longer_one_can_be_split() -> None:
    file = project(web('image: box, ports: ["10000-11023:10000-11023/udp", "11024-11025:11024-11025/udp"]'))
    assert len(file.services["web"].endpoint_spec.ports) == 1026


def test_invalid_toml_says_which_names_are_read_as_yaml() -> None:
    text = "services:\n  web: {image: box}\n"
    hint = "only a file whose name ends in .yaml or .yml is read as YAML"
    assert refusal(text, names=("compose.dev",)).endswith(hint)
    assert hint not in refusal(text, names=("cluster.toml",))
