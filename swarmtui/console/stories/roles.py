"""Works out the role and the term on each manager's card, at each step of a story.

The history cannot supply them. It has the nodes' status updates, whose times are not corrected as those of events
are, so it can be behind a step or ahead of it. A card therefore has the newest of two roles:

- the one that the steps so far have told, and
- the last one that its node reported, up to the step's time and before anything that a later step tells.

A node that has just been started has neither. Its card is that of the history, up to the term that is yet to start.
"""

import math
from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.console.model.node_condition import CONDITION_OF_RAFT_ROLE, NodeCondition
from swarmtui.console.stories.fault_steps import ended_nodes, ends_fault, started_node
from swarmtui.console.stories.story import Role, Step
from swarmtui.explain.causal_order import STAMP_DELAY_MAX_S
from swarmtui.explain.event_fields import starts_pre_vote
from swarmtui.explain.faults import REPORT_DELAY_S, is_fault_or_repair
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName, HostFault, event_name, new_role


def roles_after(events: Iterable[Event]) -> dict[str, Role]:
    """Return the roles that these events prove, for the step that tells of them."""
    return {event.node: role for event in events if (role := _role_after(event)) is not None}


def leading(name: str, term: int, *, has_majority: bool = False) -> dict[str, Role]:
    """Return the role for a step in which this node acts as the leader."""
    return {name: Role(NodeCondition.LEADER, term, has_majority=has_majority)}


def _role_after(event: Event) -> Role | None:
    if starts_pre_vote(event):
        condition = NodeCondition.PRE_CANDIDATE
    elif event_name(event) == EventName.VOTE_GRANTED:
        condition = NodeCondition.FOLLOWER
    elif new_role(event) and new_role(event) in CONDITION_OF_RAFT_ROLE:
        condition = CONDITION_OF_RAFT_ROLE[new_role(event)]
    else:
        return None
    return Role(condition, event.term, event.time, has_majority=condition is NodeCondition.LEADER)


def with_roles(steps: Sequence[Step], events: Sequence[Event]) -> list[Step]:
    """Give each step the roles of all managers that are known, in place of those that it tells itself."""
    faults = [event for event in events if is_fault_or_repair(event) or ended_nodes(event) or started_node(event)]
    reported = [(event.node, role) for event in events if new_role(event) and (role := _role_after(event))]
    candidacies = [role for _, role in reported if role.condition is NodeCondition.CANDIDATE]
    told: dict[str, Role] = {}
    halted: dict[str, Role] = {}
    shown = []
    for position, step in enumerate(steps):
        untold_at = _first_report_time(steps[position + 1 :])
        roles = {name: role for name, role in reported if role.since <= step.moment and role.since < untold_at}
        own = {name: _dated(role, step.moment) for name, role in step.roles.items()}
        told = _newest(told, own)
        next_term = _next_term([*roles.values(), *told.values()], candidacies, step.moment)
        roles = _unless_disturbed(_newest(roles, told), step.moment, faults)
        roles |= {name: role for name, role in own.items() if role is told[name]}
        halted = _halted_nodes(halted, step, faults)
        shown.append(attrs.evolve(step, roles=_with_one_leader(roles | halted), next_term=next_term))
    return shown


def _first_report_time(steps: Iterable[Step]) -> float:
    return min((role.since for step in steps for role in step.roles.values() if role.since), default=math.inf)


def _next_term(known: Iterable[Role], candidacies: Iterable[Role], moment: float) -> int:
    """Return the term that starts so soon after the `known` roles that the history can have it already, or 0."""
    newest_term = max((role.term for role in known), default=0)
    imminent = (role.term for role in candidacies if role.since < moment + STAMP_DELAY_MAX_S)
    return min((term for term in imminent if term > newest_term), default=0)


def _dated(role: Role, moment: float) -> Role:
    return role if role.since else attrs.evolve(role, since=moment)


def _newest(roles: Mapping[str, Role], others: Mapping[str, Role]) -> dict[str, Role]:
    newer = {name: role for name, role in others.items() if name not in roles or roles[name].since <= role.since}
    return {**roles, **newer}


def _unless_disturbed(roles: Mapping[str, Role], moment: float, faults: Iterable[Event]) -> dict[str, Role]:
    """Leave out the roles of processes that have ended. After any fault, a leader may have lost its majority."""
    kept = dict(roles)
    for fault in faults:
        for name, role in list(kept.items()):
            if not role.since < fault.time <= moment:
                continue
            # The host can report a start after the new process has taken its first role.
            is_restarted = name == started_node(fault) and fault.time - role.since > STAMP_DELAY_MAX_S
            if is_restarted or name in ended_nodes(fault):
                del kept[name]
            elif is_fault_or_repair(fault) and not ends_fault(fault):
                kept[name] = attrs.evolve(role, has_majority=False)
    return kept


def _halted_nodes(earlier: Mapping[str, Role], step: Step, faults: Sequence[Event]) -> dict[str, Role]:
    """Return the nodes that the steps so far have halted. The others can notice that before the host reports it."""
    halted = {}
    for name, role in earlier.items():
        since = (fault for fault in faults if role.since < fault.time <= step.moment + REPORT_DELAY_S)
        if name not in step.scene.returned and not any(_brings_back(name, fault) for fault in since):
            halted[name] = role
    for name, condition in step.scene.conditions.items():
        if not condition.is_responding:
            halted[name] = Role(condition, since=step.moment)
    return halted


def _brings_back(name: str, event: Event) -> bool:
    fault = HostFault.from_event(event)
    return name == started_node(event) or (fault is not None and ends_fault(event) and name in fault.nodes)


def _with_one_leader(roles: Mapping[str, Role]) -> dict[str, Role]:
    """Doubt each leader but that of the highest term."""
    leaders = {name: role for name, role in roles.items() if role.condition is NodeCondition.LEADER}
    term = max((role.term for role in leaders.values()), default=0)
    outdated = {name: role for name, role in leaders.items() if role.term < term}
    return {**roles, **{name: attrs.evolve(role, condition=NodeCondition.DOUBTED) for name, role in outdated.items()}}
