"""Whose volume a posted mount means, and when the user is warned."""

import attrs
import pytest

from swarmtui.commands.docker_api.volume_choice import InEngine, choose_volume
from swarmtui.objects.specs import Mount
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import MountType

PLAIN = Mount(MountType.VOLUME, "data", "/data")
PREFIXED = Mount(MountType.VOLUME, "shop_data", "/data")
OF_STACK = attrs.evolve(PREFIXED, engine_options={"VolumeOptions.Labels": {STACK_LABEL: "shop"}})
NEITHER = InEngine("one_data", has_cluster_volume=False, has_plain_volume=False)
OF_CLUSTER = InEngine("one_data", has_cluster_volume=True, has_plain_volume=False)
BOTH = InEngine("one_data", has_cluster_volume=True, has_plain_volume=True)
SAME_NAME = InEngine("data", has_cluster_volume=True, has_plain_volume=True)
IS_OF_CLUSTER = "/data is the cluster's volume one_data"


@pytest.mark.parametrize(
    ("mount", "old_mounts", "in_engine", "is_external", "warning", "volume_to_keep"),
    [
        (OF_STACK, [], NEITHER, False, "", ""),
        (OF_STACK, [], None, False, "", ""),
        (OF_STACK, [], BOTH, False, IS_OF_CLUSTER, ""),
        (OF_STACK, [OF_STACK], BOTH, False, "", ""),
        (OF_STACK, [attrs.evolve(PREFIXED, external=True)], BOTH, True, "", ""),
        (PLAIN, [], NEITHER, True, "", ""),
        (PLAIN, [], None, False, "the engine did not answer", ""),
        (PLAIN, [PLAIN], None, False, "", ""),
        (PLAIN, [], OF_CLUSTER, False, IS_OF_CLUSTER, "one_data"),
        (PLAIN, [PLAIN], NEITHER, False, IS_OF_CLUSTER, "one_data"),
        (PLAIN, [], SAME_NAME, False, "", ""),
        (PREFIXED, [], OF_CLUSTER, False, "", ""),
        (PREFIXED, [], BOTH, False, IS_OF_CLUSTER, "one_data"),
    ],
)
def test_a_volume_that_only_seems_external_is_kept(mount, old_mounts, in_engine, is_external, warning, volume_to_keep):
    choice = choose_volume(mount, "shop", old_mounts, old_mounts, in_engine)
    assert choice.is_external == is_external
    assert choice.warning.partition(",")[0] == warning
    assert choice.volume_to_keep == volume_to_keep
