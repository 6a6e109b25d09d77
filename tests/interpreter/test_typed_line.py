"""The `:` line is split into commands."""

import pytest

from swarmtui.interpreter.grammar import UsageProblem
from swarmtui.interpreter.typed_line import TypedCommand, split_commands


def test_each_command_has_its_words_and_knows_its_separator():
    assert split_commands(":kv put a 'b; c'; swarmtui kv get $a && swarmtui heal ; ps | wc") == [
        TypedCommand(("kv", "put", "a", "b; c")),
        TypedCommand(("kv", "get", "$a")),
        TypedCommand(("heal",), needs_success=True),
        TypedCommand(("ps", "|", "wc")),
    ]


@pytest.mark.parametrize("line", ["; heal", "heal; ; heal", "heal; && heal", "heal; kv put a 'b; heal"])
def test_a_missing_command_or_quote_refuses_the_whole_line(line):
    with pytest.raises(UsageProblem):
        split_commands(line)


@pytest.mark.parametrize(
    ("typed", "words"),
    [
        ("'a; b && c'", ["a; b && c"]),
        (r'"a \"; b && c"', ['a "; b && c']),
        (r"a \; b '&&' c", ["a", ";", "b", "&&", "c"]),
        ("a;b c&&d", ["a;b", "c&&d"]),
        ("a; ", ["a;"]),
    ],
)
def test_a_separator_that_is_quoted_or_begins_no_command_is_part_of_an_argument(typed, words):
    assert split_commands(f"exec web echo {typed}") == [TypedCommand(("exec", "web", "echo", *words))]
