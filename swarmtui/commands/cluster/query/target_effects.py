"""Predicts the effect of a command from its targets: `kill web.2`, `service rm web`, `node demote n2`."""

from contextlib import suppress

import attrs

from swarmtui.commands.cluster.query.targets import (
    NodeTarget,
    ServiceTarget,
    TaskTarget,
    current_tasks,
    find_service,
    resolve,
    resolve_node,
)
from swarmtui.commands.framework.command import YES, Arguments, Command
from swarmtui.commands.framework.effects import (
    PredictedEffect,
    TargetView,
    predict_demotion,
    predict_drain,
    predict_node_loss,
    predict_node_removal,
    predict_promotion,
    predict_service_stop,
)
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.node import DRAIN_ORDER
from swarmtui.commands.framework.options.scale import REPLICAS, SCALES
from swarmtui.objects.states import UpdateOrder
from swarmtui.wire.host_calls import PowerAction


def predict_effect(command: Command, view: TargetView, arguments: Arguments) -> PredictedEffect:
    """Predict a command's effect, or return an empty one if --yes is given.

    If one target is unknown, the prediction fails, but the command would still act on the others. So the effect is then
    predicted again for the valid targets alone.
    """
    effect = command.effect
    if effect is None or arguments.get(YES):
        return PredictedEffect()
    with suppress(CommandFailed):
        return effect(view, arguments)
    targets = next((parameter for parameter in command.parameters if parameter.repeated and not parameter.flags), None)
    if targets is None:
        return PredictedEffect()

    def with_targets(*words: object) -> Arguments:
        return Arguments({**arguments.values, targets.name: words})

    valid_words = []
    for word in arguments.values[targets.name]:
        with suppress(CommandFailed):
            effect(view, with_targets(word))
            valid_words.append(word)
    with suppress(CommandFailed):  # valid targets can still conflict, like a node on both sides of a cut
        return effect(view, with_targets(*valid_words)) if valid_words else PredictedEffect()
    return PredictedEffect()


def power_off_effect(view: TargetView, arguments: Arguments, action: PowerAction = "kill") -> PredictedEffect:
    """Predict the effect of killing, stopping or pausing the target nodes, tasks and services."""
    targets = [resolve(word, view) for word in arguments.get_texts("targets")]
    tasks = {target.task.id for target in targets if isinstance(target, TaskTarget)}
    for target in targets:
        if isinstance(target, ServiceTarget):
            tasks.update(task.id for task in current_tasks(view, target.service))
    node_names = [target.name for target in targets if isinstance(target, NodeTarget)]
    return predict_node_loss(view, node_names, tasks, action)


def pause_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    return power_off_effect(view, arguments, "pause")


def restart_effect(view: TargetView, arguments: Arguments, action: PowerAction = "restart") -> PredictedEffect:
    """Like `power_off_effect`, but ignore services, whose tasks are restarted one at a time."""
    words = [word for word in arguments.get_texts("targets") if not isinstance(resolve(word, view), ServiceTarget)]
    return power_off_effect(view, Arguments({**arguments.values, "targets": words}), action)


def stop_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    """Predict the effect of `stop`, whose default is all services.

    Nodes and tasks are treated as in `power_off_effect`. A stopped service stays down, even a global one.
    """
    words = arguments.get_texts("targets") or [service.id for service in view.services]
    targets = [resolve(word, view) for word in words]
    services_effect = predict_service_stop(
        view, [target.service for target in targets if isinstance(target, ServiceTarget)], "until it is started again"
    )
    # This covers the nodes and tasks, since `restart_effect` ignores the services.
    other_effect = restart_effect(view, arguments, "stop")
    other_outages = tuple(
        outage for outage in other_effect.outages if outage.service not in services_effect.last_replicas
    )
    text = "; ".join(filter(None, (other_effect.text, services_effect.text)))
    return attrs.evolve(other_effect, text=text, outages=services_effect.outages + other_outages)


def removal_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    return predict_service_stop(view, [find_service(word, view.services) for word in arguments.get_texts("services")])


def scale_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    """Predict the effect of `service scale`, which ends the services that are scaled to zero."""
    replica_counts = dict(arguments.repeated(SCALES))
    stopping = [find_service(word, view.services) for word, count in replica_counts.items() if not count]
    return predict_service_stop(view, stopping)


def update_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    """Predict the effect of `service update`, which is risky only with `--replicas 0` or `--rollback`."""
    if arguments.get_flag("rollback"):
        return rollback_effect(view, arguments)
    if arguments.get(REPLICAS) != 0:
        return PredictedEffect()
    return predict_service_stop(view, [find_service(arguments.get_text("service"), view.services)])


def rollback_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    """Predict the effect of `service rollback`, whose previous spec may have zero replicas."""
    service = find_service(arguments.get_text("service"), view.services)
    previous_spec = service.previous_spec
    if previous_spec is None or not attrs.evolve(service, spec=previous_spec).wants_none:
        return PredictedEffect()
    return predict_service_stop(view, [service])


def _target_node_names(view: TargetView, arguments: Arguments) -> set[str]:
    return {resolve_node(word, view).name for word in arguments.get_texts("nodes")}


def drain_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    stops_first = arguments.if_declared(DRAIN_ORDER) is not UpdateOrder.START_FIRST
    return predict_drain(view, _target_node_names(view, arguments), stops_first=stops_first)


def promote_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    return predict_promotion(view, _target_node_names(view, arguments))


def demote_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    return predict_demotion(view, _target_node_names(view, arguments))


def node_removal_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    return predict_node_removal(view, _target_node_names(view, arguments))
