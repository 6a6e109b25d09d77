"""Which callers of a service could not follow its port, and which would reach another cluster that has it."""

import pytest

from swarmtui.commands.local.ports.problems import describe_dependents
from swarmtui.objects.health import CheckKind
from swarmtui.objects.moved_ports.callers import callers_without_address
from swarmtui.objects.specs import (
    ContainerSpec,
    Dependency,
    EndpointSpec,
    HealthConfig,
    PortConfig,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import Runtime

DB = ServiceSpec(name="db", endpoint_spec=EndpointSpec(ports=(PortConfig(5432),)))
REQUIRED = Dependency("db")


def caller(dependency: Dependency = REQUIRED, runtime: Runtime = Runtime.PROCESS, **fields) -> ServiceSpec:
    task = TaskSpec(container_spec=ContainerSpec(**{"args": ("serve",), **fields}), runtime=runtime)
    return ServiceSpec(name="web", depends_on=(dependency,), task_template=task)


@pytest.mark.parametrize(
    ("spec", "inherited", "is_named"),
    [
        (caller(), {}, True),
        (caller(), {"PGHOST": "localhost", "HISTSIZE": "5432"}, True),
        (caller(), {"PGHOST": "db.example.org", "PGPORT": "5432"}, True),
        (caller(args=("psql", "--port", "5432")), {}, True),
        (caller(env=("DB_URL=",)), {"DB_URL": "postgres://localhost/shop"}, True),
        (caller(healthcheck=HealthConfig((CheckKind.SHELL, "nc localhost:5432"))), {}, True),
        (caller(args=("sh", "-c", "serve $SWARMTUI_CACHE_ADDR")), {}, True),
        (caller(args=("sh", "-c", "serve $SWARMTUI_DB_ADDR")), {}, False),
        (caller(env=("PGPORT=5432",)), {"PGHOST": "localhost"}, False),
        (caller(), {"DB_URL": "postgres://localhost/shop"}, False),
        (caller(args=("serve", "db:5432")), {}, False),
        (caller(Dependency("db", required=False)), {}, False),
        (caller(Dependency("migrate")), {}, False),
        (caller(runtime=Runtime.CONTAINER), {}, False),
    ],
)
def test_a_process_that_requires_the_service_is_named_unless_an_address_would_follow(spec, inherited, is_named):
    assert callers_without_address(DB, [DB, spec], lambda _: inherited) == (["web"] if is_named else [])


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        (caller(), "web would connect to that cluster"),
        (caller(runtime=Runtime.CONTAINER, env=("DB=db:5432",)), "web depends on db"),
        (caller(runtime=Runtime.CONTAINER, env=("DB=host.docker.internal:5432",)), "web would connect to that cluster"),
        (caller(runtime=Runtime.CONTAINER, network_mode="host"), "web would connect to that cluster"),
    ],
)
def test_a_container_is_said_to_reach_another_cluster_only_through_this_machine(spec, text):
    assert describe_dependents("db", 5432, [DB, spec]) == text
