"""Our validation refuses exactly the specs that a real swarm refuses."""

import base64
from functools import partial

import pytest

from swarmtui.docker_swarm.engine import version_numbers
from swarmtui.docker_swarm.validation import network_refusals, service_refusals
from tests.docker_swarm.generated_specs import CONTAINER, generated_specs, spec_with, values_by_path

DATA = base64.b64encode(b"value").decode()
NAMES = ("a", "a.b", "a_b", "a-", "_a", "a b", "a/b", "é", "n" * 63, "n" * 64, "n" * 65)


def differences(swarm, kind, specs, refusals):
    """Create each object on the swarm, and return those about which Docker and `refusals` disagree."""
    found, verdicts = [], set()
    for spec in specs:
        status, answer = swarm.send("POST", f"/{kind}s/create", spec)
        if is_accepted := status < 300:
            swarm.send("DELETE", f"/{kind}s/{answer.get('ID') or answer['Id']}")
        verdicts.add(is_accepted)
        if is_accepted == bool(ours := list(refusals(spec))):
            found.append((spec, answer, ours))
    assert verdicts == {True, False}
    return found


@pytest.mark.cluster
@pytest.mark.parametrize(
    "combinations", [pytest.param(100, marks=pytest.mark.slow), pytest.param(5000, marks=pytest.mark.release)]
)
def test_services_are_refused_as_by_a_real_swarm(one_node_swarm, combinations):
    swarm = one_node_swarm
    ids = [swarm.post(f"/{kind}s/create", {"Name": kind, "Data": DATA})["ID"] for kind in ("secret", "config")]
    swarm.docker("node", "update", "--availability", "pause", "n1")  # so that no task of a global service starts
    try:
        specs = generated_specs(values_by_path(*ids), combinations)
        assert differences(swarm, "service", specs, service_refusals) == []
    finally:
        swarm.docker("node", "update", "--availability", "active", "n1")


@pytest.mark.cluster
@pytest.mark.slow
def test_networks_are_refused_as_by_a_real_swarm(one_node_swarm):
    subnets = ("10.9.0.0/24", "10.9.1.7/24", "10.9.0.0", "10.9.0.0/33", "10.9.0/24", "10.9.0.0/255.255.255.0", "")
    networks = [{"Name": name} for name in NAMES]
    networks += [{"Name": f"n{n}", "IPAM": {"Config": [{"Subnet": subnet}]}} for n, subnet in enumerate(subnets)]
    networks = [network | {"Driver": "overlay"} for network in networks]
    version = version_numbers(one_node_swarm.get("/version")["ApiVersion"])
    assert differences(one_node_swarm, "network", networks, partial(network_refusals, api_version=version)) == []


def test_a_reason_does_not_quote_a_value_that_may_be_a_credential():
    mount = {"Target": "/data", "VolumeOptions": {"DriverConfig": {"Options": {"o": "password=hunter{{2"}}}}
    spec = spec_with({f"{CONTAINER}.Env": ["KEY=hunter{{2"], f"{CONTAINER}.Mounts": [mount]})
    assert list(service_refusals(spec)) == [
        "the variable KEY has a template that Docker cannot expand",
        "the mount at /data has a template that Docker cannot expand",
    ]


@pytest.mark.parametrize(("mount_type", "is_refused"), [("image", True), ("volume", False), ("npipe", False)])
def test_an_image_cannot_be_mounted(mount_type, is_refused):
    spec = spec_with({f"{CONTAINER}.Mounts": [{"Type": mount_type, "Source": "box", "Target": "/tools"}]})
    reason = "a swarm cannot mount an image at /tools; copy its files into the service's image"
    assert list(service_refusals(spec)) == ([reason] if is_refused else [])
