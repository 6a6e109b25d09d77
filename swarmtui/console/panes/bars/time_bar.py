"""Draws the history keys and the timeline position while the view is held."""

from itertools import groupby

from swarmtui.console.drawing.bars import key_row
from swarmtui.console.drawing.ink import Line, Pen, Span, one_line, to_ascii
from swarmtui.console.model.event_buffer import event_text
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.stories.story import StoryFrame
from swarmtui.console.view import TimeView, View
from swarmtui.objects.events import EventKind
from swarmtui.util.durations import clock_text

PHASE_MARGINS = 3  # a space before the row of a story's phases, and one on each side of the current phase
LANDMARKS: dict[str, Span] = {
    EventKind.NODE: ("◆", "leader"),
    EventKind.GAP: ("✗", "bad"),
    EventKind.ELECTION: ("◆", "leader"),
    EventKind.FAULT: ("✗", "bad"),
    "marker": ("▪", "strong"),
}
"""The symbol for each kind of event. If several share a cell, the one listed last is shown.

`node` and `gap` are landmarks only on a Docker swarm. There, a `gap` event says that the console has lost or regained
its connection to the swarm, or the swarm its leader. The keys' label calls that an outage.
"""


class TimeBar(LineWidget):
    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if view.time is None:
            return []
        if view.story is not None:
            return [story_keys(view.story, view.time, width), story_phases(view.story, width)]
        keys = keys_line(view.time, width, is_swarm=not view.snapshot.capabilities.shows_raft)
        return [keys, draw_timeline(view.time, width, utc=view.utc)]


def story_phases(frame: StoryFrame, width: int) -> Line:
    """Draw the parts of a story in a row, with the current one highlighted. The first ones give way to it."""
    phases = [step.phase for step in frame.story.steps]
    *past, current = (phase for phase, _ in groupby(phases[: frame.position + 1]))
    _, *coming = (phase for phase, _ in groupby(phases[frame.position :]))
    while past and len(" › ".join([*past, current])) + PHASE_MARGINS > width:
        del past[0]
    pen = Pen(width).skip()
    for phase in past:
        pen.write(phase).write(" › ", "quiet")
    pen.write(f" {current} ", "held-fill")
    for phase in coming:
        if len(f" › {phase}") > pen.room:
            break
        pen.write(f" › {phase}", "quiet")
    return pen.line()


def story_keys(frame: StoryFrame, time: TimeView, width: int) -> Line:
    keys = [("PgDn", "close" if frame.is_last else "next"), ("PgUp", "back")]
    keys.append(("space", "live") if time.speed is None else ("esc", "close"))
    return key_row(keys, [("‖", "waiting for you") if frame.is_held else ("▸", "playing")], width)


def keys_line(time: TimeView, width: int, *, is_swarm: bool) -> Line:
    is_replay = time.speed is not None
    if not is_replay:
        space_label = "live"
    elif time.is_playing:
        space_label = "pause"
    else:
        space_label = "play"
    if is_swarm:
        landmarks_label = "node, outage"
    elif is_replay:
        landmarks_label = "election"
    else:
        landmarks_label = "election, fault"
    keys = [("space", space_label), ("[ ]", "event"), ("{ }", landmarks_label), ("@", "go to")]
    if is_replay and not is_swarm:
        keys.insert(1, ("f", "messages"))
    if is_replay:
        keys.append(("+ -", "speed"))
    keys.append(("enter", "detail") if is_swarm else ("e", "why"))
    keys += [("q", "quit"), ("?", "help"), ("m", "marker")]
    pen = Pen(width)
    for key_text, label in keys:
        if len(f" {key_text} {label}") <= pen.room:
            pen.write(f" {key_text} ", "key").write(label, "quiet").skip()
    return pen.line()


def draw_timeline(time: TimeView, width: int, *, utc: bool) -> Line:
    ellipsis = "…" if time.has_more else " "
    end = f" {clock_text(time.ends, time.live_now, utc=utc)}{ellipsis}"
    pen = Pen(width).write(f" {clock_text(time.begins, time.live_now, utc=utc)} ", "quiet")
    length = max(1, pen.room - len(end))

    def column_at(fraction: float) -> int:
        return min(max(int(fraction * length), 0), length - 1)

    cursor = column_at(time.place)
    cells: list[Span] = [("━", "key") if column < cursor else ("─", "quiet") for column in range(length)]
    for kind, sign in LANDMARKS.items():
        for place, landmark_kind in time.landmarks:
            if landmark_kind == kind:
                cells[column_at(place)] = sign
    cells[cursor] = ("●", "held-fill")
    return pen.write_spans(_merge_runs(cells)).write(end, "quiet").line()


def _merge_runs(cells: list[Span]) -> list[Span]:
    """Join each run of equal cells into one span."""
    return [(text * len(list(run)), ink) for (text, ink), run in groupby(cells)]


def history_label(view: View, time: TimeView) -> Span:
    clock = clock_text(view.now, time.live_now, utc=view.utc)
    if time.speed is None:
        return f" PAST {clock} ", "held-fill"
    glyph = "▸" if time.is_playing else "‖"
    return f" {glyph} REPLAY {clock} {time.speed:g}x ", "held-fill"


def frame_title(view: View) -> str:
    """Return the title of the screen's frame, which describes the last event up to the moment shown."""
    if view.story is not None:
        title = one_line(view.story.story.title)
        return to_ascii(title) if view.ascii else title
    event = None if view.time is None else view.time.event
    if event is None:
        return ""
    text = f"{view.format_time(event.time, milliseconds=True)} {one_line(event.node)}: {event_text(event)}"
    return to_ascii(text) if view.ascii else text
