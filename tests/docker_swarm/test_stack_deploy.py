"""`stack deploy` and `stack rm` with `--docker`, on real swarms."""

import base64
import json
import os
import pty
import re
import shutil
import signal

import pytest

from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.objects.stacks import STACK_LABEL
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.advice.following import command_after
from tests.docker_swarm.projects import PASSWORD, REGISTRY, Project, box, private_registry
from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import IMAGE, busybox_archive, why_unavailable

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


@pytest.fixture
def project(tmp_path, one_node_swarm):
    return Project(tmp_path, one_node_swarm)


def test_only_a_changed_secret_replaces_tasks_and_values_arrive_as_written(project, tmp_path):
    out = tmp_path / "o$ut"
    out.mkdir()
    (tmp_path / "key").write_text("from a file\n")
    command = 'echo "$$(cat /run/secrets/key /run/secrets/token /motd) $$PRICE" > /out/seen; exec sleep 1000'
    files = {"secrets": ["token", "key"], "configs": ["motd"], "volumes": ["./o$$ut:/out"]}
    project.write(
        {"web": box(command, environment={"PRICE": "$PRICE"}, **files), "db": box(networks=["default"])},
        secrets={"token": {"environment": "TOKEN"}, "key": {"file": "key", "external": False}},
        configs={"motd": {"content": " $$HOME"}},
        # Docker sometimes keeps listing an overlay network that it has removed (docker/for-linux#531).
        networks={"host": {"external": True}, "default": {"driver": "bridge"}},
    )
    project.environment |= {"TOKEN": "pa$$word1", "PRICE": "$5 ${HOME} $$"}
    output = project.deploy()
    assert "stack app is healthy" in output
    assert (out / "seen").read_text() == "from a file\npa$$word1 $HOME $5 ${HOME} $$\n"
    before = {name: project.swarm.running_tasks(name) for name in ("app_web", "app_db")}

    assert "Creating" not in project.deploy()
    assert {name: project.swarm.running_tasks(name) for name in before} == before

    project.environment["TOKEN"] = "pa$$word2"
    output += project.deploy()
    assert "pa$$word2" in (out / "seen").read_text()
    assert project.swarm.running_tasks("app_db") == before["app_db"]
    assert project.names("secret") == ["app_key", "app_token", "app_token.v2"]
    assert not any(text in output for text in ("pa$", "from a file", "$5", "--detach", "could not be accessed"))

    project.run(*project.options, "stack", "rm", "app")
    assert project.names("service") == project.names("secret") == project.names("config") == []
    assert "app_default" not in project.names("network")


def test_every_problem_is_named_before_anything_changes(project):
    project.swarm.create_service("app_taken", "--replicas=0")
    project.swarm.create_service("proxy", "--replicas=0", "--publish=mode=host,published=8000,target=80")
    services = {
        "process": {"command": "serve"},
        "web": box(ports=["8000-8001:80-81"], volumes=["./site:/site", "data:/data"], depends_on=["nightly"]),
        "twin": box(
            ports=[{"target": 80, "published": 8001}], networks=["edge"], secrets=["good", "gone", "unset", "empty"]
        ),
        "nightly": box() | {"x-swarmtui": {"schedule": "0 3 * * *"}},
        "built": box(image=f"{REGISTRY}/built", build="."),
        "absent": box(image=f"{REGISTRY}/absent"),
        "taken": box(),
        "a.b": box(),
    }
    secrets = {name: {"environment": name.upper()} for name in ("good", "unset", "empty")}
    external = {"external": True}
    project.write(services, secrets=secrets | {"gone": external}, networks={"host": external, "edge": external})
    project.environment |= {"GOOD": "value", "EMPTY": ""}
    output = project.deploy(expect=1)
    for text in (
        "process: Docker Swarm would not run a process",
        "web: port 8000-8001/tcp is public",
        "/site is not copied",
        "no data is copied from this machine to volume data",
        "nightly: Docker Swarm would not run it on its schedule",
        "web: port 8000-8001/tcp is already published by proxy",
        "twin: port 8001/tcp is already published by app_web",
        "external network edge is not in the swarm",
        "external secret gone is not in the swarm",
        "the variable UNSET is not set",
        "secret empty: Docker requires at least 1 byte",
        "then run: swarmtui build --push",
        f"absent: the swarm cannot pull {REGISTRY}/absent",
        "the manager has a copy",
        "app_taken exists outside this stack",
        "invalid service name 'app_a.b'",
        "nothing was changed",
    ):
        assert text in output
    assert (project.names("service"), project.names("secret")) == (["app_taken", "proxy"], [])


