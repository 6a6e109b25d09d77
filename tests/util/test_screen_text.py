"""A program's output cannot affect the rest of the screen."""

import random

import pytest

from swarmtui.util.screen_text import one_line, sanitize_for_terminal

RED, RESET = "\x1b[31m", "\x1b[0m"


@pytest.mark.parametrize(
    ("printed", "shown"),
    [
        ("plain words, ünïcode, 👩‍🚀 and\ttabs", "plain words, ünïcode, 👩‍🚀 and\ttabs"),
        (f"{RED}error{RESET} here", f"{RED}error{RESET} here"),
        (f"{RED}error", f"{RED}error{RESET}"),
        (f"{RED}one\ntwo", f"{RED}one{RESET}\ntwo"),
        ("\x1b[38;2;1;2;3mfine\x1b[m", "\x1b[38;2;1;2;3mfine\x1b[m"),
        ("a\x1b]0;your window\x07b", "ab"),
        ("a\x1b]8;;http://x\x1b\\link\x1b]8;;\x1b\\b", "alinkb"),
        ("a\x1b]0;a title without an end", "a"),
        ("\x1b[2J\x1b[Hhome\x1b[?1049h\x1b[5A", "home"),
        ("\x1bcreset\x1b(0line\x1b7", "resetline"),
        ("\x9b2Ja\x9d0;title\x9cb", "ab"),
        ("bell\x07 back\x08 delete\x7f null\x00", "bell back delete null"),
        ("windows\r\nlines\r", "windows\nlines"),
        (" 10%\r 50%\r100%\r", "100%"),
        ("done\r\x1b[K", "done"),
        ("cut in a sequence\x1b[3", "cut in a sequence"),
        ("cut\x1b", "cut"),
    ],
)
def test_colours_are_reset_at_the_line_end_and_other_sequences_removed(printed: str, shown: str) -> None:
    assert sanitize_for_terminal(printed) == shown


def test_one_line_removes_sequences_and_control_characters() -> None:
    assert one_line(f"{RED}error{RESET}: \x1b]0;title\x07why\r\nand\twhere") == "error: why  and where"


def test_whatever_is_printed_only_colours_reach_a_terminal() -> None:
    dice = random.Random(7)
    pieces = [
        "\x1b",
        "[",
        "]",
        "0;",
        "31m",
        "m",
        "H",
        "\x07",
        "\\",
        "\x9b",
        "\x9c",
        "\r",
        "\n",
        "\x00",
        "P",
        "(",
        "word",
        "é",
    ]
    for _ in range(3000):
        text = sanitize_for_terminal("".join(dice.choices(pieces, k=dice.randint(1, 12))))
        for line in text.split("\n"):
            colours = line.split("\x1b")[1:]
            assert all(rest.startswith("[") and "m" in rest for rest in colours)
            assert not colours or colours[-1].startswith(("[0m", "[m"))
            assert not any(
                (ord(letter) < 32 and letter not in "\x1b\t") or 0x7F <= ord(letter) < 0xA0 for letter in line
            )
            assert one_line(line).isprintable()
