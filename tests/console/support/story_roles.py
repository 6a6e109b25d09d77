"""Checks that each step's cards and header agree with what the sentences so far have told of roles and terms."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from swarmtui.console.drawing.node_card import Card
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.panes.bars.status_line import StatusLine
from swarmtui.console.panes.teaching.story_cards import node_in_frame, story_card
from swarmtui.console.stories.story import Phase, Step, Story, StoryFrame
from swarmtui.console.view import View
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import RaftRole, new_role

LEADER = "◆ LEADER"
DOUBTED = "◆ LEADER?"
CANDIDATE = "▲ candidate"
PRE_VOTE = "△ pre-vote"
FOLLOWER = "follower"
KILLED = "✗ KILLED"
PAUSED = "‖ PAUSED"
NAMES = r"(?P<names>n\d(?:(?:, | and | )n\d)*)"
STARTED_TERM = rf"^{NAMES} (each )?started term (?P<term>\d+)"
REPORT_S = 0.3  # a fault or its end can be reported this long after its effect

SENTENCES = {
    rf"^{NAMES} (each )?asked who would vote": (PRE_VOTE, CANDIDATE),
    STARTED_TERM: (CANDIDATE,),
    rf"^{NAMES} voted for (?P<candidate>n\d)": (FOLLOWER,),
    rf"^{NAMES} noticed that the leader's port": (FOLLOWER,),
    rf"{NAMES} won term (?P<term>\d+)": (LEADER,),
    rf"won term (?P<term>\d+).*; {NAMES} voted too late": (FOLLOWER,),
    rf"^{NAMES} leads term (?P<term>\d+)": (LEADER, DOUBTED),
    rf"{NAMES} committed (the first entry|it as the leader) of term (?P<term>\d+)": (LEADER,),
    rf"^the leader {NAMES} committed": (LEADER,),
    rf"so {NAMES} committed it": (LEADER,),
    rf"^the leader {NAMES} (appended|sent)": (LEADER, DOUBTED),
    rf"{NAMES} stepped down": (FOLLOWER,),
    rf"^{NAMES} learned of term (?P<term>\d+)": (FOLLOWER,),
    rf"^kill {NAMES}": (KILLED,),
    rf"^pause {NAMES}": (PAUSED,),
}
"""What a step can say of some nodes, and the roles that their cards may then have."""


class Told(NamedTuple):
    roles: Sequence[str]
    term: int  # 0 if the sentence has none
    moment: float


def cards_and_header(frame: StoryFrame, timeline: Timeline) -> tuple[dict[str, Card], str]:
    """Return the managers' cards and the header, as the console draws them."""
    model, _ = timeline.state_at(frame.moment)
    snapshot = model.snapshot(frame.moment)
    cards = {node.name: story_card(node_in_frame(node, frame), snapshot, frame, 15, 0) for node in snapshot.managers}
    view = View(snapshot, model.log, (), model.output, frame.moment, story=frame)
    (header,) = StatusLine().draw(view, 160, 1)
    return cards, "".join(text for text, _ in header)


def check_roles(story: Story, timeline: Timeline, events: Sequence[Event]) -> None:
    faults = list(_wrong_roles(story, timeline, events))
    assert not faults, "\n".join([*faults, *(f"{step.moment:.6f} {step.text}" for step in story.steps)])


def _wrong_roles(story: Story, timeline: Timeline, events: Sequence[Event]) -> Iterator[str]:
    """Describe each card and each header that contradicts a step so far, or that gives away a later one."""
    told: dict[str, Told] = {}
    for position, step in enumerate(story.steps):
        told = {name: fact for name, fact in told.items() if _still_holds(name, fact, step, events)}
        told |= _told_by(step, told)
        if step.moment < timeline.begins:
            continue
        cards, header = cards_and_header(StoryFrame(story, position), timeline)
        faults = [*_contradictions(cards, told), *_header_faults(cards, header)]
        started_terms = _started_terms(step, story.steps[position + 1 :], events)
        for later in story.steps[position + 1 :]:
            faults += _given_away(cards, later, story.steps[: position + 1], started_terms)
        yield from (f"{story.title} / {step.text}: {fault}" for fault in faults)


