"""A slot gets the anonymous volume of Compose's container once, and never beside a second writer."""

import pytest

from swarmtui.engine.compose_mounts import Handover, decide_handovers
from swarmtui.engine.labels import slot_volume_key
from swarmtui.objects.compose_containers import COMPOSE_LABEL
from swarmtui.objects.specs import ContainerSpec, Mount, TaskSpec
from swarmtui.objects.states import MountType, Runtime

ANONYMOUS = "a" * 64
KEY = slot_volume_key("db.1", "/app/data")
IMAGE = {"Config": {"Volumes": {"/app/data": {}}}}
NAMED = (Mount(MountType.VOLUME, "rows", "/app/data"),)
INSIDE_BIND = (Mount(MountType.BIND, ".", "/app"), Mount(MountType.VOLUME, "", "/app/data"))


@pytest.mark.parametrize(
    ("source", "state", "mounts", "image", "used", "handover"),
    [
        (ANONYMOUS, "exited", (), IMAGE, {}, Handover.TAKE),
        (ANONYMOUS, "exited", (), None, {}, Handover.TAKE),
        (ANONYMOUS, "exited", (), {}, {}, None),
        (ANONYMOUS, "exited", NAMED, IMAGE, {}, None),
        (ANONYMOUS, "exited", (), IMAGE, {KEY: "own"}, None),
        (ANONYMOUS, "exited", (), IMAGE, {"another slot": ANONYMOUS}, None),
        (ANONYMOUS, "exited", INSIDE_BIND, {}, {}, Handover.TAKE),
        (ANONYMOUS, "running", (), IMAGE, {}, Handover.IN_USE),
        (ANONYMOUS, "paused", (), IMAGE, {KEY: ANONYMOUS}, Handover.IN_USE),
        (ANONYMOUS, "running", (), IMAGE, {KEY: "own"}, None),
        (ANONYMOUS, "running", INSIDE_BIND, {}, {}, None),
        ("shop_rows", "exited", (), IMAGE, {}, Handover.NOT_ANONYMOUS),
        ("shop_rows", "exited", (), IMAGE, {KEY: "own"}, None),
        ("shop_rows", "exited", NAMED, IMAGE, {}, None),
    ],
)
def test_what_becomes_of_a_mount(source, state, mounts, image, used, handover):
    spec = TaskSpec(ContainerSpec(mounts=mounts, labels={COMPOSE_LABEL: "true"}), runtime=Runtime.CONTAINER)
    mount = {"Type": "volume", "Name": source, "Destination": "/app/data"}
    container = {"Names": ["/shop-db-1"], "State": state, "Mounts": [mount]}
    found = decide_handovers("db", spec, image, [container], used)
    assert [(mount.handover, mount.key) for mount in found] == ([(handover, KEY)] if handover else [])
