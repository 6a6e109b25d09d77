"""Decides which panes are shown and where. These are pure functions.

Heights are in rows, and include a pane's frame. `banner_rows` is the height of "What happened", and `spare` is the
number of rows that no pane has been given yet.
"""

from collections.abc import Sequence

import attrs
from textual.geometry import Region

from swarmtui.console.layouts import EVENTS, OUTPUT, RAFT, SERVICES, TALL, TASKS, ScreenLayout

# Pane numbers. The list panes are 1 to 5.
NODES = 0
WHAT_HAPPENED = 6
WRITES = 7

HEADER_AND_KEY_ROWS = 2  # the rows of the screen that the panes cannot use
WIDE = 116  # minimum width for the wide Raft layout, and for the log or the tasks beside the list of services
# The widths of "What happened" and of the services when they are side by side on a narrower screen.
WHAT_HAPPENED_WIDTH_MIN = 64
BRIEF_SERVICES_WIDTH = 34
TASK_LIST_ROWS = 12
LIST_EXTRA_ROWS = 2  # what a selected list gets before the cards grow
SPACIOUS = 42  # from this height, the wide layout may space the log's rows apart and enlarge "What happened"
TABLE_EDGES = 3  # rows for the frame and the header
LIST_ROWS_MIN = 8
SELECTED_STREAM_ROWS = LIST_ROWS_MIN + 1  # what the wide layout keeps for Output or Events once it is selected
LOWER_PANE_ROWS = 5  # what it keeps for them otherwise
NODE_LINE_ROWS = 1  # the node strip at its smallest, with all nodes on one line
SERVICES_SHARE = 5  # in the swarm layout, the services' rows take at most a fifth of the height
CHART_ROWS = 5  # with its frame
BRIEF_CHART_ROWS = 2  # one for writes and one for connections
WRITES_ONLY_CHART_ROWS = 1
CONNECTIONS_HEIGHT_MIN = 24 - HEADER_AND_KEY_ROWS  # from this height, their chart has priority over taller cards
ARROW_ROWS = 1  # above the cards; the first row that the node strip gives up
WHAT_HAPPENED_ROWS_MIN = 2  # a notice, which has no frame
TITLED_WHAT_HAPPENED_ROWS = 3  # the least that has a title
SHORT_WHAT_HAPPENED_ROWS = 4  # the least that has a whole frame
WHAT_HAPPENED_ROWS = 5
TALL_WHAT_HAPPENED_ROWS = 7
AMPLE_SPARE_ROWS = 2 * WHAT_HAPPENED_ROWS  # the narrow layout adds its larger extras only with more spare rows
WIDE_LOWER_ROWS_MIN = WHAT_HAPPENED_ROWS + LOWER_PANE_ROWS + WRITES_ONLY_CHART_ROWS  # below the wide layout's log

Regions = dict[int, Region]


@attrs.frozen
class PaneNeeds:
    """Everything that the placement of the panes depends on.

    `active` is the pane selected last, and `lower` is Output or Events, whichever was selected last. `nodes` is the
    range of heights that suit the node strip, and `notice` the height of the current notice. `services` is the number
    of services, or None to hide their pane.

    A notice is "What happened" in its brief form, which appears only while there is something to report.
    """

    layout: ScreenLayout
    width: int
    height: int
    active: int
    lower: int
    is_full: bool  # whether the current pane fills the screen
    nodes: range
    shows_nodes: bool  # whether the services layout has a line for the nodes even while they lack the focus
    is_at_nodes: bool  # whether the node strip has the focus
    managers: int  # the number of managers
    lists_entries: bool  # whether the log is shown as a list instead of a diagram
    services: int | None
    program_list_width: int
    notice: int
    screen_height: int = TALL  # with the header, the key bar and any lesson panel
    task_rows: int = 0  # how many rows the cards can use for tasks, beyond the greatest height in `nodes`
    full_node_rows: int = 0  # the height of the node strip in a lesson's step about the nodes
    is_at_log: bool = False  # whether the log has the focus
    has_connections: bool = False  # whether the chart has a row for connections to published ports


