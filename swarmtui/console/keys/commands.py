"""Translates a key and its target into a command, and builds the confirmation question.

These are pure functions. A key changes the cluster only through a command that the user could also type.
"""

import shlex
from collections.abc import Iterator, Mapping, Sequence

import attrs

from swarmtui.console.keys.table import DEFAULT_HINTS, KeyHints
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.services import ServiceState, TaskRow
from swarmtui.health.faults import paused_tasks, resume_advice
from swarmtui.health.managers.connectivity import WriteAvailability
from swarmtui.health.managers.partitions import complete_sides
from swarmtui.objects.faults.fault_kinds import FAULT_KINDS, FaultKind, traits_of
from swarmtui.objects.killed_tasks import services_left_down, start_advice
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import Availability
lazy from swarmtui.commands.framework.effects import PredictedEffect

SHORT_FORMS = ("scale", "rollback")  # `service` subcommands that can be typed without `service`
PARTITION_SEPARATOR = "/"
LAST_REPLICAS_LISTED_MAX = 4  # services named in a question, so that the dialog fits on the screen
ROLES_WITHOUT_TIMER = {
    NodeCondition.LEADER: "leader",
    NodeCondition.LEARNER: "learner",
    NodeCondition.WORKER: "worker",
}


@attrs.frozen
class KeyTarget:
    """The node, task or service that a key acts on. `name` is its name on the command line."""

    kind: str
    name: str
    id: str = ""


@attrs.frozen
class Invocation:
    """The arguments of a swarmtui command, such as `("kill", "n1")`."""

    words: tuple[str, ...]
    shown: str = ""  # displayed instead of `words` if they are unwieldy
    client: str = ""  # in a lesson, the name of the client that sends it
    is_private: bool = False  # whether it was typed while the screen was hidden from its viewers

    @property
    def line(self) -> str:
        return "swarmtui " + (self.shown or shlex.join(self.words))


@attrs.frozen
class NotApplicable:
    """Returned when a key does not apply to the selection. `reason` is empty if nothing is selected."""

    reason: str


@attrs.frozen
class Question:
    """A confirmation dialog's text. `verb` labels the Yes button, and `undo` says how to revert the command."""

    title: str
    verb: str
    lines: tuple[str, ...]
    undo: str
    invocation: Invocation


def expand_short_form(words: Sequence[str]) -> tuple[str, ...]:
    """Expand a short form: `scale web=3` becomes `service scale web=3`."""
    return ("service", *words) if words and words[0] in SHORT_FORMS else tuple(words)


def invocation_for(
    action: str, target: KeyTarget | None, snapshot: ClusterSnapshot, hint: KeyHints = DEFAULT_HINTS
) -> Invocation | NotApplicable:
    """Return the command that a key such as K or R runs, given the target's current state."""
    if action in ("undo", "heal"):
        return _healing_invocation(action, snapshot, hint)
    if target is None:
        return NotApplicable("")
    argument = target_argument(target, snapshot)
    if argument is None:
        return NotApplicable(f"{target.name} no longer exists: select something else")
    if not snapshot.capabilities.injects_faults:
        if action == "restart" and target.kind != "service":
            return NotApplicable("on a Docker swarm, only a service can be restarted")
        argument = target.name  # a Docker command takes only one kind of target, so no prefix is needed
    node = snapshot.node(target.name) if target.kind == "node" else None
    if node is not None:
        return _node_invocation(action, node, argument, hint)
    if action == "drain":
        return NotApplicable("only a node can be drained")
    if action == "role":
        return NotApplicable("only a node can be promoted or demoted")
    if action == "timeout":
        return NotApplicable("only a manager has an election timer: select a follower")
    if action == "pause" and is_paused_alone(target, snapshot):
        return Invocation(("resume", argument))
    service = snapshot.service(target.name) if target.kind == "service" else None
    if action == "restart" and service is not None and service.state is ServiceState.STOPPED:
        return Invocation(("start", argument))
    task = snapshot.task(target.id) if target.kind == "task" else None
    if task is not None and task.state.is_terminal:
        return _exited_task_invocation(action, task, snapshot, hint)
    return Invocation((action, argument))


