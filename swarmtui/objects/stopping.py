"""How long a graceful stop can take. Whoever waits for one derives its limit from here, not from a fixed number."""

from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.specs import ContainerSpec

TRANSFER_TIMEOUTS = 2  # election timeouts for which a stopping leader waits for a successor, before it stops its tasks


def time_to_stop_s(spec: ContainerSpec) -> float:
    """Return how long a stopping task may run before it is killed. `pre_stop` hooks get a grace period of their own."""
    grace_periods = 2 if spec.pre_stop else 1
    return grace_periods * spec.stop_grace_period_ns / SECOND_NS
