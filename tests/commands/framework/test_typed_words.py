"""A command line that a message repeats has no secrets, and a shell runs it either as it was typed or not at all."""

import shlex
import subprocess

import pytest

from swarmtui.commands.docker_swarm.docker_advice import advised_command
from swarmtui.commands.framework.typed_words import hide_secrets, shell_line

LINES_WITH_SECRET = [
    "run -e COLOR={} web",
    "run -eCOLOR={} web",
    "run -e=COLOR={} web",
    "run -Te COLOR={} web",
    "run -TeCOLOR={} web",
    "run --env COLOR={} web",
    "run --env=COLOR={} web",
    "service update --env-add COLOR={} web",
    "build --build-arg COLOR={}",
]


def paste(line: str, variables: dict[str, str]) -> subprocess.CompletedProcess[str]:
    """Print the words that a shell makes of the line."""
    command = ["/bin/sh", "-c", f"printf '%s\\0' {line}"]
    return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("secret", ["hunter2", "Q", "it's $two=words"])
@pytest.mark.parametrize("typed", LINES_WITH_SECRET)
def test_a_shell_runs_the_line_only_with_the_hidden_value(typed: str, secret: str):
    words = shlex.split(typed.format(shlex.quote(secret)))
    line = shell_line(hide_secrets(words))
    assert line == typed.format('"${HIDDEN_1?}"')
    refused = paste(line, {"COLOR": "another"})
    assert refused.returncode != 0
    assert refused.stdout == ""
    assert paste(line, {"HIDDEN_1": secret}).stdout.split("\0")[:-1] == words


@pytest.mark.parametrize(
    "typed",
    [
        "run -e DB_PASSWORD=hunter2 web",
        "run -e COLOR=hunter2 web curl -H 'Color: hunter2'",
        "run web psql postgres://app:hunter2@db/shop",
        "run web mysql --password=hunter2",
        "run web env API_TOKEN=hunter2 make",
    ],
)
def test_a_credential_or_a_repeated_value_is_hidden_too(typed: str):
    line = shell_line(hide_secrets(shlex.split(typed)))
    assert "hunter2" not in line
    variables = dict.fromkeys(["HIDDEN_1", "HIDDEN_2"], "hunter2")
    assert paste(line, variables).stdout.split("\0")[:-1] == shlex.split(typed)


@pytest.mark.parametrize(
    "typed",
    ["run -e COLOR -e EMPTY= web echo '' 'a b'", "run --env-file a=b.env web", "service update --label-add a=b web"],
)
def test_a_line_without_secrets_stays_as_it_is(typed: str):
    assert shell_line(hide_secrets(shlex.split(typed))) == typed


def test_the_advised_docker_command_cannot_set_a_variable_to_a_placeholder():
    advice = advised_command("m1", ["service", "update", "--env-add", "A=1", "--env-add", "B=2", "web"])
    assert advice == 'docker --context m1 service update --env-add A="${HIDDEN_1?}" --env-add B="${HIDDEN_2?}" web'
