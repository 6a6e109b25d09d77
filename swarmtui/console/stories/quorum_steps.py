"""Tells a lost quorum: the fault, the leader that steps down, why nobody can win, and the majority's return.

Who could reach whom is worked out from the host's events, because managers without a leader report little.
"""

import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import combinations

import attrs

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.exchange import Arrow, Delivery, Exchange, event_at, messages
from swarmtui.console.stories.election_messages import PRE_VOTE
from swarmtui.console.stories.fault_steps import by_command, describe_faults, exited_node, fault_step, started_node
from swarmtui.console.stories.roles import roles_after
from swarmtui.console.stories.story import Phase, Scene, Step
from swarmtui.explain.event_fields import recipient, starts_pre_vote
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.explain.faults import REPORT_DELAY_S, is_fault_or_repair, why_unreachable
from swarmtui.health.managers.connectivity import Connectivity
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName, RaftRole, ReasonCode, event_name, new_role, reason_code
from swarmtui.objects.membership import majority

STEP_DOWN_RULE = "A leader that hears from no majority can commit nothing, so it gives up."


@attrs.frozen
class Stage:
    """The faults or repairs of one command, or a node's exit, and how the voters were connected after it.

    `halted` says of each voter that did not run what had happened to it, such as `killed`.
    """

    faults: Sequence[Event]
    connectivity: Connectivity
    halted: Mapping[str, str]

    @property
    def group(self) -> frozenset[str]:
        """The largest group of voters that one of them reaches."""
        groups = map(self.connectivity.reached_by, natural_order(self.connectivity.live))
        return max(groups, key=len, default=frozenset())

    @property
    def has_majority(self) -> bool:
        return len(self.group) >= self.connectivity.needed


@attrs.frozen
class Outage:
    """A time without a majority: its `stages`, and the one that brought the majority back, if any has."""

    voters: Collection[str]
    stages: Sequence[Stage]
    recovery: Stage | None = None

    @property
    def began_at(self) -> float:
        return self.stages[0].faults[0].time

    @property
    def lost_at(self) -> float:
        """The time of the first command's last fault, by which the majority was gone."""
        return self.stages[0].faults[-1].time

    @property
    def ended_at(self) -> float:
        return math.inf if self.recovery is None else self.recovery.faults[-1].time

    def interrupts(self, win: Event) -> bool:
        """Whether this win fell between the faults that took the majority away, as when a command kills two nodes."""
        latest = min(self.lost_at + REPORT_DELAY_S, self.ended_at - REPORT_DELAY_S)
        return self.began_at < win.time < latest

    @property
    def faults(self) -> list[Event]:
        return [*stage.faults for stage in (*self.stages, self.recovery) if stage is not None]

    @property
    def returned(self) -> frozenset[str]:
        """The voters that the recovery has started or resumed."""
        if self.recovery is None:
            return frozenset()
        return self.recovery.connectivity.live - self.stages[-1].connectivity.live


def find_outages(events: Sequence[Event], voters: Collection[str]) -> list[Outage]:
    """Return the times in which these events' faults and exits left no majority of the voters, oldest first."""
    outages = []
    stages: list[Stage] = []
    faults_so_far: list[Event] = []
    for faults in by_command(_faults_and_exits(events)):
        faults_so_far += faults
        stage = _stage(faults, faults_so_far, voters)
        if not stage.has_majority:
            stages.append(stage)
        elif stages:
            outages.append(Outage(voters, stages, stage))
            stages = []
    return [*outages, Outage(voters, stages)] if stages else outages


def _faults_and_exits(events: Iterable[Event]) -> Iterator[Event]:
    """Yield the faults and repairs, each exit of a node without a command, and the start that follows such an exit."""
    exited: set[str] = set()
    for event in events:
        if is_fault_or_repair(event):
            yield event
        elif node := exited_node(event):
            exited.add(node)
            yield event
        elif (node := started_node(event)) in exited:
            exited.remove(node)
            yield event


def _has_exited(name: str, events: Sequence[Event]) -> bool:
    """Whether the node has exited without a command, and has not been started since."""
    changes = [event for event in events if name in (exited_node(event), started_node(event))]
    return bool(changes) and exited_node(changes[-1]) == name


def present_outage(faults: Sequence[Event], snapshot: ClusterSnapshot) -> Outage:
    """Return the outage that the snapshot shows. It may have further causes, such as a node that is silent."""
    halted = dict.fromkeys(set(snapshot.voters) - snapshot.connectivity.live, "down")
    return Outage(snapshot.voters, [Stage(faults, snapshot.connectivity, halted)])


def _stage(faults: Sequence[Event], faults_so_far: Sequence[Event], voters: Collection[str]) -> Stage:
    def why_apart(node: str, peer: str) -> str:
        return why_unreachable(node, peer, faults[-1].time, faults_so_far)

    halted = {name: "down" for name in voters if _has_exited(name, faults_so_far)}
    halted |= {name: reason for name in voters if (reason := why_apart(name, name))}
    live = frozenset(voters).difference(halted)
    cuts = frozenset(frozenset(pair) for pair in combinations(live, 2) if why_apart(*pair))
    return Stage(faults, Connectivity(live, majority(len(voters)), cuts), halted)


