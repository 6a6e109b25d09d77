"""Draws each manager's variables under the names of the paper's Figure 2."""

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import CHANGED, PLAIN, Pen, one_line
from swarmtui.console.drawing.log_boxes import CHANGE_MARK
from swarmtui.console.raft_screen.block import Block
from swarmtui.console.raft_screen.picture import RaftPicture
from swarmtui.steps.step import NodeState

NAME_WIDTH = 5
HEADINGS = ("currentTerm", "votedFor", "commitIndex", "lastApplied", "nextIndex", "matchIndex")


def variables_width(room: int) -> int:
    """Return the width of the pane with all variables if that fits in `room`, and else without lastApplied."""
    width = FRAME_CELLS + NAME_WIDTH + len(" ".join(HEADINGS))
    return width if width <= room else width - len(" lastApplied")


def draw_variables(picture: RaftPicture, width: int) -> Block:
    """Draw as many variables as fit. In a narrow pane, the leader's two take the place of lastApplied."""
    headings = list(HEADINGS)
    room = width - FRAME_CELLS - NAME_WIDTH
    if len(" ".join(headings)) > room:
        headings.remove("lastApplied")
    block = Block(width).add(((" " * NAME_WIDTH + " ".join(headings), "quiet"),))
    leader = picture.shown_leader
    for manager in picture.managers:
        now = _values(manager.name, manager.state, leader.state if leader else None)
        before = _values(manager.name, manager.before or manager.state, leader.before if leader else None)
        pen = Pen(width).write_padded(f" {one_line(manager.name)}", NAME_WIDTH)
        for heading in headings:
            value = now.get(heading, "")
            is_lost = manager.condition.is_dead and heading in ("commitIndex", "lastApplied")
            if value == "" or is_lost:
                text, ink = " –", "quiet"
            elif manager.is_in_gap and heading in ("commitIndex", "lastApplied"):
                text, ink = f"≥{value}", "quiet"
            elif value != before.get(heading):
                text, ink = f"{CHANGE_MARK}{value}", CHANGED
            else:
                text, ink = f" {value}", PLAIN
            pen.write_padded(text, len(heading) + (heading != headings[-1]), ink)
        block.add(pen.line(), manager.name)
    detail = [(f" the last two as {one_line(leader.name)} has them ", "quiet")] if leader else []
    return block.in_frame(block.height + FRAME_CELLS, "Variables", detail)


def _values(name: str, state: NodeState | None, leader: NodeState | None) -> dict[str, int | str]:
    if state is None:
        return {}
    values: list[int | str] = [state.term, one_line(state.vote), state.commit, state.applied]
    if leader is not None:
        values += leader.progress_of(name) or ()
    return dict(zip(HEADINGS, values, strict=False))
