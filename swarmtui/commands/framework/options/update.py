"""Docker's rolling update and rollback options for `service create` and `service update`."""

import attrs

from swarmtui.commands.framework.command import Arguments, Parameter, option
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.objects.notations import parse_replicas
from swarmtui.objects.quantities import parse_duration_ns
from swarmtui.objects.specs import ServiceSpec, UpdateConfig
from swarmtui.objects.states import FailureAction, UpdateOrder
from swarmtui.parsing.tables import as_choice


def parse_ratio(text: str) -> float:
    try:
        ratio = float(text)
    except ValueError:
        ratio = -1.0
    if not 0 <= ratio <= 1:
        raise ValueError(f"{text!r} must be a number from 0 to 1")
    return ratio


def parse_action(text: str) -> FailureAction:
    return as_choice(text, FailureAction)


def parse_rollback_action(text: str) -> FailureAction:
    action = parse_action(text)
    if action is FailureAction.ROLLBACK:
        raise ValueError(f"{text!r} must be pause or continue: a rollback cannot be rolled back")
    return action


def parse_order(text: str) -> UpdateOrder:
    return as_choice(text, UpdateOrder)


POLICIES: tuple[Parameter, ...] = (
    option(
        "--update-parallelism", "Tasks to update at once, 0 for all (default 1)", metavar="N", reader=parse_replicas
    ),
    option("--update-delay", "Delay between task updates", metavar="DURATION", reader=parse_duration_ns),
    option(
        "--update-monitor",
        "Time to monitor each new task for failure (default 5s)",
        metavar="DURATION",
        reader=parse_duration_ns,
    ),
    option(
        "--update-failure-action",
        "Action when an update fails (default pause)",
        metavar="pause|continue|rollback",
        reader=parse_action,
    ),
    option("--update-max-failure-ratio", "Fraction of tasks allowed to fail", metavar="RATIO", reader=parse_ratio),
    option(
        "--update-order",
        "Whether the old task stops before the new one starts (default stop-first)",
        metavar="stop-first|start-first",
        reader=parse_order,
    ),
    option("--rollback-parallelism", "Tasks to roll back at once, 0 for all", metavar="N", reader=parse_replicas),
    option("--rollback-delay", "Delay between task rollbacks", metavar="DURATION", reader=parse_duration_ns),
    option("--rollback-monitor", "Time to monitor each task for failure", metavar="DURATION", reader=parse_duration_ns),
    option(
        "--rollback-failure-action",
        "Action when a rollback fails (default pause)",
        metavar="pause|continue",
        reader=parse_rollback_action,
    ),
    option("--rollback-max-failure-ratio", "Fraction of tasks allowed to fail", metavar="RATIO", reader=parse_ratio),
    option(
        "--rollback-order", "Like --update-order, for rollbacks", metavar="stop-first|start-first", reader=parse_order
    ),
)

_FIELDS = {
    "parallelism": "parallelism",
    "delay_ns": "delay",
    "monitor_ns": "monitor",
    "failure_action": "failure_action",
    "max_failure_ratio": "max_failure_ratio",
    "order": "order",
}


def with_update_options(spec: ServiceSpec, arguments: Arguments) -> ServiceSpec:
    update = _with_given_options(spec.update_config, arguments, "update")
    rollback = _with_given_options(spec.rollback_config, arguments, "rollback")
    return attrs.evolve(spec, update_config=update, rollback_config=rollback)


def _with_given_options(config: UpdateConfig, arguments: Arguments, option_prefix: str) -> UpdateConfig:
    values = {field: arguments.by_name(f"{option_prefix}_{name}") for field, name in _FIELDS.items()}
    return attrs.evolve(config, **{field: value for field, value in values.items() if value is not None})


def changed_options(arguments: Arguments) -> list[str]:
    """Return the names of the given `service update` options that change the spec."""
    ignored_names = {"rollback", "service", "detach", "quiet", "yes", "accept_risk"}
    values = {name: arguments.by_name(name) for name in arguments.values if name not in ignored_names}
    return [name for name, value in values.items() if value is not None and value is not False]


def refuse_changes_with_rollback(arguments: Arguments) -> None:
    """Reject other changes alongside --rollback, which restores a whole spec and would overwrite them."""
    if changed_names := changed_options(arguments):
        option = "the command" if changed_names[0] == "command" else f"--{changed_names[0].replace('_', '-')}"
        raise WrongUsage(f"--rollback cannot be combined with other changes: leave out {option}")
