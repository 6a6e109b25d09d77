"""Lists the built-in keys of the main screen. Its bindings, the key bar and the help are generated from this table.
Dialogs, lessons and the replay bind further keys of their own.

Lower-case keys and `I` only affect the view. The other upper-case keys and `u` change the cluster. A key means the same
in every pane, except `s`, whose action depends on the selection, as in k9s.

To add a key:

1. Add a `Key` to one of the tables. Set `changes=True` if it changes the cluster, so that a read-only console hides it.
   The binding, the help and its name in `keys.toml` follow from that row.
2. Give it an action. `submit('kill')` runs the command that `console/keys/commands.py` builds for the selection, with
   the usual confirmation. For a key that changes only the view, `dev_key('wrap')` calls the handler of that name in
   `console/actions/developer_keys.py`.
3. To offer it in the bottom row, list it in `console/panes/bars/key_bar.py`. If its label depends on the target, add a
   case to `console/panes/bars/key_labels.py`.
4. Run `python -m tests.system.docs.tables` to add it to the reference, and test it in `tests/console/keys/`.
"""

from functools import cache

import attrs

from swarmtui.console.model.capabilities import Capabilities


@attrs.frozen
class Key:
    """A built-in key. `id` names it in `keys.toml`, and `action` is its Textual action.

    `bar` is its label in the key bar, or "" for none. A key that `changes` the cluster is hidden in a read-only
    console.
    """

    id: str
    key: str
    shown: str
    action: str
    bar: str
    help: str
    changes: bool = False

    def is_offered(self, *, read_only: bool, capabilities: Capabilities) -> bool:
        """Whether the key bar and the help list this key."""
        return not (read_only and self.changes) and self.action not in unavailable_actions(capabilities)