def _healing_invocation(action: str, snapshot: ClusterSnapshot, hint: KeyHints) -> Invocation | NotApplicable:
    may_have_faults = snapshot.can_heal or not snapshot.host_responds
    if action == "heal" and may_have_faults:
        # The option is there at full speed too, because the snapshot may not show a pace that was just set.
        return Invocation(("heal", "--keep-pace"))
    if action == "undo" and (may_have_faults or snapshot.is_in_slow_motion):
        return Invocation(("undo",))
    return NotApplicable(_describe_remaining_faults(snapshot, hint) or "no faults to heal")


def slow_motion_advice(snapshot: ClusterSnapshot, hint: KeyHints) -> str:
    """Say how to start the stopped timers, or else how to end slow motion."""
    if snapshot.are_timers_stopped:
        return "the timers are stopped: " + (hint("pace.faster", "{} starts them") or ":pace 1 starts them")
    return "slow motion stays on: " + (hint("pace.faster", "press {} until it ends") or ":pace 1 ends it")


def _describe_remaining_faults(snapshot: ClusterSnapshot, hint: KeyHints) -> str:
    """Name the slow motion, the paused tasks and the killed services, which the key that heals leaves as they are."""
    sentences = []
    if snapshot.is_in_slow_motion:
        sentences.append(slow_motion_advice(snapshot, hint))
    if paused := paused_tasks(snapshot.faults):
        sentences.append(resume_advice(paused))
    services = [record for record in snapshot.facts.records if isinstance(record, Service)]
    tasks = [record for record in snapshot.facts.records if isinstance(record, Task)]
    if killed := services_left_down(services, tasks, list(snapshot.facts.nodes.values())):
        sentences.append(start_advice(killed))
    return "; ".join(sentences)


def is_paused_alone(target: KeyTarget, snapshot: ClusterSnapshot) -> bool:
    """Whether the target is a task that was paused without its node, or a service that has such a task."""
    if target.kind == "service":
        return any(task.is_paused_alone for task in snapshot.tasks_by_service.get(target.name, ()))
    task = snapshot.task(target.id) if target.kind == "task" else None
    return task is not None and task.is_paused_alone


def _exited_task_invocation(
    action: str, task: TaskRow, snapshot: ClusterSnapshot, hint: KeyHints
) -> Invocation | NotApplicable:
    if any(other.name == task.name and not other.past for other in snapshot.tasks):
        return NotApplicable(f"this attempt of {task.name} has exited; select the current one in Tasks (3)")
    service = target_argument(KeyTarget("service", task.service), snapshot)
    if service is None or not snapshot.capabilities.injects_faults:
        return NotApplicable(f"{task.name} has exited")
    if action == "restart":
        return Invocation(("start", service))
    return NotApplicable(f"{task.name} has exited" + hint("target.restart", ": {} starts it"))


def target_argument(target: KeyTarget, snapshot: ClusterSnapshot) -> str | None:
    """Return an unambiguous command-line argument for the target, or None if it no longer exists.

    That is its name, `kind/name` if the name is ambiguous, or the ID for a task that has been replaced.
    """
    node = snapshot.node(target.name)
    service = snapshot.service(target.name)
    task = snapshot.task(target.id) if target.kind == "task" else None
    row = {"node": node, "service": service, "task": task}[target.kind]
    if row is None or (target.id and row.id != target.id):
        return None
    if task is not None and task.past:
        return task.id
    is_shared = sum(candidate is not None for candidate in (node, service, task)) > 1
    return f"{target.kind}/{target.name}" if is_shared else target.name


