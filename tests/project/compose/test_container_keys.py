"""Container, mount and build keys: their values, their errors, and how they are shown."""

import json
import textwrap
from pathlib import Path

import pytest

from swarmtui.agent.containers.options import with_proxies
from swarmtui.commands.cluster.query.inspect_json import task_spec_json
from swarmtui.objects.encoding.codec import decode, encode
from swarmtui.objects.specs import Dependency, ServiceSpec
from swarmtui.project.compose.service import ServiceInputs
from swarmtui.project.export.cluster_toml import as_toml
from swarmtui.project.export.stack_file import build_swarm_file
from swarmtui.project.file_text import FileText
from tests.objects.project_files import env, project, refusal

FILES = {"profile.json": '{ "defaultAction": "SCMP_ACT_ALLOW" }', "raw.env": '# note\nA="$B" # c\n'}


def web(*lines: str) -> str:
    return "services:\n  db: {image: db}\n  web:\n    image: web\n" + "".join(f"    {line}\n" for line in lines)


@pytest.mark.parametrize(
    ("line", "field", "value"),
    [
        ("gpus: all", "DeviceRequests", [{"Count": -1, "Capabilities": [["gpu"]]}]),
        ("devices: [a.com/gpu=0:1]", "DeviceRequests", [{"Driver": "cdi", "DeviceIDs": ["a.com/gpu=0:1"]}]),
        ("extra_hosts: {a: ['[::1]', 192.0.2.1]}", "ExtraHosts", ["a:::1", "a:192.0.2.1"]),
        ("cpu_rt_runtime: 400ms", "CpuRealtimeRuntime", 400_000),
        ("ulimits: {memlock: -1}", "Ulimits", [{"Name": "memlock", "Soft": -1, "Hard": -1}]),
        ("security_opt: ['seccomp:profile.json']", "SecurityOpt", ['seccomp={"defaultAction":"SCMP_ACT_ALLOW"}']),
        ("security_opt: [systempaths=unconfined]", "MaskedPaths", []),
    ],
)
def test_a_value_is_stored_in_the_engines_form(line: str, field: str, value: object) -> None:
    service = project(web(line), files=FILES).services["web"]
    assert service.task_template.container_spec.engine_options[f"HostConfig.{field}"] == value
    assert decode(encode(service), ServiceSpec) == service


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("shm_size: big", "shm_size: invalid size 'big'"),
        ("dns: [nowhere]", "dns: invalid IP address 'nowhere'"),
        ("ulimits: {nofiles: 1}", "did you mean nofile?"),
        ("ulimits: {nofile: {soft: 2, hard: 1}}", "exceeds its hard limit"),
        ("blkio_config: {wait: 1}", "blkio_config.wait: unknown key"),
        ("gpus: [{count: 1, device_ids: [a]}]", "cannot both be set"),
        ("security_opt: [seccomp=none.json]", "'none.json' cannot be read"),
        ("security_opt: [seccomp=raw.env]", "'raw.env' is not valid JSON"),
        ("pull_policy: sometimes", "expected always, never"),
        ("post_start: [{user: a}]", "post_start[0].command: is missing"),
        ("stop_signal: SIGRTMIN+99", "unknown signal"),
        ("volumes: [{type: bind, source: ., target: /a, bind: {selinux: y}}]", "expected z or Z"),
        ("volumes_from: [bd]", "volumes_from: no such service: bd"),
        ("pid: service:bd", "pid: no such service: bd"),
        ("build: {secrets: [token]}", "no such secret: token"),
    ],
)
def test_a_bad_value_gets_one_message_with_file_line_and_cause(line: str, cause: str) -> None:
    (message,) = refusal(web(), web(line), files=FILES).splitlines()
    assert message.startswith("2.yaml: line 5: services.web.")
    assert cause in message


def test_merged_files_keep_all_hosts_and_the_last_mount() -> None:
    first = web("extra_hosts: ['a:192.0.2.1']", "volumes: ['one:/data']", "cap_add: [A]")
    second = web("extra_hosts: {b: 192.0.2.2}", "volumes: ['two:/data/']", "cap_add: [A]")
    spec = project(first, second).services["web"].task_template.container_spec
    assert spec.engine_options == {
        "HostConfig.CapAdd": ["CAP_A"],
        "HostConfig.ExtraHosts": ["a:192.0.2.1", "b:192.0.2.2"],
    }
    assert [mount.source for mount in spec.mounts] == ["two"]
    files = [FileText("1.yaml", first), FileText("2.yaml", second)]
    exported = build_swarm_file(files, ServiceInputs({}), name="shop", directory="/shop").tables["services"]["web"]
    assert (exported["extra_hosts"], exported["volumes"]) == (["a:192.0.2.1", "b:192.0.2.2"], ["two:/data/"])


