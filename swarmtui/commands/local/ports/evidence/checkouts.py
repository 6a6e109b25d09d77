"""Judges the ports that another checkout holds and that no setting needs to show.

A process may have such a port in its code, or use a library's default.
"""

from collections.abc import Mapping

from swarmtui.commands.local.ports.evidence.record import Evidence
from swarmtui.commands.local.ports.evidence.remedies import advise_move
from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.local.ports.taken.other_checkouts import OtherCheckout
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.prose import join_names


def judge_default_ports(
    start: Start, holders: Mapping[int, OtherCheckout], services: Mapping[str, ServiceSpec]
) -> list[Evidence]:
    """For example, the other checkout's `db` listens on 5432, a port that the file does not mention.

    Our `db` has the same command, so it would fail on that port, and its callers would use the other checkout's.
    """
    found = []
    for port, holder in holders.items():
        spec = services.get(holder.bound_by)
        if spec is None or spec.task_template.container_spec.args != holder.command:
            continue
        callers = [name for name in start.process_names if name != spec.name]
        if callers:
            cause = f"{spec.name} of the other checkout in {holder.checkout} has port {port}"
            remedy = f"have {spec.name} listen on $PORT, and give that port to its callers in .env"
            found.append(Evidence(spec.name, PortProblem(f"{cause}, so {join_names(callers)} may use it", remedy)))
    return found


def judge_declared_ports(
    start: Start,
    holders: Mapping[int, OtherCheckout],
    service_by_port: Mapping[int, str],
    env_file_problem: PortProblem | None,
) -> list[Evidence]:
    """For example, the file gives 5432 to `db`, and the other checkout's cluster publishes it."""
    found = []
    for port, holder in holders.items():
        service = service_by_port[port]
        cause = f"the other checkout in {holder.checkout} has port {port} of {service}"
        problem = advise_move(start, f"{cause}, so this one's processes may use its servers")
        found.append(Evidence(service, problem))
        # Copying `.env` does not free the port. So that is evidence of its own, and does not replace the problem above.
        if env_file_problem is not None:
            found.append(Evidence(service, env_file_problem, may_lack_variables=True))
    return found
