"""Draws the key bar: the remedies for the present troubles, then as many keys for the selection as fit."""

from collections.abc import Iterable, Iterator, Sequence

from textual import events

from swarmtui.console.arrangement import NODES
from swarmtui.console.drawing.bars import KeyHint, clicked_key, key_row
from swarmtui.console.drawing.ink import Line, one_line, shorten
from swarmtui.console.facts import BarMode, SelectionFacts
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.remedies import COMMAND, remedies
from swarmtui.console.keys.table import KEY_BY_ID, KEYS, WRITE_KEY, Key
from swarmtui.console.keys.user_keys import CustomKey, shown_key
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.panes.bars.key_labels import key_label
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.panes.base.list_pane import LEFT_BUTTON
from swarmtui.console.view import View
from swarmtui.objects.states import Availability

ARROWS = "↑ ↓"
STEP_ARROWS = "← →"
SELECT: KeyHint = (ARROWS, "select")
BACK: KeyHint = ("esc", "back")
GO_TO_NODES: KeyHint = ("0", "nodes")
NAME_WIDTH_MAX = 14
HINTS_BEFORE_RAFT_KEYS = 2
MESSAGES_LABEL_WIDTH = 84  # a narrower bar needs a shorter label, to offer that key at all
FRESH_CHANGE_S = 60.0  # for this long, the key that replays a change comes before those for the selection


def _keys_with_ids(*ids: str) -> tuple[Key, ...]:
    return tuple(KEY_BY_ID[id] for id in ids)


TARGET_KEYS = {
    "node": _keys_with_ids("target.kill", "target.restart", "node.partition", "target.pause", "node.drain"),
    "service": _keys_with_ids(
        "target.restart",
        "target.stop",
        "service.attach",
        "view.output",
        "service.scale",
        "service.browse",
        "service.shell",
        "node.partition",
    ),
    "task": _keys_with_ids("target.kill", "view.output", "service.shell", "output.previous", "node.partition"),
}
SWARM_TARGET_KEYS = {
    "node": _keys_with_ids("node.drain", "node.role"),
    "service": _keys_with_ids("service.scale", "target.restart", "service.rollback"),
    "task": _keys_with_ids("output.previous"),
}
ANY_TARGET_KEYS = _keys_with_ids("view.detail", "view.output", "view.hold")
OUTPUT_PANE_KEYS = _keys_with_ids("view.filter", "text.search", "tasks.past", "text.copy", "view.full", "output.wrap")
LIST_PANE_KEYS = _keys_with_ids("view.why", "view.election", "view.filter", "view.hold", "view.full")
ALL_SERVICES_KEYS = _keys_with_ids("view.output", "service.deploy", "view.hold")
SEARCH_KEYS = _keys_with_ids("text.next", "text.previous")
ALWAYS = _keys_with_ids("app.command", "app.help", "app.leave")
EXPLAIN = KEY_BY_ID["view.why"]
REPLAY = KEY_BY_ID["time.election"]
REPLAY_CHANGE = KEY_BY_ID["time.change"]
FULL_SCREEN = KEY_BY_ID["view.full"]
HOLD = KEY_BY_ID["view.hold"]
DRAIN = KEY_BY_ID["node.drain"]
DEPLOY = KEY_BY_ID["service.deploy"]


