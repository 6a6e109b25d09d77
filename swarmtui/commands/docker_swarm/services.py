"""`service scale | update | rollback` and `restart` on a Docker swarm.

All targets are checked before the confirmation prompt, so a command with one wrong name changes nothing.
"""

from collections.abc import Sequence
from functools import partial

import attrs

from swarmtui.commands.cluster.query.target_effects import rollback_effect, scale_effect, update_effect
from swarmtui.commands.cluster.query.targets import ServiceTarget, find_service, resolve
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.docker_swarm.confirmation import confirm, make_effects_callback
from swarmtui.commands.docker_swarm.deploy.images import find_login
from swarmtui.commands.docker_swarm.docker_advice import advised_command
from swarmtui.commands.docker_swarm.docker_cli import run_docker
from swarmtui.commands.docker_swarm.hazards import review_hazards
from swarmtui.commands.docker_swarm.patching import with_labels, write_change
from swarmtui.commands.docker_swarm.paused_updates import (
    describe_resumption,
    find_failed_updates,
    is_paused,
    resumption_hazard,
)
from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.docker_swarm.service_pins import PinnedChanges, pin_changes
from swarmtui.commands.docker_swarm.volumes.writing import CONSTRAINTS
from swarmtui.commands.docker_swarm.waiting import wait_until_converged
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.commands.framework.options.scale import REPLICAS, SCALES
from swarmtui.commands.framework.options.update import changed_options, refuse_changes_with_rollback
from swarmtui.commands.framework.output import Line, Note
from swarmtui.docker_swarm.changes import SwarmChange, begin_change
from swarmtui.docker_swarm.redaction import redacted_error
from swarmtui.engine.registry_login import image_registry
from swarmtui.health.swarm_advice import rollback_refusal, rollback_warning
from swarmtui.health.swarm_rollback import judge_rollback
from swarmtui.objects.constraints import parse_constraint
from swarmtui.objects.migrations import is_migration, may_be_migration
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Service
lazy from swarmtui.docker_swarm.client import DockerSwarm

FORCE_UPDATE = ("TaskTemplate", "ForceUpdate")
REPLICA_FIELDS = (("Mode", "Replicated", "Replicas"), ("Mode", "ReplicatedJob", "TotalCompletions"))
API_OPTIONS = {"replicas", "force", "label_add", "label_rm", "constraint_add"}
"""Options of `service update` that swarmtui writes through the API itself."""
CLI_OPTIONS = {"image", "env_add", "env_rm", "container_label_add", "container_label_rm"}
"""Options of `service update` whose values are passed to the docker command unchanged."""


async def scale(context: Context, arguments: Arguments) -> None:
    services = (await fetch(context, "service")).services
    counts = dict(arguments.repeated(SCALES))
    changes = {}
    for word, count in counts.items():
        change = await _begin_change(context.swarm, find_service(word, services))
        changes[word] = _with_replicas(change, count)
    if needed_changes := [change for change in changes.values() if change.is_needed]:
        steps = []
        for change in needed_changes:
            steps += [f"{change.name} from {change.old_value(key)} to {new}" for key, new in change.values.items()]
        pinned = await pin_changes(context.swarm, needed_changes)
        await confirm(
            context,
            arguments,
            f"scale {', '.join(steps)}",
            warnings=await _review_changes(context, arguments, pinned),
            effects=make_effects_callback(scale_effect, arguments),
        )
        await pinned.write_first(context)
        changes = {word: pinned.changes.get(change.name, change) for word, change in changes.items()}
    scaled: list[str] = []

    async def scale_service(word: str) -> None:
        if changes[word].is_needed:  # skip a no-op write, which would overwrite the spec saved for rollback
            await write_change(context, changes[word])
        context.out.show(Line(f"{word} scaled to {counts[word]}"))
        scaled.append(changes[word].seen["ID"])

    await for_each(
        context.out, list(changes), scale_service, afterwards=lambda: wait_until_converged(context, arguments, scaled)
    )


async def restart(context: Context, arguments: Arguments) -> None:
    if not arguments.get_texts("targets"):
        raise WrongUsage("on a Docker swarm, name the services to restart")
    view = await read_view(context.swarm, tasks=True)
    changes = {}
    for word in arguments.get_texts("targets"):
        target = resolve(word, view)
        if not isinstance(target, ServiceTarget):
            raise CommandFailed(f"only services can be restarted on a Docker swarm; {target.name} is a {target.kind}")
        changes[target.name] = _with_forced_update(await _begin_change(context.swarm, target.service))
    details = ["every task is replaced in a rolling update"]
    pinned = await pin_changes(context.swarm, list(changes.values()))
    warnings = await _review_changes(context, arguments, pinned)
    await confirm(context, arguments, f"restart {', '.join(changes)}", details, warnings=warnings)
    await pinned.write_first(context)

    restarted: list[str] = []

    async def restart_service(name: str) -> None:
        await write_change(context, pinned.changes[name])
        context.interrupted = "Docker continues the restart; see: swarmtui service ls"
        context.out.show(Line(name))
        restarted.append(changes[name].seen["ID"])

    wait = partial(wait_until_converged, context, arguments, restarted, until_updated=True)
    await for_each(context.out, list(changes), restart_service, afterwards=wait)


