"""Text in a Compose file reaches the program as Compose would pass it."""

import json
import os
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.objects.templates import check_template, escape_unknown_templates, fill_template
from swarmtui.project.cluster_file import parse_project
from swarmtui.project.file_text import FileText
from tests.objects.project_files import args, env, project, refusal


def expanded(text: str) -> str:
    check_template(text)
    return fill_template(text, lambda field: f"<{field}>", str)


@given(st.lists(st.sampled_from(["{", "}", "{{", "}}", " ", ".Name", "\n"])).map("".join))
def test_unknown_templates_expand_to_themselves(text: str) -> None:
    assert expanded(escape_unknown_templates(f"{text} {{{{.Task.Slot}}}}{text}")) == f"{text} <Task.Slot>{text}"


@pytest.mark.parametrize("runtime", [{}, {"image": "box"}])
def test_braces_that_are_not_swarmtui_templates_stay_literal(runtime: dict[str, str]) -> None:
    service = {
        "command": "echo '{{ a }}' {{.Task.Slot}} $RULE",
        "environment": ["A={{ user }}", "RULE", 'ESCAPED={{"{{"}}'],
        "healthcheck": {"test": "check {{.State}}"},
    }
    file = project(json.dumps({"services": {"web": service | runtime}}), RULE="{{b")
    assert list(map(expanded, args(file))) == ["echo", "{{ a }}", "<Task.Slot>", "{{b"]
    assert list(map(expanded, env(file).values())) == ["{{ user }}", "{{b", "{{"]
    assert expanded(file.services["web"].task_template.container_spec.healthcheck.test[1]) == "check {{.State}}"


def test_a_label_without_a_value_is_empty() -> None:
    service = project("services: {web: {image: box, labels: {a: }, deploy: {labels: {b: }}}}").services["web"]
    assert (service.task_template.container_spec.labels["a"], service.labels["b"]) == ("", "")


def with_variable(line: str) -> str:
    return f"services:\n  web:\n    image: box\n    environment:\n      {line}\n"


@pytest.mark.parametrize(
    ("line", "value"),
    [
        ("A: b\t# comment", "b"),
        ("A:\tb", "b"),
        ("A: b\t", "b"),
        ("A:\t'é\tb'\t", "é\tb"),
        ("A: |\t# comment\n        a:\tb\t# c\n        \td", "a:\tb\t# c\n\td\n"),
    ],
)
def test_tabs_separate_tokens_and_are_kept_in_values(line: str, value: str) -> None:
    assert env(project(with_variable(line))) == {"A": value}


def test_a_tab_inside_an_unquoted_value_is_located() -> None:
    assert "line 5: invalid YAML: found a tab in column 11" in refusal(with_variable("A: b\tc"))


def test_yes_stays_text_in_yaml_1_1() -> None:
    assert env(project("%YAML 1.1\n---\n" + with_variable("A: yes"))) == {"A": "yes"}


def test_the_documents_of_a_file_are_merged() -> None:
    assert env(project(f"{with_variable('A: a')}---\n{with_variable('B: b')}---\n")) == {"A": "a", "B": "b"}


@pytest.mark.slow
def test_output_is_utf_8_in_every_locale(tmp_path: Path) -> None:
    (tmp_path / "compose.yaml").write_text(with_variable("É: café 🙂"), "utf-8")
    environment = {**os.environ, "PYTHONIOENCODING": "ascii"}
    printed = subprocess.check_output([sys.executable, "-m", "swarmtui", "config"], cwd=tmp_path, env=environment)
    assert tomllib.loads(printed.decode("utf-8"))["services"]["web"]["environment"] == {"É": "café 🙂"}


@pytest.mark.parametrize("environment", ["[UNSET, SET]", "{UNSET: , SET: }"])
@pytest.mark.parametrize(("program", "entries"), [("image: box", {"SET=1", "UNSET"}), ("command: run", {"SET=1"})])
def test_a_variable_without_a_value_is_unset_in_a_container(environment: str, program: str, entries: set[str]) -> None:
    text = f"services: {{web: {{{program}, environment: {environment}}}}}"
    file = parse_project([FileText("compose.yaml", text)], environment={"SET": "1"}, name="shop")
    assert set(file.services["web"].task_template.container_spec.env) == entries
