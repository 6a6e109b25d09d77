"""Arranges the lab's screen like the console's: the header, the caption, the cards, the panes and the keys."""

from itertools import groupby

from swarmtui.console.drawing.bars import Clause, header_row
from swarmtui.console.drawing.caption import client_row
from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import Line, Pen, one_line, shorten, term_ink
from swarmtui.console.drawing.sequence_diagram import LANE_WIDTH_MIN
from swarmtui.lab.run import LabRun
from swarmtui.lab.screen.cards import draw_cards
from swarmtui.lab.screen.guide import draw_guide
from swarmtui.lab.screen.legend import LEGEND_ROWS, draw_legend
from swarmtui.lab.screen.logs import VARIABLES_WIDTH, draw_logs, draw_variables
from swarmtui.lab.screen.messages import draw_messages, request_line
from swarmtui.lab.screen.state import Changes, node_changes, shown_leader
from swarmtui.lab.screen.view import Block, LabView

WIDTH_MIN = 80
HEIGHT_MIN = 21  # the body of an 80x24 window, less the row that `--share` adds
NAME_LETTERS_MAX = 23
MESSAGE_TEXT_WIDTH = 24
REQUESTS_SHOWN_MAX = 10
TABLE_EDGES = 3  # rows taken by a frame and a header
LOGS_EXTRA_WIDTH = 4  # the logs get this many cells more than half of the width, unless the messages need them


def draw_header(run: LabRun, width: int) -> Line:
    names = ", ".join(violation.name for violation in run.violations)
    verdict = (f" ✗ VIOLATION: {names} ", "bad-fill") if names else (" ✓ no violation ", "good-fill")
    name = shorten(one_line(run.script.name), NAME_LETTERS_MAX) or "Raft lab"
    terms = sorted(
        ((node.running_core.term, id) for id, node in run.cluster.nodes.items() if node.is_leader), reverse=True
    )
    leaders: list[Clause] = []
    for term, group in groupby(terms, lambda pair: pair[0]):  # one clause, so that a narrow header names all or none
        ids = sorted(id for _, id in group)
        verb = "leads" if len(ids) == 1 else "lead"
        leaders.append([[(f"{' '.join(ids)} {verb}", "leader"), (f" term {term}", term_ink(term))]])
    clauses = leaders or [[[("no leader", "quiet")]]]
    return header_row([(f" {name} ", "strong"), verdict], clauses, [(" SIMULATED ", "held-fill")], width)


def draw_body(view: LabView, width: int, height: int) -> Block:
    if width < WIDTH_MIN or height < HEIGHT_MIN:
        return Block(width).add(Pen(width).write(" The lab needs a window of 80x24.", "warn").line())
    cluster = view.run.cluster
    changes = node_changes(view)
    cards = draw_cards(view, changes, width)
    requests = [request_line(request) for request in cluster.client.requests[-REQUESTS_SHOWN_MAX:]]
    client = Block(width, [client_row(requests, width)] if requests else [])
    free_rows = height - cards.height - client.height
    log_rows_min = len(changes) + TABLE_EDGES  # `changes` has an item for each node
    guide = draw_guide(view, width, free_rows - log_rows_min - FRAME_CELLS)
    return Block(width).append_below(guide, cards, _panes(view, changes, width, free_rows - guide.height), client)


def _panes(view: LabView, changes: Changes, width: int, height: int) -> Block:
    """Draw the logs beside the messages. A large window also shows the variables and the legend."""
    cluster = view.run.cluster
    node_count = len(changes)
    messages_width_min = LANE_WIDTH_MIN * node_count + MESSAGE_TEXT_WIDTH
    right_width = max(width // 2 - LOGS_EXTRA_WIDTH, messages_width_min)
    left_width = width - right_width
    table_rows = node_count + TABLE_EDGES  # the logs and the variables each need a row for every node
    lower_panes = Block(left_width)
    if left_width >= VARIABLES_WIDTH and height - table_rows >= table_rows:
        lower_panes.append_below(draw_variables(changes, shown_leader(cluster, view.selected_node), left_width))
        # The logs also describe their entries, so the legend must leave them twice their least height.
        roomy_log_rows = 2 * table_rows
        if height - lower_panes.height - LEGEND_ROWS >= roomy_log_rows:
            lower_panes.append_below(draw_legend(left_width))
    logs = draw_logs(cluster, changes, left_width, height - lower_panes.height)
    return logs.append_below(lower_panes).joined_with(draw_messages(view, right_width, height))
