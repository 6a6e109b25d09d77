"""Lists the notes that stand beside the verdict: facts about ports that may or may not be a failure.

A dead server and a finished breakpoint both leave a closed port, and only the user can tell which it is. So a note
changes no headline, exit code or wait.
"""

from __future__ import annotations

from msgspec import Struct

from swarmtui.health.ports import troubled_port
from swarmtui.wire.host_calls import HostReport, PortNote

MINUTE_S = 60
HOUR_S = 3600


class HealthNote(Struct, frozen=True):
    """A note, with the fields of the JSON output. `text` names the subject, as in `api: port 80 closed 9 s ago`."""

    subject: str  # the name of a service
    port: int  # 0 for the note on an update, from `stalled_update`
    text: str


def find_notes(host: HostReport | None, now: float) -> tuple[HealthNote, ...]:
    """Return the notes on the ports that no problem names, newest first. `now` is in seconds since the epoch."""
    if host is None or host.is_shutting_down:
        return ()
    of_replicas: dict[tuple[str, int, str], list[PortNote]] = {}
    for note in sorted(host.port_notes, key=lambda note: (-note.since, note.service, note.port)):
        if note.port != troubled_port(host, note.service):
            of_replicas.setdefault((note.service, note.port, note.unreachable_address), []).append(note)
    return tuple(_sum_up(notes, now) for notes in of_replicas.values())


def _sum_up(notes: list[PortNote], now: float) -> HealthNote:
    newest = notes[0]
    if newest.unreachable_address == "::":
        fact = "listens only on IPv6"
    elif newest.unreachable_address:
        fact = f"listens only on {newest.unreachable_address}"
    else:
        connections = sum(note.connections for note in notes)
        fact = f"closed {_format_age(now - newest.since)} ago{_describe_connections(connections)}"
    return HealthNote(newest.service, newest.port, f"{newest.service}: port {newest.port} {fact}")


def _format_age(age_s: float) -> str:
    if age_s >= 2 * HOUR_S:
        return f"{age_s // HOUR_S:.0f} h"
    if age_s >= 2 * MINUTE_S:
        return f"{age_s // MINUTE_S:.0f} min"
    return f"{max(0, int(age_s))} s"


def _describe_connections(count: int) -> str:
    if count == 0:
        return ""
    return "; 1 connection is still open" if count == 1 else f"; {count} connections are still open"
