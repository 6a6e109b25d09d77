"""Validation of the arguments of the public API."""

from unittest.mock import AsyncMock

import pytest

from swarmtui.client.errors import Refused
from swarmtui.client.services import Services
from swarmtui.objects.records import Service
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec


async def test_an_argument_of_the_wrong_type_raises_type_error_naming_it(cluster):
    for call, message in [
        (lambda: cluster.kv.get(3), "key must be str, not int"),
        (lambda: cluster.kv.put(b"a", "b"), "key must be str, not bytes"),
        (lambda: cluster.kv.cas(3, 0, "b"), "key must be str, not int"),
        (lambda: cluster.kv.delete(3), "key must be str, not int"),
        (lambda: cluster.kv.list(None), "prefix must be str, not NoneType"),
        (lambda: cluster.kv.put("a", {"b": 1}), "value must be bytes or str, not dict"),
        (lambda: cluster.services.create("a", command=["x"], secrets="pw"), "secrets must be a list of names, not str"),
        (lambda: cluster.host.heal("n1"), "nodes must be a list of names, not str"),
        (lambda: cluster.host.partition(["n1", "n2"]), "each group must be a list of names, not str"),
    ]:
        with pytest.raises(TypeError, match=message):
            await call()


async def test_a_lease_too_short_for_the_default_grace_period_names_both_arguments(cluster):
    with pytest.raises(Refused, match=r"grace_s must be .* less than half of ttl_s, which is 3 s$"):
        async with cluster.kv.lock("deploy", ttl_s=3):
            pass
    async with cluster.kv.lock("deploy", ttl_s=3, grace_s=1) as fence:
        assert fence.version


async def test_an_unknown_consistency_is_not_reported_as_an_outage(cluster):
    await cluster.kv.put("a", "1")
    for read in (cluster.kv.get, cluster.kv.list, cluster.kv.names):
        with pytest.raises(Refused, match="invalid consistency 'serializable'; valid: linearizable, view, stale"):
            await read("a", consistency="serializable")
        assert await read("a", consistency="stale")


async def test_a_string_command_is_split_into_arguments():
    cluster = AsyncMock()
    await Services(cluster).create("web", command="python 'my app.py'")
    (create,) = cluster.transact.call_args.args[0].operations
    assert create.record.spec.task_template.container_spec.args == ("python", "my app.py")


@pytest.mark.parametrize(
    ("ports", "message"),
    [
        ((), "queue does not publish a port; add one"),
        ((PortConfig(12124),), "no address for port 4222; pass the port that it listens on.*: 12124:auto$"),
        ((PortConfig(4222, target_port=14222),), "no address for port 4222; .*: 4222:14222$"),
    ],
)
async def test_a_port_without_an_address_is_explained(ports, message, tmp_path):
    state = AsyncMock()
    state.connections.directory = tmp_path
    state.records.return_value.records = [
        Service(id="s1", spec=ServiceSpec("queue", endpoint_spec=EndpointSpec(ports)))
    ]
    with pytest.raises(Refused, match=message):
        await Services(state).address("queue", 4222)