def arrange(needs: PaneNeeds) -> Regions:
    """Return the region of each pane that is shown, by its number."""
    area = Region(0, 0, needs.width, needs.height)
    if needs.is_full:
        return {NODES if needs.is_at_nodes else needs.active: area}
    if needs.layout is ScreenLayout.RAFT:
        is_roomy = _rows_below_log(needs) >= WIDE_LOWER_ROWS_MIN
        arrange_raft = _arrange_wide_raft if needs.width >= WIDE and is_roomy else _arrange_narrow_raft
        return arrange_raft(needs, area)
    if needs.layout is ScreenLayout.SWARM:
        return _arrange_swarm(needs, area)
    return _arrange_services(needs, area)


def stack_panes(area: Region, heights: Sequence[tuple[int, int]]) -> tuple[Regions, Region]:
    """Stack the panes from the top, skipping those with no height. Return their regions and the remaining area."""
    regions = {}
    for pane, height in heights:
        if min(height, area.height) > 0:
            regions[pane], area = area.split_horizontal(min(height, area.height))
    return regions, area


def rows_for_tasks(needs: PaneNeeds, nodes: int, spare: int) -> int:
    """Return how many of the `spare` rows go to the tasks on the cards, if the strip has `nodes` rows so far."""
    if nodes != needs.nodes[-1]:  # the strip has already been made smaller, to leave room for the other panes
        return 0
    return max(0, min(needs.task_rows, spare))


def _rows_kept_for_chart(needs: PaneNeeds) -> int:
    """Return the rows that the chart gets even if the cards could use them."""
    return BRIEF_CHART_ROWS if needs.has_connections and needs.height >= CONNECTIONS_HEIGHT_MIN else 0


def _rows_below_log(needs: PaneNeeds) -> int:
    """Return the rows that the nodes and a log without blank rows leave."""
    return needs.height - needs.nodes[-1] - needs.managers - TABLE_EDGES


def _rows_given_to_what_happened(needs: PaneNeeds, node_rows: int, banner_rows: int) -> int:
    """Return the rows that the node strip gives up, so that "What happened" has a frame or at least its title."""
    can_give = node_rows - needs.nodes[0]
    if _rows_kept_for_chart(needs) and SHORT_WHAT_HAPPENED_ROWS - banner_rows == ARROW_ROWS <= can_give:
        return ARROW_ROWS
    missing_for_title = TITLED_WHAT_HAPPENED_ROWS - banner_rows
    return missing_for_title if 0 < missing_for_title < can_give else 0  # the cards keep a row for tasks


