"""How an engine in a VM is recognised, and what its paths mean."""

import os
from pathlib import Path

import psutil
import pytest

from swarmtui.agent.containers.volumes import has_other_driver
from swarmtui.engine.api import Engine
from swarmtui.engine.virtual_machine import bind_source, has_local_bridge, wait_for_release
from tests.agent.canned_engine import canned_engine, json_response

# What Docker Desktop reported in WSL 2 for `-v /tmp/test/:/test`
HASHED = (
    "/run/desktop/mnt/host/wsl/docker-desktop-bind-mounts/Ubuntu-18.04/"
    "abac646bc3d6076b3e0f0186c13b917b3ab78993ca80a2aaceacac3c911d9369"
)
LOOPBACK_INTERFACE = "lo" if "lo" in psutil.net_if_addrs() else "lo0"


def labels(kind: str, source: str, target: str = "/data") -> dict[str, str]:
    return {f"desktop.docker.io/{kind}/3/Source": source, f"desktop.docker.io/{kind}/3/Target": target}


@pytest.mark.parametrize(
    ("reported", "container_labels", "expected"),
    [
        ("/home/ann/db", {}, "/home/ann/db"),
        ("/host_mnt/Users/ann/db", {}, "/Users/ann/db"),
        ("/host_mnt2/db", {}, "/host_mnt2/db"),
        ("/run/desktop/mnt/host/c/db", labels("binds", "C:\\db"), "/mnt/c/db"),
        (HASHED, labels("binds", "/db"), "/db"),
        (HASHED, labels("mounts", "/db"), "/db"),
        (HASHED, labels("mounts", "/db", target="/other"), "/tmp/test/"),
        (HASHED + "0", {}, HASHED + "0"),
    ],
)
def test_a_mounts_source_is_translated(reported: str, container_labels: dict[str, str], expected: str) -> None:
    mount = {"Source": reported, "Destination": "/data"}
    assert bind_source({"Labels": container_labels}, mount, ["/tmp/test/"]) == expected


@pytest.mark.parametrize(("device", "is_other"), [(HASHED, False), ("/host_mnt/tmp/test/", False), ("/old", True)])
def test_a_bound_volume_is_compared_by_our_path(device: str, is_other: bool) -> None:
    entry = {"VolumeOptions": {"DriverConfig": {"Name": "local", "Options": {"device": "/tmp/test/"}}}}
    assert has_other_driver({"Driver": "local", "Options": {"device": device}}, entry) == is_other


@pytest.mark.parametrize(
    ("kernel", "interface", "is_local"),
    [
        (os.uname().release, LOOPBACK_INTERFACE, True),
        (os.uname().release, "elsewhere0", False),
        ("6.1.0-of-a-vm", LOOPBACK_INTERFACE, False),
    ],
    ids=["local", "WSL 2 or rootless", "beside a local engine"],
)
async def test_only_a_port_of_an_engine_without_a_local_bridge_is_waited_for(
    tmp_path: Path, kernel: str, interface: str, is_local: bool
) -> None:
    bridge = {"Options": {"com.docker.network.bridge.name": interface}, "IPAM": {"Config": [{"Subnet": "127.0.0.0/8"}]}}
    looks = iter([False, False])
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses["GET /version"] = json_response({"KernelVersion": kernel})
        fake.responses["GET /networks/bridge"] = json_response(bridge)
        assert await has_local_bridge(Engine(address)) == is_local
        assert await wait_for_release(Engine(address), lambda: next(looks, True)) != is_local