@pytest.mark.release
def test_a_deploy_passes_on_the_registry_login_and_never_erases_a_stored_one(project):
    swarm, image = project.swarm, f"{REGISTRY}/private"
    colleague = Project(project.directory, swarm)
    colleague.environment["DOCKER_CONFIG"] = str(shutil.copytree(swarm.config, project.directory / "colleague"))

    def pulls(image_id):
        """Whether a node that lacks the image can start a task."""
        swarm.docker("service", "scale", "--detach", "app_web=0")
        wait_until(lambda: not swarm.docker("ps", "-aq", f"--filter=ancestor={image_id}"), "the image to be unused")
        swarm.docker("image", "rm", "--force", image_id)
        return project.run(*project.options, "service", "scale", "app_web=1", expect=None).returncode == 0

    with private_registry(swarm):
        swarm.docker("login", "--username=tester", "--password-stdin", REGISTRY, stdin=PASSWORD.encode())
        swarm.docker("import", "--change=ENV PRIVATE=1", "-", image, stdin=busybox_archive())
        swarm.docker("push", image)
        project.write({"web": box()})
        project.deploy()
        project.run(*project.options, "service", "update", "--image", image, "app_web")
        swarm.docker("logout", REGISTRY)
        project.write({"web": box(image=image)})
        assert "keeps the image it has" in colleague.deploy()
        image_id = swarm.inspect("image", image)["Id"]
        assert pulls(image_id)

        config = project.directory / "colleague/config.json"
        config.write_text(json.dumps({"auths": {"https://index.docker.io/v1/": {"auth": "YTpi"}}}))
        project.write({"web": box(image=image, user="0"), "other": box()})
        assert "would erase the login" in colleague.deploy(expect=1)
        project.write({"web": box(image=image), "other": box()})
        assert "would erase the login" not in colleague.deploy("--dry-run")  # web is unchanged, and is not sent

        update = (*project.options, "service", "update", "--with-registry-auth", "--detach", "app_web")
        assert "keeps the login it has" in project.run(*update).stderr
        assert pulls(image_id)
        swarm.docker("service", "update", "--detach", "--with-registry-auth", "app_web")  # erases the stored login
        swarm.docker("login", "--username=tester", "--password-stdin", REGISTRY, stdin=PASSWORD.encode())
        project.run(*update)
        swarm.docker("logout", REGISTRY)
        assert pulls(image_id)

        login = base64.b64encode(f"tester:{PASSWORD}".encode()).decode()
        project.environment["DOCKER_AUTH_CONFIG"] = json.dumps({"auths": {REGISTRY: {"auth": login}}})
        project.write({"web": box(image=image, deploy={"replicas": 0})})
        assert login not in project.deploy()
        swarm.docker("service", "update", "--detach", "--with-registry-auth", "app_web")
        said = project.deploy("--with-registry-auth", "--detach")
        renewal = command_after(said, "renew that with:").split()[1:]
        assert login not in said + project.run(*renewal).stderr
        assert pulls(image_id)


def test_prune_keeps_inactive_profiles_and_the_secret_of_a_rollback(project):
    idle = box(deploy={"replicas": 0})
    services = {"web": idle | {"secrets": ["token"]}, "debug": idle | {"profiles": ["debug"]}}
    for number, words in enumerate((["--profile=debug"], [], [], ["--prune"])):
        project.write(services if number else services | {"old": idle}, secrets={"token": {"environment": "TOKEN"}})
        project.environment["TOKEN"] = str(number)
        assert ("app_old is not in the file" in project.deploy("-d", *words)) == (not words)
    assert project.names("service") == ["app_debug", "app_web"]
    assert project.names("secret") == ["app_token.v2", "app_token.v3", "app_token.v4"]
    project.write({"web": box(deploy={"mode": "global"})})
    assert "cannot change a service's mode" in project.deploy(expect=1)


