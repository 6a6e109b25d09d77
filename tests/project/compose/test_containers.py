"""Parsing of container services."""

import pytest

from swarmtui.objects.health import merge_health_checks
from swarmtui.objects.specs import ContainerSpec, HealthConfig, Mount, PortConfig, TaskSpec
from swarmtui.objects.states import MountType, PublishMode, Runtime
from swarmtui.project.cluster_file import InvalidClusterFile, parse_cluster_file
from swarmtui.project.export.cluster_toml import as_toml
from tests.objects.project_files import project, refusal

DB = """
services:
  db:
    image: postgres:16
    command: postgres -c 'max_connections=5' && $$HOME ${SIZE}
    entrypoint: [/entry.sh, "{{.Task.Slot}}"]
    user: 999
    working_dir: /srv
    environment: {POSTGRES_PASSWORD: secret, TOKEN: }
    env_file: db.env
    runtime: nvidia
    volumes: [data:/var/lib/data, "./init:/init:ro", /scratch, shared:/shared, "~/x:/home/x"]
    tmpfs: /run
    ports: ["5432:5432", "53:53/udp", "0.0.0.0:80:8080", "9000", "7000-7001:7000-7001"]
volumes: {data: , shared: {external: true, name: of_all}}
"""


def task(text: str, *, files: dict[str, str] | None = None, **environment: str) -> TaskSpec:
    file = project(text, files=files, **environment)
    assert len(file.services) == 1
    return next(iter(file.services.values())).task_template


def test_a_service_with_an_image_is_a_container() -> None:
    file = project(DB, files={"db.env": "PORT=1\nSWARMTUI_X=2\n"}, SIZE="big", TOKEN="t", SHELL_ONLY="no")
    spec = file.services["db"].task_template
    assert spec.runtime is Runtime.CONTAINER
    container = spec.container_spec
    assert (container.image, container.user, container.dir) == ("postgres:16", "999", "/srv")
    assert container.command == ("/entry.sh", "{{.Task.Slot}}")
    assert container.args == ("postgres", "-c", "max_connections=5", "&&", "$HOME", "big")
    assert set(container.env) == {"POSTGRES_PASSWORD=secret", "TOKEN=t", "PORT=1", "SWARMTUI_X=2"}
    assert container.mounts == (
        Mount(MountType.VOLUME, "data", "/var/lib/data"),
        Mount(MountType.BIND, "./init", "/init", read_only=True),
        Mount(MountType.VOLUME, "", "/scratch"),
        Mount(MountType.VOLUME, "of_all", "/shared", external=True, must_exist=True),
        Mount(MountType.BIND, "~/x", "/home/x"),
        Mount(MountType.TMPFS, "", "/run"),
    )
    assert file.services["db"].task_template.container_spec.engine_options == {"HostConfig.Runtime": "nvidia"}
    assert file.notes == ()
    again = parse_cluster_file(as_toml(file), environment={}, name="shop", read_file=lambda _: "PORT=1\nSWARMTUI_X=2\n")
    assert again.services == file.services


def test_the_host_publishes_loopback_tcp_ports_and_the_engine_all_others() -> None:
    ports = project(DB, files={"db.env": ""}).services["db"].endpoint_spec.ports
    ingress, host = PublishMode.INGRESS, PublishMode.HOST
    assert ports == (
        PortConfig(5432, 5432, publish_mode=ingress),
        PortConfig(53, 53, "udp", publish_mode=host),
        PortConfig(80, 8080, publish_mode=host, address="0.0.0.0"),
        PortConfig(9000, 9000, publish_mode=ingress, published_range=(1, 65535)),
        PortConfig(7000, 7000, publish_mode=ingress),
        PortConfig(7001, 7001, publish_mode=ingress),
    )


def test_replicas_can_share_a_published_port_unless_the_engine_publishes_it() -> None:
    one = "services: {web: {image: x, ports: ['%s'], deploy: {replicas: 3}}}"
    assert project(one % "8000:8000").notes == ()
    assert "the container engine publishes port 8000 directly" in refusal(one % "0.0.0.0:8000:8000")
    two = "services: {a: {image: x, ports: ['81:80']}, b: {image: x, ports: ['82:80']}}"
    assert set(project(two).services) == {"a", "b"}


