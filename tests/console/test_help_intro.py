"""The help begins with the screen's purpose, five keys and its words."""

import re

import pytest

from swarmtui.console.help_text import help_lines
from swarmtui.console.keys.user_keys import parse_custom_keys
from swarmtui.console.model.capabilities import DOCKER_SWARM
from tests.system.docs import glossary_page

WITHOUT_RAFT = [{"shows_raft": False, "shows_raft_layout": False}, {"capabilities": DOCKER_SWARM}]


def sections(*, read_only=False, **screen) -> dict[str, list[str]]:
    blocks = "\n".join(help_lines(read_only=read_only, **screen)).split("\n\n")
    return {title: rows for title, *rows in map(str.splitlines, blocks)}


def first_keys(**screen) -> list[str]:
    title = "TRY AFTER THE LAST PAGE" if screen.get("lesson") else "TRY FIRST"
    return [row.split()[0] for row in sections(**screen)[title]]


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize("screen", [{}, {"lesson": True}, {"replay": True}, *WITHOUT_RAFT])
def test_every_screen_has_five_keys_and_the_manuals_definitions(screen, read_only):
    found = sections(read_only=read_only, **screen)
    assert next(iter(found)) == "WHAT YOU SEE"
    assert len(first_keys(read_only=read_only, **screen)) == 5
    for row in found["WORDS"]:
        word, meaning = row.split(maxsplit=1)
        assert f"| {word} | {meaning} |" in glossary_page.page()


def test_the_first_keys_are_ones_that_work():
    assert first_keys() == ["K", "i", "e", "X", "H"]
    assert first_keys(read_only=True) == ["i", "e", "l", "enter", "tab"]
    custom_keys, problems = parse_custom_keys('Z = "target.kill"')
    assert not problems
    assert first_keys(custom_keys=custom_keys)[0] == "Z"


@pytest.mark.parametrize("has_several_managers", [False, True])
def test_the_services_layout_begins_with_the_keys_for_services(has_several_managers):
    screen = {"shows_raft": has_several_managers, "shows_raft_layout": False}
    assert first_keys(**screen)[:3] == ["R", "S", "U"]
    assert list(sections(**screen))[1:3] == ["TRY FIRST", "SERVICES AND THEIR OUTPUT"]
    assert list(sections())[1:3] == ["TRY FIRST", "WORDS"]


@pytest.mark.parametrize("screen", WITHOUT_RAFT)
def test_a_screen_without_raft_leaves_out_its_words(screen):
    raft = re.compile(r"\b(term|log|follower|committed)\b")
    assert raft.search(" ".join(sections()["WORDS"]))
    assert not raft.search(" ".join(sections(**screen)["WORDS"]))


def test_the_manuals_glossary_is_up_to_date():
    assert glossary_page.PAGE.read_text() == glossary_page.page(), "run: python -m tests.system.docs.glossary_page"
