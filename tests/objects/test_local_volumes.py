"""Which mounts hold data that only one node has."""

import pytest

from swarmtui.objects.constraints import why_docker_refuses
from swarmtui.objects.local_volumes import DISPOSABLE_LABEL, SHARED_LABEL, volumes_to_pin
from swarmtui.objects.volume_pins import pin_of, pinned_key
from tests.commands.docker_swarm.volumes.swarms import bind, nodes, service, spec_of, volume


def keys(*mounts, name="db", swarm=(), **fields):
    return [found.key for found in volumes_to_pin(spec_of(service(name, mounts=list(mounts), **fields)), swarm)]


@pytest.mark.parametrize(
    ("mount", "is_pinned"),
    [
        (volume(), True),
        (volume(ReadOnly=True), True),
        (volume("data-{{.Task.Slot}}"), True),
        (volume(options={"type": "none", "o": "rw,bind", "device": "/srv/db"}), True),
        (volume(options={"type": "ext4", "device": "/dev/sdb"}), True),
        (bind("/srv/db"), True),
        (bind("/etcd"), True),
        (volume(""), False),
        (volume("{{.Task.ID}}"), False),
        (volume(options={"type": "nfs", "o": "addr=10.0.0.9", "device": ":/db"}), False),
        (volume(options={"type": "cifs", "device": "//server/db"}), False),
        (volume(options={"type": "tmpfs", "device": "tmpfs"}), False),
        (volume(options={"type": "none", "o": "bind", "device": "/run/app"}), False),
        (volume(VolumeOptions={"DriverConfig": {"Name": "plugin"}}), False),
        (volume(Type="cluster"), False),
        (volume("", Type="tmpfs"), False),
        (bind("/srv/db", ReadOnly=True), False),
        (bind("/var/run/docker.sock"), False),
        (bind("//var/run/docker.sock"), False),
        (bind("/etc"), False),
    ],
)
def test_only_data_on_a_nodes_own_disk_gets_a_pin(mount, is_pinned):
    assert bool(keys(mount)) is is_pinned


@pytest.mark.parametrize("label", [DISPOSABLE_LABEL, SHARED_LABEL])
@pytest.mark.parametrize(
    ("value", "count"),
    [("true", 0), ("/cache", 1), ("/srv/cache/", 1), ("/cache, /data", 0), ("/other", 2), ("false", 2), ("", 2)],
)
def test_a_label_exempts_only_the_paths_that_it_lists(label, value, count):
    assert len(keys(volume(), bind("/srv/cache", "/cache"), Labels={label: value})) == count


@pytest.mark.parametrize("mode", ["Global", "GlobalJob"])
def test_a_global_service_gets_no_pin(mode):
    assert not keys(volume(), Mode={mode: {}})


def test_each_source_has_its_own_key_that_docker_accepts():
    mounts = [volume(), volume("a-{{.Task.Slot}}"), bind("/a/b"), bind("/a-b"), bind("/"), bind("/dé jà/" + "x" * 99)]
    found = keys(*mounts)
    assert len(set(found)) == len(mounts)
    assert [(why_docker_refuses(pin_of(key)), pinned_key(pin_of(key))) for key in found] == [("", key) for key in found]


def test_a_key_is_the_same_for_the_same_data_in_every_release():
    swarm = nodes(n1="srv-db-109c2225")
    assert keys(bind("/srv/db/"), swarm=swarm) == ["srv-db-109c2225"]
    assert keys(bind("/srv/db", "/other"), name="backup", swarm=swarm) == ["srv-db-109c2225"]
    assert keys(bind("/srv/db/")) == keys(bind("/srv/db", "/other")) == ["srv-db-db-dfffd280"]
    assert keys(volume("{{.Service.Name}}")) != keys(volume("{{.Service.Name}}"), name="other")