def test_a_built_image_gets_a_default_name() -> None:
    file = project(
        """
name: Shop
services:
  web: {build: .}
  api: {image: me/api, build: {context: api, dockerfile: dev/Dockerfile, target: dev, args: [A=1, B], cache_from: [x]}}
  job: {build: ., x-swarmtui: {command: run}}
"""
    )
    assert [service.task_template.container_spec.image for service in file.services.values()][:2] == [
        "shop-web",
        "me/api",
    ]
    assert not file.services["job"].task_template.is_container
    assert {
        name: (build.context, build.dockerfile, " ".join(build.options)) for name, build in file.builds.items()
    } == {
        "web": (".", "", "--tag shop-web"),
        "api": ("api", "dev/Dockerfile", "--tag me/api --target dev --build-arg A=1 --build-arg B"),
    }
    assert file.notes == ()


def test_in_cluster_toml_an_image_is_only_a_label_without_runtime_container() -> None:
    text = '[services.a]\nimage = "x:1"\ncommand = "run"\n[services.b]\nimage = "x:1"\nruntime = "container"\n'
    services = parse_cluster_file(text, environment={}, name="x").services
    assert services["a"].task_template == TaskSpec(ContainerSpec(image="x:1", args=("run",)))
    assert services["b"].task_template == TaskSpec(ContainerSpec("x:1", stop_signal=""), runtime=Runtime.CONTAINER)


def test_mount_paths_are_relative_to_the_file_that_declares_them() -> None:
    other = (
        "services: {db: {image: x, volumes: ['./data:/data', '../up:/up', /abs:/abs, {type: bind, source: y, "
        "target: /y}]}}"
    )
    mounts = task("include: [sub/other.yaml]", files={"sub/other.yaml": other}).container_spec.mounts
    assert [mount.source for mount in mounts] == ["./sub/data", "./up", "/abs", "./sub/y"]


@pytest.mark.parametrize(
    ("service", "sentence"),
    [
        ("{image: x, ports: ['80:a']}", "services.db.ports: invalid port '80:a'"),
        ("{image: x, ports: ['80:80/sctp']}", "expected tcp or udp"),
        ("{image: x, volumes: ['a:b']}", "mount target 'b' is not an absolute path"),
        ("{image: x, volumes: ['a:/b'], tmpfs: /b/}", "duplicate mount point /b"),
        ("{image: x, volumes: ['a b:/b']}", "invalid volume name"),
        ("{image: x, volumes: [7]}", "7 is not a valid volume"),
        ('{image: x, command: "\'"}', "cannot be split into arguments"),
    ],
)
def test_an_invalid_container_key_is_reported_with_its_cause(service: str, sentence: str) -> None:
    assert sentence in refusal(f"services: {{db: {service}}}")


def test_a_container_needs_an_image() -> None:
    with pytest.raises(InvalidClusterFile, match="a container needs an image"):
        parse_cluster_file('[services.a]\nruntime = "container"\n', environment={}, name="x")


def test_container_name_and_hostname_become_alias_labels() -> None:
    keys = "image: x, labels: [a=b], container_name: pg, hostname: one, networks: {back: {aliases: [pg, sql]}, front: }"
    labels = task(f"services: {{db: {{{keys}}}}}").container_spec.labels
    assert labels == {
        "a": "b",
        "swarmtui.aliases": "pg one",
        "swarmtui.hostname": "one",
        "swarmtui.compose": "true",
        "swarmtui.container-name": "pg",
    }


@pytest.mark.parametrize(("written", "command"), [("[]", ("",)), ('""', ("",)), ("null", ())])
def test_an_empty_entrypoint_clears_the_images_and_null_keeps_it(written: str, command: tuple[str, ...]) -> None:
    assert task(f"services: {{db: {{image: db, entrypoint: {written}}}}}").container_spec.command == command


def test_options_of_a_tmpfs_are_kept() -> None:
    assert task('services: {db: {image: db, tmpfs: "/t:size=1m"}}').container_spec.mounts[0].flags == ("size=1m",)


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        ("'127.0.0.1::80'", "'0:80'"),
        ("'${UNSET:-}:80'", "80"),
        ("'[::1]::53/udp'", "'[::1]:0:53/udp'"),
        ("'0.0.0.0:70-71:80-81/udp'", "'0.0.0.0:70:80/udp', '0.0.0.0:71:81/udp'"),
    ],
)
def test_equivalent_port_notations_give_the_same_spec(written: str, meant: str) -> None:
    text = "services: {web: {image: x, ports: [%s]}}"
    assert project(text % written).services == project(text % meant).services


