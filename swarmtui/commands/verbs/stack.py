"""`stack deploy | config | ls | ps | services | rm`: Docker's stack commands."""

from collections import Counter

from msgspec.structs import replace

from swarmtui.commands.cluster.query.listing_options import CONSISTENT, FILTER, NO_RESOLVE, NO_TRUNC, QUIET, show_tasks
from swarmtui.commands.cluster.query.stacks import empty_stack_error
from swarmtui.commands.cluster.query.views import fetch_for_listing
from swarmtui.commands.framework.command import (
    YES,
    Arguments,
    Command,
    Completes,
    Needs,
    Risk,
    flag,
    option,
    positional,
)
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import PredictedEffect, TargetView, predict_service_stop
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.options.compose import DEPLOY_TIMEOUT
from swarmtui.commands.framework.options.risk import ACCEPT_RISK
from swarmtui.commands.framework.output import Column, Listing, Row
from swarmtui.commands.local.stack.removal import remove_stacks, stack_services
from swarmtui.commands.verbs.service import CONTINUES_IN_BACKGROUND
from swarmtui.commands.verbs.service_listings import show_services
from swarmtui.objects.records import Service
from swarmtui.objects.stacks import check_stack_name, stack_of
from swarmtui.util.natural_order import natural_sort_key
lazy from swarmtui.commands.docker_swarm import removal
lazy from swarmtui.commands.docker_swarm.deploy import command
lazy from swarmtui.commands.docker_swarm.deploy.export import show_docker_stack_file
lazy from swarmtui.commands.local.stack.deploy import deploy

COLUMNS = (Column("NAME", "Name"), Column("SERVICES", "Services"))
STACK = positional("stack", reader=check_stack_name, completes=Completes.STACK)
FILES = option(
    "-c --compose-file",
    "Compose file or cluster.toml, or - for standard input (default: the project's file)",
    metavar="FILE",
    repeated=True,
    completes=Completes.FILE,
)
PROFILE = option("--profile", "Enable the services of this Compose profile", metavar="NAME", repeated=True)
RESOLVE_IMAGE = ("always", "changed", "never")


def _parse_resolve_image(text: str) -> str:
    if text not in RESOLVE_IMAGE:
        raise ValueError(f"{text!r} must be one of {', '.join(RESOLVE_IMAGE)}")
    return text


async def run_ls(context: Context, arguments: Arguments) -> None:
    tables = await fetch_for_listing(context, arguments, "service")
    counts = Counter(filter(None, (stack_of(service.spec.labels) for service in tables.services)))
    marks = tables.row_format(context, arguments).stale_marker_fields
    rows = [
        Row({"Name": name, "Services": str(counts[name]), **marks}) for name in sorted(counts, key=natural_sort_key)
    ]
    context.out.show(Listing(COLUMNS, rows, quiet="Name"))


async def run_services(context: Context, arguments: Arguments) -> None:
    tables = await fetch_for_listing(context, arguments, "service", "task", "node")
    services = stack_services(arguments.value(STACK), tables.services)
    if not services:
        raise empty_stack_error(arguments.value(STACK))
    await show_services(context, arguments, tables, services)


async def run_ps(context: Context, arguments: Arguments) -> None:
    """List a stack's tasks, including those that are still stopping after `stack rm`."""
    stack = arguments.value(STACK)
    tables = await fetch_for_listing(context, arguments, "service", "task", "node")
    ids = {service.id for service in stack_services(stack, tables.services)}
    tasks = [
        task for task in tables.tasks if task.service_id in ids or stack_of(task.spec.container_spec.labels) == stack
    ]
    if not ids and not tasks:
        raise empty_stack_error(stack)
    await show_tasks(context, arguments, tables, tasks)


# The file parsers are slow to import, so the handlers import them on demand.


async def run_deploy(context: Context, arguments: Arguments) -> None:
    if arguments.get_text("resolve_image"):
        raise WrongUsage(
            "--resolve-image needs --docker: here an image is pulled when it is missing, and no digest is pinned"
        )
    if arguments.get(DEPLOY_TIMEOUT) is not None:
        raise WrongUsage("--timeout needs --docker")
    if arguments.get_flag("dry_run"):
        raise WrongUsage("--dry-run needs --docker; to check the file, use: swarmtui config")
    if arguments.get_flag("no_ordered"):
        raise WrongUsage("--no-ordered needs --docker: a local cluster always follows depends_on")
    await deploy(context, arguments)