def _arrange_narrow_raft(needs: PaneNeeds, area: Region) -> Regions:
    """Place the nodes, a list and "What happened". If space is short, omit the chart, then tasks, then cards.

    A chart that shows connections is kept longer, because nothing else says at all times whether users are served.
    """
    shows_log_diagram = needs.active == RAFT and not needs.lists_entries
    pane_rows = needs.managers + TABLE_EDGES if shows_log_diagram else LIST_ROWS_MIN
    node_rows = min(needs.nodes[-1], area.height - pane_rows - WHAT_HAPPENED_ROWS_MIN)
    if node_rows < needs.nodes[0]:
        # The nodes fit only at the expense of "What happened". Unless they have priority, they shrink to a line.
        has_priority = shows_log_diagram or needs.is_at_nodes
        fits_above_pane = area.height - needs.nodes[0] >= pane_rows
        node_rows = needs.nodes[0] if has_priority and fits_above_pane else NODE_LINE_ROWS
    spare = area.height - node_rows - pane_rows
    if not shows_log_diagram:
        wanted_rows = WHAT_HAPPENED_ROWS if spare > AMPLE_SPARE_ROWS else WHAT_HAPPENED_ROWS_MIN
        banner_rows = max(0, min(spare, wanted_rows))
        spare -= banner_rows
        spare_for_list = max(0, spare - 1)  # the first spare row is for the note on the tasks
        extra_list_rows = min(LIST_EXTRA_ROWS, spare_for_list)
        node_rows += rows_for_tasks(needs, node_rows, spare - extra_list_rows)
        return stack_panes(area, [(NODES, node_rows), (WHAT_HAPPENED, banner_rows), (needs.active, area.height)])[0]
    # "What happened" comes last and gets all the rows that remain. `banner_rows` is how many to keep free for it.
    is_tall = needs.height + HEADER_AND_KEY_ROWS >= TALL
    banner_rows = TALL_WHAT_HAPPENED_ROWS if is_tall else SHORT_WHAT_HAPPENED_ROWS
    kept_for_chart = _rows_kept_for_chart(needs)
    if kept_for_chart:
        banner_rows = max(banner_rows, WHAT_HAPPENED_ROWS)  # a fault's cost in connections needs a row
    node_rows -= _rows_given_to_what_happened(needs, node_rows, spare - kept_for_chart)
    node_rows += rows_for_tasks(needs, node_rows, spare - max(banner_rows, needs.notice) - kept_for_chart)
    spare = area.height - node_rows - pane_rows
    shows_services = (
        needs.services
        and spare - kept_for_chart >= WHAT_HAPPENED_ROWS
        and area.width >= WHAT_HAPPENED_WIDTH_MIN + BRIEF_SERVICES_WIDTH
    )
    if shows_services:
        banner_rows = TALL_WHAT_HAPPENED_ROWS
    if spare > AMPLE_SPARE_ROWS:
        chart_rows = CHART_ROWS
    elif spare > max(banner_rows, needs.notice):
        chart_rows = WRITES_ONLY_CHART_ROWS
    else:
        chart_rows = 0
    if spare - kept_for_chart >= WHAT_HAPPENED_ROWS_MIN:  # the connections may reduce it to a notice
        chart_rows = max(chart_rows, kept_for_chart)
    blank_rows = needs.managers - 1  # between the managers' logs
    if spare - chart_rows - blank_rows > AMPLE_SPARE_ROWS:
        pane_rows += blank_rows
    regions = stack_panes(
        area, [(NODES, node_rows), (RAFT, pane_rows), (WRITES, chart_rows), (WHAT_HAPPENED, area.height)]
    )[0]
    if shows_services:
        regions[WHAT_HAPPENED], regions[SERVICES] = regions[WHAT_HAPPENED].split_vertical(
            area.width - BRIEF_SERVICES_WIDTH
        )
    return regions


