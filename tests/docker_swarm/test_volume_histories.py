"""Random histories on a real swarm of three nodes, in which no task may start on an empty or a stale volume.

Each task first copies the rows that it finds to a directory of the test, which all nodes share. After each step that
leaves the database running, the test adds a row. At first, the stack is that of `docker stack deploy`.
`db` keeps its rows in a volume, and `files` in a bind mount that every node has. Only the manager has a context.
"""

import random
import re
from functools import partial

import pytest

from tests.docker_swarm.advice.following import Operator, eventually
from tests.docker_swarm.projects import box
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = [pytest.mark.cluster, pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())]

REPORT = "cat /data/rows > /seen/.$TASK; mv /seen/.$TASK /seen/$TASK"

WRITERS = ("app_db", "app_files")


class History:
    def __init__(self, operator, seed):
        self.operator = operator
        self.swarm = operator.swarm
        self.random = random.Random(seed)
        self.seen = operator.directory / "seen"
        self.rows = []
        self.judged = set()
        self.release = 0
        self.home = self.random.choice(self.swarm.nodes[1:])  # a worker, so that the swarm outlives it

    def begin(self):
        """Start the database on its node, without a constraint that would keep it there."""
        self.seen.mkdir()
        for node in self.swarm.nodes:
            (self.operator.directory / node.name).mkdir()
        self.swarm.docker("swarm", "update", "--dispatcher-heartbeat=1s")
        others = [node.name for node in self.swarm.nodes if node is not self.home]
        for name in others:
            self.swarm.docker("node", "update", "--availability=pause", name)
        self.write_file(has_backup=False)
        self.deploy_with_docker()
        self.add_row()
        for name in others:
            self.swarm.docker("node", "update", "--availability=active", name)

    def write_file(self, *, has_backup=True, then="exec sleep 1000", failure_action="pause"):
        def service(mount, command):
            settings = {
                "labels": {"swarmtui.shared-volumes": "/seen"},
                "update_config": {"monitor": "1s", "failure_action": failure_action},
                "rollback_config": {"monitor": "1s"},
                "restart_policy": {"delay": "1s"},
            }
            variables = {"TASK": "{{.Task.ID}}", "RELEASE": str(self.release)}
            script = f"{REPORT}; {command}".replace("$", "$$")
            return box(script, settings, volumes=[mount, f"{self.seen}:/seen"], environment=variables)

        directory = f"{self.operator.directory}/{{{{.Node.Hostname}}}}"  # the nodes share one file system
        services = {"db": service("rows:/data", then), "files": service(f"{directory}:/data", "exec sleep 1000")}
        if has_backup:
            services["backup"] = service("rows:/data:ro", "exec sleep 1000")
        self.operator.write(services, volumes={"rows": {}})
        path = self.operator.directory / "compose.yaml"
        path.write_text(path.read_text().replace('"name": "app", ', ""))  # the docker command rejects that key

    def deploy_file(self, *words, expect=0):
        self.operator.deploy("--resolve-image=never", *words, "app", expect=expect)

    def deploy_with_docker(self):
        file = str(self.operator.directory / "compose.yaml")
        self.swarm.docker("stack", "deploy", "--detach", "--resolve-image=never", "-c", file, "app")

    def change(self, line):
        return self.operator.type(f"--write {line}")

    def find_container(self, service_name):
        """Return the node and the container of the service, once every task that should run has reported."""
        tasks = [task for task in self.swarm.get("/tasks") if task["DesiredState"] in ("ready", "running")]
        if not all(task["Status"]["State"] == "running" and (self.seen / task["ID"]).exists() for task in tasks):
            return None
        service = self.swarm.get(f"/services/{service_name}")
        for task in tasks:
            if task["Spec"]["ContainerSpec"] == service["Spec"]["TaskTemplate"]["ContainerSpec"]:
                name = self.swarm.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"]
                (node,) = (node for node in self.swarm.nodes if node.name == name)
                return node, task["Status"]["ContainerStatus"]["ContainerID"]
        return None

    def add_row(self):
        found = [eventually(partial(self.find_container, name), name) for name in WRITERS]
        self.judge_new_tasks()
        row = f"row-{len(self.rows)}"
        self.rows.append(row)
        for node, container in found:
            rows = node.docker("exec", container, "sh", "-c", f"echo {row} >> /data/rows; cat /data/rows")
            assert (node.name, rows.split()) == (self.home.name, self.rows)

    def judge_new_tasks(self):
        """A task that has started during a step must have every row, except one that is added while it starts."""
        for report in set(self.seen.glob("[!.]*")) - self.judged:
            found = report.read_text().split()
            assert found == self.rows or (found and found == self.rows[:-1]), report.name
            self.judged.add(report)

    def deploy(self):
        self.release += 1
        self.write_file()
        self.deploy_file("--detach")

    def fail_and_roll_back(self):
        self.write_file(then="exit 1")
        self.deploy_file(expect=1)
        self.change("service rollback app_db")

    def fail_and_let_docker_roll_back(self):
        self.write_file(then="exit 1", failure_action="rollback")
        self.deploy_file(expect=1)

    def scale(self):
        self.change("scale app_db=0 app_files=0")
        self.change(f"scale app_db={self.random.choice((1, 2))} app_files=1")

    def drain(self):
        self.change(f"drain --detach=false {self.home.name}")
        self.operator.wait_for_status(f"app_db: waits for {self.home.name}, which has its volume app_rows")
        self.change(f"activate {self.home.name}")

    def drop_pins(self):
        """The file is first deployed with its pins, so that the docker command replaces no task."""
        self.deploy()
        self.add_row()
        self.deploy_with_docker()
        status = self.operator.type("status")
        assert all(f"{name}: no constraint keeps it" in status for name in WRITERS)

    def kill_node(self):
        for command in re.findall("to pin it, use: (.*)", self.operator.type("status")):
            self.operator.paste(command)
        self.home.kill()
        self.operator.wait_for_status(f"app_db: waits for {self.home.name}, which has its volume app_rows and is down")
        self.home.start()

    def remove_stack(self):
        self.change("stack rm app")
        self.write_file()
        self.deploy_file("--detach")

    def run(self):
        assert self.change("run app_db cat /data/rows").split() == self.rows

    def choose_steps(self):
        """Return every step once. No dead node comes first: nothing protects a service before our first command."""
        steps = [
            self.deploy,
            self.fail_and_roll_back,
            self.fail_and_let_docker_roll_back,
            self.scale,
            self.drain,
            self.remove_stack,
            self.drop_pins,
        ]
        self.random.shuffle(steps)
        for step in (self.kill_node, self.run):
            steps.insert(self.random.randint(1, len(steps)), step)
        return steps


@pytest.mark.parametrize(
    "seed",
    [pytest.param(1, marks=pytest.mark.slow), *(pytest.param(seed, marks=pytest.mark.release) for seed in (2, 5))],
)
def test_no_task_starts_on_an_empty_or_stale_volume(tmp_path, seed):
    with real_swarm(workers=2) as swarm:
        history = History(Operator(tmp_path, swarm, "n1"), seed)
        history.begin()
        for step in history.choose_steps():
            print(step.__name__)
            step()
            history.add_row()
        owners = [node for node in swarm.nodes if "app_rows" in node.docker("volume", "ls", "--quiet").split()]
        assert owners == [history.home]
