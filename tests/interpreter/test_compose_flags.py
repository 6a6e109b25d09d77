"""Every command and option in the help of the real Docker Compose is accepted, or refused with an alternative."""

import re
import shutil
import subprocess

import pytest

from swarmtui.commands.framework.index import INDEX, common_options
from swarmtui.interpreter.compose_alternatives import COMMANDS, OPTIONS
from swarmtui.interpreter.global_options import BY_FLAG
from swarmtui.interpreter.grammar import UsageProblem, parse, split_line

OPTION = re.compile(r"^(?:  (-\w), | {6})(--[\w-]+)( \w+)?", re.MULTILINE)


def compose_help(*words):
    return subprocess.run(["docker-compose", *words, "--help"], capture_output=True, text=True, check=True).stdout


def options_of(verb):
    if not verb:
        return BY_FLAG
    entry = INDEX[(verb,)]
    return {flag: one for one in (*entry.parameters, *common_options(entry)) for flag in one.flags}


def assert_refused(*words):
    what = words[-1] if words[-1].startswith("-") else f"{words[-1]} command"
    with pytest.raises(UsageProblem, match=rf"^Docker's {what} is not supported: \w"):
        parse(words)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("docker-compose"), reason="not installed: docker-compose")
def test_everything_in_composes_help_is_accepted_or_refused_with_an_alternative():
    verbs = re.findall(r"^  ([a-z]+)  ", compose_help(), re.MULTILINE)
    assert {"up", "exec", "build"} < set(verbs)
    for verb in ("", *verbs):
        if verb and (verb,) not in INDEX:
            assert_refused(verb)
            continue
        ours, theirs = options_of(verb), OPTION.findall(compose_help(*verb.split()))
        assert theirs, verb
        for short, long, value in theirs:
            for flag in filter(None, (short, long)):
                if flag in ours:
                    assert long in ours[flag].flags, (verb, flag)
                    assert ours[flag].is_flag == (not value), (verb, flag)
                else:
                    assert_refused(*verb.split(), flag)


def test_every_listed_command_and_option_is_refused():
    for verb in COMMANDS:
        assert_refused(verb)
    for verb, options in OPTIONS.items():
        for flag in " ".join(options).split():
            assert_refused(*verb.split(), flag)


def test_options_before_the_command_are_kept_apart_from_its_own():
    parsed = parse(split_line("-f a.yaml --file=b.yaml -pshop --ansi never logs -f web"))
    assert parsed.project == {"file": ("a.yaml", "b.yaml"), "project_name": "shop"}
    assert parsed.values["follow"]
    assert parsed.is_plain


@pytest.mark.parametrize("line", ["-p '' down -v", "-f '' down", "--project-directory= down", "--workdir= down", "-f"])
def test_an_empty_value_selects_no_project(line):
    with pytest.raises(UsageProblem, match="needs a value"):
        parse(split_line(line))


@pytest.mark.parametrize("options", ["-T -u root", "-Tu root", "-Turoot", "--no-TTY --user=root"])
def test_short_options_can_be_combined_before_the_program(options):
    values = parse(split_line(f"exec {options} web id -u")).values
    assert (values["user"], values["target"], values["command"]) == ("root", "web", ("id", "-u"))


@pytest.mark.parametrize(
    ("word", "line"),
    [("backup", "raft snapshot save FILE"), ("restore", "up --restore FILE"), ("kv set", "kv put KEY VALUE")],
)
def test_a_word_of_another_tool_names_our_command(word, line):
    with pytest.raises(UsageProblem, match=f"use: swarmtui {line}"):
        parse(word.split())
    parse(line.split())


HIDDEN = {
    "build --force-rm --no-rm --parallel --compress=false web": "build web",
    "build --progress=plain": "--progress plain build",
    "pull --parallel --no-parallel": "pull",
    "rm -fa --all": "rm -f",
    "down --volume": "down --volumes",
    "run --volumes ./a:/a web": "run --volume ./a:/a web",
    "--verbose --debug --log-level error --insecure-registry example.com ps": "ps",
    "--workdir . ps": "--project-directory . ps",
}


@pytest.mark.parametrize(("hidden", "usual"), HIDDEN.items())
def test_a_hidden_option_means_what_it_does_in_compose(hidden, usual):
    parsed, expected = parse(hidden.split()), parse(usual.split())
    assert (parsed.name, parsed.values, parsed.project) == (expected.name, expected.values, expected.project)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("docker-compose"), reason="not installed: docker-compose")
def test_compose_accepts_the_hidden_options():
    for line in HIDDEN:
        assert "Usage:" in compose_help(*line.removesuffix(" web").split())


def test_hidden_options_for_output_are_obeyed_and_none_is_in_the_help():
    assert parse(["--no-ansi", "up"]).is_plain
    assert parse(["-v"]) == parse(["--version"])
    assert "--force-rm" not in parse(["build", "--help"]).help
    assert "--no-ansi" not in parse(["--help"]).help


@pytest.mark.parametrize(
    ("line", "environment", "expected"),
    [
        ("up", {"COMPOSE_ANSI": "never"}, True),
        ("up", {"COMPOSE_PROGRESS": "plain"}, True),
        ("--ansi auto up", {"COMPOSE_ANSI": "never"}, False),
        ("--ansi never up", {"COMPOSE_ANSI": "always"}, True),
        ("up", {"COMPOSE_ANSI": "always", "COMPOSE_PROGRESS": "json"}, False),
    ],
)
def test_a_variable_is_the_default_of_its_option(line, environment, expected):
    assert parse(split_line(line)).is_plain_in(environment) == expected