def test_tcp_and_udp_may_have_the_same_number() -> None:
    assert len(project("services: {a: {image: x, ports: [53/udp]}, b: {image: x, ports: [53]}}").services) == 2
    assert "published twice" in refusal("services: {a: {image: x, ports: ['53:53/udp', '53:54/udp']}}")
    udp, tcp = project("services: {a: {image: x, ports: [53/udp, 53]}}").services["a"].endpoint_spec.ports
    assert (udp.protocol, tcp.protocol) == ("udp", "tcp")


@pytest.mark.parametrize("kind", ["image", "command"])
@pytest.mark.parametrize("key", ["ports", "env_file", "volumes", "depends_on", "restart", "build", "healthcheck"])
def test_a_key_with_only_commented_out_lines_is_ignored(kind: str, key: str) -> None:
    text = f"services:\n  web:\n    {kind}: x\n"
    assert project(f"{text}    {key}:\n    # - a\n").services == project(text).services


@pytest.mark.parametrize("of_image", [None, HealthConfig(("CMD", "ping"), 5)])
@pytest.mark.parametrize("written", ["{disable: true}", "{test: [NONE]}", "{test: [NONE], retries: 9}"])
def test_a_container_with_a_disabled_health_check_has_none(written: str, of_image: HealthConfig | None) -> None:
    own = task(f"services: {{db: {{image: x, healthcheck: {written}}}}}").container_spec.healthcheck
    assert merge_health_checks(own, of_image) is None


def test_a_health_check_inherits_the_timings_that_it_does_not_set_from_the_image() -> None:
    own, of_image = HealthConfig(("CMD", "own"), 1), HealthConfig(("CMD", "ping"), 5, 6, 7, 8, 9)
    assert merge_health_checks(own, of_image) == HealthConfig(("CMD", "own"), 1, 6, 7, 8, 9)
    assert merge_health_checks(own, HealthConfig(("NONE",))) == merge_health_checks(own, None) == own
    assert merge_health_checks(None, HealthConfig(("NONE",))) is None


def test_a_health_check_without_a_test_adjusts_the_images_check() -> None:
    own = task("services: {db: {image: x, healthcheck: {retries: 9}}}").container_spec.healthcheck
    assert merge_health_checks(own, HealthConfig(("CMD", "ping"), 5, retries=2)) == HealthConfig(
        ("CMD", "ping"), 5, retries=9
    )
    assert merge_health_checks(own, None) is None
    assert "has no test" in refusal("services: {db: {command: x, healthcheck: {retries: 9}}}")


def test_a_build_keeps_its_arguments_as_written_and_gets_a_valid_tag() -> None:
    text = "services: {_Base: {build: {target: , args: {PYTHON: 3.10, DEV: true, TOKEN: }}}}"
    build = project(text, TOKEN="secret", OTHER="1").builds["_Base"]
    assert " ".join(build.options) == "--tag shop--base --build-arg PYTHON=3.10 --build-arg DEV=true --build-arg TOKEN"
    assert build.variables == {"TOKEN": "secret"}
    assert "build.args: must contain only strings" in refusal("services: {a: {build: {args: {A: [1]}}}}")


@pytest.mark.parametrize(
    ("ports", "extension", "targets"),
    [
        ("'8000:80', '9000:90'", "command: run, ports: ['8000:auto']", [90, 0]),
        ("{published: 8000, target: 80}", "ports: ['8000:70']", [70]),
        ("'8000-8001:80-81'", "ports: [{published: 8000, target: 70}]", [81, 70]),
        ("'8000:80/udp'", "ports: ['8000:70']", [80, 70]),
        ("'127.0.0.2:8000:80'", "ports: ['8000:70']", [80, 70]),
        ("'127.0.0.1:8000:80'", "command: run, ports: ['8000:auto']", [0]),
        ("8000, 9000", "command: run, ports: ['8000:auto']", [9000, 0]),
        ("'8000:80'", "command: run, ports: [8000]", [8000]),
        ("'0:80', 81", "ports: ['0:70', 71]", [80, 81, 70, 71]),
        ("'8000-8009:80'", "ports: ['8000-8009:70']", [80, 70]),
    ],
)
def test_an_extension_replaces_only_the_same_published_port(ports: str, extension: str, targets: list[int]) -> None:
    file = project(f"services: {{web: {{image: box, ports: [{ports}], x-swarmtui: {{{extension}}}}}}}")
    assert [port.target_port for port in file.services["web"].endpoint_spec.ports] == targets
