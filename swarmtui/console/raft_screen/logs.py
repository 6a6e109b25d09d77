"""Draws a row for each manager: its role, term, vote and timer, its log as cells, and its value of a key."""

from collections import Counter
from collections.abc import Sequence
from heapq import nlargest

from swarmtui.console.drawing.ink import CHANGED, PLAIN, Line, Pen, Span, last_digits, line_width, one_line, term_ink
from swarmtui.console.drawing.log_boxes import CHANGE_MARK, Box, BoxRow, EntryState, box_width, log_boxes
from swarmtui.console.drawing.value_chip import inline_chip
from swarmtui.console.model.node_condition import CAMPAIGNING, LOOKS, NodeCondition
from swarmtui.console.raft_screen.block import Block
from swarmtui.console.raft_screen.picture import Manager, RaftPicture
from swarmtui.steps.step import MessageKind, NodeState

NAME_WIDTH_MAX = 10
ROLE_WIDTH = len("candidate ")
TERM_WIDTH = len("term")
TIMER_CELLS = 5
NOTE_WIDTH = len("2 votes, needs 3")
CHIP_WIDTH = 10
CELLS_MIN = 3


def draw_logs(picture: RaftPicture, managers: Sequence[Manager], width: int, *, is_brief: bool, spaced: bool) -> Block:
    """Draw a heading and the managers' rows. If they are brief, cards show the roles, timers and values."""
    name_width = min(NAME_WIDTH_MAX, max((len(name) for name in picture.names), default=0))
    chip_width = CHIP_WIDTH + 1 if picture.chips and not is_brief else 0
    heading = Pen(width).skip(len("▸◆ ") + name_width)
    labels = [_name(manager, picture, name_width) for manager in managers]
    if is_brief:
        heading = Pen(width).write_padded(" index", max(len(" index"), heading.column), "quiet")
    else:
        heading.skip(1 + ROLE_WIDTH).write("term ", "quiet").write_padded("voted", _vote_width(name_width), "quiet")
        heading.write(" timer" if picture.timers else "", "quiet")
        labels = [
            label + _variables(manager, picture, name_width) for label, manager in zip(labels, managers, strict=True)
        ]
    label_width = heading.column
    highest_term = max((state.term for state in picture.states.values()), default=1)
    count = (width - label_width - len("  ") - chip_width - NOTE_WIDTH) // box_width(highest_term)
    indexes = _shown_indexes(picture, max(CELLS_MIN, count))
    rows = []
    for label, manager in zip(labels, managers, strict=True):
        chip = picture.chips.get(manager.name) if chip_width else None
        note = Pen(width).write_spans(inline_chip(chip) if chip else ()).move_to(chip_width)
        note.write(*_note(manager, picture))
        boxes = tuple(_box(manager, index, picture) for index in indexes)
        padded_label = Pen(label_width).write_spans(label).move_to(label_width).line()
        rows.append(BoxRow(padded_label, boxes, note.line(), is_faded=not manager.condition.is_responding))
    (_, *index_spans), *lines = log_boxes(indexes, rows, width, spaced=spaced)
    heading.write_spans(index_spans).move_to(label_width + len(indexes) * box_width(highest_term) + len("   "))
    block = Block(width).add(heading.write(one_line(picture.key) if chip_width else "", "quiet").line())
    for number, line in enumerate(lines):
        is_blank = spaced and number % 2
        block.add(line, "" if is_blank else managers[number // 2 if spaced else number].name)
    return block


def _vote_width(name_width: int) -> int:
    return max(len("voted"), name_width + len(CHANGE_MARK))


def _name(manager: Manager, picture: RaftPicture, width: int) -> Line:
    look = LOOKS[manager.condition]
    is_plain = manager.condition is NodeCondition.FOLLOWER
    is_selected = manager.name == picture.selected_node
    pen = Pen(len("▸◆ ") + width).write("▸" if is_selected else " ", "key")
    pen.write(" " if is_plain else look.glyph, look.ink).skip()
    return pen.write_padded(one_line(manager.name), width, "title-focus" if is_selected else "strong").line()


def _variables(manager: Manager, picture: RaftPicture, name_width: int) -> Line:
    look = LOOKS[manager.condition]
    state = manager.state
    before = manager.before or state
    pen = Pen(ROLE_WIDTH + TERM_WIDTH + _vote_width(name_width) + TIMER_CELLS + len("   ")).skip()
    pen.write_padded(look.word, ROLE_WIDTH, PLAIN if manager.condition is NodeCondition.FOLLOWER else look.ink)
    if state is None or before is None:
        return pen.line()
    term = last_digits(state.term, TERM_WIDTH - 1)
    if state.term != before.term:
        pen.write_number(CHANGE_MARK + term, TERM_WIDTH, CHANGED)
    else:
        pen.write_number(term, TERM_WIDTH, term_ink(state.term))
    is_new_vote = bool(state.vote) and (state.vote, state.term) != (before.vote, before.term)
    vote = f"{CHANGE_MARK if is_new_vote else ' '}{one_line(state.vote) or '–'}"
    pen.skip().write_padded(vote, _vote_width(name_width), CHANGED if is_new_vote else PLAIN).skip()
    if (timer := timer_of(manager, picture)) is not None:
        full = max(0, min(TIMER_CELLS, round(timer * TIMER_CELLS)))
        pen.write("▮" * full, "follower").write("▯" * (TIMER_CELLS - full), "frame")
    return pen.line()


def timer_of(manager: Manager, picture: RaftPicture) -> float | None:
    has_timer = manager.condition is NodeCondition.FOLLOWER or manager.condition in CAMPAIGNING
    return picture.timers.get(manager.name) if has_timer else None


def _note(manager: Manager, picture: RaftPicture) -> Span:
    """Return the most important thing that the rest of a manager's row does not say."""
    state = manager.state
    if state is None:
        return "no steps known", "quiet"
    if manager.is_in_gap:
        return "last reported", "quiet"
    if manager.condition in CAMPAIGNING:
        count = len(state.votes)
        noun = "yes" if manager.condition is NodeCondition.PRE_CANDIDATE else f"vote{'s' * (count > 1)}"
        return f"{count} {noun}, needs {state.members.majority}", "candidate"
    if manager.is_cut_off:
        return "cut off", "bad"
    if manager.name in picture.notes:
        return picture.notes[manager.name]
    if manager.condition is NodeCondition.DOUBTED:
        return "old term", "warn"
    if state.durable < state.last:
        return "not on disk", "warn"
    return _match_note(manager.name, picture.shown_leader)


def _match_note(name: str, leader: Manager | None) -> Span:
    progress = leader and leader.state and leader.state.progress_of(name)
    if leader is None or not progress:
        return "", PLAIN
    earlier = leader.before and leader.before.progress_of(name)
    has_changed = progress[1] != (earlier[1] if earlier else 0)
    return f"match {progress[1]}", CHANGED if has_changed else "quiet"


def _shown_indexes(picture: RaftPicture, count: int) -> range:
    """Return the newest indexes, or earlier ones if the user has stepped to a message that is about those."""
    last = max((state.last for name, state in picture.states.items() if name in picture.names), default=0)
    first = max(1, last - count + 1)
    message = picture.message
    is_live = picture.folds and picture.current is None
    if message is not None and message.kind == MessageKind.APPEND and not (is_live or message.is_lost):
        first = max(1, min(first, message.index))
    return range(first, min(last, first + count - 1) + 1)


def _entry_state(state: NodeState | None, index: int) -> tuple[EntryState, int]:
    """Return the state and term of a node's entry. It counts as committed once that node knows of the commit."""
    if state is None:
        return EntryState.UNKNOWN, 0
    if index > state.last:
        return EntryState.MISSING, 0
    if index < state.first:
        return EntryState.COMPACTED, 0
    term = state.term_at(index)
    if not term:
        return EntryState.UNKNOWN, 0
    return EntryState.COMMITTED if index <= state.commit else EntryState.UNCOMMITTED, term


def _box(manager: Manager, index: int, picture: RaftPicture) -> Box:
    entry, term = _entry_state(manager.state, index)
    old_entry, old_term = _entry_state(manager.before or manager.state, index)
    is_changed = term != old_term or (entry is EntryState.COMMITTED and old_entry is not EntryState.COMMITTED)
    if entry is EntryState.UNCOMMITTED and _is_other_committed(index, term, picture):
        entry = EntryState.CONFLICTING
    return Box(entry, term, is_changed=is_changed)


def _is_other_committed(index: int, term: int, picture: RaftPicture) -> bool:
    return any(state.commit >= index and state.term_at(index) not in (0, term) for state in picture.states.values())


def _conflicting_term(picture: RaftPicture) -> int:
    """Return the term of a log's last entry that will be overwritten, or 0."""
    for state in picture.states.values():
        term = state.term_at(state.last)
        if state.commit < state.last and _is_other_committed(state.last, term, picture):
            return term
    return 0


def legend(picture: RaftPicture) -> list[Span]:
    term = max((state.term_at(state.last) for state in picture.states.values()), default=0) or 1
    spans = [(f" [{term}] term {term}, committed  ({term}) not yet ", "quiet")]
    if conflicting := _conflicting_term(picture):
        spans = [(f" [{term}] committed  ({term}) not yet  !{conflicting}! will be overwritten ", "quiet")]
    if picture.marks_from < picture.position:
        spans.append((f" {CHANGE_MARK} changed ", CHANGED))
    return spans


def describe_entries(picture: RaftPicture, width: int, count: int) -> list[Line]:
    """Describe up to `count` of the newest entries: what they hold, and how many managers have them.

    Those that differ between the managers come first.
    """
    states = [manager.state for manager in picture.managers if manager.state is not None]
    places = (
        (index, state.term_at(index)) for state in states for index in range(state.first, state.last + 1)[-count:]
    )
    copies = {place: sum(state.term_at(place[0]) == place[1] for state in states) for place in places}
    rivals = Counter(index for index, _ in copies)
    lines = []
    for index, term in sorted(nlargest(count, copies, key=lambda place: (rivals[place[0]] > 1, place))):
        entry = picture.history.entries.get((index, term))
        share = f" on {copies[index, term]} of {len(picture.names)}"
        pen = Pen(width).write(f" entry {index} ", "quiet").write(f"term {term} ", term_ink(term))
        pen.write_padded(one_line(entry.text) if entry else "", pen.room - line_width([(share, "")]) - 1)
        lines.append(pen.write(share, "quiet").line())
    return lines if count > 0 else []
