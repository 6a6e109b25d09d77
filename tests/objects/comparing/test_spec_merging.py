"""Merging a file's changes with manual ones: both are kept, and the file wins a conflict."""

import attrs
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.objects.comparing.spec_merging import differing_keys, merge_specs
from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.specs import (
    ContainerSpec,
    EndpointSpec,
    HealthConfig,
    PortConfig,
    ReplicatedMode,
    ServiceSpec,
    TaskSpec,
    UpdateConfig,
)


def web(
    replicas: int = 1,
    env: tuple[str, ...] = ("A=1",),
    ports: tuple[int, ...] = (),
    args: tuple[str, ...] = ("app",),
    force: int = 0,
    delay: int = 0,
    health: HealthConfig | None = None,
) -> ServiceSpec:
    template = with_image_label(TaskSpec(ContainerSpec(args=args, env=env, healthcheck=health), force_update=force))
    endpoint = EndpointSpec(tuple(map(PortConfig, ports)))
    mode, config = ReplicatedMode(replicas), UpdateConfig(delay_ns=delay)
    return ServiceSpec("web", task_template=template, mode=mode, update_config=config, endpoint_spec=endpoint)


@pytest.mark.parametrize(
    ("file", "by_hand", "both", "overridden"),
    [
        ({"replicas": 2}, {"env": ("A=1", "COLOR=red")}, {"replicas": 2, "env": ("A=1", "COLOR=red")}, ()),
        ({"env": ("A=1", "B=2")}, {"env": ("A=1", "C=3")}, {"env": ("A=1", "C=3", "B=2")}, ()),
        ({"env": ()}, {"env": ("A=1", "C=3")}, {"env": ("C=3",)}, ()),
        ({"env": ("A=2",)}, {"env": ("A=3",)}, {"env": ("A=2",)}, ("environment A",)),
        ({"env": ("A=2",)}, {"env": ()}, {"env": ("A=2",)}, ("environment A",)),
        ({"replicas": 2}, {"replicas": 5}, {"replicas": 2}, ("replicas",)),
        ({"replicas": 5}, {"replicas": 5}, {"replicas": 5}, ()),
        ({"args": ("new",)}, {"replicas": 5, "force": 2}, {"args": ("new",), "replicas": 5, "force": 2}, ()),
        ({"args": ("new",)}, {"args": ("old",)}, {"args": ("new",)}, ("command",)),
        ({"ports": (80,)}, {"ports": (81,)}, {"ports": (81, 80)}, ()),
        ({"delay": 1}, {"delay": 2}, {"delay": 1}, ("update_config.delay",)),
        ({"health": HealthConfig(("TCP",))}, {"args": ("b",)}, {"health": HealthConfig(("TCP",)), "args": ("b",)}, ()),
    ],
)
def test_merging_keeps_both_changes_and_the_file_wins_conflicts(
    file: dict, by_hand: dict, both: dict, overridden: tuple[str, ...]
) -> None:  # type: ignore[type-arg]
    assert merge_specs(web(), web(**file), web(**by_hand)) == (web(**both), overridden)


of_file = st.builds(
    web,
    replicas=st.integers(1, 3),
    env=st.lists(st.sampled_from(["A=1", "A=2", "B=1", "C="]), unique_by=lambda entry: entry[0]).map(tuple),
    ports=st.lists(st.integers(1, 3), unique=True).map(tuple),
    args=st.sampled_from([("app",), ("other",)]),
)


@pytest.mark.slow
@given(of_file, of_file, of_file, st.integers(0, 2))
def test_merging_loses_nothing_that_only_one_side_changed(
    base: ServiceSpec, file: ServiceSpec, by_hand: ServiceSpec, force: int
) -> None:
    by_hand = attrs.evolve(by_hand, task_template=attrs.evolve(by_hand.task_template, force_update=force))
    assert merge_specs(base, base, by_hand) == (by_hand, ())
    assert merge_specs(base, file, base) == (file, ())
    assert merge_specs(base, by_hand, by_hand) == (by_hand, ())
    both, overridden = merge_specs(base, file, by_hand)
    assert set(differing_keys(file, both)) <= set(differing_keys(base, by_hand))
    assert set(overridden) <= set(differing_keys(base, by_hand))


def test_differences_are_named_as_in_the_file() -> None:
    now = web(replicas=2, env=("COLOR=red",), ports=(80,), force=3, delay=5, args=("b",))
    assert differing_keys(web(), now) == (
        "command",
        "environment A",
        "environment COLOR",
        "replicas",
        "update_config.delay",
        "ports 80/tcp",
    )
    forced = attrs.evolve(web().task_template, force_update=1)
    assert differing_keys(web(), attrs.evolve(web(), task_template=forced)) == ()
