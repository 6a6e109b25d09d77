"""What `down --volumes` deletes with a cluster, and which record remains."""

import pytest

from swarmtui.commands.local.down.deletion_plan import deletes_directory, plan_deletion
from swarmtui.commands.local.down.plan import DownTarget, Rules, Volume
from swarmtui.datadir.cluster_records import ClusterRecord
from swarmtui.engine.labels import Owner
from swarmtui.objects.manifest import Manifest

RECORD = ClusterRecord(
    manifest=Manifest(id="id", name="shop", profile="", created_at=0.0, nodes=()),
    project="the project's ID",
    engines=("engine", "earlier"),
    image_engines=("images",),
    kept=("shop_old",),
    adopted={"shop_data": "data", "shop_unused": "unused"},
)
RULES = Rules(protected=frozenset({"named"}), container_volumes=frozenset({"data"}))
USED = Volume(name="shop_data", engine="engine", key="data")
UNUSED = Volume(name="shop_unused", engine="engine", key="unused")
PROTECTED = Volume(name="named", engine="engine", key="named")
OF_PROCESS = Volume(name="files", key="files")
OF_COMPOSE = Volume(name="shop_other", engine="engine", key="data", owner=Owner.COMPOSE)
MOVED = Volume(name="shop_moved", engine="engine", key="data", is_of_moved_cluster=True)


@pytest.mark.parametrize(
    ("target", "has_own_remainder", "is_deleted"),
    [
        (DownTarget.CLUSTER, False, True),
        (DownTarget.COPY, False, True),
        (DownTarget.DELETED, True, True),
        (DownTarget.DELETED, False, False),
        (DownTarget.ABANDONED, True, False),
    ],
)
def test_the_directory_is_deleted_only_if_it_is_this_clusters(target, has_own_remainder, is_deleted):
    assert deletes_directory(target, has_own_remainder=has_own_remainder) == is_deleted


@pytest.mark.parametrize(
    ("target", "removes_own_output", "forgets_cluster", "engines_with_tags"),
    [
        (DownTarget.CLUSTER, True, True, {"images"}),
        (DownTarget.COPY, False, False, set()),
        (DownTarget.DELETED, False, True, {"images", "engine", "earlier"}),
        (DownTarget.ABANDONED, False, True, {"images", "engine", "earlier"}),
    ],
)
def test_what_goes_with_each_target(target, removes_own_output, forgets_cluster, engines_with_tags):
    deletion = plan_deletion(target, RECORD, [USED, UNUSED], RULES)
    assert deletion.deleted_volumes == [USED]
    assert deletion.removes_own_output == removes_own_output
    assert deletion.forgets_cluster == forgets_cluster
    assert set(deletion.engines_with_tags) == engines_with_tags


@pytest.mark.parametrize(
    ("target", "volumes", "has_record", "has_remainder"),
    [
        (DownTarget.CLUSTER, [USED], False, False),
        (DownTarget.CLUSTER, [UNUSED], True, True),
        (DownTarget.CLUSTER, [OF_COMPOSE], False, False),
        (DownTarget.CLUSTER, [MOVED], True, False),
        (DownTarget.CLUSTER, [MOVED, UNUSED], True, True),
        (DownTarget.DELETED, [UNUSED], True, True),
        (DownTarget.ABANDONED, [UNUSED], False, False),
    ],
)
def test_a_record_remains_for_the_clusters_own_kept_volumes(target, volumes, has_record, has_remainder):
    deletion = plan_deletion(target, RECORD, volumes, RULES)
    assert (deletion.kept_record is not None) == has_record
    assert (deletion.remainder is not None) == has_remainder


def test_the_record_names_only_what_is_kept():
    deletion = plan_deletion(DownTarget.CLUSTER, RECORD, [USED, UNUSED, PROTECTED, OF_PROCESS], RULES)
    assert deletion.kept_directories == ["files"]
    assert deletion.kept_record == ClusterRecord(
        manifest=RECORD.manifest,
        project=RECORD.project,
        engines=("engine",),
        image_engines=("images",),
        kept=("named",),
        adopted={"shop_unused": "unused"},
    )


def test_an_unreachable_engine_may_have_every_recorded_volume():
    unknown = Volume(name="", engine="earlier", is_elsewhere=True)
    record = plan_deletion(DownTarget.CLUSTER, RECORD, [unknown], RULES).kept_record
    assert (record.kept, record.adopted) == (RECORD.kept, RECORD.adopted)


def test_the_remainder_of_a_copy_cannot_pass_on_the_originals_id():
    assert plan_deletion(DownTarget.COPY, RECORD, [OF_PROCESS], RULES).remainder.project is None