def test_sharing_a_namespace_implies_a_dependency() -> None:
    assert project(web("ipc: service:db")).services["web"].depends_on == (Dependency("db", restart=True),)


def test_volumes_from_includes_the_secrets_and_configs_that_the_service_does_not_hide() -> None:
    text = """
    services:
      last: {image: a, volumes_from: ["heir:ro", "container:other"]}
      heir: {image: a, volumes_from: [owner], secrets: [{source: own, target: b}], volumes: ["./c:/run/secrets/c"]}
      owner: {image: a, secrets: [a, b, c], configs: [d]}
    secrets: {a: {external: true}, b: {external: true}, c: {external: true}, own: {external: true}}
    configs: {d: {external: true}}
    """
    for name in ("heir", "last"):
        spec = project(textwrap.dedent(text)).services[name].task_template.container_spec
        assert [one.name for one in (*spec.secrets, *spec.configs)] == ["own", "a", "d"]


def test_a_raw_env_file_is_taken_literally() -> None:
    assert env(project(web("env_file: [{path: raw.env, format: raw}]"), files=FILES)) == {"A": '"$B" # c'}


def test_build_keys_become_flags_and_secrets_stay_off_the_command_line() -> None:
    build = "build: {secrets: [a, b], ssh: [default, k=key], additional_contexts: {lib: lib, base: 'service:db'}}"
    file = project(web(build, "platform: linux/arm64") + "secrets: {a: {file: a}, b: {environment: B}}", B="hidden")
    assert [flag.as_argument("/shop") for flag in file.builds["web"].flags] == [
        "--secret=id=a,src=/shop/a",
        "--secret=id=b,env=B",
        "--ssh=default",
        "--ssh=k=/shop/key",
        "--build-context=lib=/shop/lib",
        "--build-context=base=docker-image://db",
        "--platform=linux/arm64",
    ]
    assert (file.builds["web"].variables, file.builds["web"].bases) == ({"B": "hidden"}, ("db",))
    assert "# web: docker build --tag web --secret=id=a,src=a " in as_toml(file)


def test_inspect_shows_command_user_mounts_and_options() -> None:
    file = project(web("entrypoint: run", "user: app", "volumes: ['v:/v:ro,nocopy']", "cap_add: [A]", "shm_size: 1k"))
    shown = task_spec_json(file.services["web"].task_template)["ContainerSpec"]
    assert (shown["Command"], shown["User"], shown["CapabilityAdd"]) == (["run"], "app", ["CAP_A"])
    assert shown["Mounts"] == [
        {"Type": "volume", "Source": "v", "Target": "/v", "ReadOnly": True, "VolumeOptions": {"NoCopy": True}}
    ]
    assert shown["EngineOptions"] == {"HostConfig": {"CapAdd": ["CAP_A"], "ShmSize": 1024}}


def test_proxies_are_chosen_by_engine_and_yield_to_the_service(tmp_path: Path) -> None:
    proxies = {"default": {"httpProxy": "a"}, "tcp://other:1": {"noProxy": "b"}}
    (tmp_path / "config.json").write_text(json.dumps({"proxies": proxies}))
    shell = {"DOCKER_CONFIG": str(tmp_path)}
    assert with_proxies(["http_proxy="], "unix:///d.sock", shell) == ["http_proxy=", "HTTP_PROXY=a"]
    assert with_proxies([], "http://other:1", shell) == ["NO_PROXY=b", "no_proxy=b"]


@pytest.mark.parametrize("url", ["https://example.com/a.git", "git@example.com:a.git", "github.com/a/b"])
def test_the_dockerfile_of_a_remote_context_is_relative_to_the_repository(url: str) -> None:
    file = project(web(f"build: {{context: '{url}', dockerfile: ci/Dockerfile}}"))
    assert f" --file ci/Dockerfile {url}\n" in as_toml(file)