def _arrange_wide_raft(needs: PaneNeeds, area: Region) -> Regions:
    """Stack the nodes, the log, the write graph, "What happened" beside the services, and one more pane.

    The graph is dropped if the user has selected Tasks, Output or Events, and the log if Tasks needs its room.
    """
    log_rows = needs.managers + TABLE_EDGES
    banner_rows = TALL_WHAT_HAPPENED_ROWS
    rows_by_pane = {TASKS: TASK_LIST_ROWS, OUTPUT: SELECTED_STREAM_ROWS, EVENTS: SELECTED_STREAM_ROWS}
    lower_rows = rows_by_pane.get(needs.active, LOWER_PANE_ROWS)
    if needs.active == TASKS and _rows_below_log(needs) - needs.task_rows < banner_rows + lower_rows:
        log_rows = 0
    is_list_selected = needs.active in (TASKS, OUTPUT, EVENTS)
    reserved_for_chart = 0 if is_list_selected else _rows_kept_for_chart(needs)

    # The spare rows go to the log if it is shown as a list, and otherwise to the tasks on the cards.
    shows_log_list = needs.lists_entries and log_rows != 0
    node_rows = needs.nodes[-1]
    if not shows_log_list:
        spare = area.height - node_rows - log_rows - banner_rows - lower_rows - reserved_for_chart
        node_rows += rows_for_tasks(needs, node_rows, spare)

    # The services are beside "What happened", which grows with them to at most half of the rows below the log.
    service_rows = (needs.services or 0) + TABLE_EDGES
    half_below_log = _rows_below_log(needs) // 2
    banner_rows = max(banner_rows, min(service_rows, half_below_log))
    blank_rows = needs.managers - 1  # between the managers' logs
    rows_below_spaced_log = area.height - node_rows - log_rows - blank_rows
    is_spacious = area.height >= SPACIOUS and rows_below_spaced_log >= banner_rows + lower_rows + CHART_ROWS
    if log_rows and is_spacious:
        log_rows += blank_rows
    if shows_log_list:
        log_rows = max(log_rows, area.height - node_rows - TALL_WHAT_HAPPENED_ROWS - LOWER_PANE_ROWS)
    regions, area = stack_panes(area, [(NODES, node_rows), (RAFT, log_rows)])

    # Of the rows that remain, "What happened" takes more than half only if the lower pane still gets its own.
    banner_rows_that_fit = min(banner_rows, area.height - lower_rows)
    banner_rows_max = max(area.height // 2, banner_rows_that_fit)
    if is_spacious:
        banner_rows += WHAT_HAPPENED_ROWS
    wanted_banner_rows = max(banner_rows, service_rows)
    banner_rows = min(banner_rows_max, wanted_banner_rows)
    chart_rows = 0 if is_list_selected else CHART_ROWS
    if area.height - banner_rows - chart_rows < LOWER_PANE_ROWS:  # the framed chart would crowd out the lower pane
        has_spare_row = not is_list_selected and area.height - banner_rows > LOWER_PANE_ROWS
        chart_rows = reserved_for_chart or (WRITES_ONLY_CHART_ROWS if has_spare_row else 0)
    lower = TASKS if needs.active == TASKS else needs.lower
    regions |= stack_panes(area, [(WRITES, chart_rows), (WHAT_HAPPENED, banner_rows), (lower, area.height)])[0]
    if needs.services is not None or needs.active == SERVICES:
        regions[WHAT_HAPPENED], regions[SERVICES] = regions[WHAT_HAPPENED].split_vertical(area.width // 2)
    return regions


def _arrange_services(needs: PaneNeeds, area: Region) -> Regions:
    """Place the services on the left, and their output or the selected pane on the right."""
    node_rows = NODE_LINE_ROWS if needs.shows_nodes or needs.is_at_nodes else 0
    regions, area = stack_panes(area, [(NODES, node_rows), (WHAT_HAPPENED, needs.notice)])
    if needs.active in (RAFT, TASKS) and area.width < WIDE:
        return regions | {needs.active: area}
    left, right = area.split_vertical(needs.program_list_width)
    return regions | {SERVICES: left, OUTPUT if needs.active == SERVICES else needs.active: right}


def _arrange_swarm(needs: PaneNeeds, area: Region) -> Regions:
    """Stack the nodes, any notice and the services. Tasks and the lower pane share the rest, or one gets it all."""
    service_lines = max(1, needs.services or 0)  # without services, one line says that there are none
    service_rows = min(area.height // SERVICES_SHARE, service_lines) + TABLE_EDGES
    rows_below_services = area.height - needs.nodes[-1] - service_rows - needs.notice
    # The nodes shrink to a line if the list at the bottom could otherwise show only one item, or none.
    node_rows = needs.nodes[-1] if rows_below_services - TABLE_EDGES > 1 else NODE_LINE_ROWS
    spare = area.height - node_rows - service_rows - WHAT_HAPPENED_ROWS_MIN - LIST_ROWS_MIN
    node_rows += rows_for_tasks(needs, node_rows, spare)
    regions, area = stack_panes(area, [(NODES, node_rows), (WHAT_HAPPENED, needs.notice), (SERVICES, service_rows)])
    # If the cards name the tasks, their pane is shown above the lower one only if both get enough rows.
    has_room_for_both = not needs.task_rows or area.height + needs.notice >= 2 * LIST_ROWS_MIN
    if needs.height + HEADER_AND_KEY_ROWS >= TALL and has_room_for_both:
        return regions | stack_panes(area, [(TASKS, area.height // 2), (needs.lower, area.height)])[0]
    return regions | {TASKS if needs.active == TASKS else needs.lower: area}
