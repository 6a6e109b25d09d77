"""A cluster does not start a second database on a volume that the same project already uses outside it."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from swarmtui.engine.api import EngineRefused
from swarmtui.engine.labels import COMPOSE_PROJECT, Owner
from swarmtui.engine.named_volumes import NamedVolume, refuse_if_in_use


@pytest.mark.parametrize("creator", ["com.docker.compose.config-hash", "io.podman.compose.config-hash"])
async def test_the_projects_container_from_either_compose_blocks_the_volume(creator: str) -> None:
    user = {"Names": ["/shop_db_1"], "State": "running", "Labels": {COMPOSE_PROJECT: "shop", creator: "1"}}
    engine = SimpleNamespace(list_containers=AsyncMock(return_value=[user]))
    manifest = SimpleNamespace(id="c1", compose_project="shop", uses_compose_names=True, uses_compose_volumes=True)
    with pytest.raises(EngineRefused, match="shop_data is in use by container shop_db_1"):
        await refuse_if_in_use(engine, manifest, [NamedVolume("shop_data", Owner.THIS_CLUSTER)])
