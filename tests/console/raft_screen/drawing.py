"""Draws the Raft screen as plain text."""

from swarmtui.console.drawing.ink import line_width
from swarmtui.console.raft_screen.layout import draw_raft_screen
from swarmtui.console.raft_screen.picture import RaftPicture


def drawn(picture: RaftPicture, width: int = 80, height: int = 22) -> list[str]:
    lines = draw_raft_screen(picture, width, height).lines
    assert len(lines) == height
    assert max(map(line_width, lines)) <= width
    return ["".join(text for text, _ in line) for line in lines]
