"""Parameters shared by several Compose-style commands."""

from swarmtui.commands.framework.command import Completes, flag, option, positional
from swarmtui.objects.notations import parse_count
from swarmtui.objects.quantities import parse_duration_s

PULL_POLICIES = ("always", "missing", "never")
DEPLOY_TIMEOUT = option(
    "--timeout", "With --docker: maximum time to wait (default: 10m)", metavar="DURATION", reader=parse_duration_s
)


def parse_seconds(text: str) -> float:
    """Parse a duration or, as in Compose, a plain number of seconds."""
    return parse_duration_s(f"{text}s" if text.isdecimal() else text)


def parse_pull_policy(text: str) -> str:
    if text not in PULL_POLICIES:
        raise ValueError(f"invalid pull policy {text!r}: expected one of {', '.join(PULL_POLICIES)}")
    return text


SERVICES = positional(
    "names", "Default: all services", required=False, repeated=True, completes=Completes.SERVICE, metavar="SERVICE"
)
REPLICA = option("--index", "Number of the replica", metavar="N", reader=parse_count)
NO_COLOR = flag("--no-color", "Do not colour the output")
REMOVE_ORPHANS = flag("--remove-orphans", "Remove services that were deleted from the project file")
TIMEOUT = option(
    "-t --timeout",
    "Kill tasks after this long, if their grace period is longer",
    metavar="SECONDS",
    reader=parse_seconds,
)
IMAGE_OPTIONS = (
    option("--pull", "Pull images first: always, missing or never", metavar="POLICY", reader=parse_pull_policy),
    flag("--quiet-pull", "Hide the progress of pulls"),
    flag("--quiet-build", "Hide the build output"),
)
