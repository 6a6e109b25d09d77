"""Draws the key bar: the remedies for the present troubles, then as many keys for the selection as fit."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from textual import events

from swarmtui.console.drawing.bars import KeyHint, clicked_key, key_row
from swarmtui.console.drawing.ink import Line, one_line, shorten
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.remedies import COMMAND, remedies
from swarmtui.console.keys.table import KEY_BY_ID, KEYS, ROLE_KEY, Key
from swarmtui.console.keys.user_keys import CustomKey, shown_key
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.services import ServiceState
from swarmtui.console.panes.line_widget import LineWidget
from swarmtui.console.panes.list_pane import LEFT_BUTTON
from swarmtui.console.panes.program_list import uses_its_port
from swarmtui.console.view import View
from swarmtui.objects.states import Availability

ARROWS = "↑ ↓"
NAME_WIDTH_MAX = 14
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
ANY_TARGET_KEYS = _keys_with_ids("view.why", "view.detail", "view.output", "view.hold")
OUTPUT_PANE_KEYS = _keys_with_ids("view.filter", "text.search", "tasks.past", "text.copy", "view.full", "output.wrap")
LIST_PANE_KEYS = _keys_with_ids("view.why", "view.election", "view.filter", "view.hold", "view.full")
ALL_SERVICES_KEYS = _keys_with_ids("view.output", "service.deploy", "view.hold")
SEARCH_KEYS = _keys_with_ids("text.next", "text.previous")
ALWAYS = _keys_with_ids("app.command", "app.help", "app.leave")
EXPLAIN = KEY_BY_ID["view.why"]
REPLAY = KEY_BY_ID["time.election"]
REPLAY_CHANGE = KEY_BY_ID["time.change"]
DRAIN = KEY_BY_ID["node.drain"]
DEPLOY = KEY_BY_ID["service.deploy"]


class KeyBar(LineWidget):
    """The key bar. Its labels depend on the target: `P resume` on a paused node, `R start` on a dead one."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.target: KeyTarget | None = None
        self.has_rows = False  # whether the current pane has rows to select
        self.is_output = False  # whether the current pane is Output
        self.offers_way_back = False  # whether Esc leads back from the output
        self.is_what_happened = False  # whether the current pane is "What happened"
        self.is_at_all_services = False
        self.offers_replay = False
        self.is_searching = False
        self.shows_raft = False
        self.custom_keys: Sequence[CustomKey] = ()

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        right_keys = (EXPLAIN, *ALWAYS) if self.shows_raft else ALWAYS
        right_hints = _offered(self._key_hint(key, key.bar, view) for key in right_keys)
        search_hints = [self._key_hint(key, key.bar, view) for key in SEARCH_KEYS] if self.is_searching else []
        remedy_hints = _offered(self._remedy_hints(view))
        left_hints: dict[str, KeyHint] = {}  # the first hint of each key
        for key_text, label in _offered((*search_hints, *remedy_hints, *self._key_hints(view))):
            if (key_text, label) not in right_hints:
                left_hints.setdefault(key_text, (key_text, label))
        return [key_row(list(left_hints.values()), right_hints, width, next(iter(remedy_hints), None))]

    def _remedy_hints(self, view: View) -> Iterator[KeyHint]:
        if view.watch or view.snapshot.connection is ConnectionState.DOWN:
            return
        for remedy in remedies(view.snapshot, self.target):
            name = one_line(remedy.subject)
            if remedy.key_id != COMMAND:  # a command has to be typed in full
                name = shorten(name, NAME_WIDTH_MAX)
            yield self._key_hint(KEY_BY_ID[remedy.key_id], f"{remedy.verb} {name}".rstrip(), view)

    async def on_click(self, event: events.Click) -> None:
        spans = self.spans_before_click(event.x, event.y)
        key_text = clicked_key(spans)
        if not key_text or event.button != LEFT_BUTTON or event.chain > 1:  # a second click could undo the first
            return
        if command := self._clicked_command(spans):
            await self.app.run_action(f"command({command!r})")
            return
        names = {key.shown: key.key for key in KEYS if key.bar}
        names |= {ARROWS: "down", "esc": "escape"}
        names |= {custom.shown: custom.key for custom in self.custom_keys}
        self.app.simulate_key(names.get(key_text, key_text))

    def _clicked_command(self, spans_up_to_click: Line) -> str:
        """Return the command of the remedy that was clicked, or "" for any other key."""
        assert self.view is not None
        prompt = shown_key(KEY_BY_ID[COMMAND], self.custom_keys)
        is_at_right_edge = any(ink == "quiet" for _, ink in spans_up_to_click)
        if clicked_key(spans_up_to_click) != prompt or is_at_right_edge:
            return ""
        return next((label for key_text, label in self._remedy_hints(self.view) if key_text == prompt), "")

    def _key_hints(self, view: View) -> Iterator[KeyHint]:
        """Yield the keys for the selection, the most useful first."""
        target = self.target
        if view.snapshot.connection is ConnectionState.DOWN:  # every other command needs a running cluster
            yield self._key_hint(DEPLOY, "" if view.snapshot.gone_reason else "start the cluster", view)
            return
        if self.is_what_happened:
            yield from (self._key_hint(REPLAY_CHANGE, REPLAY_CHANGE.bar, view), (ARROWS, "select"), ("esc", "back"))
            return
        replay = self._key_hint(REPLAY, REPLAY.bar if self.offers_replay else "", view)
        own = view.own_change
        replay_change = self._key_hint(REPLAY_CHANGE, f"replay {own.verb}" if own else "", view)
        if own is not None and own.fault is None and view.now - own.made_at < FRESH_CHANGE_S:
            yield replay_change
        yield from ((custom.shown, custom.label) for custom in self.custom_keys if custom.built_in is None)
        if self.is_output or target is None:
            yield from (replay, replay_change)
            if self.offers_way_back:
                yield "esc", "back"
            if self.has_rows:
                yield ARROWS, "select"
            elif not self.is_output:
                yield "0", "nodes"
            if self.is_at_all_services:
                pane_keys = ALL_SERVICES_KEYS
            elif self.is_output:
                pane_keys = OUTPUT_PANE_KEYS
            else:
                pane_keys = LIST_PANE_KEYS
            yield from (self._key_hint(key, key.bar, view) for key in pane_keys)
            return
        is_target_named = False
        for key in (*_target_keys(target, view), REPLAY, *ANY_TARGET_KEYS):
            if key is REPLAY:
                yield from (replay, replay_change)
                continue
            if key is EXPLAIN and self.shows_raft:
                continue  # it is shown at the right edge
            label = key_label(key.id, key.bar, target, view) if key.changes else key.bar
            key_text, label = self._key_hint(key, label, view)
            if key.id == "service.browse":
                label = key_label(key.id, label, target, view)
            if key_text and label and not is_target_named:
                label = f"{label} {shorten(one_line(target.name), NAME_WIDTH_MAX)}"
                is_target_named = True
            yield key_text, label

    def _key_hint(self, key: Key, label: str, view: View) -> KeyHint:
        """Return the key as it is shown and its label, which is "" if the key is not offered in this view."""
        is_offered = key.is_offered(read_only=view.watch, capabilities=view.snapshot.capabilities)
        return shown_key(key, self.custom_keys), label if is_offered else ""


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


