"""The lab's keys. One table provides the bindings, the clickable key bar and the help page."""

from __future__ import annotations

from typing import NamedTuple

from swarmtui.console.drawing.ink import Pen
from swarmtui.lab.screen.view import Block, View


class Key(NamedTuple):
    keys: str
    shown: str
    action: str
    label: str  # in the key bar; "" leaves it out
    help: str


KEYS = (
    Key("up,k", "↑", "cursor(-1)", "", "Select the previous message"),
    Key("down,j", "↓", "cursor(1)", "", "Select the next message"),
    Key("enter", "enter", "message('deliver')", "deliver", "Deliver the selected message (or click it)"),
    Key("d", "d", "message('drop')", "drop", "Drop it"),
    Key("u", "u", "message('duplicate')", "duplicate", "Duplicate it"),
    Key("a", "a", "move('settle')", "all", "Deliver all messages, and those that they cause"),
    Key("D", "D", "move('drop all')", "", "Drop all messages"),
    Key("space", "space", "toggle_running", "run", "Run or pause"),
    Key("left", "←", "step(-1)", "back", "Step back; a new move replaces the later ones"),
    Key("right", "→", "step(1)", "forward", "Step forward"),
    Key("tab", "tab", "next_node", "node", "Select the next node (or press 1 to 5, or click it)"),
    Key("t", "t", "node('timeout')", "timeout", "Expire its election timer, or a leader's heartbeat timer"),
    Key("w", "w", "node('write')", "write", "Send it a write"),
    Key("r", "r", "node('read')", "read", "Send it a read"),
    Key("c", "c", "crash", "crash", "Crash or restart it"),
    Key("p", "p", "partition", "partition", "Move it to the other side of the partition"),
    Key("h", "h", "move('heal')", "heal", "Heal the partition"),
    Key("f", "f", "disk", "stall", "Stall or sync its disk"),
    Key("pagedown,full_stop", "PgDn", "next_page", "next", "Play the scene's next page (also .)"),
    Key("pageup,comma", "PgUp", "previous_page", "previous", "Go back one page (also ,)"),
    Key("home", "Home", "start", "", "Go back to the start"),
    Key("o", "o", "rule", "rule", "Switch a rule off or on, and replay the same moves"),
    Key("i", "i", "hint", "hint", "Show a challenge's next hint"),
    Key("m", "m", "menu", "scenes", "Open a scene or challenge"),
    Key("s", "s", "save", "save", "Save the moves so far as a script"),
    Key("T", "T", "theme", "", "Switch to the next theme"),
    Key("question_mark", "?", "help", "help", "Show this page"),
    Key("q,ctrl+c", "q", "leave", "quit", "Quit"),
)

HELP = (
    "A log entry shows its term (t2) and its write, if it has one. It is solid",
    "when its node knows that it is committed, and has a * until it is on disk.",
    "3/t2 means index 3, term 2. next and match are the leader's view of a node.",
    "",
    *(f"{key.shown:7}{key.help}" for key in KEYS),
)


def draw_keys(view: View, width: int) -> Block:
    run = view.run
    node = run.cluster.nodes[view.node]
    hidden = {"rule" if run.challenge else "hint", *(() if run.page_starts else ("next", "previous"))}
    labels = {
        "run": "pause" if view.is_running else "run",
        "crash": "crash" if node.core else "restart",
        "stall": "sync" if node.is_stalled else "stall",
    }
    block, pen = Block(width), Pen(width)
    for key in KEYS:
        if not key.label or key.label in hidden:
            continue
        label = labels.get(key.label, key.label)
        length = len(f" {key.shown} {label}")
        if length > pen.room:
            block.add(pen.field("", pen.room, "quiet-fill").line())
            pen = Pen(width)
        block.targets.append((block.height, range(pen.column, pen.column + length), key.action))
        pen.write(f" {key.shown}", "name").write(f" {label}", "quiet-fill").write(" ", "quiet-fill")
    return block.add(pen.field("", pen.room, "quiet-fill").line())
