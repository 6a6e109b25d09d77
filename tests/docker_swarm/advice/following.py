"""An operator who runs the commands that swarmtui prints, in a shell and exactly as they are printed."""

import json
import re
import shlex
import subprocess
from functools import partial

from tests.docker_swarm.projects import Project
from tests.support.shell import PYTHON
from tests.support.waiting import wait_for

COMMAND_LIMIT_S = 150
COMMAND_END = r"(?:;|, or |, which |\. See |$)"

eventually = partial(wait_for, timeout_s=180, interval_max_s=1)


def command_after(text, lead):
    """Return the command that follows the words `lead` in a message."""
    found = re.search(rf"{re.escape(lead)}\s+(.*?){COMMAND_END}", text, re.MULTILINE)
    assert found, f"{lead!r} is not in: {text}"
    return found[1]


class Operator(Project):
    """Has a project, and the contexts of a real swarm."""

    def __init__(self, directory, swarm, contexts="n1"):
        super().__init__(directory, swarm, contexts)
        self.contexts = contexts

    def type(self, line, expect=0):
        """Run `swarmtui --docker CONTEXTS LINE`, and return all its output."""
        done = self.run("--docker", self.contexts, *shlex.split(line), expect=expect)
        return done.stdout + done.stderr

    def status(self):
        return json.loads(self.run("--docker", self.contexts, "status", "--format=json").stdout)

    def wait_for_status(self, words):
        """Return the text of `status` once it has these words."""

        def poll():
            text = self.type("status", expect=None)
            return text if words in text else ""

        return eventually(poll, f"status to say {words!r}")

    def follow(self, text, lead, *, expect=0, stdin="", **placeholders):
        """Run the command that follows `lead` in the text, with its placeholders filled in."""
        command = command_after(text, lead)
        for placeholder, value in placeholders.items():
            assert placeholder in command
            command = command.replace(placeholder, value)
        return self.paste(command, expect=expect, stdin=stdin)

    def enter_shell(self, command, line):
        """Run a command that opens a shell on a terminal, type a line there, and return what the terminal showed."""
        return self.paste(shlex.join(["script", "-qec", command, "/dev/null"]), stdin=f"{line}; exit\n")

    def paste(self, command, *, expect=0, stdin=""):
        """Run a line in a shell, and return all its output. A docker command without a context goes to n1."""
        done = subprocess.run(
            ["sh", "-c", f'swarmtui() {{ {PYTHON} -m swarmtui "$@"; }}; {command}'],
            cwd=self.directory,
            env=self.environment | {"DOCKER_HOST": self.swarm.nodes[0].address},
            input=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_LIMIT_S,
            check=False,
        )
        assert done.returncode == expect, (command, done.stdout)
        return done.stdout
