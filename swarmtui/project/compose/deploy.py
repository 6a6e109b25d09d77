"""Parses the restart policy, placement and update settings under `deploy`."""

from collections.abc import Callable
from typing import Any

from swarmtui.objects.constraints import check_constraint, is_label_key, parse_constraint, spelling_warnings
from swarmtui.objects.quantities import parse_duration_ns
from swarmtui.objects.specs import REPLICAS_MAX, Placement, RestartPolicy, UpdateConfig
from swarmtui.objects.states import FailureAction, RestartCondition, UpdateOrder
from swarmtui.parsing.tables import FileTable, as_choice, as_integer, as_text, describe_value
from swarmtui.project.compose.keys import UPDATE_KEYS

ATTEMPTS_MAX = 2**31 - 1
_RESTARTS = {
    "no": RestartCondition.NONE,
    "always": RestartCondition.ANY,
    "unless-stopped": RestartCondition.ANY,
    "on-failure": RestartCondition.ON_FAILURE,
}


def read_restart_policy(service: FileTable, deploy: FileTable) -> RestartPolicy:
    """Read the restart policy. `deploy.restart_policy` takes precedence over the short form `restart`."""
    short_form = service.read("restart", read_restart, RestartPolicy())
    if "restart_policy" not in deploy:
        return short_form
    table = deploy.table("restart_policy", ("condition", "delay", "max_attempts", "window"))
    return RestartPolicy(
        condition=table.read("condition", read_condition, RestartCondition.ANY),
        delay_ns=table.read("delay", parse_duration_ns, None),
        max_attempts=table.integer("max_attempts", 0, high=ATTEMPTS_MAX),
        window_ns=table.read("window", parse_duration_ns, 0),
    )


def read_condition(value: Any) -> RestartCondition:
    """Parse a restart condition. As in Compose, the values of `restart` are accepted too, and "" is the default."""
    if value == "":
        return RestartCondition.ANY
    return _RESTARTS.get(str(value)) or as_choice(value, RestartCondition)


def read_restart(value: Any) -> RestartPolicy:
    """Parse the short form `restart`, such as `always` or `on-failure:3` (at most three attempts)."""
    text = "no" if value is False else str(value)
    word, colon, attempts = text.strip().lower().partition(":")
    has_valid_attempts = word == "on-failure" and attempts.isdecimal()
    if word not in _RESTARTS or (colon and not has_valid_attempts):
        raise ValueError(f"must be one of {', '.join(_RESTARTS)} or on-failure:3, not {describe_value(value)}")
    return RestartPolicy(_RESTARTS[word], max_attempts=as_integer(attempts or 0, 0, ATTEMPTS_MAX))


def read_placement(deploy: FileTable, warn: Callable[[str], object]) -> Placement:
    table = deploy.table("placement", ("constraints", "preferences", "max_replicas_per_node"))
    written: tuple[str, ...] = table.read("constraints", _parse_constraints, ())
    for warning in spelling_warnings(written):
        warn(warning)
    return Placement(
        constraints=tuple(str(parse_constraint(text)) for text in written),
        preferences=table.read("preferences", _parse_preferences, ()),
        max_replicas=table.integer("max_replicas_per_node", 0, high=REPLICAS_MAX),
    )


def _parse_constraints(value: Any) -> tuple[str, ...]:
    if not isinstance(value, list):
        raise ValueError(f'must be a list such as ["node.labels.zone != c"], not {describe_value(value)}')
    return tuple(check_constraint(as_text(item)) for item in value)


def _parse_preferences(value: Any) -> tuple[str, ...]:
    if not isinstance(value, list) or not all(isinstance(item, dict) and set(item) == {"spread"} for item in value):
        raise ValueError(f'must be a list such as [{{ spread = "node.labels.zone" }}], not {describe_value(value)}')
    return tuple(check_spread_label(as_text(item["spread"])) for item in value)


def check_spread_label(text: str) -> str:
    """Validate the label of a placement preference, such as `node.labels.zone`."""
    if not is_label_key(text):
        raise ValueError(f'cannot spread over {text!r}: expected a node label such as "node.labels.zone"')
    return text


def parse_preference(text: str) -> str:
    """Parse a command-line placement preference, such as `spread=node.labels.zone`."""
    strategy, equals, descriptor = text.partition("=")
    if strategy.strip() != "spread" or not equals:
        raise ValueError(
            f'invalid placement preference {text!r}: expected spread=LABEL, as in "spread=node.labels.zone"'
        )
    return check_spread_label(descriptor.strip())


def read_update_config(deploy: FileTable, key: str) -> UpdateConfig:
    table = deploy.table(key, UPDATE_KEYS)
    default = UpdateConfig()
    action = table.choice("failure_action", FailureAction, default.failure_action)
    if key == "rollback_config" and action is FailureAction.ROLLBACK:
        table.refuse("failure_action", "must be pause or continue: a rollback cannot be rolled back")
    return UpdateConfig(
        parallelism=table.integer("parallelism", default.parallelism, high=REPLICAS_MAX),
        delay_ns=table.read("delay", parse_duration_ns, default.delay_ns),
        failure_action=action,
        monitor_ns=table.read("monitor", parse_duration_ns, default.monitor_ns),
        max_failure_ratio=table.read("max_failure_ratio", _parse_ratio, default.max_failure_ratio),
        order=table.choice("order", UpdateOrder, default.order),
    )


def _parse_ratio(value: Any) -> float:
    try:
        ratio = -1.0 if isinstance(value, bool) else float(value)
    except TypeError, ValueError:
        ratio = -1.0
    if not 0 <= ratio <= 1:
        raise ValueError(f"must be a number from 0 to 1, not {describe_value(value)}")
    return ratio
