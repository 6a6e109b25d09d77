"""Draws the Services pane: each service's task count and any problem."""

from __future__ import annotations

from typing import ClassVar

from swarmtui.console.model.picture import Picture
from swarmtui.console.model.services import ServiceRow, ServiceState
from swarmtui.console.panes.columns import NOT_MEASURED, Column, fitting, usage_of, usage_values, write_columns
from swarmtui.console.panes.ink import Line, Pen, one_line, service_ink
from swarmtui.console.panes.list_pane import ListPane, matches
from swarmtui.console.panes.sorting import SortValues
from swarmtui.console.view import View
from swarmtui.util.durations import elapsed

STATE_WIDTH_MIN = 24
STATE_LOOKS = {
    ServiceState.RUNNING: ("●", "good"),
    ServiceState.STARTING: ("◐", "warn"),
    ServiceState.STOPPING: ("◐", "quiet"),
    ServiceState.UPDATING: ("◐", "strong"),
    ServiceState.RESTARTING: ("↻", "warn"),
    ServiceState.IN_TROUBLE: ("✗", "bad"),
    ServiceState.STOPPED: ("■", "quiet"),
    ServiceState.COMPLETE: ("✓", "quiet"),
    ServiceState.SCHEDULED: ("○", "quiet"),
    ServiceState.EMPTY: ("○", "quiet"),
}


def look_of(service: ServiceRow) -> tuple[str, str]:
    """Its sign and ink wherever it is named: red needs the user, amber lacks tasks that may yet come."""
    glyph, ink = STATE_LOOKS[service.state]
    return glyph, "warn" if service.is_short and ink != "bad" else ink


class ServiceList(ListPane):
    """One row for each service."""

    HAS_CURSOR: ClassVar[bool] = True
    SORTS = True
    TOLD_BY_NODES = True
    NUMBER: ClassVar[str] = "2"
    TITLE: ClassVar[str] = "Services"

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.services: list[ServiceRow] = []
        self._columns: list[Column] = []

    def load(self, view: View) -> int:
        self.services = [
            service
            for service in view.picture.services
            if matches(
                self.filter, service.name, service.mode, service.ports, service.address, service.version, service.text
            )
        ]
        self.sorting.sort(self.services, lambda service: _sort_values(service, view.picture))
        return len(self.services)

    def identity(self, position: int) -> str:
        return self.services[position].id

    def chosen(self) -> ServiceRow | None:
        """The service under the cursor."""
        return self.services[self.chosen_row] if self.chosen_row is not None else None

    def empty(self) -> str:
        return "no services   :service create adds one, U deploys the project file"

    def header(self, width: int) -> Line:
        pen = Pen(width).skip(3).field("service", _name_width(width, self.services), "quiet").skip()
        longest = max([7, *(len(service.version) for service in self.services)])
        columns = [
            Column("tasks", 7, 0),
            Column("cpu", 4, 1),
            Column("memory", 7, 1),
            Column("restarts", 8, 2),
            Column("age", 6, 5),
            Column("version", longest, 4, is_number=False),
            Column("address", 15, 3, is_number=False) if width >= 100 else Column("port", 6, 3),
            *([Column("mode", 14, 6, is_number=False)] if width >= 140 else []),
        ]
        self._columns = fitting(columns, pen.room - STATE_WIDTH_MIN)
        write_columns(pen, self._columns)
        return pen.write("state", "quiet").line()

    def row(self, position: int, width: int) -> Line:
        service = self.services[position]
        glyph, ink = look_of(service)
        pen = (
            Pen(width).write(*self.pointer(position)).write(service.letter, service_ink(service.ink, fill=True)).skip()
        )
        pen.field(service.name, _name_width(width, self.services), "strong").skip()
        assert self.view is not None
        picture = self.view.picture
        values = {
            "tasks": (f"{service.running}/{service.wanted}", ink if service.is_short else ""),
            **usage_values((task for task in picture.tasks if task.service == service.name), picture),
            "restarts": (str(service.restarts), "strong" if service.restarts else "quiet"),
            "age": (elapsed(picture.now - service.created_at) if service.created_at else "", "quiet"),
            "version": (one_line(service.version), "quiet"),
            "address": (service.address, ""),
            "port": (service.ports.partition(" ")[0], ""),
            "mode": (service.mode, "quiet"),
        }
        write_columns(pen, self._columns, values)
        return pen.write(f"{glyph} ", ink).field(self.shifted(one_line(service.text)), pen.room, ink).line()


def _name_width(width: int, services: list[ServiceRow]) -> int:
    longest = max([7, *(len(service.name) for service in services)])
    return min(longest, max(10, width // 3))


def _sort_values(service: ServiceRow, picture: Picture) -> SortValues:
    return {
        **(usage_of((task for task in picture.tasks if task.service == service.name), picture) or NOT_MEASURED),
        "service": service.name,
        "tasks": service.running,
        "restarts": service.restarts,
        "age": picture.now - service.created_at,
        "version": service.version,
        "address": service.address,
        "port": service.ports,
        "mode": service.mode,
        "state": service.text,
    }
