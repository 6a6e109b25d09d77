"""Waits out an election for a read that cannot be stale, and tells an outage from a cluster that is only slow."""

from collections.abc import Awaitable, Callable

import trio

from swarmtui.client.errors import ClientError, NoLeader, NoQuorum
from swarmtui.client.routing.connections import NodeConnections
from swarmtui.client.routing.leader_search import survey_managers
from swarmtui.client.routing.survey import Contact, ManagerReports
from swarmtui.objects.membership import majority
from swarmtui.wire.node_calls import Consistency

ELECTION_TIMEOUT_S = 20.0  # about as long as Docker waits for a leader
QUORUM_TIMEOUT_S = 2.0  # a busy manager can look unreachable for a moment
RETRY_S = 0.1
OUTAGE_CHECK_S = 0.5
NO_LEADER_MESSAGE = "the swarm does not have a leader; see: swarmtui status"


async def read_consistent[T](read: Callable[..., Awaitable[T]], *names: str, **filters: str) -> T:
    """Call `read` linearizably, waiting out an election. Raises NoQuorum or NoLeader after a timeout."""
    began = trio.current_time()
    while True:
        try:
            return await read(*names, consistency=Consistency.LINEARIZABLE, **filters)
        except NoQuorum:
            if trio.current_time() > began + QUORUM_TIMEOUT_S:
                raise
        except NoLeader:  # replace its message, which advises a stale read that these callers do not offer
            if trio.current_time() > began + ELECTION_TIMEOUT_S:
                raise NoLeader(NO_LEADER_MESSAGE) from None
        await trio.sleep(RETRY_S)


async def wait_for_outage(connections: NodeConnections) -> ClientError:
    """Wait until no manager shows within QUORUM_TIMEOUT_S that it reaches a leader, and return the error for that."""
    while True:
        survey = await survey_managers(connections, QUORUM_TIMEOUT_S)
        if survey.best_contact < Contact.RELAYS:
            return _outage_error(connections, survey)
        await trio.sleep(OUTAGE_CHECK_S)


def _outage_error(connections: NodeConnections, survey: ManagerReports) -> ClientError:
    if not survey.best_manager:
        return connections.unreachable_error(len(connections.manifest.managers))
    if survey.may_have_quorum:
        return NoLeader(NO_LEADER_MESSAGE)
    report = survey.reports[survey.best_manager]
    voters = len(report.voters)
    reachable = min(len(report.heard), len(survey.reports))
    return NoQuorum(reachable, majority(voters), voters)
