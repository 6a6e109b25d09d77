"""Which faults between processes are refused, and which gaps the others have."""

import pytest

from swarmtui.host.network.coverage import Coverage
from swarmtui.objects.faults.traffic import OUTSIDE, OUTSIDE_PLACE, Delay, TaskPlace, TrafficRule
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, Dependency, EndpointSpec, PortConfig, ServiceSpec, TaskSpec
from swarmtui.objects.states import PublishMode, Runtime
from tests.objects.traffic_samples import sides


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
PLACES = [TaskPlace("n1", name, "1") for name in SERVICES]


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
    assert "swarmtui_files" in Coverage(lines, ()).why_refused(cut("web", "api"))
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


def test_the_outside_can_be_cut_from_any_forwarded_port() -> None:
    port = PortConfig(5432, 5432, publish_mode=PublishMode.INGRESS)
    boxed = Coverage({"db": service("db", port, runtime=Runtime.CONTAINER)}, ())
    assert not boxed.why_refused(cut(OUTSIDE, "db"))
    assert not boxed.why_refused(TrafficRule(sides(OUTSIDE, "db"), Delay(100)))
    assert not BRIDGED.why_refused(cut("forwarded", OUTSIDE))
    assert not list(BRIDGED.gap_warnings(cut(OUTSIDE, "forwarded"), [*PLACES, OUTSIDE_PLACE], ()))
    assert BRIDGED.why_refused(cut(OUTSIDE, "own")).startswith("swarmtui forwards no port of own")
    assert BRIDGED.why_refused(cut(OUTSIDE, "box")).endswith("publish a TCP port above 1023 without an address")


@pytest.mark.parametrize(("link", "effect"), [({"resets": True}, "reset"), ({"refuses": True}, "refused")])
def test_a_reset_or_refusal_between_containers_is_refused_with_the_workaround(link: dict, effect: str) -> None:
    boxes = Coverage({name: service(name, runtime=Runtime.CONTAINER) for name in "ab"}, ())
    assert boxes.why_refused(TrafficRule(sides("a", "b"), **link)) == (
        f"connections between containers cannot be {effect}: a and b; "
        "run the caller as a process, or in your test and name it as @outside"
    )


def isolate(name: str) -> TrafficRule:
    return TrafficRule((*sides(name), ()), has_rest=True)


def with_settings(name: str, *ports: PortConfig, env: str = "", depends_on: str = "") -> Service:
    template = TaskSpec(ContainerSpec(env=(env,)))
    dependencies = (Dependency(depends_on),) if depends_on else ()
    spec = ServiceSpec(name, task_template=template, endpoint_spec=EndpointSpec(ports), depends_on=dependencies)
    return Service(id=name, spec=spec)


@pytest.mark.parametrize(
    ("settings", "is_called"),
    [
        ({}, False),
        ({"env": "NAME=my-dbx"}, False),
        ({"env": "URL=postgres://localhost:54321"}, False),
        ({"depends_on": "my-db"}, True),
        ({"env": "URL=postgres://my-db/shop"}, True),
        ({"env": "URL=postgres://localhost:5432/shop"}, True),
        ({"env": "ADDRESS=$SWARMTUI_MY_DB_ADDR"}, True),
    ],
)
def test_isolating_a_service_without_known_callers_warns_with_a_remedy(settings: dict, is_called: bool) -> None:
    coverage = Coverage({"my-db": service("my-db", PortConfig(5432)), "web": with_settings("web", **settings)}, ())
    warning = coverage.outside_warning(isolate("my-db"))
    assert warning == "" if is_called else warning.endswith("use: partition my-db / @outside")
    assert bool(coverage.outside_warning(isolate("web"))) != is_called
    assert not coverage.outside_warning(cut("web", "my-db"))
    assert not coverage.outside_warning(TrafficRule(sides("my-db", OUTSIDE), has_rest=True))


def test_isolating_the_only_service_is_refused_with_the_remedy() -> None:
    coverage = Coverage({"db": service("db", PortConfig(5432))}, ())
    assert coverage.why_refused(isolate("db")).endswith("use: partition db / @outside")


def test_an_unforwarded_port_of_the_caller_causes_no_warning() -> None:
    web = with_settings("web", PortConfig(8000, 8000), depends_on="db")
    coverage = Coverage({"db": service("db", PortConfig(5432)), "web": web}, ())
    assert not list(coverage.gap_warnings(cut("web", "db"), [TaskPlace("n1", name, "1") for name in ("web", "db")], ()))