CHANGE_KEYS: tuple[Key, ...] = (
    Key("target.kill", "K", "K", "submit('kill')", "kill", "kill with SIGKILL, like a power failure", changes=True),
    Key(
        "target.stop",
        "S",
        "S",
        "submit('stop')",
        "stop",
        "stop gracefully: transfer leadership and stop tasks first",
        changes=True,
    ),
    Key("target.pause", "P", "P", "submit('pause')", "pause", "pause or resume, including its tasks", changes=True),
    Key("target.restart", "R", "R", "submit('restart')", "restart", "start or restart", changes=True),
    Key(
        "node.partition",
        "X",
        "X",
        "partition",
        "partition",
        "cut nodes, services or tasks off from the others",
        changes=True,
    ),
    Key(
        "node.drain",
        "D",
        "D",
        "submit('drain')",
        "drain",
        "drain the node of tasks, or activate it again",
        changes=True,
    ),
)
ROLE_KEY = Key("node.role", "M", "M", "submit('role')", "promote", "promote a worker or demote a manager", changes=True)
TIMEOUT_KEY = Key(
    "node.timeout", "T", "T", "submit('timeout')", "", "make the manager's election timer expire now", changes=True
)
WRITE_KEY = Key("key.write", "W", "W", "write_colour", "write", "write the next colour to the key colour", changes=True)
HEAL_KEYS: tuple[Key, ...] = (
    Key("fault.undo", "u", "u", "submit('undo')", "undo", "undo the last fault", changes=True),
    Key("fault.heal", "H", "H", "submit('heal')", "heal all", "heal all faults, and keep the pace", changes=True),
)
PACE_KEYS: tuple[Key, ...] = (
    Key(
        "pace.slower", "minus", "-", "pace(1)", "", "slow motion: timers run 2, 5, 10 … 100 times slower", changes=True
    ),
    Key("pace.faster", "plus", "+", "pace(-1)", "faster", "faster, up to full speed", changes=True),
)
SERVICE_KEYS: tuple[Key, ...] = (
    Key(
        "service.deploy", "U", "U", "dev_key('deploy')", "deploy", "swarmtui up: deploy what changed in the file", True
    ),
    Key("service.rollback", "B", "B", "dev_key('rollback')", "rollback", "roll back to the previous version", True),
    Key(
        "service.scale", "N", "N", "dev_key('scale')", "scale", "scale the service: enter the number of replicas", True
    ),
    Key(
        "service.shell",
        "E",
        "E",
        "dev_key('shell')",
        "shell",
        "open a shell in the task's environment or container",
        True,
    ),
    Key("service.attach", "A", "A", "dev_key('attach')", "type", "type into the program; ctrl+p ctrl+q returns", True),
    Key("service.browse", "o", "o", "dev_key('browse')", "open", "open its address in the browser"),
)
OUTPUT_KEYS: tuple[Key, ...] = (
    Key(
        "view.full",
        "f",
        "f",
        "dev_key('full_screen')",
        "full",
        "full screen; the nodes show the Raft screen, then all tasks",
    ),
    Key("output.wrap", "w", "w", "dev_key('wrap')", "wrap", "toggle line wrapping"),
    Key("output.raw", "y", "y", "dev_key('raw')", "raw", "show lines of JSON raw, or formatted again"),
    Key("output.clear", "z", "z", "dev_key('clear')", "clear", "clear the output; swarmtui logs keeps it"),
    Key("output.previous", "p", "p", "dev_key('previous')", "crashed", "show the output of the last crashed attempt"),
    Key("view.follow", "f5", "F5", "dev_key('follow')", "", "toggle following new lines"),
)
VIEW_KEYS: tuple[Key, ...] = (
    Key("view.output", "l", "l", "show_output", "output", "show the output of the task, service or node"),
    Key("view.why", "e", "e", "explain", "explain", "explain the last fault, or the selected node, task or entry"),
    Key("view.hold", "space", "space", "toggle_hold", "hold", "freeze the view; the cluster keeps running"),
    Key("view.filter", "slash", "/", "filter", "filter", "filter this pane by words or patterns; !word excludes"),
    Key("app.command", "colon", ":", "command", "command", "run any swarmtui command; tab completes"),
    Key("view.layout", "v", "v", "dev_key('layout')", "layout", "switch between the services and Raft layouts"),
    Key("view.theme", "t", "t", "theme", "theme", "switch to the next theme"),
    Key("app.help", "question_mark", "?", "help", "help", "show this help"),
    Key("app.leave", "q", "q", "leave", "quit", "quit; the cluster keeps running"),
)
TEXT_KEYS: tuple[Key, ...] = (
    Key(
        "text.search",
        "ctrl+f",
        "ctrl+f",
        "text_key('search')",
        "search",
        "search this pane, showing each hit in context",
    ),
    Key("text.next", "n", "n", "text_key('next')", "next", "go to the next hit below"),
    Key("text.previous", "b", "b", "text_key('previous')", "back", "go to the previous hit above"),
    Key("text.select", "x", "x", "text_key('select')", "select", "start a selection and extend it with ↑ ↓, or drag"),
    Key("text.copy", "c", "c", "text_key('copy')", "copy", "copy the selection, the line or an open page"),
    Key(
        "text.copy_pane",
        "ctrl+x",
        "ctrl+x",
        "text_key('copy_pane')",
        "",
        "copy all rows of this pane that match its filter",
    ),
)
TIME_KEYS: tuple[Key, ...] = (
    Key(
        "time.election",
        "i",
        "i",
        "replay_election",
        "replay",
        "go to the last election; again, to the tasks that it restored",
    ),
    Key("time.change", "I", "I", "replay_change", "replay", "replay the selected entry or row, or your last change"),
    Key("time.back", "left_square_bracket", "[  ]", "step_to_event(-1)", "", "previous or next event"),
    Key("time.on", "right_square_bracket", "", "step_to_event(1)", "", ""),
    Key(
        "time.leap_back",
        "left_curly_bracket",
        "{  }",
        "to_landmark(-1)",
        "",
        "previous or next election, fault or marker",
    ),
    Key("time.leap_on", "right_curly_bracket", "", "to_landmark(1)", "", ""),
    Key("time.go_to", "at", "@", "go_to_time", "", "go to a time, or search the events"),
    Key("time.marker", "m", "m", "set_marker", "", "set a marker at this time"),
    Key("time.record", "ctrl+r", "ctrl+r", "record", "", "start or stop recording; :record FILE names the file"),
)
OTHER_KEYS: tuple[Key, ...] = (
    Key("view.detail", "enter", "enter", "show_details", "detail", "show details of the node, service or task"),
    Key("view.election", "d", "d", "election", "election", "go to the selected or latest election, won or not"),
    Key("pane.raft", "1", "0  1–5", "show_pane(1)", "", "go to Nodes, Log, Services, Tasks, Output, Events"),
    Key("pane.services", "2", "", "show_pane(2)", "", ""),
    Key("pane.tasks", "3", "", "show_pane(3)", "", ""),
    Key("pane.output", "4", "", "show_pane(4)", "", ""),
    Key("pane.events", "5", "", "show_pane(5)", "", ""),
    Key("pane.happened", "6", "6", "show_pane(6)", "", "select a row of What happened, to replay it"),
    Key("pane.next", "tab", "tab", "next_pane", "", "switch between the nodes and the panes"),
    Key("tasks.past", "a", "a", "show_all", "all", "show all past attempts; in Output, all services"),
    Key("view.sort_back", "less_than_sign", "<  >", "sort(-1)", "", "sort services or tasks by another column"),
    Key("view.sort", "greater_than_sign", "", "sort(1)", "", ""),
    Key("habit.k9s", "s", "s", "dev_key('as_in_k9s')", "", "as in k9s: scale a service, shell in a task, follow"),
    Key("habit.restart", "r", "", "dev_key('restart_hint')", "", ""),
    Key("habit.heal", "h", "", "dev_key('heal_hint')", "", ""),
    Key("view.save", "ctrl+s", "ctrl+s", "save", "", "save the screen as SVG and text; :save FILE names the file"),
    Key("view.back", "escape", "esc", "escape", "", "close a message, selection, filter, full screen or the chips"),
)
MOVE_KEYS = (  # (Textual key names, action)
    ("up,k", "move(-1)"),
    ("down,j", "move(1)"),
    ("left", "move_sideways(-1)"),
    ("right", "move_sideways(1)"),
    ("pageup", "page(-1)"),
    ("pagedown", "page(1)"),
    ("home,g", "home"),
    ("end,G", "end"),
    ("tab", "next_pane"),
    ("shift+tab", "previous_pane"),
)
MOVES = (
    ("↑ ↓  j k", "move; on the cards, select a task"),
    ("← →", "select a node, or scroll long rows sideways"),
    ("pgup pgdn", "scroll by page; from the list of services, their output"),
    ("home end", "go to the top, or to the bottom and follow new rows"),
)
STEP_KEYS = (  # on the Raft screen, these come before the others
    ("left,pageup", "raft_key('step', -1)"),
    ("right,pagedown", "raft_key('step', 1)"),
    ("up,k", "raft_key('message', -1)"),
    ("down,j", "raft_key('message', 1)"),
    ("home,g", "raft_key('end', -1)"),
    ("end,G", "raft_key('end', 1)"),
    ("shift+tab", "raft_key('node', -1)"),
    ("tab", "raft_key('node', 1)"),
)

