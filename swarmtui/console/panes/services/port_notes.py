"""Words the notes, most of which are on ports, for the header and for a service's row."""

from collections.abc import Sequence

from swarmtui.console.drawing.ink import one_line, shorten
from swarmtui.health.notes import HealthNote, WrongServerNote

NOTE_GLYPH = "◇"
NOTE_INK = "warn"  # a problem is red, or has a filled badge
NAME_WIDTH_MAX = 12  # in a header that has no room for the whole note
FACT_WIDTH_MIN = len("port 65535 closed…")


def row_text(notes: Sequence[HealthNote]) -> str:
    """Return the notes of one service, without its name."""
    return " · ".join(map(_fact, notes))


def brief_text(port: int) -> str:
    return f"no :{port}"


def brief_note(note: HealthNote) -> str:
    if isinstance(note, WrongServerNote):
        return "wrong port"
    return brief_text(note.port) if note.port else "outdated"


def header_text(notes: Sequence[HealthNote], room: int) -> str:
    """Return the newest note and a count of the others in at most `room` cells, or "" if they do not fit."""
    newest = notes[0]
    others = f", +{len(notes) - 1} more" if len(notes) > 1 else ""
    whole = one_line(f"{NOTE_GLYPH} {newest.text}{others}")
    if len(whole) <= room:
        return whole
    subject = f"{NOTE_GLYPH} {shorten(one_line(newest.subject), NAME_WIDTH_MAX)}: "
    fact_room = room - len(subject) - len(others)
    if fact_room < FACT_WIDTH_MIN:
        return ""
    return subject + shorten(_fact(newest), fact_room) + others


def _fact(note: HealthNote) -> str:
    return one_line(note.text.removeprefix(f"{note.subject}: "))
