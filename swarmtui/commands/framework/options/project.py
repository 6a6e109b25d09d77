"""The options that select a project: its files, profiles and variables."""

from swarmtui.commands.framework.command import Completes, flag, option
from swarmtui.objects.notations import check_name

FILE_OPTIONS = (
    option(
        "-f --file",
        "A cluster.toml, Compose file or Procfile; repeat to merge files; default: "
        "the nearest one in this directory or a parent",
        metavar="FILE",
        repeated=True,
        completes=Completes.FILE,
    ),
    option(
        "-p --project-name",
        "Project name; default: COMPOSE_PROJECT_NAME, the file's name key, or the directory's name",
        metavar="NAME",
        reader=check_name,
    ),
    option("--profile", "Also enable the services in this profile", metavar="NAME", repeated=True),
    option(
        "--env-file",
        "Read variables from this file instead of the project's .env",
        metavar="FILE",
        repeated=True,
        completes=Completes.FILE,
    ),
)

FREE_PORTS = flag("--free-ports", "Move the project's ports to free ones, and keep them until down --volumes")