def test_declining_on_a_terminal_changes_nothing(project):
    (project.directory / "cluster.toml").write_text(
        f'[cluster]\nname = "app"\n[services.web]\nruntime = "container"\nimage = "{IMAGE}"\n'
    )
    ours, theirs = pty.openpty()
    with open(ours, "r+b", 0) as terminal, project.deploying(stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        question = b""
        while b"Continue?" not in question:
            question += terminal.read(4096)
        terminal.write(b"n\n")
        assert process.wait() == 1
    assert b"n1: deploy stack app" in question
    assert b"create service app_web" in question
    assert project.names("service") == []


def test_the_question_names_a_new_image_and_variables_but_no_values(project, monkeypatch):
    project.swarm.create_service("app_web", "--replicas=1", "--env=A=1", "--env=B=old", f"--label={STACK_LABEL}=app")
    project.write({"web": box(image="box:2", environment={"A": "1", "B": "new", "C": "$$"})})
    monkeypatch.chdir(project.directory)
    shell = Shell("n1", monkeypatch, machine=ThisMachine())
    shell.on_terminal(lambda: False)
    shell("--write stack deploy --resolve-image never", expect=1)
    question = re.sub(r"<hidden \w+>", "<hidden>", shell.questions[0])
    assert "Env.B: <hidden> -> <hidden>\n    Env.C: (none) -> <hidden>\n    Image: box:1 -> box:2\n" in question
    assert "Env.A" not in question
    assert "overwrites the spec that a rollback returns to" in shell.questions[0]


def test_a_timeout_and_ctrl_c_leave_the_deploy_to_docker(project):
    project.write({"web": box(deploy={"placement": {"constraints": ["node.labels.gpu==yes"]}})})
    with project.deploying() as process:
        assert any("no suitable node" in line for line in process.stdout)
        process.send_signal(signal.SIGINT)
        assert "Docker continues the deploy" in process.stdout.read()
        assert process.wait() in (130, -signal.SIGINT)
    assert "not healthy after 1 s" in project.deploy("--timeout=1s", expect=1)
    assert project.names("service") == ["app_web"]


def test_a_crash_loop_fails_the_deploy(project):
    project.write({"web": box("exit 3", {"update_config": {}})})
    assert "keeps failing: task: non-zero exit (3)" in project.deploy(expect=1)


@pytest.mark.release
def test_each_failure_is_reported_in_dockers_words(project):
    nowhere, slow = (
        {"placement": {"constraints": ["node.labels.gpu==yes"]}},
        {"restart_policy": {}, "update_config": {}},
    )
    cases = {
        "image": (box(deploy=slow, image=f"{REGISTRY}/absent"), f"{REGISTRY}/absent"),
        "node": (box(deploy=nowhere), "no suitable node"),
        "global": (box(deploy=nowhere | {"mode": "global"}), "no node is eligible"),
        "sick": (
            box(deploy=slow, healthcheck={"test": "false", "interval": "1s", "retries": 1}),
            "unhealthy container",
        ),
        "quits": (box("true", slow), "keeps failing: exit code 0"),
        "once": (box("exit 4", slow | {"restart_policy": {"condition": "none"}}), "non-zero exit (4)"),
        "job": (box("exit 5") | {"deploy": {"mode": "replicated-job"}}, "non-zero exit (5)"),
    }
    project.write({name: service for name, (service, _) in cases.items()} | {"fine": box()})
    lines = project.deploy("--quiet", "--resolve-image=never", expect=1).splitlines()
    for name, (_, text) in cases.items():
        assert any(f"app_{name}: " in line and text in line for line in lines), lines
    assert not any("app_fine: " in line for line in lines)


@pytest.mark.release
def test_a_failed_update_is_reported_and_the_next_deploy_repairs_it(project):
    def deploy(command, expect):
        actions = ("pause", "rollback")
        project.write(
            {one: box(command, {"update_config": {"failure_action": one}, "restart_policy": {}}) for one in actions}
        )
        return project.deploy(expect=expect)

    deploy("sleep 1000", 0)
    output = deploy("exit 7", 1)
    assert "rollback completed: task: non-zero exit (7)" in output
    assert "update paused due to failure" in output
    assert "service update app_pause" in deploy("exit 7", 1)
    deploy("sleep 2000", 0)


@pytest.mark.release
def test_jobs_and_one_off_services_complete_at_every_deploy(project):
    for version in "12":
        services = {
            "job": box(f"sleep 2; echo {version} >> /out/runs", volumes=[".:/out"])
            | {"deploy": {"mode": "replicated-job", "replicas": 2}},
            "each": box("true") | {"deploy": {"mode": "global-job"}},
            "migrate": box(f"echo {version}", {"update_config": {}}),
            "web": box(depends_on={"migrate": {"condition": "service_completed_successfully"}}),
        }
        project.write(services)
        output = project.deploy()
        assert (project.directory / "runs").read_text().count(version) == 2
        assert "app_migrate: 1/1 completed\n" in output
    assert "job: Docker runs a job again" in output


@pytest.mark.release
def test_three_nodes_pull_a_private_image_and_the_deploy_survives_its_leader(tmp_path):
    with real_swarm(managers=3) as swarm:
        project, image = Project(tmp_path, swarm, "n2"), f"{REGISTRY}/web"
        web = box(deploy={"replicas": 3}, image=image)
        project.write({"web": web})
        with private_registry(swarm):
            assert "cannot pull" in project.deploy(expect=1)
            swarm.docker("login", "--username=tester", "--password-stdin", REGISTRY, stdin=PASSWORD.encode())
            swarm.docker("tag", IMAGE, image)
            swarm.docker("push", image)
            assert "cannot pull" not in project.deploy()
        assert sorted(swarm.docker("service", "ps", "--format={{.Node}}", "app_web").split()) == ["n1", "n2", "n3"]
        tasks = swarm.running_tasks("app_web")
        assert "keeps the image it has" in project.deploy()
        assert swarm.running_tasks("app_web") == tasks

        project.write({"web": web | {"environment": {"VERSION": "2"}}})
        with project.deploying() as process:
            assert any("1/3 updated" in line for line in process.stdout)
            swarm.nodes[0].kill()
            output = process.stdout.read()
            assert process.wait() == 0, output
        assert "stack app is deployed, but not healthy (AT RISK)" in output
        nodes = swarm.nodes[1].docker("service", "ps", "-f", "desired-state=running", "--format={{.Node}}", "app_web")
        assert len(nodes.split()) == 3
        assert set(nodes.split()) <= {"n2", "n3"}  # the new leader places tasks on the first node that reports to it


def test_what_docker_would_refuse_stops_a_dry_run_and_a_deploy_before_it_prunes(project, tmp_path):
    project.write({"old": box(deploy={"replicas": 0})})
    project.deploy("--detach", "--resolve-image=never")
    (tmp_path / "key").write_text("value")
    services = {
        "constraint": box(deploy={"placement": {"constraints": ["node.role = manager"]}}),
        "dnsrr": box(deploy={"endpoint_mode": "dnsrr"}, ports=["8080:80"]),
        "memory": box(deploy={"resources": {"limits": {"memory": "512"}}}),
        "hostname": box(hostname="{{.Node.Name}}"),
        "ratio": box(deploy={"update_config": {"max_failure_ratio": 25}}),
        "ingress": box(networks=["ingress"]),
        "valid": box(networks=["back"], secrets=["key"]),
    }
    networks = {"host": {"external": True}, "ingress": {"external": True}}
    networks["back"] = {"ipam": {"config": [{"subnet": "10.9.0.0"}]}}
    project.write(services, networks=networks, secrets={"key": {"file": "key"}})
    for words in (["--dry-run"], []):
        output = project.deploy("--prune", "--resolve-image=never", *words, expect=1)
        for reason in (
            "constraint: invalid constraint 'node.role = manager'",
            "dnsrr: with the endpoint mode dnsrr",
            "memory: the memory limit is 512 bytes",
            "hostname: the hostname has a template",
            "ratio: UpdateConfig.MaxFailureRatio is 25",
            "ingress: a service cannot join the ingress network",
            "network app_back: invalid subnet '10.9.0.0'",
            "nothing was changed",
        ):
            assert reason in output
        assert (project.names("service"), project.names("secret")) == (["app_old"], [])
