"""Every key in one table: the application's bindings, the key bar and the help are all made from it.

Lower case looks, upper case changes (but for `u`). A key means the same in every pane, but for `s`, which is k9s's.
"""

from __future__ import annotations

import attrs


@attrs.frozen
class Key:
    """`id` names it for remapping, `action` is the application's. `bar`: its word in the key bar, "" for none.
    `changes`: hidden where the console may only watch."""

    id: str
    key: str
    shown: str
    action: str
    bar: str
    help: str
    changes: bool = False


CHANGE_KEYS: tuple[Key, ...] = (
    Key(
        "target.kill",
        "K",
        "K",
        "order('kill')",
        "kill",
        "kill it: SIGKILL, as a machine that loses power",
        changes=True,
    ),
    Key(
        "target.stop",
        "S",
        "S",
        "order('stop')",
        "stop",
        "stop it in order: a leader hands over, tasks end first",
        changes=True,
    ),
    Key("target.pause", "P", "P", "order('pause')", "pause", "pause it and its tasks, or let it go on", changes=True),
    Key("target.restart", "R", "R", "order('restart')", "restart", "bring it back, or restart it", changes=True),
    Key("node.partition", "X", "X", "partition", "partition", "cut the network between two sides", changes=True),
    Key(
        "node.drain",
        "D",
        "D",
        "order('drain')",
        "drain",
        "move all tasks away from the node, or let them come again",
        changes=True,
    ),
)
HEAL_KEYS: tuple[Key, ...] = (
    Key("fault.undo", "u", "u", "order('undo')", "undo", "undo the last fault", changes=True),
    Key("fault.heal", "H", "H", "order('heal')", "heal all", "heal everything that is broken", changes=True),
)
PACE_KEYS: tuple[Key, ...] = (
    Key(
        "pace.slower", "minus", "-", "pace(1)", "", "slow motion: all timers 2, 5, 10 … 100 times as long", changes=True
    ),
    Key("pace.faster", "plus", "+", "pace(-1)", "", "faster again, up to full speed", changes=True),
)
SERVICE_KEYS: tuple[Key, ...] = (
    Key("service.deploy", "U", "U", "work('deploy')", "deploy", "swarmtui up: deploy what changed in the file", True),
    Key("service.rollback", "B", "B", "work('rollback')", "back", "back to the service's version before", True),
    Key("service.scale", "N", "N", "work('scale')", "scale", "scale the service: type the number", True),
    Key("service.shell", "E", "E", "work('shell')", "shell", "a shell beside the task, or in its container", True),
    Key("service.browse", "o", "o", "work('browse')", "open", "open its address in the browser"),
)
OUTPUT_KEYS: tuple[Key, ...] = (
    Key("view.full", "f", "f", "work('full_screen')", "full", "this pane on the whole screen, and back"),
    Key("output.wrap", "w", "w", "work('wrap')", "wrap", "wrap long lines, or cut them"),
    Key("output.previous", "p", "p", "work('previous')", "crashed", "the output of the attempt that crashed last"),
    Key("view.follow", "f5", "F5", "work('follow')", "", "follow the newest line, or stay"),
)
LOOK_KEYS: tuple[Key, ...] = (
    Key("view.output", "l", "l", "output", "output", "what the task, service or node prints"),
    Key("view.why", "e", "e", "explain", "why", "why? of the banner, or the chosen node, task, entry or event"),
    Key("view.hold", "space", "space", "hold", "hold", "hold the view still; the cluster runs on"),
    Key("view.filter", "slash", "/", "filter", "filter", "only the rows of this pane that hold some words"),
    Key("app.command", "colon", ":", "command", "command", "any command of the command line; tab completes it"),
    Key("view.layout", "v", "v", "work('layout')", "layout", "the layout for services, or that for Raft"),
    Key("view.theme", "t", "t", "theme", "theme", "the next theme"),
    Key("app.help", "question_mark", "?", "help", "help", "this help"),
    Key("app.leave", "q", "q", "leave", "leave", "leave; the cluster keeps running"),
)
TIME_KEYS: tuple[Key, ...] = (
    Key("time.back", "left_square_bracket", "[  ]", "step(-1)", "", "back and on by one event"),
    Key("time.on", "right_square_bracket", "", "step(1)", "", ""),
    Key("time.leap_back", "left_curly_bracket", "{  }", "leap(-1)", "", "back and on by election, fault or marker"),
    Key("time.leap_on", "right_curly_bracket", "", "leap(1)", "", ""),
    Key("time.go_to", "at", "@", "go_to", "", "go to a time, or search the events"),
    Key("time.marker", "m", "m", "marker", "", "set a marker on this moment"),
    Key("time.record", "ctrl+r", "ctrl+r", "record", "", "start or end a recording; :record FILE names the file"),
)
QUIET_KEYS: tuple[Key, ...] = (
    Key("view.detail", "enter", "enter", "detail", "detail", "all that is known of the node, service or task"),
    Key("pane.raft", "1", "0  1–5", "pane(1)", "", "the nodes; the panes Raft, Services, Tasks, Output, Events"),
    Key("pane.services", "2", "", "pane(2)", "", ""),
    Key("pane.tasks", "3", "", "pane(3)", "", ""),
    Key("pane.output", "4", "", "pane(4)", "", ""),
    Key("pane.events", "5", "", "pane(5)", "", ""),
    Key("pane.next", "tab", "tab", "next_pane", "", "between the nodes and the panes"),
    Key("tasks.past", "a", "a", "past", "all", "all: attempts that ended; in Output, all services"),
    Key("habit.k9s", "s", "s", "work('as_in_k9s')", "", "as in k9s: scale a service, shell in a task, follow"),
    Key("habit.restart", "r", "", "work('restart_hint')", "", ""),
    Key("view.save", "ctrl+s", "ctrl+s", "save", "", "save the screen as SVG and text; :save FILE names the file"),
    Key("view.back", "escape", "esc", "step_back", "", "put away the answer, filter, full screen, banner"),
)
MOVE_KEYS = (  # as Textual writes them, with the action
    ("up,k", "move(-1)"),
    ("down,j", "move(1)"),
    ("left", "across(-1)"),
    ("right", "across(1)"),
    ("pageup", "page(-1)"),
    ("pagedown", "page(1)"),
    ("home,g", "home"),
    ("end,G", "end"),
    ("tab", "next_pane"),
    ("shift+tab", "previous_pane"),
)
MOVES = (
    ("↑ ↓  j k", "move"),
    ("← →", "the rest of rows that are too long, and back"),
    ("pgup pgdn", "by pages"),
    ("home end", "to the ends; at the bottom the newest is followed"),
)
KEYS: tuple[Key, ...] = (
    CHANGE_KEYS + SERVICE_KEYS + OUTPUT_KEYS + HEAL_KEYS + PACE_KEYS + LOOK_KEYS + TIME_KEYS + QUIET_KEYS
)
KEY_BY_ID = {key.id: key for key in KEYS}
ALIASES = {  # second keys, for those who come from k9s and process-compose
    "ctrl+k": "target.kill",
    "f2": "service.scale",
    "f4": "view.full",
    "f6": "output.wrap",
    "f7": "target.restart",
    "f9": "target.stop",
}
