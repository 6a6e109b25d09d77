"""The lab's keys. The bindings and the help page come from one table. The bottom row shows the usable keys."""

from collections.abc import Iterator
from typing import NamedTuple

from swarmtui.console.drawing.bars import KeyHint, key_row
from swarmtui.console.drawing.ink import Line
from swarmtui.lab.screen.legend import SIGNS
from swarmtui.lab.screen.view import LabView


class LabKey(NamedTuple):
    keys: str  # Textual's names of the keys, separated by commas
    shown: str  # how the help page and the bottom row write the key
    action: str
    help: str


KEYS = (
    LabKey("up,k", "↑", "move_cursor(-1)", "Select the previous message"),
    LabKey("down,j", "↓", "move_cursor(1)", "Select the next message"),
    LabKey("enter", "enter", "apply_to_message('deliver')", "Deliver the selected message (or click it)"),
    LabKey("d", "d", "apply_to_message('drop')", "Drop it"),
    LabKey("u", "u", "apply_to_message('duplicate')", "Duplicate it"),
    LabKey("a", "a", "make_move('settle')", "Deliver all messages, and those that they cause"),
    LabKey("D", "D", "make_move('drop all')", "Drop all messages"),
    LabKey("space", "space", "toggle_running", "Run or pause"),
    LabKey("left", "←", "step(-1)", "Step back; a new move replaces the later ones"),
    LabKey("right", "→", "step(1)", "Step forward"),
    LabKey("tab", "tab", "next_node", "Select the next node (or press 1 to 5, or click it)"),
    LabKey("t", "t", "apply_to_node('timeout')", "Expire its election timer, or a leader's heartbeat timer"),
    LabKey("w", "w", "apply_to_node('write')", "Send it a write"),
    LabKey("r", "r", "apply_to_node('read')", "Send it a read"),
    LabKey("c", "c", "crash_or_restart", "Crash or restart it"),
    LabKey("p", "p", "partition", "Move it to the other side of the partition"),
    LabKey("h", "h", "make_move('heal')", "Heal the partition"),
    LabKey("f", "f", "toggle_disk_stall", "Stall or sync its disk"),
    LabKey("pagedown,full_stop", "PgDn", "next_page", "Play the scene's next page (also .)"),
    LabKey("pageup,comma", "PgUp", "previous_page", "Go back one page (also ,)"),
    LabKey("home", "Home", "go_to_start", "Go back to the start"),
    LabKey("o", "o", "toggle_rule", "Switch a rule off or on, and go back to where the two runs part"),
    LabKey("i", "i", "hint", "Show a challenge's next hint"),
    LabKey("m", "m", "menu", "Open a scene or challenge"),
    LabKey("s", "s", "save", "Save the moves so far as a script"),
    LabKey("T", "T", "theme", "Switch to the next theme"),
    LabKey("question_mark", "?", "help", "Show this page"),
    LabKey("q,ctrl+c", "q", "leave", "Quit"),
)

KEY_OF_SHOWN = {key.shown: key.keys.split(",")[0] for key in KEYS}  # for a click on a key in the bottom row

HELP = (*(f"{sign:7}{meaning}" for sign, _, meaning in SIGNS), "", *(f"{key.shown:7}{key.help}" for key in KEYS))
HINTS_MAX = 6
PERMANENT_HINTS = (("?", "help"), ("q", "quit"))


def draw_keys(view: LabView, width: int) -> Line:
    hints = _page_keys(view) if view.is_paging else _move_keys(view)
    return key_row(list(hints)[:HINTS_MAX], PERMANENT_HINTS, width)


def _page_keys(view: LabView) -> Iterator[KeyHint]:
    run = view.run
    if not run.is_at_end:
        yield "PgDn", "next"
    if run.position:
        yield "PgUp", "back"
    yield "o", "rule on" if run.script.without else "rule off"
    if run.position < len(run.steps):
        yield "→", "one move"
    yield "m", "scenes"


def _move_keys(view: LabView) -> Iterator[KeyHint]:
    """Yield the keys for making moves, the most useful first."""
    run = view.run
    node = run.cluster.nodes[view.node]
    if view.is_running:
        yield "space", "pause"
    if run.challenge:
        yield ("s", "save") if run.moves_to_solve else ("i", "hint")
    if run.page_start_positions:
        yield "PgDn", "next"
    if run.position < len(run.steps):
        yield "→", "forward"
    network_hint = ("h", "heal") if run.cluster.separated else ("p", "partition")
    if run.cluster.in_flight:
        yield from (("enter", "deliver"), ("a", "all"), ("d", "drop"), ("↓", "select"))
    elif node.core is None:
        yield from (("c", f"restart {node.id}"), ("tab", "node"), network_hint)
    else:
        if node.is_leader:
            commits = [other.core.log.commit for other in run.cluster.nodes.values() if other.core is not None]
            if min(commits) < node.core.log.commit:  # a follower learns of a commit only from the next message
                yield "t", "heartbeat"
            yield from (("w", f"write to {node.id}"), ("r", "read"))
        else:
            yield "t", f"timeout {node.id}"
        yield from (("tab", "node"), ("c", "crash"), network_hint)
    yield ("←", "back") if run.position else ("m", "scenes")