def _node_invocation(action: str, node: NodeRow, argument: str, hint: KeyHints) -> Invocation | NotApplicable:
    condition = node.condition
    if action == "role":
        return Invocation(("node", "demote" if node.is_manager else "promote", node.name))
    if action == "timeout":
        reason = _why_timer_cannot_expire(node, hint)
        return NotApplicable(reason) if reason else Invocation(("timeout", argument))
    if action == "drain":
        return Invocation(("activate" if node.availability is not Availability.ACTIVE else "drain", argument))
    if action == "restart":
        if condition is NodeCondition.PAUSED:
            return Invocation(("resume", argument))
        return Invocation(("start" if condition.is_dead else "restart", argument))
    if condition is NodeCondition.EXCLUDED:
        return NotApplicable(f"{node.name} is not running: {node.reason}")
    if condition.is_dead:
        advice = hint("target.restart", ": {} starts it")
        return NotApplicable(f"{node.name} is already {LOOKS[condition].word.lower()}{advice}")
    if action == "pause":
        return Invocation(("resume" if condition is NodeCondition.PAUSED else "pause", argument))
    return Invocation((action, argument))


def _why_timer_cannot_expire(node: NodeRow, hint: KeyHints) -> str:
    """Return why `timeout` does not apply to the node, or "" if it does."""
    condition = node.condition
    if condition is NodeCondition.DOUBTED or (condition is NodeCondition.LEADER and node.cut_off):
        return f"{node.name} has no election timer yet: it leads until it has missed its majority for a whole timeout"
    role = ROLES_WITHOUT_TIMER.get(condition) if node.is_manager else "worker"
    if role:
        return f"{node.name} is a {role}, so it has no election timer: select a follower"
    if condition is NodeCondition.EXCLUDED:
        return f"{node.name} is not running: {node.reason}"
    if condition.is_dead:
        return f"{node.name} is not running, so it has no election timer" + hint("target.restart", ": {} starts it")
    if condition is NodeCondition.PAUSED:
        return f"{node.name} is paused, so its election timer cannot expire" + hint("target.pause", ": {} resumes it")
    return ""


def parse_sides(words: Sequence[str]) -> tuple[tuple[str, ...], ...]:
    """Split `A B / C D` into its groups, stopping at the first option."""
    groups: list[list[str]] = [[]]
    for word in words:
        if word == PARTITION_SEPARATOR:
            groups.append([])
        elif word.startswith("-"):
            break
        else:
            groups[-1].append(word)
    return tuple(tuple(group) for group in groups if group)


def confirmation_for(
    invocation: Invocation,
    effect: PredictedEffect,
    snapshot: ClusterSnapshot,
    *,
    verb: str = "",
    undo: str = "",
    held_at: str = "",
    roles: Mapping[str, str] | None = None,
    typed: bool = False,
    is_open: bool = False,
    may_end_tasks: bool = False,
    hint: KeyHints = DEFAULT_HINTS,
) -> Question | None:
    """Return the confirmation question for a command, or None if it needs none.

    A command needs confirmation if it would lose the quorum or a last replica, or if the view is held. `held_at` is the
    time of day that a held view shows. `roles` has the node that an argument such as `leader` selects. `typed` means
    that the command comes from the `:` line.

    `is_open` means that the dialog is already on the screen, so a question is returned even if the risk has passed.
    Until the tasks have been received, the loss of a last replica cannot be predicted, so a command that
    `may_end_tasks` needs confirmation too.
    """
    is_unknown = may_end_tasks and not snapshot.has_records
    if not (effect.needs_confirmation or held_at or is_open or is_unknown):
        return None
    verb = verb or invocation.words[0]
    arguments = [(roles or {}).get(word, word) for word in invocation.words[1:]]
    title = " ".join([invocation.words[0].capitalize(), *arguments])
    lines: list[str] = []
    if held_at:
        lines.append(f"The view shows {held_at}; this returns to the live view and acts on the current cluster.")
        named = (node for node in snapshot.nodes if node.name in arguments)
        lines.extend(f"{node.name} is now {LOOKS[node.condition].word}." for node in named)
    voters = effect.voters
    if effect.loses_quorum and voters is not None:
        leader = snapshot.leadership.name
        if leader and leader in arguments:
            lines.append(f"{leader} leads term {snapshot.leadership.term}.")
        change = f"{voters.before} of {voters.voters} becomes {voters.after} of {voters.voters}"
        cuts_links = traits_of(verb).drops_all_messages
        state = "connected" if cuts_links or snapshot.connectivity.has_cuts else "up"
        lines.append(f"Managers {state}: {change}; {voters.needed} are needed.")
        lines.append("Quorum will be lost: no writes until it is restored.")
        lines.append("Tasks keep running." if cuts_links else "Tasks on other nodes keep running.")
    elif effect.loses_quorum:
        lines.append(effect.text)
    elif effect.may_stop_writes:
        lines.append("Writes may stop: the cut links can prevent an election.")
    if verb == "partition" and any(map(snapshot.node, arguments)):
        sides = complete_sides(parse_sides(arguments), [node.name for node in snapshot.nodes])
        lines.extend(describe_partition_side(side, snapshot) for side in sides)
    lines.extend(_describe_last_replica_losses(effect))
    if is_unknown:
        lines.append("The tasks have not been received yet, so this may end a service's last replica.")
    elif not effect.needs_confirmation and not held_at:
        lines.append("This no longer risks the quorum or a last replica.")
    undo_text = _describe_undo(invocation.words[0], arguments, snapshot, hint, typed=typed) or undo or "not possible"
    if nodes := [word for word in arguments if snapshot.node(word)]:
        undo_text = undo_text.replace("NODE", " ".join(nodes))
    return Question(f"{title}?", verb, tuple(lines), undo_text, invocation)


