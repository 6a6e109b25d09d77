"""Draws one node as a card: its name, role, election timer or votes, value, tasks and term.

Each state has its own border shape as well as its own colour, so that a card can be read without colours.
"""

import enum
from collections.abc import Sequence
from functools import lru_cache

import attrs

from swarmtui.console.drawing.frame import DASHED, DOUBLE, FRAME_CELLS, HEAVY, ROUND, framed
from swarmtui.console.drawing.ink import Line, Pen, Span, fit_to_width, line_width, shorten, term_ink
from swarmtui.console.drawing.value_chip import Chip, chip_rows
from swarmtui.objects.membership import majority

CARD_WIDTH_MIN = 11
CARD_ROWS = 4  # the height without the rows for a chip and for tasks
PADDED_WIDTH_MIN = 14
ROOMY_TEXT_WIDTH = 20
GAUGE_CELLS_MAX = 10
CARDS_CACHED = 32
TITLE_EDGES = 6  # the corners, the spaces around the name, and the mark of the selection
HEAD_EDGES = 6  # the corners, the stroke before the name, and an arrow's head with a stroke on each side
FOOTER_EDGES = 5  # the corners, and the strokes that remain beside the term
ARROW_HEAD_INSET = 3  # cells from the card's right edge to where a move arrives
ARROW_TAIL_INSET = 5  # and to where one leaves


class CardStyle(enum.Enum):
    """The style of a card: its border's characters and colour, and the colour of its role."""

    LEADER = HEAVY, "leader", "leader-fill"
    FOLLOWER = ROUND, "frame", ""
    CANDIDATE = DOUBLE, "candidate", "warn-fill"  # also used for a leader without a majority
    UNKNOWN = DASHED, "unsure", "unsure"  # the node is unresponsive or paused
    DEAD = DASHED, "down", "bad-fill"
    EXCLUDED = DASHED, "frame", "quiet"  # it was left out on purpose


@attrs.frozen
class Card:
    """The contents of one node's card. Its second row shows the first that is set of `note`, `votes` and `timer`.

    A candidate has both votes and a timer, so its timer takes a free row, or else the bottom edge.

    `timer` is the remaining fraction of the election timeout. `votes` has one item per voter, true for a vote received.
    `follows` names the node to draw a link to: the leader, or the candidate that this node voted for. `link_label` is
    written on that link, reduced to its first word if space is short. `body` has the rows below the `chip`.
    `arrow_ink` is set if the arrow of a move ends at this card.
    """

    name: str
    standing: CardStyle
    role: str
    term: int = 0
    timer: float | None = None
    timer_text: str = ""  # shown after the timer's bar
    votes: tuple[bool, ...] = ()
    note: Span | None = None
    zone: str = ""  # shown beside the name if it fits
    chip: Chip | None = None
    tasks: tuple[Span, ...] = ()  # words that are wrapped, if there is no `body`
    body: tuple[Line, ...] = ()
    more_tasks: int = 0  # those that `body` leaves out, counted in the bottom edge
    arrow_ink: str = ""
    follows: str = ""
    link_label: str = ""
    is_selected: bool = False


