"""The client stores every value of a spec that it is given, or raises an error."""

import attrs
import pytest

from swarmtui.client import Conflict, Refused
from swarmtui.objects.specs import (
    ContainerSpec,
    EndpointSpec,
    HealthConfig,
    Hook,
    Placement,
    PortConfig,
    ReplicatedMode,
    ServiceSpec,
    TaskSpec,
)


def web(constraints=(), args=("sleep", "1"), **fields) -> ServiceSpec:
    task = TaskSpec(ContainerSpec(args=args, **fields), placement=Placement(constraints))
    return ServiceSpec("web", task_template=task)


async def stored_program(cluster) -> ContainerSpec:
    return (await cluster.services.inspect("web")).spec.task_template.container_spec


async def test_a_dict_of_variables_keeps_its_values(cluster):
    await cluster.services.create("web", spec=web(env={"COLOR": "red"}))
    assert (await stored_program(cluster)).env == ("COLOR=red",)
    await cluster.services.update("web", lambda _: web(env={"SIZE": 2}, pre_stop=[Hook(["true"], env={"A": "b"})]))
    program = await stored_program(cluster)
    assert (program.env, program.pre_stop[0].env) == (("SIZE=2",), ("A=b",))


async def test_none_in_a_dict_of_variables_is_a_name_without_a_value(cluster):
    await cluster.services.create("web", spec=web(env={"A": None, "B": "", "C": 0}))
    assert (await stored_program(cluster)).env == ("A", "B=", "C=0")


@pytest.mark.parametrize(
    ("spec", "error", "message"),
    [
        (web(env="A=b"), TypeError, "env must be a list or tuple, not str"),
        (web(args="sleep 1"), TypeError, "args must be"),
        (web(constraints={"node.role": "worker"}), TypeError, "constraints must be a list or tuple, not dict"),
        (web(healthcheck=HealthConfig("true")), TypeError, "test must be"),
        (web(args=["sleep", 1]), Refused, "args"),
        (web(stop_signal="SIGFOO"), Refused, "web: unknown signal"),
        (None, TypeError, "the result of change must be a ServiceSpec"),
    ],
)
async def test_a_wrong_value_is_named_and_changes_nothing(cluster, spec, error, message):
    await cluster.services.create("web", spec=web())
    before = await cluster.services.inspect("web")
    for against in (None, before):
        with pytest.raises(error, match=message):
            await cluster.services.update("web", lambda _: spec, against=against)
    assert await cluster.services.inspect("web") == before


async def test_environment_is_merged_after_the_change(cluster):
    await cluster.services.create("web", command="sleep 1", environment={"A": "1", "B": "1"})
    first = await cluster.services.inspect("web")
    await cluster.services.update("web", environment={"A": "x=y", "C": ""})
    assert (await stored_program(cluster)).env == ("A=x=y", "B=1", "C=")
    await cluster.services.update("web", lambda _: web(env=["A=2", "D=2"]), environment={"A": "3"})
    assert (await stored_program(cluster)).env == ("A=3", "D=2")
    with pytest.raises(Conflict):
        await cluster.services.update("web", environment={"E": "1"}, against=first)


@pytest.mark.parametrize("environment", [None, ["A=1"], {"A": None}])
async def test_an_update_needs_a_change_or_a_mapping_of_values(cluster, environment):
    with pytest.raises(TypeError, match="environment"):
        await cluster.services.update("web", environment=environment)


@pytest.mark.parametrize("replicas", [0, 1])
async def test_a_new_service_may_get_its_command_later_but_cannot_lose_it(cluster, replicas):
    await cluster.services.create("web", replicas=replicas)
    await cluster.services.update("web", environment={"A": "1"})
    await cluster.services.update("web", lambda _: web())
    with pytest.raises(Refused, match="needs a command"):
        await cluster.services.update("web", lambda _: web(args=()))
    assert (await stored_program(cluster)).args == ("sleep", "1")


async def test_a_spec_overrides_the_other_arguments(cluster):
    await cluster.services.create("other", command="true", replicas=3, environment={"A": "1"}, spec=web())
    assert (await cluster.services.inspect("web")).spec == web()


async def test_an_update_to_two_replicas_on_a_fixed_port_is_accepted(cluster):
    await cluster.services.create("web", spec=attrs.evolve(web(), endpoint_spec=EndpointSpec([PortConfig(8000, 8000)])))
    await cluster.services.update("web", lambda spec: attrs.evolve(spec, mode=ReplicatedMode(2)))
    assert (await cluster.services.inspect("web")).spec.mode.replicas == 2
