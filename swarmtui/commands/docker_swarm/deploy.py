"""`stack deploy` on a Docker swarm: translate the project, check it, confirm, hand it to Docker, and wait."""

from __future__ import annotations

import re
from collections.abc import Sequence

from swarmtui.commands.deploy.stack_files import translate_project
from swarmtui.commands.docker_swarm.confirmation import confirm
from swarmtui.commands.docker_swarm.deploy_images import check_images, find_login
from swarmtui.commands.docker_swarm.deploy_plan import Plan, plan_services
from swarmtui.commands.docker_swarm.deploy_secrets import NewValue, plan_values
from swarmtui.commands.docker_swarm.deploy_wait import StackWatch
from swarmtui.commands.docker_swarm.docker_cli import run_docker
from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, WrongUsage
from swarmtui.commands.framework.output import Failure, Line, Note
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.objects.stacks import check_stack_name
from swarmtui.project.export.cluster_toml import escaped, unescaped
from swarmtui.project.export.stack_file import as_yaml

DEFAULT_TIMEOUT_S = 600.0

# The first is printed without --detach, which older clients do not know. `check_images` has already reported the second.
_REDUNDANT_WARNINGS = re.compile(
    r"Since --detach=false was not specified.*\n.*default\.\s*"
    r"|image \S+ could not be accessed on a registry(?s:.*?)versions of the image\.\s*"
)


async def deploy(context: Context, arguments: Arguments) -> None:
    context.interrupted = "nothing was changed"
    plan, values = await _make_plan(context, arguments)
    for warning in plan.warnings:
        context.out.show(Note(warning))
    for error in plan.errors:
        context.out.show(Failure(error))
    if plan.errors:
        raise CommandFailed(f"cannot deploy stack {plan.stack}; nothing was changed")
    await confirm(context, arguments, f"deploy stack {plan.stack}", plan.changes)

    watch = StackWatch(context.swarm, plan.stack, context.out, quiet=arguments.flag("quiet"))
    await watch.remember_exits()
    context.interrupted = f"stack {plan.stack} may be partly deployed; deploy it again to finish"
    try:
        await _hand_over(context, arguments, plan, values)
    except (CommandFailed, SwarmError) as error:
        raise FailedWith(f"{error}; {context.interrupted}", error.exit_code) from None
    if not arguments.flag("detach"):
        see = f"swarmtui --docker {context.swarm.context} stack ps {plan.stack}"
        context.interrupted = f"Docker continues the deploy; see: {see}"
        names = [plan.name_of(key) for key in plan.tables["services"]]
        await watch.wait(names, arguments.get("timeout") or DEFAULT_TIMEOUT_S)


async def _make_plan(context: Context, arguments: Arguments) -> tuple[Plan, list[NewValue]]:
    swarm, prune = context.swarm, arguments.flag("prune")
    file = translate_project(context, arguments, to_deploy=True)
    try:
        stack = arguments.text("stack") or check_stack_name(file.project)
    except ValueError as error:
        raise WrongUsage(f"{error}; specify one: stack deploy STACK") from None
    existing = {
        kind: {one["Spec"]["Name"]: one for one in await swarm.get(f"/{kind}")}
        for kind in ("services", "secrets", "configs")
    }
    existing["networks"] = {one["Name"]: one for one in await swarm.get("/networks") if one["Scope"] == "swarm"}

    plan = Plan(stack, unescaped(file.tables), existing, warnings=list(file.notes))
    plan_services(plan, file, prune=prune)
    values = plan_values(plan, file.sources, swarm.cluster_id, prune=prune)
    images = {service.get("image", "") for service in plan.tables["services"].values()}
    logins = {image: await find_login(image, context.place.environment) for image in images}
    plan.sends_logins = any(login.header for login in logins.values())
    if arguments.get("resolve_image") != "never":
        await check_images(plan, swarm, file.built, logins)
    if built := ", ".join(sorted(file.built - file.left_out)):
        plan.warnings.append(f"{built}: a deploy does not build images; after a change, run: swarmtui build --push")
    if warning := await swarm.client_warning():
        plan.warnings.append(warning)
    return plan, values


async def _hand_over(context: Context, arguments: Arguments, plan: Plan, values: Sequence[NewValue]) -> None:
    quiet = arguments.flag("quiet")
    for value in values:
        words = (value.kind, "create", *value.options, "--", value.name, "-")
        await run_docker(context, words, stdin=value.data, quiet=True)
        if not quiet:
            context.out.show(Line(f"Creating {value.kind} {value.name}"))
    for kind, one in plan.removals:  # before the deploy, which may need their ports
        await context.swarm.delete(f"/{kind}s/{one['ID']}")
        if not quiet:
            context.out.show(Line(f"Removing {kind} {one['Spec']['Name']}"))
    options = [f"--resolve-image={arguments.text('resolve_image') or 'always'}"]
    options += ["--with-registry-auth"] if plan.sends_logins else []
    await run_docker(
        context,
        ("stack", "deploy", *options, "--compose-file=-", plan.stack),
        stdin=as_yaml(escaped(plan.tables)).encode(),
        quiet=quiet,
        ignore=_REDUNDANT_WARNINGS,
    )
