"""An extreme value anywhere in a user's file is accepted or refused with a message, never an internal error."""

import contextlib
import json
import re
from pathlib import Path

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.teaching.catalogue import packaged_lessons
from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files, read_project_texts
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.console.theming import BrokenTheme, parse_theme
from swarmtui.lessons.lesson_file import parse_lesson
from swarmtui.objects.encoding.codec import encode
from swarmtui.parsing.located import SourceFile
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.parsing.yaml import read_yaml
from swarmtui.project.export.stack_file import build_swarm_file
from tests.objects.project_files import env, project, refusal

DIGITS = "1" + "0" * 5000
TEXTS = (DIGITS, f"{DIGITS}s", f"1:{DIGITS}", "1e999999999", "nan", "²", "a\0b", "~no-such-user/a", "http://[", "")
VALUES = (DIGITS, DIGITS[:400], f"0x{DIGITS}", "1e999", "[[]]", "{}", *map(json.dumps, TEXTS))
SERVICE_KEYS = (
    *(f"{key}: @" for key in ("scale", "cpus", "mem_limit", "user", "stop_signal", "stop_grace_period", "restart")),
    *(f"{key}: @" for key in ("working_dir", "env_file", "build", "entrypoint", "pids_limit", "extends")),
    *(f"{key}: [@]" for key in ("ports", "volumes", "depends_on", "profiles", "environment", "secrets")),
    *(f"healthcheck: {{{key}: @}}" for key in ("test", "http", "tcp", "interval")),
    "extends: {file: @, service: a}",
    "ports: [{target: @}]",
    "develop: {watch: [@]}",
    "secrets: [{source: s, mode: @, uid: @}]",
    "deploy: {update_config: {max_failure_ratio: @}}",
    "x-swarmtui: {schedule: @}",
    "x-swarmtui: {schedule: '* * * * *', timezone: @}",
)
TOP_KEYS = ("include: [@]", "name: @", "configs: {c: {file: @}}", "x-swarmtui: {task_ports: @, managers: @}")


def read(path: Path, text: str) -> None:
    """Load the file as `up` does, and as the export for Docker does."""
    path.write_text(text)
    with contextlib.suppress(CommandFailed):
        for spec in read_project_files(
            ResolvedProject((path,), EnvFiles((), path.parent, {})), Choice(), "shop"
        ).services.values():
            encode(spec)
    with contextlib.suppress(InvalidClusterFile):
        texts = read_project_texts(ResolvedProject((path,), EnvFiles((), path.parent, {})))
        build_swarm_file(texts.files, texts.surroundings, name="shop", directory=str(path.parent))


def variants(toml: str) -> list[str]:
    """Return copies of the text with each of its values replaced in turn by each extreme value."""
    places = {found[1]: found for found in re.finditer(r"^([\w.]+) = (.*)$", toml, re.MULTILINE)}.values()
    return [toml[: place.start(2)] + value + toml[place.end(2) :] for place in places for value in VALUES]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["command", "image"])
@pytest.mark.parametrize("key", SERVICE_KEYS)
def test_extreme_values_in_a_compose_service_cause_no_internal_error(tmp_path, kind, key):
    for value in VALUES:
        text = f"services:\n a:\n  {kind}: x\n  {key.replace('@', value)}\nsecrets: {{s: {{file: s}}}}"
        read(tmp_path / "compose.yaml", text)


@pytest.mark.parametrize("key", TOP_KEYS)
def test_extreme_top_level_values_in_a_compose_file_cause_no_internal_error(tmp_path, key):
    for value in VALUES:
        read(tmp_path / "compose.yaml", f"services: {{a: {{command: x}}}}\n{key.replace('@', value)}")


@pytest.mark.release
@pytest.mark.slow
def test_extreme_values_in_cluster_toml_cause_no_internal_error(tmp_path):
    for text in variants((Path(__file__).parents[1] / "data" / "every-key.toml").read_text()):
        read(tmp_path / "cluster.toml", text)


@pytest.mark.slow
def test_extreme_values_in_a_lesson_cause_no_internal_error():
    for text in variants(packaged_lessons()["kill-leader"].read_text()):
        with contextlib.suppress(InvalidClusterFile):
            parse_lesson(text, "mine", lambda words: None)


@pytest.mark.parametrize("number", [DIGITS, f"0x{DIGITS}"], ids=["decimal", "hex"])
def test_a_long_number_in_toml_is_refused_with_its_line(number):
    assert refusal(f"[cluster]\nmanagers = {number}", names=("cluster.toml",)).startswith("line 2: a number is too")
    with pytest.raises(BrokenTheme, match="line 1: a number is too"):
        parse_theme("mine", f"primary = {number}")


def test_a_long_number_in_yaml_is_text():
    assert env(project(f"services: {{web: {{command: x, environment: {{N: {DIGITS}}}}}}}")) == {"N": DIGITS}
    message = refusal(f"services:\n web: {{command: x, scale: {DIGITS}}}")
    assert re.fullmatch(r"line 2: services\.web\.\S+ must be a whole number .{,150}", message)


@pytest.mark.parametrize("depth", [100, 300, 450, 5000])
def test_deep_nesting_in_toml_is_refused(depth):
    assert "nested too deeply" in refusal(f"x-a = {'[' * depth}{']' * depth}", names=("cluster.toml",))


def test_deep_nesting_by_dotted_keys_is_refused():
    assert "nested too deeply" in refusal(".".join(['"a"'] * 1500) + " = 1", names=("cluster.toml",))


@pytest.mark.parametrize("text", ["%YAML 1.9\n---\na: 1", f"%YAML 1.{DIGITS}\n---", r'a: "\UFFFFFFFF"'], ids=len)
def test_input_that_crashes_the_yaml_library_is_refused(text):
    assert "valid YAML" in refusal(text)


def chain(key: str) -> str:
    services = [f"s{number} = {{command = 'x', {key % (number + 1)}}}" for number in range(1200)]
    return "\n".join(["[services]", *services, "s1200 = {command = 'x'}"])


def test_a_long_chain_of_extends_is_refused():
    message = refusal(chain("extends = 's%d'"), names=("cluster.toml",))
    assert re.fullmatch(r"line \d+: services\.s\d+\.extends: .* more than 100 .*", message)


@pytest.mark.slow
def test_a_long_chain_of_dependencies_is_accepted():
    assert len(project(chain("depends_on = ['s%d']"), names=("cluster.toml",)).services) == 1201


def test_a_procfile_ignores_an_invalid_port_variable():
    assert env(project("web: x", names=("Procfile",), PORT=DIGITS)) == env(project("web: x", names=("Procfile",)))


@pytest.mark.parametrize("use", ["*text", "{*text : 1}"], ids=["value", "key"])
def test_aliases_of_a_long_string_are_limited(use: str) -> None:
    def read(count: int) -> None:
        read_yaml(f"x-text: &text {'x' * 50_000}\nx-uses: [{', '.join([use] * count)}]", SourceFile("compose.yaml"))

    read(100)
    with pytest.raises(InvalidClusterFile, match="aliases expand to more than"):
        read(201)
