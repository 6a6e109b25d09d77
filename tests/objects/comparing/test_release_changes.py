"""A release is named by what it changes, without the values that a recording hides."""

import attrs
import pytest

from swarmtui.objects.comparing.release_changes import release_changes, task_changes
from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec, with_forced_update

SERVER = ("gunicorn", "--bind", "127.0.0.1:8000", "shop.wsgi", "--workers")


@pytest.mark.parametrize(
    ("before", "after", "words"),
    [
        ({"image": "shop:1"}, {"image": "shop:2"}, "image: shop:1 → shop:2"),
        ({"image": "a.example/x/shop:1"}, {"image": "a.example/x/shop:2@sha256:ab"}, "image: shop:1 → shop:2"),
        ({"image": "x/shop"}, {"image": "y/shop"}, "image: x/shop → y/shop"),
        ({"image": "shop:1@sha256:ab"}, {"image": "shop:1@sha256:cd"}, "image shop:1 has new contents"),
        ({"env": ("DEBUG=a",)}, {"env": ("DEBUG=b",)}, "variable DEBUG changed"),
        ({"env": ("A=1",)}, {"env": ("B=",)}, "variable A removed, variable B added"),
        ({"args": ("sleep", "9")}, {"args": ("false",)}, "command: sleep 9 → false"),
        ({"args": (*SERVER, "2")}, {"args": (*SERVER, "4")}, "command: … --workers 2 → … --workers 4"),
        ({"args": ("x" * 40 + "1",)}, {"args": ("x" * 40 + "2",)}, "command changed"),
        ({}, {"command": ("sh",)}, "entrypoint: none → sh"),
        ({}, {"stop_signal": "SIGINT"}, "stop signal changed"),
        ({}, {"stop_grace_period_ns": 1}, "stop grace period changed"),
        ({"image": "a"}, {"image": "b", "env": ("A=1", "B=1", "C=1")}, "image: a → b, variable A added, and 2 more"),
    ],
)
def test_a_change_is_put_into_words(before, after, words):
    specs = [with_image_label(TaskSpec(ContainerSpec(**settings))) for settings in (before, after)]
    assert ", ".join(task_changes(*specs)) == words


def test_a_restart_changes_nothing_unless_its_image_was_built_again():
    spec = ServiceSpec(name="web", task_template=TaskSpec(ContainerSpec(image="shop")))
    service = Service(id="s", spec=spec, image_id="sha256:ab")
    restarted = attrs.evolve(service, spec=with_forced_update(spec))
    assert release_changes(service, restarted) == []
    assert release_changes(service, attrs.evolve(restarted, image_id="sha256:cd")) == ["image shop has new contents"]