KEYS: tuple[Key, ...] = (
    *CHANGE_KEYS,
    ROLE_KEY,
    TIMEOUT_KEY,
    WRITE_KEY,
    *SERVICE_KEYS,
    *OUTPUT_KEYS,
    *HEAL_KEYS,
    *PACE_KEYS,
    *VIEW_KEYS,
    *TEXT_KEYS,
    *TIME_KEYS,
    *OTHER_KEYS,
)
KEY_BY_ID = {key.id: key for key in KEYS}
_TEXT_PANE_IDS = ("view.filter", "tasks.past", "view.sort", "view.sort_back", "habit.k9s")
_TEXT_PANE_KEYS = (*OUTPUT_KEYS, *TEXT_KEYS, *(KEY_BY_ID[id] for id in _TEXT_PANE_IDS))
TEXT_PANE_ACTIONS = frozenset(key.action for key in _TEXT_PANE_KEYS if key.id != "view.full")
CHANGING_ACTIONS = frozenset(key.action for key in KEYS if key.changes or key.id == "habit.k9s")


@attrs.frozen
class KeyHints:
    """Names keys in messages. `shown` has the key for each id, or "" if the action has no key."""

    shown: dict[str, str]

    def __call__(self, key_id: str, text: str) -> str:
        """Return `text` with the action's key in place of `{}`, or "" if the action has no key."""
        key = self.shown[key_id]
        return text.replace("{}", key) if key else ""


DEFAULT_HINTS = KeyHints({key.id: key.shown for key in KEYS})


@cache
def unavailable_actions(capabilities: Capabilities) -> frozenset[str]:
    """Return the actions that this kind of cluster does not support. Their keys are hidden and refused."""
    ids: list[str] = []
    if not capabilities.injects_faults:
        ids += ("target.kill", "target.stop", "target.pause", "node.partition", "node.timeout")
        ids += ("fault.undo", "fault.heal", "habit.heal", "pace.slower", "pace.faster")
    if not capabilities.shows_raft:
        ids += ("view.why", "view.election", "time.election", "time.change", "pane.raft", "pane.happened")
        ids += ("key.write",)
    if not capabilities.is_local:
        ids += ("service.deploy", "service.attach", "service.browse")
    return frozenset(KEY_BY_ID[id].action for id in ids)


ALIASES = {  # alternative keys for users of k9s and process-compose
    "ctrl+k": "target.kill",
    "f2": "service.scale",
    "f4": "view.full",
    "f6": "output.wrap",
    "f7": "target.restart",
    "f9": "target.stop",
}