def _told_by(step: Step, earlier: Mapping[str, Told]) -> dict[str, Told]:
    told = {}
    for sentence, roles in SENTENCES.items():
        if match := re.search(sentence, step.text):
            term = int(match.groupdict().get("term", 0))
            if candidate := earlier.get(match.groupdict().get("candidate")):
                term = candidate.term
            told |= dict.fromkeys(re.findall(r"n\d", match["names"]), Told(roles, term, step.moment))
    return told


def _still_holds(name: str, fact: Told, step: Step, events: Sequence[Event]) -> bool:
    """Whether the node has reported no other role since it was told of, and no fault has begun or ended."""
    for event in events:
        if event.node == name and new_role(event) and fact.moment < event.time <= step.moment:
            return False
        is_told = (event.text, *fact.roles) in ((f"kill {name}", KILLED), (f"pause {name}", PAUSED))
        if event.kind == EventKind.FAULT and fact.moment < event.time <= step.moment + REPORT_S and not is_told:
            return False
    return True


def _contradictions(cards: Mapping[str, Card], told: Mapping[str, Told]) -> Iterator[str]:
    newest_term = max((card.term for card in cards.values() if card.role in (LEADER, DOUBTED)), default=0)
    for name in told.keys() & cards.keys():
        card = cards[name]
        is_superseded = card.role == DOUBTED and LEADER in told[name].roles and card.term < newest_term
        if (card.role not in told[name].roles and not is_superseded) or told[name].term not in (0, card.term):
            yield f"{name} is drawn as {card.role} in term {card.term}, but was told as {told[name]}"


def _started_terms(step: Step, later_steps: Sequence[Step], events: Sequence[Event]) -> set[int]:
    """Return the terms that have a candidate by this step, other than one whom a later step tells of.

    A long run of split votes is not told in full, so a rival can have started a term without a step of its own.
    """
    starts = filter(None, (re.search(STARTED_TERM, later.text) for later in later_steps))
    untold = {(name, int(start["term"])) for start in starts for name in re.findall(r"n\d", start["names"])}
    candidacies = (event for event in events if new_role(event) == RaftRole.CANDIDATE and event.time <= step.moment)
    return {event.term for event in candidacies if (event.node, event.term) not in untold}


def _given_away(
    cards: Mapping[str, Card], later: Step, so_far: Sequence[Step], started_terms: set[int]
) -> Iterator[str]:
    if start := re.search(r"started term (\d+)", later.text):
        is_new = int(start[1]) not in started_terms and not any(start[0] in step.text for step in so_far)
        if is_new and any(card.term == int(start[1]) for card in cards.values()):
            yield f"a card has term {start[1]} before it is started"
    win = re.search(r"(n\d) won term (\d+)", later.text)
    if win and later.phase is Phase.WIN and later.moment > so_far[-1].moment and win[1] in cards:
        winner = cards[win[1]]
        if winner.role in (LEADER, DOUBTED) and winner.term == int(win[2]):
            yield f"{win[1]} leads before it has won"


def _header_faults(cards: Mapping[str, Card], header: str) -> Iterator[str]:
    leaders = [f"{name} leads term {card.term}" for name, card in cards.items() if card.role == LEADER]
    named = re.findall(r"n\d leads term \d+", header)
    is_blank = len(header.split()) == 2  # it has only the cluster's name and the corner
    has_candidate = any(card.role in (CANDIDATE, PRE_VOTE) for card in cards.values())
    is_wrong = named != leaders and not is_blank
    is_wrong |= "ELECTING" in header and not has_candidate
    is_wrong |= "NO LEADER" in header and has_candidate
    is_wrong |= "HEALTHY" in header and any(card.role[0] in "✗‖" for card in cards.values())
    if is_wrong or len(leaders) > 1:
        yield f"the header says {header.strip()!r} above {[(card.role, card.term) for card in cards.values()]}"
