"""How a key's value is shown in the log and on a chip."""

import pytest

from swarmtui.objects.line_text import VALUE_LENGTH_MAX, describe_value


@pytest.mark.parametrize("letter", ["a", "é", "語", "👍"])
@pytest.mark.parametrize("count", [VALUE_LENGTH_MAX + 1, 200])
def test_a_long_text_is_shown_by_its_start(letter, count):
    value = (letter * count).encode()
    assert describe_value(value) == f"{letter * (VALUE_LENGTH_MAX - 1)}… ({len(value)} bytes)"


@pytest.mark.parametrize("value", [b"\xff" * 300, "語語".encode()[:-1], b"two\nlines"])
def test_a_value_that_is_not_one_line_of_text_is_shown_by_its_size(value):
    assert describe_value(value) == f"{len(value)} bytes"