def _describe_undo(
    verb: str, arguments: Sequence[str], snapshot: ClusterSnapshot, hint: KeyHints, *, typed: bool
) -> str:
    """Name the key that reverts a command, or return "".

    Some of these keys act on the selection, which may be something else if the command was typed.
    """
    if verb == "restart":
        return "it restarts automatically"
    select_first = "select it, then " if typed else ""
    if verb == "drain":
        return hint("node.drain", f"{select_first}{{}} activates it again")
    traits = FAULT_KINDS.get(verb)
    if traits is None or not traits.ending:
        return ""
    if not traits.is_power:
        return hint("fault.undo", f"{{}} {traits.ending}")
    if typed and arguments and all(map(snapshot.node, arguments)):
        return hint("fault.undo", f"{{}} {traits.ended_by}s {' '.join(arguments)} again")
    is_service_stop = verb == FaultKind.STOP and all(map(snapshot.service, arguments))
    ending = "starts it again" if is_service_stop else traits.ending
    return hint(KEYS_BY_COMMAND[traits.ended_by], f"{select_first}{{}} {ending}")


def _describe_last_replica_losses(effect: PredictedEffect) -> Iterator[str]:
    outages = effect.outages
    for ending in outages[:LAST_REPLICAS_LISTED_MAX]:
        yield f"{ending.service}: {ending.running} of {ending.wanted} running becomes 0."
    more = len(outages) - LAST_REPLICAS_LISTED_MAX
    if more == 1:
        yield "1 more service loses its last replica too."
    elif more > 1:
        yield f"{more} more services lose their last replica too."
    writes_continue = not (effect.loses_quorum or effect.may_stop_writes)
    if outages and writes_continue and all(ending.comes_back for ending in outages):
        if len(outages) > 1:
            yield "They restart as soon as they are rescheduled."
        else:
            yield "It restarts as soon as it is rescheduled."


KEYS_BY_COMMAND = {"start": "target.restart", "resume": "target.pause"}  # the keys that bring the selection back


def describe_partition_side(side: Sequence[str], snapshot: ClusterSnapshot) -> str:
    """Describe one side of a partition: `n1 n2: 2 of 5 managers, 3 needed: no writes`."""
    connectivity = snapshot.connectivity.within(side)
    descriptions = {
        WriteAvailability.CONTINUE: "writes continue",
        WriteAvailability.MAY_STOP: "writes may stop",
        WriteAvailability.STOP: "no writes",
    }
    count = f"{connectivity.reach} of {snapshot.quorum.voters} managers, {connectivity.needed} needed"
    return f"{' '.join(side)}: {count}: {descriptions[connectivity.writes]}"
