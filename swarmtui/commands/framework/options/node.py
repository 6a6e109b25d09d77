"""The options that change a node, for both local clusters and Docker swarms."""

from msgspec.structs import replace

from swarmtui.commands.framework.command import flag, option
from swarmtui.commands.framework.options.service import enum_parser, parse_label
from swarmtui.objects.notations import check_address
from swarmtui.objects.quantities import parse_duration_s
from swarmtui.objects.states import Availability, NodeRole, UpdateOrder

LABEL_RM = option("--label-rm", "Remove a label", metavar="KEY", repeated=True)
DRAIN_ORDER = option(
    "--order",
    "Whether the old task stops first (the default) or the new one starts first",
    metavar="stop-first|start-first",
    reader=enum_parser(UpdateOrder),
)
DRAIN_DETACH = replace(
    flag("-d --detach", "Return immediately; with --detach=false, wait until the nodes are empty"),
    default=None,  # it depends on the order
)
DRAIN_TIMEOUT_S = 30.0
DRAIN_TIMEOUT = option(
    "--timeout",
    f"Stop waiting after this long without progress (default {DRAIN_TIMEOUT_S:g}s)",
    metavar="DURATION",
    reader=parse_duration_s,
)
LABEL_ADD = option("--label-add", "Add or change a label", metavar="KEY=VALUE", repeated=True, reader=parse_label)
ROLE = option("--role", "Promote or demote the node", metavar="manager|worker", reader=enum_parser(NodeRole))
AVAILABILITY = option(
    "--availability", "Availability of the node", metavar="active|pause|drain", reader=enum_parser(Availability)
)


def parse_address(text: str) -> str:
    """Parse a loopback HOST:PORT. `auto` becomes "", which makes the host process choose a free port."""
    if text == "auto":
        return ""
    try:
        return check_address(text)
    except ValueError as error:
        raise ValueError(f"{error}, or auto for a free port") from None


ADDRESS = option(
    "--address",
    "New listen address for a stopped node, or auto for a free port",
    metavar="HOST:PORT",
    reader=parse_address,
)


ROLE_TIMEOUT = option("--timeout", "Maximum time to wait", metavar="DURATION", default="30s", reader=parse_duration_s)