def steps_down(event: Event) -> bool:
    """Whether a leader gave up because it heard from no majority."""
    return new_role(event) == RaftRole.FOLLOWER and reason_code(event) == ReasonCode.CONTACT_LOST


def outage_steps(outage: Outage, events: Sequence[Event], now: float) -> list[Step]:
    """Return the steps from the fault that took the majority away to its return, or else until `now`."""
    until = min(now, outage.ended_at)
    during = [event for event in events if outage.began_at <= event.time < until]
    steps = [fault_step(stage.faults, stage.faults[-1].time) for stage in outage.stages]
    steps += [_step_down(event) for event in during if steps_down(event)]
    steps.sort(key=lambda step: step.moment)
    steps.append(_no_quorum(outage, during, steps[-1].moment, until))
    if outage.recovery is not None:
        steps.append(_return(outage, outage.recovery))
    return steps


def _step_down(event: Event) -> Step:
    row = event_at(event.node, "steps down", "warn", glyph="▼")
    text = f"the leader {event.node} stepped down: no majority answers"
    scene = Scene({event.node: ("was leader", "warn")})
    return Step(Phase.STEP_DOWN, text, event.time, (row,), STEP_DOWN_RULE, scene, roles=roles_after([event]))


def _no_quorum(outage: Outage, events: Sequence[Event], since: float, until: float) -> Step:
    """Say why nobody can win, and draw the last pre-vote that found too few."""
    stage = outage.stages[-1]
    group = natural_order(stage.group)
    count = f"{len(group)} of {len(outage.voters)}"
    needed = stage.connectivity.needed
    text = f"no leader can be elected. {count} cannot win: {needed} {'is' if needed == 1 else 'are'} needed"
    why = f"A leader needs the votes of a majority, the quorum. {_describe_absent(outage)}"
    why += " Nothing can be written, but running tasks keep running."
    reach = {name: len(stage.connectivity.reached_by(name)) for name in stage.connectivity.live}
    scene = Scene({name: (f"reaches {reached}", "warn") for name, reached in reach.items()})
    in_group = [event for event in events if event.node in group and since < event.time < until - REPORT_DELAY_S]
    ask = next(filter(starts_pre_vote, reversed(in_group)), None)
    if ask is None:
        row = Exchange(f"{count}, but {needed} needed", ink="bad")
        return Step(Phase.NO_QUORUM, text, max(since, until - REPORT_DELAY_S), (row,), why, scene, is_timed=False)
    row = event_at(ask.node, f"cannot win: {count}, needs {needed}", "bad", glyph="✗")
    return Step(Phase.NO_QUORUM, text, ask.time, (*_pre_vote(ask, events), row), why, scene, is_timed=False)


def _pre_vote(ask: Event, events: Sequence[Event]) -> list[Exchange]:
    """Return the requests of a pre-vote that were granted, and their answers."""
    grants = (event for event in events if event_name(event) == EventName.PRE_VOTE_GRANTED)
    prompt = (event for event in grants if abs(event.time - ask.time) < REPORT_DELAY_S)
    voters = natural_order(event.node for event in prompt if recipient(event) == ask.node)
    if not voters:
        return []
    requests = messages(PRE_VOTE, (Arrow(ask.node, voter) for voter in voters), "key")
    answers = (Arrow(voter, ask.node, Delivery.UNKNOWN) for voter in voters)
    return [requests, messages(EventName.PRE_VOTE_GRANTED, answers, "good")]


def _describe_absent(outage: Outage) -> str:
    stage = outage.stages[-1]
    parts = []
    for reason in sorted(set(stage.halted.values())):
        names = [name for name in stage.halted if stage.halted[name] == reason]
        parts.append(f"{_names_are(names)} {reason}")
    if cut_off := stage.connectivity.live - stage.group:
        parts.append(f"{_names_are(cut_off)} cut off from {join_names(stage.group)}")
    return f"But {', and '.join(parts)}."


def _return(outage: Outage, recovery: Stage) -> Step:
    before = outage.stages[-1].group
    back = recovery.group - before
    count = f"{len(recovery.group)} of {len(outage.voters)}"
    how = "back" if back <= outage.returned else "back in contact"
    text = f"{_names_are(back)} {how}: {count} managers are a majority again"
    cause = describe_faults(recovery.faults)
    why = f"A leader needs {recovery.connectivity.needed}, so the quorum has returned. The cause: {cause}."
    row = Exchange("back", ink="good", nodes=tuple(natural_order(back)), glyph="✓")
    scene = Scene(dict.fromkeys(recovery.group, (f"reaches {len(recovery.group)}", "good")), returned=recovery.group)
    return Step(Phase.QUORUM, text, outage.ended_at, (row,), why, scene)


def with_returned_nodes(steps: Sequence[Step], until: float) -> list[Step]:
    """Keep the nodes that a return has brought back on the cards, before `until`.

    They take part in an election before the console has connected to them again.
    """
    back = next((step for step in steps if step.phase is Phase.QUORUM), None)
    if back is None:
        return list(steps)
    position = steps.index(back)
    shown = list(steps[:position])
    for step in steps[position:]:
        scene = attrs.evolve(step.scene, returned=back.scene.returned) if step.moment < until else step.scene
        shown.append(attrs.evolve(step, scene=scene))
    return shown


def _names_are(names: Collection[str]) -> str:
    return f"{join_names(names)} {'is' if len(names) == 1 else 'are'}"
