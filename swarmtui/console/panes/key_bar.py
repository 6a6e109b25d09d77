"""Draws the key bar: keys for the selection on the first line, general keys on the second."""

from __future__ import annotations

from collections.abc import Sequence

from textual import events

from swarmtui.console.drawing.ink import Line, Pen, one_line, shorten
from swarmtui.console.keys.commands import Target
from swarmtui.console.keys.table import (
    CHANGE_KEYS,
    KEY_BY_ID,
    KEYS,
    LOOK_KEYS,
    OUTPUT_KEYS,
    ROLE_KEY,
    SERVICE_KEYS,
    Key,
)
from swarmtui.console.keys.user_keys import OwnKey, shown_key
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.services import ServiceState
from swarmtui.console.panes.line_widget import LineWidget
from swarmtui.console.panes.list_pane import LEFT_BUTTON
from swarmtui.console.view import View
from swarmtui.objects.states import Availability

ROOMY_WIDTH_MIN = 72  # below it another key is worth more than a second cell between them
ARROWS = "↑ ↓"
PLACES_TO_CHOOSE = (("0", "nodes"), ("2", "services"), ("3", "tasks"))
DETAIL, ALL = KEY_BY_ID["view.detail"], KEY_BY_ID["tasks.past"]
OF_NODES = (*CHANGE_KEYS, DETAIL)
OF_SERVICES = (*SERVICE_KEYS, *(KEY_BY_ID[f"target.{verb}"] for verb in ("restart", "stop", "kill", "pause")), DETAIL)
OF_TASKS = (*CHANGE_KEYS, *(KEY_BY_ID[id] for id in ("service.shell", "output.previous", "service.browse")), DETAIL)
ON_CLUSTER = {"node": OF_NODES, "service": OF_SERVICES, "task": OF_TASKS}
ON_SWARM = {
    "node": (KEY_BY_ID["node.drain"], ROLE_KEY, DETAIL),
    "service": (*(KEY_BY_ID[id] for id in ("service.scale", "target.restart", "service.rollback")), DETAIL),
    "task": (KEY_BY_ID["output.previous"], DETAIL),
}
OF_OUTPUT = (ALL, *OUTPUT_KEYS)
OF_TEXT = tuple(KEY_BY_ID[id] for id in ("text.search", "text.copy", "text.select"))
OF_SEARCH = (KEY_BY_ID["text.next"], KEY_BY_ID["text.previous"])
ALWAYS = tuple(KEY_BY_ID[id] for id in ("app.command", "app.help", "app.leave"))
LOOKS = (*(key for key in LOOK_KEYS if key not in ALWAYS), KEY_BY_ID["view.full"])


class KeyBar(LineWidget):
    """Two lines. The words follow the target: `P resume` on a paused node, `R start` on a dead one."""

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.target: Target | None = None
        self.has_choice = False  # there are rows to choose from where keys act
        self.shows_echo = False
        self.is_output = False  # keys act in the pane of output
        self.is_searching = False
        self.own_keys: Sequence[OwnKey] = ()

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        return [self._changes(view, width), self._looks(view, width)]

    def on_click(self, event: events.Click) -> None:
        """A click on a key or on its word presses the key."""
        hit = self.drawn_up_to(event.x, event.y)[-2:]
        shown = next((text.strip() for text, ink in hit if ink == "key"), "")
        if shown and event.button == LEFT_BUTTON and event.chain == 1:  # a double click would pause and resume
            names = {key.shown: key.key for key in KEYS if key.bar} | {own.shown: own.key for own in self.own_keys}
            self.app.simulate_key("down" if shown == ARROWS else names.get(shown, shown))

    def _changes(self, view: View, width: int) -> Line:
        pen = Pen(width).skip()
        if view.watch and not view.picture.swarm:
            return pen.write("read-only: this certificate cannot change the cluster", "quiet").line()
        target = self.target
        if target is None and not self.is_output:
            pen.write("select a target ▸", "quiet")
            _write_keys(pen, [*(((ARROWS, "here"),) if self.has_choice else ()), *PLACES_TO_CHOOSE])
            return self._with_echo(pen, view)
        pen.write(shorten(one_line(target.name), 14) if target else "output", "strong").write(" ▸", "quiet")
        entries = [self._entry(key, key.bar) for key in OF_OUTPUT if self.is_output]
        if target is not None:
            keys = (ON_SWARM if view.picture.swarm else ON_CLUSTER)[target.kind]
            entries += [self._entry(key, key_word(key.id, key.bar, target, view)) for key in keys]
        entries += [self._entry(key, key.bar) for key in OF_TEXT if self.is_output]
        _write_keys(pen, entries)
        return self._with_echo(pen, view)

    def _entry(self, key: Key, word: str) -> tuple[str, str]:
        assert self.view is not None
        is_offered = key.is_offered(watch=self.view.watch, swarm=bool(self.view.picture.swarm))
        return shown_key(key, self.own_keys), word if is_offered else ""

    def _with_echo(self, pen: Pen, view: View) -> Line:
        if self.shows_echo and view.echo:
            text = f"$ {view.echo} "
            if pen.room > len(text):
                pen.right([(text, view.echo_ink)])
        return pen.line()

    def _looks(self, view: View, width: int) -> Line:
        pen = Pen(width)
        entries = [*((own.shown, own.label) for own in self.own_keys), *(self._entry(key, key.bar) for key in LOOKS)]
        entries[:0] = [self._entry(key, key.bar) for key in OF_SEARCH if self.is_searching]
        _write_keys(pen, entries, [self._entry(key, key.bar) for key in ALWAYS], "quiet")
        return pen.line()


def _write_keys(
    pen: Pen, entries: Sequence[tuple[str, str]], last: Sequence[tuple[str, str]] = (), ink: str = ""
) -> None:
    """Keys with their words: as many of `entries` as fit whole before the `last`, further apart where there is room."""
    kept, ending = [entry for entry in dict.fromkeys(entries) if all(entry)], [entry for entry in last if all(entry)]

    def fits(gap: int) -> bool:
        return sum(len(shown) + len(word) + 2 + gap for shown, word in (*kept, *ending)) - gap < pen.room

    while kept and not fits(int(pen.width >= ROOMY_WIDTH_MIN)):
        kept.pop()
    gap = int(fits(1))
    for shown, word in (*kept, *ending):
        pen.write(f" {shown} ", "key").write(word, ink).skip(gap)


def key_word(key_id: str, word: str, target: Target | None, view: View) -> str:
    """The word of a change key for this target; "" where the key makes no sense."""
    if target is None:
        return ""
    if key_id == DETAIL.id:
        return word
    service = view.picture.service(target.name) if target.kind == "service" else None
    if service is not None:
        if service.state is ServiceState.STOPPED and key_id.startswith("target."):
            return "start" if key_id == "target.restart" else ""
        if key_id == "service.browse" and not service.address:
            return ""
    if target.kind != "node":
        return "" if key_id in ("node.partition", "node.drain") else word
    node = view.picture.node(target.name)
    if node is None:
        return word
    if key_id == ROLE_KEY.id:
        return "demote" if node.is_manager else word
    if node.condition.is_dead:
        return {"target.restart": "start", "node.drain": _drain_word(node.availability)}.get(key_id, "")
    if node.condition is NodeCondition.PAUSED:
        return {"target.pause": "resume", "target.restart": "", "target.stop": ""}.get(key_id, word)
    if key_id == "node.drain":
        return _drain_word(node.availability)
    return word


def _drain_word(availability: Availability) -> str:
    return "drain" if availability is Availability.ACTIVE else "activate"
