"""Draws a service in a narrow column: its state, name and port, and its usage where there is room."""

from swarmtui.console.drawing.ink import Line, Pen, Span, fit_name, one_line, service_ink
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.services import Override, ServiceRow, ServiceState
from swarmtui.console.panes.services.port_notes import NOTE_INK, brief_note, brief_text
from swarmtui.console.panes.services.usage_cells import format_usage

NAME_WIDTH_MAX = 24
NAME_SHARE = 6  # the names take at most a sixth of the screen
STATE_WIDTH = 10
CPU_WIDTH = len(" 100%")
MEMORY_WIDTH = len(" 999 MB")
USAGE_WIDTH = CPU_WIDTH + MEMORY_WIDTH
GLYPH_WIDTH = len(" ● ")
EDGES = 8  # the frame, the cursor, the glyph and the spaces between
USAGE_FROM_WIDTH = 120


def program_list_width(snapshot: ClusterSnapshot, screen_width: int) -> int:
    longest_name = max([len("service"), *(len(service.name) for service in snapshot.services)])
    name_width = min(NAME_WIDTH_MAX, screen_width // NAME_SHARE, longest_name)
    usage_width = USAGE_WIDTH if screen_width >= USAGE_FROM_WIDTH else 0
    return EDGES + name_width + STATE_WIDTH + usage_width


def program_header(pen: Pen) -> Line:
    """Draw the header, which is shown only with the usage columns."""
    pen.skip(len("▸") + GLYPH_WIDTH)
    pen.write_padded("service", pen.room - STATE_WIDTH - USAGE_WIDTH - 1, "quiet").skip()
    pen.write_padded("state", STATE_WIDTH, "quiet")
    return pen.write_number("cpu", CPU_WIDTH, "quiet").write_number("memory", MEMORY_WIDTH, "quiet").line()


def program_line(service: ServiceRow, snapshot: ClusterSnapshot, look: Span, pen: Pen, *, with_usage: bool) -> Line:
    glyph, ink = look
    usage_width = USAGE_WIDTH if with_usage else 0
    name_width = pen.room - GLYPH_WIDTH - STATE_WIDTH - usage_width - 1  # a space follows the name
    pen.write(f" {glyph} ", ink).write(fit_name(one_line(service.name), name_width), service_ink(service.ink)).skip()
    tasks = snapshot.tasks_by_service[service.name]
    if service.state is not ServiceState.RUNNING:
        pen.write_padded(state_text(service, snapshot), STATE_WIDTH, ink)
    elif notes := snapshot.notes_on(service):
        pen.write_padded(brief_note(notes[0]), STATE_WIDTH, NOTE_INK)
    elif marks := snapshot.traffic_summary(tasks):
        pen.write_padded(marks, STATE_WIDTH, "warn")
    else:
        pen.write_padded(state_text(service, snapshot), STATE_WIDTH)
    usage = format_usage(tasks, snapshot) if with_usage else {}
    if usage:
        pen.write_number(usage["cpu"][0], CPU_WIDTH, "quiet").write_number(usage["memory"][0], MEMORY_WIDTH, "quiet")
    return pen.line()


def uses_its_port(service: ServiceRow, snapshot: ClusterSnapshot) -> bool:
    """Whether the service's port is worth showing. Every line of a Procfile gets one, but few listen on it."""
    may_listen = (task for task in snapshot.tasks_by_service[service.name] if not task.listens_nowhere)
    measured = (snapshot.usage.get(task.id) for task in may_listen)
    return not service.is_port_assigned or any(usage and not usage.is_port_closed for usage in measured)


def state_text(service: ServiceRow, snapshot: ClusterSnapshot) -> str:
    if service.step and service.trouble is None:
        return f"step {service.step}"
    if service.update is not None and (service.trouble is None or service.update.state.is_paused):
        return service.update.fitting_summary(STATE_WIDTH)
    if service.trouble is not None and service.trouble.port:
        return brief_text(service.trouble.port)
    if service.trouble is not None:
        code = next((task.exit_code for task in snapshot.tasks_by_service[service.name]), None)
        return f"exit {code}" if code and not service.running else str(service.trouble.kind.value)
    if service.state is ServiceState.RUNNING:
        replicas = f"×{service.running}" if service.running > 1 else ""
        port = service.ports.partition(" ")[0] if uses_its_port(service, snapshot) else ""
        return f"{port} {replicas}".strip() or "running"
    is_starting_several = service.state is ServiceState.STARTING and service.wanted > 1
    if is_starting_several or _waits_for_a_node(service, snapshot):
        return f"{service.running}/{service.wanted}"
    return "0/0" if service.state is ServiceState.EMPTY else service.state.name.lower()


def _waits_for_a_node(service: ServiceRow, snapshot: ClusterSnapshot) -> bool:
    """Whether the tasks that should start or stop cannot, because their node is dead, paused or unreachable."""
    tasks = snapshot.tasks_by_service[service.name]
    if service.state is ServiceState.STOPPING:
        return all(task.is_unknown for task in tasks if task.is_stopping)
    return service.state is ServiceState.STARTING and any(
        task.override is not Override.NONE for task in tasks if not task.past
    )
