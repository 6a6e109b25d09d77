"""As in Compose, a container keeps a mount that the files drop, if an anonymous volume would take its place."""

import attrs
import pytest

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.apply.dropped_mounts import find_dropped_mounts, keep_dropped_mounts
from swarmtui.commands.local.apply.inputs import ApplyRequest, Verb
from swarmtui.objects.compose_containers import COMPOSE_LABEL
from swarmtui.objects.records import Service
from swarmtui.objects.renewal import Renewal
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType, Runtime
from swarmtui.project.cluster_file import nodes_only_file

NAMED = Mount(MountType.VOLUME, "a", "/data")
IMAGES = {"postgres": {"Config": {"Volumes": {"/data": {}}}}}


def database(*mounts: Mount) -> ServiceSpec:
    container = ContainerSpec(image="postgres", mounts=mounts, labels={COMPOSE_LABEL: "true"})
    return ServiceSpec("db", task_template=TaskSpec(container, runtime=Runtime.CONTAINER))


@pytest.mark.parametrize(
    ("mount", "run_state", "options", "outcome"),
    [
        (NAMED, RunState.RUNNING, {}, "keeps"),
        (NAMED, RunState.STOPPED, {}, "keeps"),
        (NAMED, RunState.RUNNING, {"recreate": Renewal.of(["db"])}, "keeps"),
        (NAMED, RunState.RUNNING, {"recreate": Renewal.of(["web"], with_volumes=True)}, "keeps"),
        (Mount(MountType.BIND, "./data", "/data/"), RunState.RUNNING, {}, "keeps"),
        (NAMED, RunState.LEFT_OUT, {}, "now has"),
        (NAMED, RunState.RUNNING, {"was_running": False}, "now has"),
        (NAMED, RunState.HELD, {"was_running": False, "has_container": True}, "keeps"),
        (NAMED, RunState.LEFT_OUT, {"has_container": True}, "keeps"),
        (NAMED, RunState.RUNNING, {"verb": Verb.RUN, "has_container": True}, "now has"),
        (NAMED, RunState.RUNNING, {"verb": Verb.DEPLOY}, None),
        (NAMED, RunState.RUNNING, {"recreate": Renewal.of(["db"], with_volumes=True)}, None),
        (Mount(MountType.VOLUME, "a", "/cache"), RunState.RUNNING, {}, None),
        (Mount(MountType.VOLUME, "", "/data"), RunState.RUNNING, {}, None),
    ],
)
def test_only_up_keeps_a_dropped_mount_and_only_until_down(mount, run_state, options, outcome):
    stored = Service(id="db", spec=database(mount), file_spec=database(mount), run_state=run_state)
    file = attrs.evolve(nodes_only_file("shop", 1, 0), services={"db": database()})
    options = {"verb": Verb.UP} | options
    with_containers = ["db"] if options.pop("has_container", False) else []
    request = ApplyRequest(file=file, **options)
    file, notes = keep_dropped_mounts(request, find_dropped_mounts(request, [stored]), IMAGES, with_containers)
    assert file.services["db"] == (database(mount) if outcome == "keeps" else database())
    assert [note.startswith(f"db {outcome}") for note in notes] == ([True] if outcome else [])


@pytest.fixture
async def up(empty, run_command, tmp_path, monkeypatch, autojump_clock):
    """Run `up` with these keys in the service, and return its mounts' sources and the notes."""

    images = {"postgres": {"Id": "sha256:1", **IMAGES["postgres"]}, "plain": {"Id": "sha256:2"}}

    async def image(self, name, platform=""):
        return images.get(name)

    async def pull(context, file, names, policy, **options):
        images.update({name: images[name.removeprefix("new-")] for name in names if name.startswith("new-")})

    run_command.environment["DOCKER_HOST"] = f"unix://{tmp_path}/no-engine"
    monkeypatch.setattr("swarmtui.engine.api.Engine.image", image)
    monkeypatch.setattr("swarmtui.commands.local.apply.dropped_mounts.pull_images", pull)

    async def run(keys: str, options: str = "", image: str = "postgres") -> tuple[list[str], str]:
        (tmp_path / "compose.yaml").write_text(f"services: {{db: {{image: {image}, {keys}}}}}\nvolumes: {{a: , b: }}")
        items = (await run_command(f"up -d {options}")).items
        mounts = empty.cluster.service("db").spec.task_template.container_spec.mounts
        return [one.source for one in mounts], " ".join(one.text for one in items if isinstance(one, Note))

    return run


@pytest.mark.parametrize(
    ("before", "after", "options", "sources"),
    [
        ("a:/data", "", "", ["a"]),
        ("a:/cache", "volumes: [/cache/]", "", ["a"]),
        ("a:/cache", "", "", []),
        ("a:/data", "volumes: ['b:/data']", "", ["b"]),
        ("a:/data", "", "-V", []),
    ],
)
async def test_a_dropped_mount_stays_only_in_the_place_of_an_anonymous_volume(up, before, after, options, sources):
    await up(f"volumes: ['{before}']")
    assert (await up(after, options))[0] == sources


@pytest.mark.parametrize(
    ("old_image", "new_image", "sources"),
    [
        ("postgres", "not-pulled", ["a"]),
        ("plain", "not-pulled", []),
        ("postgres", "plain", []),
        ("removed", "not-pulled", ["a"]),
        ("removed", "new-postgres", ["a"]),
        ("removed", "new-plain", []),
        ("plain", "new-postgres", ["a"]),
    ],
)
async def test_the_old_image_decides_only_until_the_new_one_is_pulled(up, old_image, new_image, sources):
    await up("volumes: ['a:/data']", image=old_image)
    assert (await up("", image=new_image))[0] == sources


async def test_a_dropped_mount_stays_until_down(up, run_command):
    await up("volumes: ['a:/data']")
    for _ in range(2):
        sources, notes = await up("")
        assert sources == ["a"]
        assert "db keeps a at /data until `down`" in notes
    await run_command("down")
    sources, notes = await up("")
    assert sources == []
    assert "db now has an anonymous volume at /data" in notes


async def test_run_does_not_give_its_dependencies_a_dropped_mount(up, monkeypatch):
    await up("volumes: ['a:/data']")
    parse = UpOptions.from_arguments
    monkeypatch.setattr(UpOptions, "from_arguments", lambda arguments: attrs.evolve(parse(arguments), for_run=True))
    sources, notes = await up("", "db")
    assert sources == []
    assert "db now has an anonymous volume at /data; its earlier data is in a" in notes
