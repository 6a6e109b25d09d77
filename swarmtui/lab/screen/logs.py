"""Draws the nodes' logs with the console's boxes, and their variables under the names of the paper's Figure 2."""

from collections import Counter
from heapq import nlargest

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import CHANGED, PLAIN, Line, Pen, Span, line_width, term_ink
from swarmtui.console.drawing.log_boxes import CHANGE_MARK, Box, BoxRow, EntryState, box_width, legend, log_boxes
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.lab.cluster import LabCluster
from swarmtui.lab.narration import entry_text
from swarmtui.lab.node import LabNode
from swarmtui.lab.screen.state import Changes, NodeChange, ShownNode, partition_sides
from swarmtui.lab.screen.view import Block

LABEL_WIDTH = len("index")
TEXT_ROWS_MIN = 3  # boxes are spaced apart only if this many rows remain for the text below them
SHORT_LEGEND = ((" [term] committed  (term) not yet ", "quiet"),)
# The attribute of `ShownNode` for each column heading.
VARIABLES = {
    "currentTerm": "term",
    "votedFor": "vote",
    "commitIndex": "commit",
    "nextIndex": "next",
    "matchIndex": "match",
    "x": "value",
}
VARIABLES_WIDTH = 72


def draw_logs(cluster: LabCluster, changes: Changes, width: int, height: int) -> Block:
    """Draw the newest entries as boxes, with a description of some of them below."""
    inner_width = width - FRAME_CELLS - 1
    rows_max = height - FRAME_CELLS
    notes = {id: _log_note(node, changes[id]) for id, node in cluster.nodes.items()}
    last_index = max(len(now.terms) for _, now in changes.values())
    cell_width = box_width(max(now.terms[-1] for _, now in changes.values()))
    note_width = max(line_width([note]) for note in notes.values())
    count = (inner_width - LABEL_WIDTH - 2 - note_width) // cell_width
    indexes = range(max(1, last_index - count + 1), last_index + 1)
    rows = []
    for side_number, side in enumerate(partition_sides(cluster)):
        for id in side:
            begins_other_side = side_number > 0 and id == side[0]
            rows.append(_log_row(id, changes[id], indexes, notes[id], is_partitioned=begins_other_side))
    lines = log_boxes(indexes, rows, inner_width, spaced=rows_max > 2 * len(rows) + TEXT_ROWS_MIN)
    lines += [(), *_describe_entries(cluster, changes, indexes.start, inner_width, rows_max - len(lines) - 1)]
    footer = legend(rows) if line_width(legend(rows)) <= inner_width else SHORT_LEGEND
    has_changes = any(box.is_changed for row in rows for box in row.boxes)
    detail = [(f" {CHANGE_MARK} changed ", CHANGED)] if has_changes else []
    return Block(width, [((" ", PLAIN), *line) for line in lines]).in_frame(height, "Replicated log", detail, footer)


def _log_row(id: str, change: NodeChange, indexes: range, note: Span, *, is_partitioned: bool) -> BoxRow:
    now = change.now
    look = LOOKS[now.condition]
    label = (f"  {id}", PLAIN) if now.condition is NodeCondition.FOLLOWER else (f"{look.glyph} {id}", look.ink)
    boxes = tuple(_entry_box(change, index) for index in indexes)
    return BoxRow((label,), boxes, (note,), now.condition is NodeCondition.DOWN, is_partitioned)


def _entry_box(change: NodeChange, index: int) -> Box:
    old_state, old_term = _entry_state(change.before, index)
    state, term = _entry_state(change.now, index)
    is_newly_committed = state is EntryState.COMMITTED and old_state is not EntryState.COMMITTED
    return Box(state, term, is_changed=term != old_term or is_newly_committed)


def _entry_state(state: ShownNode, index: int) -> tuple[EntryState, int]:
    """Return the state and term of a node's entry. It counts as committed once that node knows of the commit."""
    if index > len(state.terms):
        return EntryState.MISSING, 0
    entry_state = EntryState.COMMITTED if index <= state.commit else EntryState.UNCOMMITTED
    return entry_state, state.terms[index - 1]


def _log_note(node: LabNode, change: NodeChange) -> Span:
    """Return the note beside a node's log: that its last entry is not on disk, else its role, else its matchIndex."""
    before, now = change
    if not node.disk.has_entry(len(now.terms), now.terms[-1]):
        return "not on disk", "warn"
    if now.condition is not NodeCondition.FOLLOWER:
        return LOOKS[now.condition].word.lower(), LOOKS[now.condition].ink
    if now.match is not None:
        return f"match {now.match}", "quiet" if now.match == (before.match or 0) else CHANGED
    return "", PLAIN


def _describe_entries(cluster: LabCluster, changes: Changes, first_index: int, width: int, count: int) -> list[Line]:
    """Describe up to `count` entries: their content and how many nodes have them.

    The order of preference is: changed entries, entries that conflict with those, other conflicts, newest entries.
    """
    shown = (entry for node in cluster.nodes.values() for entry in node.entries[first_index - 1 :])
    copies = Counter((entry.index, entry.term, entry_text(entry)) for entry in shown)

    def has_changed(index: int, term: int) -> bool:
        boxes = (_entry_box(change, index) for change in changes.values())
        return any(box.is_changed and box.term == term for box in boxes)

    changed = {entry for entry in copies if has_changed(*entry[:2])}
    changed_indexes = {index for index, _, _ in changed}
    entries_per_index = Counter(index for index, _, _ in copies)
    contested = {entry: copies[entry] for entry in copies if entries_per_index[entry[0]] > 1}

    def preference(entry: tuple[int, int, str]) -> tuple[bool, bool, int, tuple[int, int, str]]:
        return entry in changed, entry[0] in changed_indexes, contested.get(entry, 0), entry

    chosen = nlargest(count, copies, key=preference)
    lines = []
    for index, term, text in sorted(chosen):
        pen = Pen(width).write(f"entry {index} ", "quiet").write(f"term {term} ", term_ink(term)).write(f"{text:7}")
        ink = CHANGED if (index, term, text) in changed else "quiet"
        lines.append(pen.write(f"on {copies[index, term, text]} of {len(changes)}", ink).line())
    return lines


def draw_variables(changes: Changes, leader: LabNode | None, width: int) -> Block:
    block = Block(width).add(((" " * (LABEL_WIDTH + 2) + "  ".join(VARIABLES), "quiet"),))
    for id, (before, now) in changes.items():
        pen = Pen(width).write_padded(f"   {id}", LABEL_WIDTH + 1)
        for heading, name in VARIABLES.items():
            value = getattr(now, name)
            is_lost = now.condition is NodeCondition.DOWN and name == "commit"
            if value in (None, "") or is_lost:
                text = " –"
                ink = "quiet"
            elif value != getattr(before, name):
                text = f"{CHANGE_MARK}{value}"
                ink = CHANGED
            else:
                text = f" {value}"
                ink = PLAIN
            pen.write(text.ljust(len(heading) + 2), ink)
        block.add(pen.line(), f"select_node('{id}')")
    detail = [(f" nextIndex and matchIndex as {leader.id} has them ", "quiet")] if leader else []
    return block.in_frame(block.height + FRAME_CELLS, "Variables", detail)