@lru_cache(CARDS_CACHED)
def node_card(card: Card, width: int, task_rows: int = 0, chip_height: int = 0) -> Sequence[Line]:
    """Draw the card as `CARD_ROWS + chip_height + task_rows` lines of `width` cells."""
    strokes, ink, role_ink = card.standing.value
    if card.standing is CardStyle.DEAD and chip_height:  # beside chips, a red background must always be a value
        role_ink = ink
    room = text_width(width)
    margin = " " * ((width - FRAME_CELLS - room) // 2)
    role = card.role if len(card.role) <= room else card.role.split(" ", 1)[-1]
    rows: list[Line] = [((margin + fit_to_width(role, room) + margin, role_ink),)]
    rows.append(((margin, ""), *_election_row(card, room)))
    rows += chip_rows(card.chip, width - FRAME_CELLS, chip_height)
    for row in card.body or wrap_words(card.tasks, room, task_rows):
        edge = margin, row[0][1] if len(row) == 1 else ""  # a task's background reaches the border
        rows.append((edge, *row, edge))
    count = f"+{card.more_tasks}" if card.more_tasks else ""
    term = _term_spans(card, width - len(count))
    footer = Pen(max(0, width - FOOTER_EDGES - line_width(term)))
    if count:
        footer.write(next((text for text in (f" {count} more ", f" {count} ") if len(text) <= footer.room), count))
    if card.timer is not None and card.votes and card.standing is CardStyle.CANDIDATE:
        if task_rows and not any(card.body) and not card.tasks:
            rows.insert(2 + chip_height, ((margin, ""), *_timer_row(card.timer, card.timer_text, room)))
        else:
            _gauge(footer, card.timer, card.timer_text)
    height = CARD_ROWS + chip_height + task_rows
    head = [("▼", card.arrow_ink)] if card.arrow_ink else []
    title = _title(card, width, "strong" if ink == "frame" else ink)
    return framed(rows, width, height, title, head, footer=footer.line(), footer_detail=term, strokes=strokes, ink=ink)


def _title(card: Card, width: int, name_ink: str) -> list[Span]:
    """Return the name and, if it fits, the zone. The spaces around them give way before the zone does."""
    name = shorten(card.name, width - TITLE_EDGES)
    zone = f"zone {card.zone}"
    if card.is_selected:  # the selection's background covers the spaces of the name
        name_ink = "title-focus"
        alone = f" ▸ {name} "
        forms = [(alone, f" {zone} "), (f"▸ {name}", f" {zone} "), (f"▸{name}", f" {zone}")]
    else:
        alone = f" {name} "
        forms = [(alone, f"{zone} "), (alone, zone)]
    room = width - (HEAD_EDGES if card.arrow_ink else FRAME_CELLS)
    for name_text, zone_text in forms:
        title = [(name_text, name_ink), (zone_text, "quiet")]
        if card.zone and line_width(title) <= room:
            return title
    return [(alone, name_ink)]


def _term_spans(card: Card, width: int) -> list[Span]:
    """Return the card's term in the longest form that fits, because a truncated number would be misread."""
    ink = "quiet" if card.standing is CardStyle.DEAD else term_ink(card.term)
    texts = (f" term {card.term} ", f" t{card.term} ") if card.term else ()
    return [(text, ink) for text in texts if len(text) + FOOTER_EDGES <= width][:1]


def text_width(card_width: int) -> int:
    padding = 2 if card_width >= PADDED_WIDTH_MIN else 0
    return card_width - FRAME_CELLS - padding


def _election_row(card: Card, room: int) -> Line:
    pen = Pen(room)
    if card.note is not None:
        return pen.write(*card.note).line()
    if card.votes:
        count = sum(card.votes)
        voters = len(card.votes)
        noun = "vote" if count == 1 else "votes"
        if card.standing is CardStyle.LEADER:
            texts = [f"won {count} of {voters} votes", f"won {count} {noun}"]
        else:
            texts = [f"{count} {noun}, needs {majority(voters)}", f"{count}, needs {majority(voters)}"]
        texts.append(f"{count}/{voters} votes")
        return pen.write(next((text for text in texts if len(text) <= room), texts[-1])).line()
    return () if card.timer is None else _timer_row(card.timer, card.timer_text, room)


def _timer_row(timer: float, text: str, room: int) -> Line:
    label = "election timer " if room - len(text) >= ROOMY_TEXT_WIDTH else "timer "
    if len(label + text) > room:
        label = ""
    return _gauge(Pen(room).write(label, "quiet"), timer, text)


def _gauge(pen: Pen, timer: float, text: str) -> Line:
    """Draw a bar in the room that the text after it leaves. A text that does not fit is left out."""
    if len(text) > pen.room:
        text = ""
    elif text and len(text) < pen.room:
        text = f" {text}"
    cells = min(GAUGE_CELLS_MAX, pen.room - len(text))
    full = max(0, min(cells, round(timer * cells)))
    return pen.write("▮" * full, "follower").write("▯" * (cells - full), "frame").write(text, "strong").line()


def wrap_words(words: Sequence[Span], width: int, rows: int) -> list[Line]:
    """Wrap words into at most `rows` lines. A count such as `+2` replaces the words that do not fit."""
    if not rows:
        return []
    lines: list[list[Span]] = [[]]

    def used_width() -> int:
        return line_width(lines[-1]) + len(lines[-1])

    for position, word in enumerate(words):
        if lines[-1] and used_width() + line_width([word]) > width:
            if len(lines) == rows:
                omitted = len(words) - position
                while len(lines[-1]) > 1 and used_width() + len(f"+{omitted}") > width:
                    lines[-1].pop()
                    omitted += 1
                text, ink = lines[-1][0]
                lines[-1][0] = shorten(text, max(1, width - len(f" +{omitted}"))), ink
                lines[-1].append((f"+{omitted}", "quiet"))
                break
            lines.append([])
        lines[-1].append(word)
    return [_join_words(line, width) for line in lines]


def _join_words(words: Sequence[Span], width: int) -> Line:
    pen = Pen(width)
    for position, word in enumerate(words):
        if position:
            pen.skip()
        pen.write(*word)
    return pen.line()
