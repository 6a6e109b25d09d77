"""The parameters that set a service's number of replicas."""

from swarmtui.commands.framework.command import Completes, option, positional
from swarmtui.objects.notations import parse_replicas

REPLICAS = option("--replicas", "Number of tasks", metavar="N", reader=parse_replicas)


def parse_scale(text: str) -> tuple[str, int]:
    name, equals, count = text.rpartition("=")
    if not equals or not name:
        raise ValueError(f"invalid argument {text!r}: expected SERVICE=REPLICAS, such as web=5")
    return name, parse_replicas(count)


SCALES = positional(
    "services", repeated=True, reader=parse_scale, completes=Completes.SERVICE, metavar="SERVICE=REPLICAS"
)