def key_label(key_id: str, default_label: str, target: KeyTarget | None, view: View) -> str:
    """Return a key's label for this target, or "" if the key does not apply to it."""
    if target is None:
        return ""
    service = view.snapshot.service(target.name) if target.kind == "service" else None
    if service is not None:
        if service.state is ServiceState.STOPPED and key_id.startswith("target."):
            return "start" if key_id == "target.restart" else ""
        if key_id == "service.browse" and not (service.address and uses_its_port(service, view.snapshot)):
            return ""
        if key_id == "service.scale" and service.mode.startswith("global"):
            return ""
        if key_id == "node.partition" and not service.running:
            return ""
        if key_id == "service.attach" and not (service.reads_input and service.running):
            return ""
    if key_id == "target.kill" and target.kind == "task":
        task = view.snapshot.task(target.id)
        return "" if task is not None and task.state.is_terminal else default_label
    if target.kind != "node":
        return default_label
    node = view.snapshot.node(target.name)
    if node is None:
        return default_label
    if key_id == ROLE_KEY.id:
        return "demote" if node.is_manager else default_label
    if key_id == "node.drain":  # offered for dead swarm nodes too, to keep tasks off them when they return
        is_useless = view.snapshot.quorum.health.stops_writes or (
            node.condition.is_dead and view.snapshot.capabilities.is_local
        )
        if is_useless:
            return ""
        return "drain" if node.availability is Availability.ACTIVE else "activate"
    if node.condition is NodeCondition.EXCLUDED:
        return ""
    if node.condition.is_dead:
        return "start" if key_id == "target.restart" else ""
    if node.condition is NodeCondition.PAUSED:
        return {"target.pause": "resume", "target.restart": "", "target.stop": ""}.get(key_id, default_label)
    return "" if key_id == "target.restart" else default_label