class KeyBar(LineWidget):
    """The key bar. A hint is a key as it is shown and its label; one that lacks either is left out."""

    def __init__(self, custom_keys: Sequence[CustomKey], *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._custom_keys = custom_keys
        self._selection = SelectionFacts()

    def show_with_selection(self, view: View, selection: SelectionFacts) -> None:
        self._selection = selection
        self.show(view)

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if self.facts.shows_messages:
            return [self._raft_screen_row(view, width)]
        right_keys = (EXPLAIN, *ALWAYS) if self.facts.shows_raft else ALWAYS
        right_hints = _offered(self._usual_hints(right_keys, view))
        search_hints = self._usual_hints(SEARCH_KEYS, view) if self._selection.is_searching else []
        remedy_hints = _offered(self._remedy_hints(view))
        left_hints: dict[str, KeyHint] = {}  # the first hint of each key
        for key_text, label in _offered((*search_hints, *remedy_hints, *self._selection_hints(view))):
            if (key_text, label) not in right_hints:
                left_hints.setdefault(key_text, (key_text, label))
        return [key_row(list(left_hints.values()), right_hints, width, next(iter(remedy_hints), None))]

    def _raft_screen_row(self, view: View, width: int) -> Line:
        replay = view.step_replay
        remedy_hints = [] if view.is_at_step else _offered(self._remedy_hints(view))
        hints = [*remedy_hints[:1], (STEP_ARROWS, "step"), self._hint(HOLD, _hold_label(view), view)]
        if replay is not None:
            hints += [self._hint(KEY_BY_ID[replay.key_id], "tasks" if replay.story else "", view), ("home", "start")]
        moves = [(ARROWS, "message"), ("{ }", "election, fault")]
        changes = [self._hint(WRITE_KEY, WRITE_KEY.bar, view)]
        if (target := self._selection.target) is not None:
            keys = TARGET_KEYS["node"]
            labelled = _offered(self._hint(key, key_label(key, target, view.snapshot), view) for key in keys)
            changes += _naming_target(labelled, target) if labelled else []
        changes.insert(2, ("tab", "node"))
        hints += [*moves, *changes] if view.is_at_step else [*changes, *moves]
        hints.append(self._hint(FULL_SCREEN, "tasks", view))
        first_of_each_key = {key_text: (key_text, label) for key_text, label in reversed(_offered(hints))}
        unique = [hint for hint in _offered(hints) if first_of_each_key[hint[0]] == hint]
        right_hints = _offered(self._usual_hints(ALWAYS[1:], view))
        return key_row(unique, right_hints, width, next(iter(remedy_hints), None))

    def _remedy_hints(self, view: View) -> Iterator[KeyHint]:
        if view.watch or view.snapshot.connection is ConnectionState.DOWN:
            return
        for remedy in remedies(view.snapshot, self._selection.target):
            name = one_line(remedy.subject)
            if remedy.key_id != COMMAND:  # a command has to be typed in full
                name = shorten(name, NAME_WIDTH_MAX)
            yield self._hint(KEY_BY_ID[remedy.key_id], f"{remedy.verb} {name}".rstrip(), view)

    def _selection_hints(self, view: View) -> list[KeyHint]:
        """Return the keys for the selection, the most useful first."""
        if view.snapshot.connection is ConnectionState.DOWN:  # every other command needs a running cluster
            return [self._hint(DEPLOY, "" if view.snapshot.gone_reason else "start the cluster", view)]
        match self._selection.bar_mode:
            case BarMode.WHAT_HAPPENED:
                return [self._hint(REPLAY_CHANGE, REPLAY_CHANGE.bar, view), SELECT, BACK]
            case BarMode.TARGET:
                hints = self._target_hints(view)
            case BarMode.ALL_SERVICES:
                hints = self._pane_hints(ALL_SERVICES_KEYS, view)
            case BarMode.OUTPUT:
                hints = self._pane_hints(OUTPUT_PANE_KEYS, view)
            case BarMode.NO_TARGET:
                hints = self._pane_hints(LIST_PANE_KEYS, view)
        fresh_change = [self._own_change_hint(view)] if _has_fresh_change(view) else []
        custom_hints = [(custom.shown, custom.label) for custom in self._custom_keys if custom.built_in is None]
        return [*fresh_change, *custom_hints, *hints]

    def _target_hints(self, view: View) -> list[KeyHint]:
        """Return the keys for the selected node, service or task. The first one that is offered names it."""
        target = self._selection.target
        assert target is not None
        own_hints = _offered(
            self._hint(key, key_label(key, target, view.snapshot), view) for key in _target_keys(target, view)
        )
        is_explain_at_right_edge = self.facts.shows_raft
        common_keys = ANY_TARGET_KEYS if is_explain_at_right_edge else (EXPLAIN, *ANY_TARGET_KEYS)
        common_hints = _offered(self._usual_hints(common_keys, view))
        if own_hints:
            own_hints = _naming_target(own_hints, target)
        elif common_hints:
            common_hints = _naming_target(common_hints, target)
        raft_hints = self._raft_hints(view) if target.kind == "node" else []
        hints = [*own_hints, *_offered(self._replay_hints(view))]
        return [*hints[:HINTS_BEFORE_RAFT_KEYS], *raft_hints, *hints[HINTS_BEFORE_RAFT_KEYS:], *common_hints]

    def _raft_hints(self, view: View) -> list[KeyHint]:
        """Return the keys that write a colour and that show the messages, where the Raft layout is shown."""
        if not self.facts.shows_raft_layout:
            return []
        label = ""
        if self.facts.can_show_messages and not self.facts.is_full and self.facts.current_pane == NODES:
            label = "messages" if self.size.width >= MESSAGES_LABEL_WIDTH else "flow"
        return [self._hint(WRITE_KEY, WRITE_KEY.bar, view), self._hint(FULL_SCREEN, label, view)]

    def _pane_hints(self, keys: Sequence[Key], view: View) -> list[KeyHint]:
        """Return the keys for a pane as a whole, after those that lead to something to act on."""
        hints = self._replay_hints(view)
        if self._selection.can_leave_output:
            hints.append(BACK)
        if self._selection.has_rows:
            hints.append(SELECT)
        elif self._selection.bar_mode is not BarMode.OUTPUT:
            hints.append(GO_TO_NODES)
        return [*hints, *self._usual_hints(keys, view)]

    def _replay_hints(self, view: View) -> list[KeyHint]:
        election_label = REPLAY.bar if self._selection.suggests_replay else ""
        return [self._hint(REPLAY, election_label, view), self._own_change_hint(view)]

    def _own_change_hint(self, view: View) -> KeyHint:
        label = f"replay {view.own_change.verb}" if view.own_change else ""
        return self._hint(REPLAY_CHANGE, label, view)

    def _usual_hints(self, keys: Sequence[Key], view: View) -> list[KeyHint]:
        return [self._hint(key, key.bar, view) for key in keys]

    def _hint(self, key: Key, label: str, view: View) -> KeyHint:
        """Return the key with this label, or with none if the key is not offered in this view."""
        is_offered = key.is_offered(read_only=view.watch, capabilities=view.snapshot.capabilities)
        return shown_key(key, self._custom_keys), label if is_offered else ""

    async def on_click(self, event: events.Click) -> None:
        spans = self.spans_before_click(event.x, event.y)
        key_text = clicked_key(spans)
        if not key_text or event.button != LEFT_BUTTON or event.chain > 1:  # a second click could undo the first
            return
        if command := self._clicked_command(spans):
            await self.app.run_action(f"command({command!r})")
            return
        names = {key.shown: key.key for key in KEYS if key.bar}
        names |= {STEP_ARROWS: "left", "{ }": "left_curly_bracket", ARROWS: "down", "esc": "escape"}
        names |= {custom.shown: custom.key for custom in self._custom_keys}
        self.app.simulate_key(names.get(key_text, key_text))

    def _clicked_command(self, spans_up_to_click: Line) -> str:
        """Return the command of the remedy that was clicked, or "" for any other key."""
        assert self.view is not None
        prompt = shown_key(KEY_BY_ID[COMMAND], self._custom_keys)
        is_at_right_edge = any(ink == "quiet" for _, ink in spans_up_to_click)
        if clicked_key(spans_up_to_click) != prompt or is_at_right_edge:
            return ""
        return next((label for key_text, label in self._remedy_hints(self.view) if key_text == prompt), "")


def _hold_label(view: View) -> str:
    if not view.is_at_step:
        return "pause"
    return "live" if view.time is None or view.time.speed is None else "play"


def _has_fresh_change(view: View) -> bool:
    own = view.own_change
    if own is None or view.now - own.made_at >= FRESH_CHANGE_S:
        return False
    return own.fault is None or view.has_own_change_restored_quorum


def _target_keys(target: KeyTarget, view: View) -> Sequence[Key]:
    """Return the target's keys. The one that undoes a drain comes first, so that a narrow bar has room for it."""
    keys_by_kind = TARGET_KEYS if view.snapshot.capabilities.injects_faults else SWARM_TARGET_KEYS
    keys = keys_by_kind[target.kind]
    node = view.snapshot.node(target.name) if target.kind == "node" else None
    if node is not None and node.availability is Availability.DRAIN:
        return sorted(keys, key=lambda key: key is not DRAIN)
    return keys


def _offered(hints: Iterable[KeyHint]) -> list[KeyHint]:
    """Return the hints that have both a key and a label."""
    return [(key_text, label) for key_text, label in hints if key_text and label]


def _naming_target(hints: Sequence[KeyHint], target: KeyTarget) -> list[KeyHint]:
    """Add the target's name to the first hint's label."""
    (key_text, label), *others = hints
    name = shorten(one_line(target.name), NAME_WIDTH_MAX)
    return [(key_text, f"{label} {name}"), *others]