async def rollback(context: Context, arguments: Arguments) -> None:
    service = await _find_named_service(context, arguments)
    change = attrs.evolve(await _begin_change(context.swarm, service), is_rollback=True)
    if not change.seen.get("PreviousSpec"):
        raise CommandFailed(f"service {service.name} has no previous spec to roll back to")
    if refusal := rollback_refusal(service):  # before the hazards, because no option overrules it
        raise CommandFailed(refusal)
    pinned = await pin_changes(context.swarm, [change])
    change = pinned.changes[service.name]
    details = change.describe() or ["the previous spec is the same as the current one"]
    hazards = [*_migration_hazards(service), *pinned.findings.hazards]
    effects = make_effects_callback(rollback_effect, arguments)
    await confirm(
        context,
        arguments,
        f"roll back {service.name}",
        details,
        warnings=[*review_hazards(context, arguments, hazards), *pinned.findings.warnings],
        effects=lambda view: [_check_rollback(service.id, view), *effects(view)],
    )
    await pinned.write_first(context)
    await write_change(context, change)
    # The console would turn the name alone into "web rolled back".
    is_unchanged_in_console = context.stays_connected and not change.describe()
    context.out.show(Line(f"{service.name} is unchanged" if is_unchanged_in_console else arguments.get_text("service")))
    if not arguments.get_flag("quiet"):
        for line in details:
            context.out.show(Note(line))
    await wait_until_converged(context, arguments, [service.id], until_updated=True, is_rollback=True)


def _migration_hazards(service: Service) -> list[Hazard]:
    if not may_be_migration(service):
        return []
    kind = "is a migration, so" if is_migration(service) else "runs only once; if it is a migration,"
    problem = (
        f"{service.name} {kind} a rollback runs the previous one again and undoes nothing, "
        "and the swarm can then look healthy on the old schema"
    )
    return [Hazard(problem, "deploy a corrected release instead")]


def _check_rollback(service_id: str, view: TargetView) -> str:
    """Return the warning about where a rollback leads, or "". Raises CommandFailed if it could start no task."""
    service = find_service(service_id, view.services)
    if refusal := rollback_refusal(service):
        raise CommandFailed(refusal)
    tasks = [task for task in view.tasks if task.service_id == service.id]
    return rollback_warning(service, judge_rollback(service, tasks, view.nodes))


async def update(context: Context, arguments: Arguments) -> None:
    if arguments.get_flag("rollback"):
        refuse_changes_with_rollback(arguments)
        await rollback(context, arguments)
        return
    options = [name for name in changed_options(arguments) if name != "with_registry_auth"]
    if unsupported := [name for name in options if name not in API_OPTIONS | CLI_OPTIONS]:
        flag = _option_flag("args" if unsupported[0] == "command" else unsupported[0])
        alternative = advised_command(context.swarm.context, ("service", "update", *arguments.words))
        raise CommandFailed(f"service update {flag} is not available with --docker; use: {alternative}")
    service = await _find_named_service(context, arguments)
    change = with_labels(await _begin_change(context.swarm, service), arguments)
    if (replicas := arguments.get(REPLICAS)) is not None:
        change = _with_replicas(change, replicas)
    change = _with_constraints(change, arguments.get_texts("constraint_add"))
    if arguments.get_flag("force"):
        change = _with_forced_update(change)
    cli_options = _docker_options(arguments, [name for name in options if name in CLI_OPTIONS], hide_values=True)
    login = await _find_login_to_send(context, arguments, service)
    login_options = ["--with-registry-auth"] if login else []
    is_needed = bool(cli_options or login) or change.is_needed or is_paused(change.seen)
    if is_needed:
        if cli_options:
            warning = await context.swarm.client_warning()
            if warning:
                context.out.show(Note(warning))
        details = [*change.describe(), *cli_options, *login_options]
        pinned = await pin_changes(context.swarm, [attrs.evolve(change, login=login)], replaces_tasks=bool(cli_options))
        change = pinned.changes[service.name]
        may_resume = bool(cli_options) or arguments.get_flag("force") or not (options or login)
        await confirm(
            context,
            arguments,
            f"update {service.name}",
            details,
            warnings=await _review_changes(context, arguments, pinned, may_resume=may_resume),
            effects=make_effects_callback(update_effect, arguments),
        )
        await pinned.write_first(context)
        if cli_options:
            others = [name for name in options if name != "constraint_add"]
            words = [*_docker_options(arguments, others), *login_options, *_constraint_options(change)]
            specs = [change.seen, {"Env": _option_values(arguments, "env_add")}]
            await run_docker(context, ("service", "update", "--detach", *words, service.id), specs=specs, quiet=True)
        else:  # the docker command would also sort the mounts, which replaces the tasks
            await write_change(context, change)
    context.out.show(Line(arguments.get_text("service")))
    await wait_until_converged(context, arguments, [service.id], until_updated=is_needed)


