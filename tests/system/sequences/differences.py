"""The differences from Docker Compose that the comparison allows. Each quotes the manual, and a test checks the quote.

A difference rewrites a command so that Compose does what swarmtui does. Both then stay in the same state, and the
rest of the sequence is compared without exceptions.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import PurePath

from tests.system.sequences.model import Project

COMMANDS = "docs/reference/compose.md"


@dataclass
class Call:
    """One command for Compose, and the model before and after it."""

    before: Project
    after: Project
    files: list[str]
    verb: str
    options: list[str]
    arguments: list[str]
    then: list[str] = field(default_factory=list)  # a second command
    same_code: bool = True
    comparable: bool = True  # False ends the comparison

    @property
    def words(self) -> tuple[str, ...]:
        return (*self.files, self.verb, *self.options, *self.arguments)


@dataclass(frozen=True)
class Difference:
    page: str
    quote: str
    rewrite: Callable[[Call], None]


def _wait_for_health(call: Call) -> None:
    if call.verb in ("up", "start") and call.after.running:
        call.options.append("--wait")


def _keep_scale(call: Call) -> None:
    web = call.after.services.get("web")
    if call.verb == "up" and web and web.replicas != web.definition.replicas and call.arguments in ([], ["web"]):
        call.options += ["--scale", f"web={web.replicas}"]


def _scale_only(call: Call) -> None:
    if call.verb == "scale":
        call.options.append("--no-deps")
        call.comparable = call.after.services["web"].spec == call.after.in_file("web", "dev")


def _scale_waits(call: Call) -> None:
    """Compose's `scale` has no --wait, and succeeds with a version that crashes."""
    if call.verb == "scale" and call.after.wanted("web") and call.after.services["web"].broken:
        call.same_code = False


def _whole_cluster(call: Call) -> None:
    """Given only a project name, Compose acts on everything with that label, and not on what the file lists."""
    if call.verb in ("down", "stop", "start", "restart"):
        call.files = ["-p", PurePath(call.after.files.directory).name]


def _need_cluster(call: Call) -> None:
    if call.verb in ("down", "stop", "start", "restart") and not call.before.running:
        call.same_code = call.verb == "down" and call.before.exists


def _restart_after_kill(call: Call) -> None:
    if call.verb == "kill":
        call.verb, call.options = "restart", ["--timeout", "0"]


def _stop_dependencies(call: Call) -> None:
    if call.verb == "run" and not call.after.running:
        call.then = ["down"]


def _nothing(call: Call) -> None:
    """No option makes Compose update replica by replica. `comparison.observe` leaves out a service that failed."""


DIFFERENCES = (
    Difference(COMMANDS, "returns once the tasks are ready", _wait_for_health),
    Difference(COMMANDS, "can leave old replicas running", _nothing),
    Difference(COMMANDS, "The next `up` keeps this number", _keep_scale),
    Difference(COMMANDS, "Does not apply changes to the file", _scale_only),
    Difference(COMMANDS, "exits with 1 if they fail", _scale_waits),
    Difference(COMMANDS, "apply to the whole cluster", _whole_cluster),
    Difference(COMMANDS, "exit with code 4", _need_cluster),
    Difference(COMMANDS, "`kill` simulates a crash, so the restart policy applies", _restart_after_kill),
    Difference(COMMANDS, "Stops the cluster afterwards if it started it", _stop_dependencies),
)


def for_compose(words: tuple[str, ...], before: Project, after: Project) -> Call:
    files = words[: 2 * words.count("-f")]
    verb, *rest = words[len(files) :]
    options = [word for word in rest if word.startswith("-")]
    call = Call(before, after, list(files), verb, options, rest[len(options) :])
    for difference in DIFFERENCES:
        difference.rewrite(call)
    return call
