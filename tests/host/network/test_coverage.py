"""Which faults between processes are refused, and which gaps the others have."""

from __future__ import annotations

from swarmtui.host.network.coverage import Coverage
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, EndpointSpec, PortConfig, ServiceSpec, TaskSpec
from swarmtui.objects.states import Runtime
from swarmtui.objects.traffic import Place, TrafficRule
from tests.objects.test_traffic import sides


def service(name: str, *ports: PortConfig, runtime: Runtime = Runtime.PROCESS) -> Service:
    spec = ServiceSpec(name, task_template=TaskSpec(runtime=runtime), endpoint_spec=EndpointSpec(ports))
    return Service(id=name, spec=spec)


SERVICES = {
    one.name: one
    for one in (
        service("client"),
        service("forwarded", PortConfig(8080)),
        service("own", PortConfig(8000, 8000)),
        service("udp", PortConfig(53, 5353, "udp")),
        service("box", runtime=Runtime.CONTAINER),
    )
}
BRIDGED, UNBRIDGED = Coverage(SERVICES, {""}), Coverage(SERVICES, ())
PLACES = [Place("n1", name, "1") for name in SERVICES]


def cut(one: str, other: str) -> TrafficRule:
    return TrafficRule(sides(one, other))


def test_one_forwarded_port_is_enough_and_a_mere_client_gets_no_warning() -> None:
    assert not BRIDGED.why_refused(cut("client", "forwarded"))
    assert not list(BRIDGED.gap_warnings(cut("client", "forwarded"), PLACES, ()))


def test_a_cut_between_processes_without_a_forwarded_port_is_refused() -> None:
    assert BRIDGED.why_refused(cut("client", "own")).startswith("swarmtui forwards no port between client and own")
    assert BRIDGED.why_refused(cut("udp", "own")).startswith("swarmtui forwards no port between own and udp")
    assert BRIDGED.why_refused(cut("client", "gone")) == "no such service: gone"


def test_the_refusal_for_a_procfile_says_how_to_publish_a_port() -> None:
    template = TaskSpec(ContainerSpec(env=("PORT={{add 4999 .Task.Slot}}",)), runtime=Runtime.PROCESS)
    lines = {name: Service(id=name, spec=ServiceSpec(name, task_template=template)) for name in ("api", "web")}
    assert Coverage(lines, ()).why_refused(cut("web", "api")).endswith("swarmtui up -f Procfile -f dev.yaml")
    assert "Procfile" not in BRIDGED.why_refused(cut("client", "own"))


def test_a_service_that_listens_without_a_forwarded_port_gets_a_warning() -> None:
    for name, listening in (("own", ()), ("client", ("client",))):
        (gap,) = BRIDGED.gap_warnings(cut("forwarded", name), PLACES, listening)
        assert gap.startswith(f"{name} has no port that swarmtui forwards")
        assert '"PORT:auto"' in gap


def test_a_container_is_cut_from_a_process_only_where_the_host_listens_on_its_bridge() -> None:
    assert not BRIDGED.why_refused(cut("box", "own"))
    assert not list(BRIDGED.gap_warnings(cut("box", "own"), PLACES, ()))
    assert UNBRIDGED.why_refused(cut("box", "own")).startswith("faults do not affect connections from box to processes")
