"""Which concurrent changes to one spec conflict."""

from collections.abc import Mapping
from types import MappingProxyType

import attrs
import pytest

from swarmtui.objects.comparing.spec_changes import find_conflicts
from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.specs import (
    ContainerSpec,
    Dependency,
    EndpointSpec,
    GlobalMode,
    NodeSpec,
    PortConfig,
    ReplicatedMode,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import Availability


def web(
    *,
    force: int = 0,
    labels: Mapping[str, str] = MappingProxyType({}),
    ports: tuple[int, ...] = (),
    replicas: int = 1,
    **container: object,
):
    program = attrs.evolve(ContainerSpec(args=("sleep", "1"), env=("A=1",)), **container)  # type: ignore[arg-type]
    template = with_image_label(TaskSpec(program, force_update=force))
    endpoint = EndpointSpec(tuple(PortConfig(port) for port in ports))
    return ServiceSpec("web", labels, template, ReplicatedMode(replicas), endpoint_spec=endpoint)


@pytest.mark.parametrize(
    ("ours", "theirs", "found"),
    [
        (web(env=("A=1", "B=2")), web(env=("A=1", "C=3")), []),
        (web(env=("A=2",)), web(env=("A=3",)), ["env A"]),
        (web(env=("A=2",)), web(env=("A=2",)), []),
        (web(env=()), web(env=("A=3",)), ["env A"]),
        (web(labels={"a": "1"}), web(replicas=3), []),
        (web(replicas=2), web(replicas=3), ["mode replicas"]),
        (web(args=("sleep", "2")), web(args=("sleep", "3")), ["container_spec args"]),
        (web(args=("sleep", "2")), web(env=()), []),
        (web(image="a"), web(image="b"), ["container_spec image"]),
        (web(force=1), web(force=1), []),
        (web(ports=(8080,)), web(ports=(8081,)), []),
        (web(replicas=2), attrs.evolve(web(), mode=GlobalMode()), ["mode replicas"]),
        (web(), web(replicas=3), []),
    ],
)
def test_only_different_changes_to_one_setting_conflict(
    ours: ServiceSpec, theirs: ServiceSpec, found: list[str]
) -> None:
    assert find_conflicts(web(), ours, theirs) == found


def test_conflicts_are_found_in_node_specs() -> None:
    drained, labelled = NodeSpec("n1", availability=Availability.DRAIN), NodeSpec("n1", {"zone": "a"})
    assert find_conflicts(NodeSpec("n1"), drained, labelled) == []
    paused = NodeSpec("n1", availability=Availability.PAUSE)
    assert find_conflicts(NodeSpec("n1"), drained, paused) == ["availability"]


def test_dependencies_are_compared_one_by_one() -> None:
    def needing(*dependencies: Dependency) -> ServiceSpec:
        return attrs.evolve(web(), depends_on=dependencies)

    ours = needing(Dependency("db"))
    assert find_conflicts(web(), ours, needing(Dependency("cache"))) == []
    assert find_conflicts(web(), ours, needing(Dependency("db", required=False))) == ["depends_on db"]
