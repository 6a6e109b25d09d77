"""A deploy warns if a task may lose its data, or if a variable gets its value from the deploying shell."""

import pytest

from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, templates, write, write_text
from tests.commands.docker_swarm.stack_files import shell as shell

pytestmark = pytest.mark.slow

CHANGED = {"command": ["serve"]}


@pytest.fixture
def task(shell, fake_swarm):
    """The only task of shop_db. It runs on n2, with the volume shop_data."""
    fake_swarm.add_service("shop_db", stack="shop")
    (task,) = fake_swarm.tasks_of("shop_db")
    task["NodeID"] = fake_swarm.find("nodes", "n2")["ID"]
    options = {"Labels": {"com.docker.stack.namespace": "shop"}}
    mount = {"Type": "volume", "Source": "shop_data", "Target": "/data", "VolumeOptions": options}
    for template in templates(fake_swarm):
        template["ContainerSpec"]["Mounts"] = [mount]
    return task


def moves(shell, constraints=(), volume=None):
    """Change the command of db, and return the warnings about its data."""
    db = {"image": "box:1", "volumes": ["data:/data"], "deploy": {"placement": {"constraints": list(constraints)}}}
    write({"db": db | CHANGED}, volumes={"data": volume or {}})
    return [line for line in shell(DRY_RUN).err.splitlines() if "is not copied to other nodes" in line]


@pytest.mark.parametrize("constraints", [[], ["node.hostname != n1"]])
def test_a_replaced_task_gets_the_node_of_its_data_and_the_constraint_for_it(shell, task, constraints):
    (warning,) = moves(shell, constraints)
    assert "volume shop_data" in warning
    assert warning.endswith('to keep it on n2, add the placement constraint "node.hostname == n2"')


def test_there_is_no_warning_if_the_task_cannot_leave_its_data(shell, fake_swarm, task):
    assert not moves(shell, ["node.hostname == n2"])
    assert not moves(shell, volume={"driver_opts": {"type": "nfs"}})
    for name in ("n1", "n3"):
        fake_swarm.find("nodes", name)["Spec"]["Availability"] = "drain"
    assert not moves(shell)


def test_a_task_that_never_ran_does_not_hide_the_node_with_the_data(shell, fake_swarm, task):
    status = {"State": "preparing", "Timestamp": task["Status"]["Timestamp"]}
    fake_swarm.tasks["next"] = task | {"ID": "next", "NodeID": fake_swarm.find("nodes", "n3")["ID"], "Status": status}
    task["Status"] |= {"State": "shutdown", "ContainerStatus": {"ContainerID": "c"}}
    task["DesiredState"] = "shutdown"
    (warning,) = moves(shell)
    assert "to keep it on n2," in warning


def test_replicas_get_a_warning_only_if_they_are_replaced_and_a_node_lacks_their_volume(shell, fake_swarm, task):
    def warnings(**changes):
        write({"web": WEB | {"volumes": ["data:/data"]} | changes}, volumes={"data": {}})
        return shell(DRY_RUN).err

    assert "is not copied to other nodes" not in warnings(**CHANGED)
    fake_swarm.add_node("n4")
    assert "may start on other nodes than n1, n2, n3" in warnings(**CHANGED)
    assert "is not copied to other nodes" not in warnings()


def test_an_empty_variable_that_docker_fills_is_named_without_its_value(shell, monkeypatch):
    for name in ("TOKEN", "DEBUG", "PASSED", "FIXED"):
        monkeypatch.setenv(name, "of-the-runner")
    monkeypatch.setenv("EMPTY_HERE_TOO", "")
    write_text("web.env", "DEBUG=\n")
    environment = {"TOKEN": "", "NOT_SET_HERE": "", "EMPTY_HERE_TOO": "", "PASSED": None, "FIXED": "1"}
    write({"web": WEB | {"env_file": "web.env", "environment": environment}})
    result = shell(DRY_RUN)
    warned = [line.split()[1] for line in result.err.splitlines() if "value from this shell" in line]
    assert warned == ["DEBUG", "TOKEN"]
    assert "of-the-runner" not in result.out + result.err


@pytest.mark.parametrize("command", ["stack config", DRY_RUN, f"{DRY_RUN} --ordered"])
def test_pre_start_steps_are_left_out_with_one_warning(shell, command):
    write({"web": WEB | {"pre_start": [{"command": ["migrate"]}]}, "api": WEB | {"pre_start": []}})
    result = shell(command)
    (warning,) = (line for line in result.err.splitlines() if "pre_start" in line)
    assert warning.startswith("web: pre_start is left out: its steps do not run on Docker Swarm")
    assert "a migration service" in warning
    assert "--ordered" in warning
    assert "migrate" not in result.out
