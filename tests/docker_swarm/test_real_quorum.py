"""After a history of membership changes on three real managers, exactly as many can be killed as `status` says."""

import json
import random
import re
import shlex
from functools import partial

import pytest

from tests.docker_swarm.projects import Project
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for

pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

NAMES = ("n1", "n2", "n3")
HISTORIES = {
    "leave n3, join_manager n3": 0,
    "leave n3, join_manager n3, follow_advice n3": 1,
    "leave n1, join_worker n1, promote n1": 0,
    "leave n3, join_manager n3, demote n2": 0,
    "leave n3, join_manager n3, demote n3": 0,
    "demote n2, leave n2, join_manager n2": 1,
    "demote n1, promote n1": 1,
    "leave n2": 0,
}
"""Each history, with the number of managers that may fail after it. n1 is the first leader."""
RANDOM_STEPS = 5
ROLE_AFTER = {
    "manager": {"leave": None, "demote": "worker"},
    "worker": {"leave": None, "promote": "manager"},
    None: {"join_manager": "manager", "join_worker": "worker"},
}

chance = random.SystemRandom()  # new histories in every run; a failure prints its own
eventually = partial(wait_for, timeout_s=180, interval_max_s=1)


class Machines:
    """Plays steps on a real swarm. Its waits ask only Docker, and never swarmtui."""

    def __init__(self, swarm, directory):
        self.nodes = {node.name: node for node in swarm.nodes}
        self.roles = dict.fromkeys(NAMES, "manager")  # of the machines that are in the swarm
        self.project = Project(directory, swarm)

    @property
    def managers(self):
        return [self.nodes[name] for name, role in self.roles.items() if role == "manager"]

    def play(self, history):
        eventually(self._has_settled, "the swarm to form")
        for step in history.split(", "):
            verb, name = step.split()
            getattr(self, verb)(name)
            eventually(self._has_settled, f"Docker to finish: {step}")

    def leave(self, name):
        self.nodes[name].docker("swarm", "leave", "--force")
        del self.roles[name]

    def join_manager(self, name):
        self._join(name, "manager")

    def join_worker(self, name):
        self._join(name, "worker")

    def promote(self, name):
        self.managers[0].docker("node", "promote", self._id_of(name))
        self.roles[name] = "manager"

    def demote(self, name):
        self.roles[name] = "worker"
        self.managers[0].docker("node", "demote", self._id_of(name))

    def follow_advice(self, name):
        problems = json.loads(self.status("--format", "json"))["problems"]
        (advice,) = (problem["next_step"] for problem in problems if problem["subject"].startswith(name))
        demotion, context, removal = re.search(r"swarmtui (.*) && docker --context (\S+) (.*)", advice).groups()
        self.project.run(*shlex.split(demotion))
        self.nodes[context].docker(*shlex.split(removal))
        assert "HEALTHY" in self.status()

    def status(self, *words):
        return self.project.run("--docker", ",".join(NAMES), "status", *words).stdout

    def kill(self, *, is_leader):
        (leader_id,) = (entry["ID"] for entry in eventually(self._entries, "a leader") if _is_leader(entry))
        victim = chance.choice([node for node in self.managers if (self._id_of(node.name) == leader_id) == is_leader])
        victim.kill()
        del self.roles[victim.name]

    def write(self):
        return self.managers[0].run("config", "create", f"probe{chance.getrandbits(64)}", "-", stdin=b"x")

    def _join(self, name, role):
        manager = self.managers[0]
        token = manager.docker("swarm", "join-token", "--quiet", role)
        self.nodes[name].docker("swarm", "join", "--token", token, manager.ip)
        self.roles[name] = role

    def _id_of(self, name):
        return self.nodes[name].docker("info", "--format", "{{.Swarm.NodeID}}")

    def _entries(self):
        return list(map(json.loads, self.managers[0].run("node", "ls", "--format", "{{json .}}").stdout.splitlines()))

    def _has_settled(self):
        """Whether each machine has its role, and Docker has noticed which entries were left behind."""
        entries = self._entries()
        if not any(map(_is_leader, entries)):
            return False
        ids = set(map(self._id_of, self.roles))
        for entry in entries:
            is_current = entry["ID"] in ids
            if entry["Status"] != ("Ready" if is_current else "Down"):
                return False
            if self.roles.get(entry["Hostname"]) != "manager":
                allowed = ("",) if is_current else ("", "Unreachable")
            else:  # Docker takes the machine's answers for those of its old entry too
                allowed = ("Leader", "Reachable") if is_current else ("", "Reachable")
            if entry["ManagerStatus"] not in allowed:
                return False
        acting = {name for name in self.roles if not self.nodes[name].run("node", "ls").returncode}
        return acting == {node.name for node in self.managers}


def _is_leader(entry):
    return entry["ManagerStatus"] == "Leader"


def random_history():
    """Return steps that keep a quorum, and two managers, so that one is left to ask after a kill."""
    roles = dict.fromkeys(NAMES, "manager")
    old_entries = 0
    steps = []
    while len(steps) < RANDOM_STEPS:
        name = chance.choice(NAMES)
        verb, role = chance.choice(list(ROLE_AFTER[roles[name]].items()))
        managers_after = list((roles | {name: role}).values()).count("manager")
        old_entries_after = old_entries + (verb == "leave" and roles[name] == "manager")
        if managers_after > max(1, old_entries_after):
            roles[name] = role
            old_entries = old_entries_after
            steps.append(f"{verb} {name}")
    return ", ".join(steps)


def check_tolerance(history, directory):
    """Check what `status` promises after the history by killing managers, and return that number."""
    print(history)
    with real_swarm(managers=3) as swarm:
        machines = Machines(swarm, directory)
        machines.play(history)
        status = machines.status()
        print(status)
        may_fail = int(re.search(r"(\d) may fail|one more failure stops writes", status)[1] or 0)
        for _ in range(may_fail):
            machines.kill(is_leader=True)
        eventually(lambda: not machines.write().returncode, f"a write after {may_fail} failures")
        machines.kill(is_leader=False)  # the leader stays, so an election cannot be why the write fails
        assert re.search("leader|deadline", machines.write().stderr.decode())
    return may_fail


@pytest.mark.parametrize("history", HISTORIES)
def test_as_many_managers_can_be_killed_as_status_says(history, tmp_path):
    assert check_tolerance(history, tmp_path) == HISTORIES[history]


@pytest.mark.parametrize("attempt", range(2))
def test_status_is_right_after_a_random_history(attempt, tmp_path):
    check_tolerance(random_history(), tmp_path)
