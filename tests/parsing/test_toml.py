"""The line of a TOML key, and values that must not depend on other text in the file."""

import pytest

from swarmtui.parsing.tables import WrittenInteger, as_scalar_text
from swarmtui.parsing.toml import key_lines, line_of, read_toml

TEXT = """
[services.web.deploy]
replicas = 2
limits.memory = "1G"
[services."my db"]
ports = [
  80,
]
"""


@pytest.mark.parametrize(
    ("key", "line"),
    [
        ("services.web.deploy.replicas", 3),
        ("services.web.deploy.limits", 4),
        ("services.web.command", 2),
        ("services.web", 2),
        ("services", 2),
        ("services.my db.ports[0]", 6),
        ("services.my db", 5),
        ("cluster.name", 0),
    ],
)
def test_line_of_finds_a_key_or_its_nearest_table(key: str, line: int) -> None:
    assert line_of(key_lines(TEXT), key) == line


@pytest.mark.parametrize("other", ["", "# 18", "b = 18", "b = '0o22 or 18'", "0o22 = 18", 'b = """"\n= 0o22 \\""""'])
def test_an_octal_number_is_marked_whatever_else_the_file_contains(other: str) -> None:
    values = read_toml(f"{other}\na = [ # first\n  0o22, 18]")
    assert [type(number) for number in values.pop("a")] == [WrittenInteger, int]
    assert not any(isinstance(value, WrittenInteger) for value in values.values())


@pytest.mark.parametrize(("number", "text"), [("8_000", "8000"), ("0x1", "1"), ("+5", "5")])
def test_a_number_with_the_same_digits_in_decimal_is_text(number: str, text: str) -> None:
    assert as_scalar_text(read_toml(f"a = {number}")["a"]) == text


@pytest.mark.parametrize("value", ['"""\n@\n"""', "'''\n@\n'''", "[\n# @\n]", f"[\n{'1.5, ' * 70}]"])
def test_dots_in_a_value_are_not_nesting(value: str) -> None:
    assert list(read_toml("a = " + value.replace("@", "a." * 70))) == ["a"]


def test_a_key_within_a_string_is_not_a_key() -> None:
    assert line_of(key_lines('script = """\n[web]\nport = 1\n"""\nport = 2'), "port") == 5
