"""Predicts a command's effect before it runs, with the same rules as the command line.

The rules need the cluster's status. It is built from the console's snapshot, so a key press needs no request.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress

import attrs

from swarmtui.commands.cluster.logs.sources import with_stacks_expanded
from swarmtui.commands.cluster.query.target_effects import predict_effect
from swarmtui.commands.cluster.query.targets import resolve
from swarmtui.commands.framework.command import YES, Command, Risk
from swarmtui.commands.framework.effects import PredictedEffect, TargetView
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.console.actions.used_key import writes_of
from swarmtui.console.keys.commands import Invocation, KeyTarget
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.model.fold import Model
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.stories.own_changes import OwnCommand
from swarmtui.health.managers.assessment import Quorum
from swarmtui.health.managers.partitions import sorted_pairs
from swarmtui.health.status import ClusterStatus, NodeStatus
from swarmtui.interpreter.grammar import UsageProblem, parse
from swarmtui.objects.faults.traffic import NODE_ROLES
from swarmtui.objects.records import Node, Service, Task

_STATES = {
    NodeCondition.LEADER: "leader",
    NodeCondition.DOUBTED: "follower",
    NodeCondition.FOLLOWER: "follower",
    NodeCondition.PRE_CANDIDATE: "candidate",
    NodeCondition.CANDIDATE: "candidate",
    NodeCondition.LEARNER: "learner",
    NodeCondition.WORKER: "worker",
    NodeCondition.PAUSED: "paused",
    NodeCondition.STOPPED: "stopped",
}


@attrs.frozen
class RiskPrediction:
    command: Command
    effect: PredictedEffect
    roles: Mapping[str, str]  # the node that an argument such as `leader` selects now
    may_ask: bool  # the command's effect is predicted, and --yes was not given

    @property
    def changes_cluster(self) -> bool:
        return self.command.risk is not Risk.READ


def predict(invocation: Invocation, model: Model, snapshot: ClusterSnapshot) -> RiskPrediction | None:
    """Predict the command's effect. Return None for a help request or an invalid command, which is harmless to run."""
    try:
        parsed = parse(invocation.words)
    except UsageProblem:
        return None
    command = parsed.command
    if command is None or parsed.help is not None:
        return None
    view = view_for_prediction(model, snapshot)
    roles = {}
    for word in invocation.words[1:]:
        if command.effect is None or word not in NODE_ROLES:
            continue
        with suppress(CommandFailed):
            name = resolve(word, view).name
            if name != word:
                roles[word] = name
    may_ask = command.effect is not None and not parsed.arguments.get(YES)
    return RiskPrediction(command, predict_effect(command, view, parsed.arguments), roles, may_ask)


def own_command(invocation: Invocation, model: Model, now: float) -> OwnCommand | None:
    """Describe a command that is about to run, so that its effect can be found. Return None if it changes nothing."""
    try:
        parsed = parse(invocation.words)
    except UsageProblem:
        return None
    if parsed.command is None or parsed.help is not None or parsed.command.risk is Risk.READ:
        return None
    log_ends = {name: log.last for name, log in model.log.nodes.items()}
    text = " ".join(invocation.words)
    writes = writes_of(invocation.words)
    if not writes:
        return OwnCommand(parsed.name[-1], text, now, log_ends)
    write = writes[0]  # one of its changes is enough to find the entry
    if parsed.name == ("kv", "delete"):
        return OwnCommand("delete", f"delete {write.key}", now, log_ends, write.key)
    if parsed.name == ("kv", "write"):
        return OwnCommand("write", text, now, log_ends, write.key, write.value)
    if parsed.name == ("kv", "cas"):
        write = attrs.evolve(write, expected=parsed.arguments.by_name("version"))
    return OwnCommand("write", write.logged, now, log_ends, write.key, write.value, write)


def resolve_log_targets(words: Sequence[str], model: Model, snapshot: ClusterSnapshot) -> list[KeyTarget]:
    """Resolve the arguments of `logs` to targets, expanding each stack to its services. Raises CommandFailed."""
    view = view_for_prediction(model, snapshot)
    targets = (resolve(word, view) for word in with_stacks_expanded(words, view))
    return [KeyTarget(str(target.kind), target.name, target.id) for target in targets]


def view_for_prediction(model: Model, snapshot: ClusterSnapshot) -> TargetView:
    """Convert the console's state to the `TargetView` that the commands use to predict their effect."""
    quorum = snapshot.quorum
    leadership = snapshot.leadership
    live_voters = snapshot.connectivity.live

    def node_status(node: NodeRow) -> NodeStatus:
        state = _STATES.get(node.condition, "down" if node.condition.is_dead else "unknown")
        if node.name in snapshot.voters and node.condition.is_responding and node.name not in live_voters:
            state = "unknown"
        role = "manager" if node.is_manager else "worker"
        return NodeStatus(
            name=node.name,
            id=node.id,
            address=node.address,
            pid=node.pid,
            role=role,
            state=state,
            term=node.term,
            commit=node.commit,
            applied=node.applied,
            last=node.last,
            availability=str(node.availability),
            status="unknown",
        )

    status = ClusterStatus(
        cluster=model.manifest.id,
        name=snapshot.name,
        term=leadership.term,
        leader=leadership.name or None,
        quorum=Quorum(quorum.voters, quorum.needed, quorum.up, quorum.held),
        stale=not quorum.held,
        nodes=tuple(map(node_status, snapshot.nodes)),
        services=(),
        tasks={},
        faults=(),
        cuts=sorted_pairs(snapshot.connectivity.cuts),
    )
    records_of = model.records.records_of
    return TargetView(
        status, records_of(Node), records_of(Service), records_of(Task), stale=not quorum.held, now=snapshot.now
    )
