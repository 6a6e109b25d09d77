"""Sends a deploy that has passed its checks, whole or in part, and reports a change that Docker rejects."""

import json
import re
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Any

import attrs

from swarmtui.commands.docker_swarm.deploy.images import Registries
from swarmtui.commands.docker_swarm.deploy.plan import (
    DeployPlan,
)
from swarmtui.commands.docker_swarm.deploy.preview import Preview, preview_deploy
from swarmtui.commands.docker_swarm.deploy.release import Release, ReleaseReplaced
from swarmtui.commands.docker_swarm.deploy.report import DeployReport
from swarmtui.commands.docker_swarm.deploy.result import Rollout, failed_change_problem, result_line
from swarmtui.commands.docker_swarm.deploy.secrets import (
    ValueChanges,
)
from swarmtui.commands.docker_swarm.deploy.volumes import DeployPins
from swarmtui.commands.docker_swarm.docker_cli import run_docker
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line
from swarmtui.docker_swarm.errors import SwarmError, SwarmRefused
from swarmtui.docker_swarm.relay import Precondition
from swarmtui.project.export.cluster_toml import escape_dollars
lazy from swarmtui.docker_swarm.client import DockerSwarm

# These warnings of the docker command are hidden. We omit --detach on purpose, to support older clients, and
# `check_images` has already reported image problems.
_REDUNDANT_WARNINGS = re.compile(
    r"Since --detach=false was not specified.*\n.*default\.\s*"
    r"|image \S+ could not be accessed on a registry(?s:.*?)versions of the image\.\s*"
)
_UNSAFE_IN_YAML = re.compile(r"[\x7f-\x9f\u2028\u2029\ud800-\udfff\ufeff\ufffe\uffff]")


@attrs.frozen
class CheckedDeploy:
    """A deploy that has passed its checks. It does not send the services in `release.unsent`.

    Those among them that are `paused` have failed in an earlier deploy.
    """

    plan: DeployPlan
    values: ValueChanges
    preview: Preview
    report: DeployReport
    release: Release
    paused: Collection[str]
    pins: DeployPins


@contextmanager
def result_on_failure(context: Context, arguments: Arguments, stack: str, rollout: Rollout) -> Iterator[None]:
    """Show the deploy's result if Docker rejects a change of the body, or if a change has been sent before it fails."""
    earlier_changes = context.swarm.changes_sent
    try:
        yield
    except ReleaseReplaced:
        raise  # its result has been shown
    except (CommandFailed, SwarmError) as error:
        is_rejected = isinstance(error, CommandFailed | SwarmRefused)
        has_sent = context.swarm.changes_sent != earlier_changes or bool(rollout.updated)
        if (is_rejected or has_sent) and not arguments.get_flag("detach"):
            problem = failed_change_problem(stack, error)
            context.out.show(result_line(stack, [problem], (), has_failed=True, rollout=rollout))
        raise


@contextmanager
def warning_after_change(context: Context, warning: str) -> Iterator[None]:
    """Make an error or a Ctrl-C say `warning` about the stack, if the body has sent a change."""
    earlier_changes = context.swarm.changes_sent
    try:
        yield
    finally:
        if context.swarm.changes_sent != earlier_changes:
            context.interrupted = warning


def describe_continuation(swarm: DockerSwarm, stack: str) -> str:
    """Return what a Ctrl-C says once every service has been sent."""
    return f"Docker continues the deploy; see: swarmtui --docker {swarm.name} stack ps {stack}"


async def create_values(context: Context, arguments: Arguments, values: ValueChanges) -> None:
    for value in values.new:
        words = (value.kind, "create", *value.options, "--", value.name, "-")
        await run_docker(context, words, stdin=value.data, quiet=True)
        if not arguments.get_flag("quiet"):
            context.out.show(Line(f"Creating {value.kind} {value.name}"))


async def prune(context: Context, arguments: Arguments, plan: DeployPlan) -> None:
    for kind, docker_object in plan.removals:
        await context.swarm.delete(f"/{kind}s/{docker_object['ID']}")
        if not arguments.get_flag("quiet"):
            context.out.show(Line(f"Removing {kind} {docker_object['Spec']['Name']}"))


async def send_services(
    context: Context, arguments: Arguments, plan: DeployPlan, preview: Preview, precondition: Precondition | None = None
) -> None:
    """Send the plan's services. Only with `--resolve-image always` does docker replace an image that was set by hand.

    So those services are sent apart, with that option. If the user has chosen `never`, their lookups are cut off.
    """
    resolve = _resolve_option(arguments)
    names = set(map(plan.full_name, plan.tables["services"]))
    reset_names = names.intersection(plan.reset_images) if resolve != "always" else set()
    shown_warnings = map(re.escape, docker_warnings(preview))
    ignore = re.compile("|".join([_REDUNDANT_WARNINGS.pattern, *shown_warnings]))
    options = ["--with-registry-auth"] if plan.sends_logins else []
    for part_names, part_resolve in ((names - reset_names, resolve), (reset_names, "always")):
        if not part_names:
            continue
        await run_docker(
            context,
            _docker_arguments(plan, part_resolve, *options),
            specs=list(preview.specs.values()),
            stdin=_file_for_docker(plan.with_only(part_names)),
            quiet=arguments.get_flag("quiet"),
            ignore=ignore,
            precondition=precondition,
            allows_lookups=resolve != "never",
        )
        precondition = None  # it would take the first part for the work of another deploy


async def preview_services(
    swarm: DockerSwarm, arguments: Arguments, plan: DeployPlan, values: ValueChanges, registries: Registries
) -> Preview:
    """Find out what `send_services` would post now."""
    words = _docker_arguments(plan, _resolve_option(arguments))
    return await preview_deploy(swarm, plan, values.new, registries, words, _file_for_docker(plan))


def _file_for_docker(plan: DeployPlan) -> bytes:
    """Encode the stack file as JSON, which is valid YAML and much quicker to write.

    Docker's parser cannot read surrogate pairs, so only the characters that YAML forbids are escaped.
    """
    services = {key: _with_empty_values_kept(service) for key, service in plan.tables["services"].items()}
    text = json.dumps(escape_dollars(plan.tables | {"services": services}), ensure_ascii=False)
    return _UNSAFE_IN_YAML.sub(lambda match: f"\\u{ord(match[0]):04x}", text).encode()


def _with_empty_values_kept(service: dict[str, Any]) -> dict[str, Any]:
    """Write an empty variable as the name `TOKEN=` without a value, which docker stores just like that.

    It would fill `TOKEN: ""` from its own environment. That cannot be cleared, because its credential helpers need it.
    """
    environment: dict[str, Any] = {}
    for name, value in service.get("environment", {}).items():
        if value == "":
            environment[f"{name}="] = None
        else:
            environment[name] = value
    return service | {"environment": environment} if environment else service


def _resolve_option(arguments: Arguments) -> str:
    return arguments.get_text("resolve_image") or "always"


def _docker_arguments(plan: DeployPlan, resolve: str, *options: str) -> tuple[str, ...]:
    return ("stack", "deploy", f"--resolve-image={resolve}", *options, "--compose-file=-", plan.stack)


def docker_warnings(preview: Preview) -> list[str]:
    return list(filter(None, _REDUNDANT_WARNINGS.sub("", preview.stderr).splitlines()))