async def run_config(context: Context, arguments: Arguments) -> None:
    show_docker_stack_file(context, arguments)


async def run_rm(context: Context, arguments: Arguments) -> None:
    await remove_stacks(context, arguments.get_texts("stacks"), detach=arguments.get_flag("detach"))


def removal_effect(view: TargetView, arguments: Arguments) -> PredictedEffect:
    services: list[Service] = []
    for name in arguments.get_texts("stacks"):
        services += stack_services(name, view.services)
    return predict_service_stop(view, services)


# The handlers for --docker are imported only when they run.


async def run_docker_deploy(context: Context, arguments: Arguments) -> None:
    await command.deploy(context, arguments)


async def run_docker_rm(context: Context, arguments: Arguments) -> None:
    await removal.remove_stacks(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("stack", "deploy"),
        summary="Deploy a new stack or update an existing one",
        detail="The stack's services, secrets, configs and volumes are named STACK_NAME. Without STACK, the file is "
        "applied to the project's own services, as with `up`. With --docker, STACK defaults to the project "
        "name. The command then shows what will change, sends the changed services along depends_on, and waits for "
        "them; --detach skips only the last wait.",
        parameters=(
            FILES,
            PROFILE,
            flag("--prune", "Remove services that are no longer in the file"),
            flag("-d --detach", "Return immediately instead of waiting for the services"),
            flag("-q --quiet", "Suppress progress output"),
            flag("--dry-run", "With --docker: show what would change, and change nothing"),
            flag("--ordered", "Ignored; a deploy follows depends_on by default"),
            flag("--no-ordered", "With --docker: send all services at once, without waiting for depends_on"),
            flag("--with-registry-auth", "With --docker: say how to renew the registry login of unchanged services"),
            option(
                "--resolve-image",
                "With --docker: when to pin an image's digest",
                metavar="|".join(RESOLVE_IMAGE),
                reader=_parse_resolve_image,
            ),
            DEPLOY_TIMEOUT,
            ACCEPT_RISK,
            YES,
            replace(STACK, required=False),
        ),
        run=run_deploy,
        on_docker=run_docker_deploy,
        risk=Risk.CHANGE,
        undo="stack rm STACK",
        interrupted=CONTINUES_IN_BACKGROUND,
        in_console=False,  # a deploy reads secrets and may build images
        examples=("stack deploy -c compose.yaml shop", "stack deploy -c compose.yaml --prune --detach shop"),
    ),
    Command(
        name=("stack", "config"),
        summary="Convert a file for Docker Swarm and report unsupported settings",
        parameters=(FILES, PROFILE, ACCEPT_RISK),
        run=run_config,
        on_docker=run_config,
        needs=Needs.NOTHING,
        in_console=False,
        foreign={"--skip-interpolation": "variables must be interpolated before the file can be converted"},
        examples=("stack config -c compose.yaml",),
    ),
    Command(
        name=("stack", "ls"), summary="List stacks", parameters=(CONSISTENT,), run=run_ls, on_docker=run_ls, brief=True
    ),
    Command(
        name=("stack", "ps"),
        summary="List the tasks of a stack",
        parameters=(FILTER, QUIET, NO_TRUNC, NO_RESOLVE, CONSISTENT, STACK),
        run=run_ps,
        on_docker=run_ps,
        brief=True,
    ),
    Command(
        name=("stack", "services"),
        summary="List the services of a stack",
        parameters=(FILTER, QUIET, CONSISTENT, STACK),
        run=run_services,
        on_docker=run_services,
        brief=True,
    ),
    Command(
        name=("stack", "rm"),
        summary="Remove stacks with their services, secrets and configs; volumes are kept",
        parameters=(
            flag("-d --detach", "Do not wait for the tasks to stop"),
            YES,
            replace(STACK, name="stacks", repeated=True),
        ),
        run=run_rm,
        on_docker=run_docker_rm,
        risk=Risk.DESTROYS,
        effect=removal_effect,
    ),
)
