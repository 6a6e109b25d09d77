"""Explains the lab's symbols, on the help page and in a pane of a large window."""

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import CHANGED, PLAIN, term_ink
from swarmtui.console.drawing.log_boxes import CHANGE_MARK
from swarmtui.lab.screen.view import Block

SIGNS = (
    ("[2]", term_ink(2, fill=True), "An entry of term 2 that its node knows to be committed"),
    ("(2)", term_ink(2), "An entry of term 2 that its node does not know to be committed"),
    (CHANGE_MARK, CHANGED, "What follows it changed on this page, or by the last move"),
    ("match", PLAIN, "How much of its log the leader knows this node to have"),
    ("3/t2", PLAIN, "The entry at index 3, from term 2"),
    ("╌╌▹", "strong", "A message in flight; ──▸ has arrived, and ┄┄✗ was lost"),
)
LEGEND_ROWS = len(SIGNS) + FRAME_CELLS


def draw_legend(width: int) -> Block:
    lines = [((" ", PLAIN), (sign, ink), (" " * (7 - len(sign)) + meaning, "quiet")) for sign, ink, meaning in SIGNS]
    return Block(width, [*lines]).in_frame(LEGEND_ROWS, "Legend")
