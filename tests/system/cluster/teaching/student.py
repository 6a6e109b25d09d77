"""Pages through a lesson in a terminal."""

import re
from collections.abc import Callable

from tests.console.support.real_terminal import RealTerminal
from tests.support.waiting import wait_for

PAGE_DOWN = "\x1b[6~"
LESSON_HEADING = r"╭─ (?=[^\n]*, \d of \d · )"  # the frame whose first line has a place such as "Basics, 4 of 6"
WAITING = "PgUp|your turn"  # an exercise's own keys can leave no room for PgUp
OFF_COURSE = "gone off course"
CARD_TITLE = re.compile(r"[╭┏╔][─━═╌]? ?▸? ?(n\d)")
CHIP_IN_ROW = re.compile(r"^│.. (n\d) .*▐ *(\S+?) *▌", re.MULTILINE)  # on the Raft screen
CHIP = re.compile(r"▐ *(\S+?) *▌")


def values_on_cards(screen: str) -> str:
    """Return the key and each node's chip as one line, such as `colour  n1: blue  n2: green  `."""
    lines = screen.splitlines()
    titles = next((found for line in lines if (found := list(CARD_TITLE.finditer(line)))), [])
    chip_line = next((line for line in lines if CHIP.search(line)), "")
    values = dict(CHIP_IN_ROW.findall(screen))
    for chip in CHIP.finditer(chip_line):
        if names := [title[1] for title in titles if title.start() < chip.start()]:
            values[names[-1]] = chip[1]
    key = re.match(r" *(\w*)", chip_line)[1]
    return f"{key}  " + "".join(f"{name}: {value}  " for name, value in sorted(values.items()))


class Student:
    def __init__(self, terminal: RealTerminal, heading: str = LESSON_HEADING) -> None:
        self.terminal, self._caption = terminal, re.compile(f"(?s){heading}(.*?)╰[^\n]*")

    def checks(self, claims: dict[str, list[str]]) -> None:
        for claim, patterns in claims.items():
            groups = self.read_until(claim)
            for pattern in patterns:
                self.sees(pattern.format(*groups))

    def read_until(self, pattern: str) -> tuple[str, ...]:
        """Turn pages until the text matches, and return the pattern's groups."""
        page = self._wait("a page", self._page)
        while not (found := re.search(pattern, page)):
            assert OFF_COURSE not in page, self.terminal.read()
            self.terminal.type(PAGE_DOWN)
            page = self._wait(f"a page with {pattern!r}", lambda old=page: (new := self._page()) != old and new)
        return found.groups()

    def sees(self, pattern: str) -> None:
        self._wait(repr(pattern), lambda: re.search(pattern, self._console()))

    def _console(self) -> str:
        """Return the screen without the lesson's text, followed by the values on its cards."""
        screen = self._caption.sub("", self.terminal.read())
        return f"{screen}\n{values_on_cards(screen)}"

    def _page(self) -> str:
        """Return the lesson's text, or "" while a step runs or the panel is being redrawn."""
        screens = [self.terminal.read() for _ in range(2)]
        first, second = ("".join(self._caption.findall(screen)) for screen in screens)
        text = re.split("type .* here", first)[0].replace("│", "")
        is_waiting = all(re.search(WAITING, screen) for screen in screens)
        return " ".join(text.split()) if first == second and is_waiting else ""

    def _wait[T](self, what: str, look: Callable[[], T]) -> T:
        try:
            return wait_for(look, what)
        except BaseException as error:
            error.add_note(self.terminal.read())
            raise