async def _find_login_to_send(context: Context, arguments: Arguments, service: Service) -> str:
    """Return the user's registry login as a header, if there is one and the update should send it."""
    new_image = arguments.get_text("image")
    is_requested = arguments.get_flag("with_registry_auth")
    if not (new_image or is_requested):
        return ""
    image = new_image or service.spec.task_template.container_spec.image
    login = await find_login(image, context.place.environment)
    if is_requested and not login.header:
        reason = login.problem or f"you are not logged in to {image_registry(image)}"
        context.out.show(Note(f"{service.name} keeps the login it has: {reason}"))
    return login.header


def _docker_options(arguments: Arguments, names: Sequence[str], *, hide_values: bool = False) -> list[str]:
    """Return these options as arguments of the docker command, or with `hide_values` for display."""
    words = []
    for name in names:
        for text in _option_values(arguments, name):
            value = _redact_option(name, text) if hide_values else text
            words.append(f"{_option_flag(name)}={value}")
    return words


def _option_values(arguments: Arguments, name: str) -> list[str]:
    """Return an option's values as text, such as `KEY=VALUE` for a label."""
    parsed = arguments.by_name(name)
    if parsed is None:
        return []
    values = parsed if isinstance(parsed, tuple) else (parsed,)
    return ["=".join(value) if isinstance(value, tuple) else str(value) for value in values]


def _redact_option(name: str, text: str) -> str:
    """Hide an option's secrets for display. Of an environment variable, only the name is kept."""
    return text.partition("=")[0] if name.startswith("env") else redacted_error(text, None)


def _option_flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"


async def _find_named_service(context: Context, arguments: Arguments) -> Service:
    return find_service(arguments.get_text("service"), (await fetch(context, "service")).services)


async def _begin_change(swarm: DockerSwarm, service: Service) -> SwarmChange:
    if is_one_off(service):
        raise CommandFailed(
            f"{service.name} is a one-off command, which a change could run again; "
            f"remove it with: swarmtui service rm {service.name}"
        )
    return await begin_change(swarm, Service.TABLE, service.id, service.name)


def _with_replicas(change: SwarmChange, replicas: int) -> SwarmChange:
    for field in REPLICA_FIELDS:
        if change.old_value(field[:-1]) is not None:
            return change.with_values({field: replicas})
    raise CommandFailed(f"{change.name}: scale can only be used with replicated mode; it runs one task on every node")


def _with_constraints(change: SwarmChange, added: Sequence[str]) -> SwarmChange:
    old = change.old_value(CONSTRAINTS) or []
    new = [text for text in dict.fromkeys(added) if parse_constraint(text) not in map(parse_constraint, old)]
    return change.with_values({CONSTRAINTS: [*old, *new]}) if new else change


def _with_forced_update(change: SwarmChange) -> SwarmChange:
    return change.with_values({FORCE_UPDATE: (change.old_value(FORCE_UPDATE) or 0) + 1})


async def _review_changes(
    context: Context, arguments: Arguments, pinned: PinnedChanges, *, may_resume: bool = False
) -> list[str]:
    """Return the warnings about what else the changes do. Raises CommandFailed for a hazard that is not accepted.

    `may_resume` says that the command is meant to continue a failed update, or to replace it with a new release.
    """
    changes = pinned.changes.values()
    resumed = await find_failed_updates(context.swarm, (change.seen for change in changes))
    hazards = [] if may_resume else list(map(resumption_hazard, resumed))
    lines = review_hazards(context, arguments, [*hazards, *pinned.findings.hazards])
    lines += pinned.findings.warnings
    if may_resume:
        lines += map(describe_resumption, resumed)
    for change in changes:
        if any(mode.endswith("Job") for mode in change.old_value(("Mode",))):
            lines.append(f"this runs the job {change.name} again")
    return lines


def _constraint_options(change: SwarmChange) -> list[str]:
    """Return the change's new and removed constraints as options of the docker command."""
    old = change.old_value(CONSTRAINTS) or []
    new = change.values.get(CONSTRAINTS, old)
    options = [f"--constraint-rm={text}" for text in old if text not in new]
    return options + [f"--constraint-add={text}" for text in new if text not in old]
