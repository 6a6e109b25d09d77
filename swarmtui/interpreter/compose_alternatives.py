"""The commands and options of `docker compose` that swarmtui refuses, each with what to do instead."""

from collections.abc import Mapping

COMMANDS: Mapping[str, str] = {
    "bridge": "export a stack file with: swarmtui stack config",
    "commit": "use docker commit",
    "create": "up creates the containers; to build their images first: swarmtui build",
    "export": "use docker export",
    "publish": "use docker compose publish",
    "volumes": "list the project's volumes with: swarmtui config --volumes",
    "wait": "wait until the services work with: swarmtui status --wait; "
    "wait for one to exit with: swarmtui up --exit-code-from SERVICE",
}

_VOLUMES = "each node has its own volumes, so run docker volume on that node"
COMMANDS_ON_SWARM: Mapping[str, str] = {
    "volume": _VOLUMES,
    "volumes": _VOLUMES,
    "wait": "see whether a task has ended with: swarmtui --docker {contexts} service ps SERVICE",
}
"""The advice with `--docker`. All other advice in this module is for a local cluster."""

_ORPHANS = "omit it; remove a service that has left the file with: swarmtui service rm SERVICE"
_REPLICA = "name the replica, as in web.2"

EVERY_COMMAND: Mapping[str, str] = {"--dry-run": "check the project with: swarmtui config"}
OPTIONS: Mapping[str, Mapping[str, str]] = {
    "": {
        "--all-resources": "create unused networks and volumes with docker",
        "--parallel": "order the services with depends_on",
        "--context -H --host --tls --tlscacert --tlscert --tlskey --tlsverify": "select the engine with DOCKER_HOST",
    },
    "attach": {"--index": _REPLICA},
    "build": {"--builder --check -m --memory --print --provenance --sbom": "use docker build"},
    "config": {
        "--environment --hash --lock-image-digests --models --networks --no-consistency --no-env-resolution "
        "--no-interpolate --no-normalize --no-path-resolution --resolve-image-digests "
        "--variables": "use docker compose config",
        "-o --output": "redirect the output with > FILE",
    },
    "cp": {"--all": "use docker cp for the containers of run"},
    "events": {"--json": "use --format json"},
    "kill": {"--remove-orphans": _ORPHANS, "-s --signal": "use: swarmtui exec SERVICE kill -SIGNAL PID"},
    "logs": {"--index": _REPLICA},
    "ls": {"-a --all": "omit it; stopped clusters are always listed", "--filter": "filter the output of --format json"},
    "port": {"--index": "omit it; the replicas share the published port"},
    "ps": {"--orphans": "omit it; all services are listed"},
    "restart": {
        "--no-deps": "omit it; only dependents with depends_on.restart are restarted too",
        "-t --timeout": "use stop --timeout, then start",
    },
    "run": {
        "--cap-add --cap-drop -l --label --labels": "set it for the service in the project file",
        "-d --detach": "start a service in the background with: swarmtui up -d SERVICE",
        "--env-from-file": "use -e, or env_file in the project file",
        "--name": "omit it; the container is removed when the command exits",
        "-p --publish --use-aliases": "use --service-ports",
        "-q --quiet": "omit it; only the command writes to standard output",
        "--remove-orphans": _ORPHANS,
    },
    "scale": {"--no-deps": "omit it; no other service is started"},
    "start": {"--wait-timeout": "use: swarmtui up --wait --wait-timeout 60 SERVICE"},
    "stats": {"-a --all": "list exited tasks with: swarmtui ps --all"},
    "up": {
        "--always-recreate-deps": "use --force-recreate and name the dependencies too",
        "--attach-dependencies --no-attach": "use --foreground, or name the services to show with --attach",
        "--menu": "omit it; up opens the console",
        "--no-recreate": "start services without updating them with: swarmtui start; "
        "check that they work with: swarmtui status --wait",
        "--no-start": COMMANDS["create"],
        "-t --timeout": "set stop_grace_period in the project file",
        "-y --y --yes": "omit it; up asks nothing when its input is not a terminal",
    },
    "version": {"-f": "use --format"},
    "watch": {
        "--prune": "use docker image prune, which removes the unused images of all projects",
        "--quiet": "redirect the build output with 2> FILE",
    },
}
"""Advice for unsupported options, by command and then by flags. The global options are under ""."""


def find_alternative(command: str, flag: str) -> str | None:
    """Return what to do instead of using this Compose option, or None if Compose does not have it either."""
    options = {**EVERY_COMMAND, **OPTIONS.get(command, {})}
    return next((text for flags, text in options.items() if flag in flags.split()), None)
