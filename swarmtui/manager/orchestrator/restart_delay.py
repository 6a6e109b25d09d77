"""Decides how long a task's replacement waits. `objects.slots.restart_rule` decides whether there is one.

    the task                  delay
    ended by itself           the service's, or else the cluster's; none on a drained node
    was lost with its node    none, except with the docker profile
    was stopped or moved      none

Deliberate differences from swarmkit:

- If the service sets no delay, the delay doubles with each consecutive failure, up to `restart_delay_max_s`.
- The delay after a failure is at least `FAILURE_DELAY_MIN_S`.
"""

from swarmtui.manager.tasks import consecutive_failures
from swarmtui.objects.node_states import is_drained
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.slots.restart_rule import ReplacementCause

FAILURE_DELAY_MIN_S = 0.1
"""The minimum restart delay after a failure, so that a crash loop cannot become a fork bomb."""

DOUBLINGS_MAX = 10  # the delay reaches its maximum well before this many doublings


def delay_s(cause: ReplacementCause, task: Task, node: Node | None, service: Service, cluster: Cluster) -> float:
    """Return the seconds to wait before starting the task's replacement."""
    match cause:
        case ReplacementCause.ENDED if not is_drained(node):
            return _delay_after_failure_s(consecutive_failures(task), service, cluster)
        case ReplacementCause.LOST if cluster.restart_delay_after_death_s > 0:
            service_delay_s = _service_delay_s(service)
            return cluster.restart_delay_after_death_s if service_delay_s is None else service_delay_s
    return 0.0


def _delay_after_failure_s(failures: int, service: Service, cluster: Cluster) -> float:
    service_delay_s = _service_delay_s(service)
    if service_delay_s is not None:
        return max(FAILURE_DELAY_MIN_S, service_delay_s)
    first_s = max(FAILURE_DELAY_MIN_S, cluster.restart_delay_s)
    doubled_s = first_s * 2.0 ** min(failures - 1, DOUBLINGS_MAX)
    return max(first_s, min(doubled_s, cluster.restart_delay_max_s))


def backoff_s(failures: int, service: Service, cluster: Cluster) -> float:
    """Return by how much the delay has grown after this many consecutive failures."""
    first_delay_s = _delay_after_failure_s(1, service, cluster)
    return _delay_after_failure_s(max(1, failures), service, cluster) - first_delay_s


def _service_delay_s(service: Service) -> float | None:
    delay_ns = service.spec.task_template.restart_policy.delay_ns
    return None if delay_ns is None else delay_ns / SECOND_NS
