"""The host keeps a tag on each pinned image, and never removes one on the strength of an old view."""

import re
from pathlib import Path

import attrs
import pytest
import trio
import trio.testing

from swarmtui.datadir.markers.image_engines import image_engines
from swarmtui.engine.api import EngineAway
from swarmtui.engine.pin_tags import is_tag_of, needed_tags, pin_repository
from swarmtui.host import pinned_images
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec

A, B, C = (f"sha256:{digit * 64}" for digit in "abc")


def service(pin: str, previous: str = "", *, name: str = "web", image: str = "app") -> Service:
    spec = ServiceSpec(name=name, task_template=TaskSpec(ContainerSpec(image)))
    return Service(id=name, spec=spec, previous_spec=spec, image_id=pin, previous_image_id=previous)


@pytest.mark.parametrize(
    ("one", "images"),
    [
        (service(""), []),
        (service(A), [A]),
        (service(A, A), [A]),
        (service(A, B), [A, B]),
        (service("", B), [B]),
        (attrs.evolve(service(A, B), previous_spec=None), [A]),
        (service(A, image=f"app@{C}"), []),
        (service(A, image=A), []),
        (service(A, image="a" * 12), []),
    ],
)
def test_the_current_and_previous_pins_need_a_tag_unless_their_name_cannot_move(
    one: Service, images: list[str]
) -> None:
    assert list(needed_tags([one]).values()) == images


@pytest.mark.parametrize("name", ["web", "My_Shop..2", "-ü-", "x" * 300])
def test_any_name_gives_a_valid_reference(name: str) -> None:
    manifest = Manifest(id="0123456789", name=name, profile="fast", created_at=0.0, nodes=())
    (tag,) = needed_tags([service(A, name=name)])
    assert re.fullmatch(r"localhost/[a-z0-9]+(-[a-z0-9]+)*-01234567", pin_repository(manifest))
    assert re.fullmatch(r"\w[\w.-]{0,127}", tag, re.ASCII)
    assert is_tag_of(tag, name)
    assert not is_tag_of(tag, name[:2])


@attrs.define
class World:
    """The engine, the host's view and the cluster's true state, which is None without a quorum."""

    images: dict[str, str] = attrs.Factory(dict)  # by tag
    in_use: set[str] = attrs.Factory(set)
    is_away: bool = False
    view: list[Service] = attrs.Factory(list)
    truth: list[Service] | None = None
    changed: trio.Event = attrs.Factory(trio.Event)

    async def tags(self, repository: str) -> list[str]:
        if self.is_away:
            raise EngineAway("not running")
        return list(self.images)

    async def add_tag(self, image: str, repository: str, tag: str) -> None:
        self.images[tag] = image

    async def remove_tag(self, repository: str, tag: str) -> bool:
        return self.images[tag] not in self.in_use and bool(self.images.pop(tag))

    async def aclose(self) -> None:
        return

    async def read_services(self) -> list[Service] | None:
        return self.truth

    async def show(self, view: list[Service], truth: list[Service] | None) -> set[str]:
        """Change the records, and return the tagged images after enough time for a retry."""
        self.view, self.truth = view, truth
        self.changed.set()
        self.changed = trio.Event()
        return await self.tagged_later()

    async def tagged_later(self) -> set[str]:
        await trio.sleep(pinned_images.RETRY_S + 1)
        return set(self.images.values())


@pytest.fixture
async def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, nursery: trio.Nursery) -> World:
    world = World()
    monkeypatch.setattr(pinned_images, "Engine", lambda address: world)
    monkeypatch.setattr(pinned_images, "node_engines", lambda directory: ["unix:///engine"])
    keeper = pinned_images.PinnedImages(
        tmp_path, "repo", lambda: world.view, lambda: world.changed, world.read_services
    )
    nursery.start_soon(keeper.run)
    return world


async def test_tags_follow_the_pins(world: World, tmp_path: Path, autojump_clock: trio.testing.MockClock) -> None:
    assert (await world.show([service("")], None), image_engines(tmp_path)) == (set(), [])
    for services, images in (([service(A)], {A}), ([service(B, A)], {A, B}), ([service(C, B)], {B, C}), ([], set())):
        assert await world.show(services, services) == images
    assert image_engines(tmp_path) == ["unix:///engine"]


@pytest.mark.parametrize("truth", [None, [service(C, B)]], ids=["no quorum", "a quorum"])
async def test_a_stale_view_of_the_services_removes_no_needed_tag(
    world: World, truth: list[Service] | None, autojump_clock: trio.testing.MockClock
) -> None:
    world.images = needed_tags([service(C, B)])
    assert await world.show([service(A)], truth) >= {B, C}
    assert await world.show([service(C, B)], [service(C, B)]) == {B, C}


async def test_a_failed_change_of_tags_is_retried(world: World, autojump_clock: trio.testing.MockClock) -> None:
    world.is_away = True
    assert await world.show([service(A)], [service(A)]) == set()
    world.is_away, world.in_use = False, {A}
    assert await world.tagged_later() == {A}
    assert await world.show([service(B)], [service(B)]) == {A, B}
    world.in_use = set()
    assert await world.tagged_later() == {B}
