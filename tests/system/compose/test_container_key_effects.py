"""Effects of container keys that `docker inspect` does not show, on the tests' private engine."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.support.real_engine.container_registry import own_registry
from tests.system.cluster.real_cluster import ended
from tests.system.compose.runner import Project

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

BOX = {"image": "box:1", "command": "sleep 300", "stop_signal": "SIGKILL"}


@pytest.fixture
def project(tmp_path: Path, engine: OwnEngine) -> Iterator[Project]:
    project = Project(tmp_path, engine)
    yield project
    project.run("down", "--volumes", expect=None)
    ended(project)


def write(project: Project, **services: dict[str, object]) -> None:
    text = json.dumps({"services": {name: BOX | keys for name, keys in services.items()}})
    (project.directory / "compose.yaml").write_text(text)


def test_tasks_and_run_get_hooks_hosts_proxies_and_shared_volumes(project: Project, tmp_path: Path) -> None:
    (tmp_path / "docker").mkdir()
    (tmp_path / "docker/config.json").write_text('{"proxies": {"default": {"noProxy": "shop.test"}}}')
    hook = {"command": ["sh", "-c", "echo $$WORD >> log"], "working_dir": "/out"}
    web = {
        "command": ["sh", "-c", "trap 'echo signal >> /out/log; exit' 37; sleep 300 & wait"],
        "stop_signal": "SIGRTMIN+3",
        "post_start": [hook | {"environment": {"WORD": "started"}}],
        "pre_stop": [hook | {"environment": {"WORD": "stopping"}}, {"command": "false"}],
        "volumes": ["./out:/out"],
        "volumes_from": ["data:ro"],
        "depends_on": {"data": {"condition": "service_completed_successfully"}},
        "ulimits": {"nofile": 99},
        "extra_hosts": ["one=192.0.2.1"],
        "hostname": "mail",
        "domainname": "example.test",
        "read_only": True,
        "healthcheck": {"disable": True},
    }
    write(project, web=web, data={"command": "touch /data/seed", "volumes": ["/data"]})
    project.run("up", "-d")
    shown = project.run("exec", "web", "sh", "-c", "busybox hostname -f; echo >> /etc/hosts || echo read-only")
    assert shown.stdout.split() == ["mail.example.test", "read-only"]
    for verb in ("exec", "run"):
        words = project.run(
            verb, "web", "sh", "-c", "ulimit -n; echo $NO_PROXY; ls /data; cat /etc/hosts"
        ).stdout.split()
        assert words[:3] == ["99", "shop.test", "seed"]
        assert words[words.index("one") - 1] == "192.0.2.1"
    assert '"Soft": 99' in project.run("service", "inspect", "--pretty", "web").stdout
    write(project, web=web, data={"command": "touch /data/new", "volumes": ["./other:/data"]})
    project.run("up", "-d")
    assert project.run("exec", "web", "ls", "/data").stdout.split() == ["new"]
    project.run("down")
    assert (tmp_path / "out/log").read_text().split() == ["started", "stopping", "signal"] * 2


def test_up_reports_a_failed_hook(project: Project) -> None:
    write(project, web={"post_start": [{"command": ["sh", "-c", "echo broken; exit 3"]}]})
    said = project.run("up", "-d", expect=1).stderr
    assert "post_start hook sh exited with code 3" in said
    assert said.count("broken") == 1


@pytest.mark.parametrize(
    ("keys", "cause"),
    [
        (
            {"platform": "linux/s390x", "pull_policy": "never"},
            "box:1 for linux/s390x not found, and pull_policy is never",
        ),
        (
            {"volumes": [{"type": "bind", "source": "./gone", "target": "/a", "bind": {"create_host_path": False}}]},
            "does not exist, and create_host_path is false",
        ),
    ],
)
def test_a_forbidden_pull_or_host_path_is_reported(project: Project, keys: dict[str, object], cause: str) -> None:
    write(project, web=keys)
    assert cause in project.run("run", "web", "true", expect=None).stderr


def test_an_image_is_mounted_if_the_engine_can(project: Project, engine: OwnEngine) -> None:
    write(project, web={"volumes": [{"type": "image", "source": "box:1", "target": "/a", "image": {"subpath": "bin"}}]})
    done = project.run("run", "web", "ls", "/a", expect=None)
    if engine.docker("version", "--format", "{{.Server.APIVersion}}").stdout >= b"1.48":
        assert "busybox" in done.stdout, done.stderr
    else:
        assert "type: image needs an engine with API version 1.48" in done.stderr


def test_pull_policy_decides_whether_a_present_image_is_pulled(project: Project, engine: OwnEngine) -> None:
    with own_registry() as image:
        engine.docker("tag", "box:1", image)
        local = engine.docker("images", "--quiet", image).stdout
        for policy, is_pulled in (("daily", False), ("always", True)):
            write(project, web={"image": image, "pull_policy": policy, "platform": "linux/amd64", "scale": 0})
            project.run("up", "-d")
            assert (engine.docker("images", "--quiet", image).stdout != local) == is_pulled


def test_build_keys_reach_the_builder(project: Project, engine: OwnEngine) -> None:
    engine.docker("tag", "box:1", "built")
    build = {
        "dockerfile_inline": "FROM box:1\nRUN ulimit -n > /seen; cat /etc/hosts >> /seen\n",
        "ulimits": {"nofile": 77},
        "extra_hosts": ["one=192.0.2.1"],
        "labels": {"team": "a"},
        "tags": ["second"],
        "no_cache": True,
        "provenance": False,
    }
    write(project, web={"image": "built", "pull_policy": "build", "build": build})
    assert {"77", "192.0.2.1"} <= set(project.run("run", "web", "cat", "/seen").stdout.split())
    assert engine.docker("inspect", "--format", "{{.Config.Labels.team}}", "second").stdout == b"a\n"


def test_a_volume_with_a_private_selinux_label_is_mounted_and_removed(project: Project, engine: OwnEngine) -> None:
    write(project, web={"volumes": ["private:/data:Z"]})
    assert "ignored" not in project.run("up", "-d").stderr
    container = engine.docker("ps", "--quiet", "--latest").stdout.decode().strip()
    (mount,) = [one for one in json.loads(engine.docker("inspect", container).stdout)[0]["Mounts"] if one.get("Name")]
    assert mount["Mode"] == "rw,Z"
    project.run("down", "--volumes")
    assert mount["Name"] not in engine.docker("volume", "ls").stdout.decode()


def test_down_names_the_containers_and_processes_that_it_has_killed(project: Project) -> None:
    deaf = {"stop_signal": "SIGTERM", "stop_grace_period": "1s"}  # As PID 1, `sleep` ignores that signal.
    child = ["sh", "-c", "(trap '' TERM; touch ready; exec sleep 300); true"]
    process = {"image": None, "command": child, "healthcheck": {"test": "test -e ready"}}
    write(project, db=deaf, wrapped=deaf | process, web={})
    project.run("up", "-d")
    assert re.findall(r"(\w+) was killed", project.run("down").stderr) == ["db", "wrapped"]
