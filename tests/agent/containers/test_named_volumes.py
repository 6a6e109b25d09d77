"""A cluster uses Compose's name for a volume or network only if it is free, and never shares another cluster's."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import attrs
import pytest
import trio

from swarmtui.agent.containers.volumes import engine_mount, ensure_volumes, recheck_volumes
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.commands.local.down.plan import KeepReason, Rules, why_kept
from swarmtui.commands.local.down.volumes import _engine_volumes
from swarmtui.datadir.cluster_records import describe_cluster
from swarmtui.engine.api import EngineRefused
from swarmtui.engine.labels import CLUSTER, COMPOSE_PROJECT
from swarmtui.engine.networks import ensure_network
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import NetworkSpec
from swarmtui.objects.specs import ContainerSpec, Mount, TaskSpec
from swarmtui.objects.states import Runtime
from tests.agent.containers.helpers import COMPOSES, DATA, NEW, FakeVolumeEngine
from tests.agent.fakes import NODE, make_task

OTHER = attrs.evolve(NEW, id="bbbbbbbb")
SECOND_CHECKOUT = attrs.evolve(NEW, uses_compose_volumes=False)
OF_0_6_0 = attrs.evolve(NEW, uses_compose_names=False)
USUAL, WITH_ID = "shop_data", "shop-aaaaaaaa_data"
OTHERS = {CLUSTER: OTHER.id, **COMPOSES}


async def mounted(
    engine: Any, root: Path, manifest: Manifest, mount: Mount = DATA, meanwhile: Callable[[], object] = lambda: None
) -> str:
    """Return the name of the volume that a container gets. `meanwhile` runs while the container is being created."""
    task_env = TaskEnvironment(manifest, NODE, root / manifest.id / "nodes" / "n1", {})
    task_env.directory.mkdir(parents=True, exist_ok=True)
    task = make_task("t1", spec=TaskSpec(ContainerSpec("db", mounts=(mount,)), runtime=Runtime.CONTAINER))
    config = {"HostConfig": {"Mounts": [engine_mount(mount, task_env)]}}
    await ensure_volumes(engine, task, config, task_env)
    meanwhile()
    await recheck_volumes(engine, task.spec.container_spec, config, task_env)
    return str(config["HostConfig"]["Mounts"][0]["Source"])


async def after_reset(engine: Any, root: Path, manifest: Manifest) -> dict[str, KeepReason | None]:
    """Return why a full reset keeps each of the cluster's volumes. None means that it is deleted."""
    volumes = await _engine_volumes(engine, describe_cluster(root / manifest.id, manifest), ())
    return {volume.name: why_kept(volume, Rules(is_full_reset=True)) for volume in volumes}


@pytest.mark.parametrize(
    ("manifest", "labels", "expected", "is_deleted"),
    [
        (NEW, None, USUAL, True),
        (NEW, COMPOSES, USUAL, False),
        (NEW, OTHERS, WITH_ID, True),
        (NEW, {}, WITH_ID, True),
        (NEW, {COMPOSE_PROJECT: "another"}, WITH_ID, True),
        (SECOND_CHECKOUT, None, USUAL, True),
        (SECOND_CHECKOUT, COMPOSES, WITH_ID, True),
        (OF_0_6_0, None, WITH_ID, True),
        (OF_0_6_0, COMPOSES, USUAL, False),
        (OF_0_6_0, OTHERS, WITH_ID, True),
    ],
)
async def test_labels_decide_which_volume_is_mounted_and_deleted(
    tmp_path: Path, manifest: Manifest, labels: Mapping[str, str] | None, expected: str, is_deleted: bool
) -> None:
    engine: Any = FakeVolumeEngine() if labels is None else FakeVolumeEngine(shop_data=labels)
    assert await mounted(engine, tmp_path, manifest) == await mounted(engine, tmp_path, manifest) == expected
    assert await after_reset(engine, tmp_path, manifest) == {
        expected: None if is_deleted else KeepReason.CREATED_BY_COMPOSE
    }


async def test_a_cluster_keeps_its_volume_when_the_usual_name_becomes_free(tmp_path: Path) -> None:
    engine = FakeVolumeEngine(shop_data=OTHERS)
    await mounted(engine, tmp_path, NEW)
    del engine.labels[USUAL]
    assert await mounted(engine, tmp_path, NEW) == WITH_ID


async def test_a_volume_that_another_cluster_creates_under_a_used_name_is_not_mounted(tmp_path: Path) -> None:
    engine = FakeVolumeEngine()
    with pytest.raises(EngineRefused, match="shop_data was replaced"):
        await mounted(engine, tmp_path, NEW, meanwhile=lambda: engine.labels.update(shop_data=OTHERS))
    assert await mounted(engine, tmp_path, NEW) == WITH_ID


async def test_a_volume_that_becomes_external_is_no_longer_deleted(tmp_path: Path) -> None:
    engine: Any = FakeVolumeEngine()
    await mounted(engine, tmp_path, NEW)
    await mounted(engine, tmp_path, NEW, attrs.evolve(DATA, source=USUAL, external=True))
    assert await after_reset(engine, tmp_path, NEW) == {USUAL: KeepReason.PROTECTED}


async def test_two_clusters_that_start_together_share_neither_volume_nor_network(tmp_path: Path) -> None:
    engine: Any = FakeVolumeEngine()
    networks = {}

    async def mount(manifest: Manifest) -> None:
        assert engine.labels[await mounted(engine, tmp_path, manifest)][CLUSTER] == manifest.id

    async def join(manifest: Manifest) -> None:
        networks[manifest.id] = await ensure_network(engine, NetworkSpec(), manifest, "")

    async with trio.open_nursery() as nursery:
        for manifest in (NEW, OTHER):
            nursery.start_soon(join, manifest)
            for _replica in range(3):
                nursery.start_soon(mount, manifest)
    assert len(engine.labels) == len({one["Name"] for one in engine.created_networks}) == 2
    assert all(one["Labels"][CLUSTER] == id and one in engine.created_networks for id, one in networks.items())


@pytest.mark.parametrize(
    ("manifest", "stack", "name"),
    [(NEW, "", "shop_default"), (NEW, "blog", "shop-aaaaaaaa_blog_default"), (OF_0_6_0, "", "shop-aaaaaaaa_default")],
)
async def test_only_a_new_projects_own_network_gets_composes_name(manifest: Manifest, stack: str, name: str) -> None:
    engine: Any = FakeVolumeEngine()
    for _ in range(2):
        assert (await ensure_network(engine, NetworkSpec(), manifest, stack))["Name"] == name
    assert len(engine.created_networks) == 1
