"""Makes the picture of the lab for the Raft screen."""

from swarmtui.console.drawing.ink import Span
from swarmtui.console.drawing.value_chip import Chip
from swarmtui.console.raft_screen.picture import Flight, RaftPicture
from swarmtui.lab.journal import shown_message
from swarmtui.lab.screen.view import LabView

VALUE_COLOURS = ("grey", "blue", "orange", "purple", "pink", "brown", "cyan")


def lab_picture(view: LabView) -> RaftPicture:
    run = view.run
    cluster = run.cluster
    history, positions = run.history()
    marks_from = positions[view.highlight_start]
    shows_only_page = view.is_paging and view.result_before_switch is None
    flights = {number: shown_message(message, number) for number, message in cluster.in_flight.items()}
    selected = None if view.is_paging else view.selected_message
    stalled: Span = "disk stalls", "warn"
    return RaftPicture(
        history,
        history.last_position,
        marks_from,
        selected_node=view.selected_node,
        rows_from=(marks_from if shows_only_page else positions[0]) + 1,
        flights=tuple(map(Flight, flights.values())),
        selected_flight=selected or 0,
        message=flights[selected] if selected else None,
        notes={id: stalled for id, node in cluster.nodes.items() if node.is_stalled},
        key="x",
        chips=_chips(view),
    )


def _chips(view: LabView) -> dict[str, Chip]:
    """Return each running node's value of x, once the client has used it. Each value keeps its colour."""
    cluster = view.run.cluster
    if not cluster.client.requests:
        return {}
    written = (request.value for request in cluster.client.requests if request.is_write)
    numbers = {value: number for number, value in enumerate(dict.fromkeys(written), 1)}
    return {
        id: Chip(f"x={node.value}", VALUE_COLOURS[numbers.get(node.value, 0) % len(VALUE_COLOURS)])
        for id, node in cluster.nodes.items()
        if node.core
    }
