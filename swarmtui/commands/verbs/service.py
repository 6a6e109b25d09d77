"""`service create | inspect | logs | update | rollback | scale | rm`: Docker's service commands."""

from collections.abc import Callable, Mapping

from swarmtui.client.changes import create_service, resume_update, roll_back
from swarmtui.commands.cluster.logs.task_output import LOG_FOREIGN, LOG_OPTIONS, show_logs
from swarmtui.commands.cluster.query.inspect_json import to_api_json, with_defaults
from swarmtui.commands.cluster.query.listing_options import (
    CONSISTENT,
    INSPECT_FORMAT,
    look_up_all,
    report_missing,
)
from swarmtui.commands.cluster.query.listings import STALE
from swarmtui.commands.cluster.query.pretty import pretty_service
from swarmtui.commands.cluster.query.target_effects import removal_effect, rollback_effect, scale_effect, update_effect
from swarmtui.commands.cluster.query.targets import TargetKind, find_service
from swarmtui.commands.cluster.query.views import fetch, fetch_for_listing
from swarmtui.commands.cluster.services.port_ranges import choose_publishers, with_chosen_ports
from swarmtui.commands.cluster.services.renew import change_and_renew
from swarmtui.commands.cluster.services.spec_change import change_spec
from swarmtui.commands.cluster.waiting.ending import end_wait
from swarmtui.commands.cluster.waiting.services import wait_for_changed_services, wait_for_services
from swarmtui.commands.framework.command import YES, Arguments, Command, Completes, Parameter, Risk, flag, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.options.ports import PUBLISH_ADD
from swarmtui.commands.framework.options.risk import ACCEPT_RISK
from swarmtui.commands.framework.options.scale import SCALES
from swarmtui.commands.framework.options.secrets import make_id_resolver
from swarmtui.commands.framework.options.service import (
    CREATE,
    FOREIGN,
    UPDATE,
    build_spec,
    scaled_spec,
    updated_spec,
)
from swarmtui.commands.framework.options.update import refuse_changes_with_rollback
from swarmtui.commands.framework.output import Inspection, Line, Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.images.newer_images import newer_images
from swarmtui.commands.local.images.pins import refuse_image_of_other_checkout
from swarmtui.commands.verbs.service_listings import SERVICES
from swarmtui.objects.constraints import spelling_warnings
from swarmtui.objects.identifiers import random_service_name
from swarmtui.objects.image_pins import uses_same_image
from swarmtui.objects.operations import Remove, Transaction
from swarmtui.objects.records import Cluster, Service
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.updates import apply_force, with_newer_image, with_spec
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.compose.service import ServiceInputs
lazy from swarmtui.commands.docker_swarm import inspection, logs, removal, services

DETACH = flag("-d --detach", "Return immediately instead of waiting for the service to converge")
CONTINUES_IN_BACKGROUND = "the operation continues in the background; check with: swarmtui service ls"
SERVICE = positional("service", completes=Completes.SERVICE)


async def run_inspect(context: Context, arguments: Arguments) -> None:
    tables = await fetch_for_listing(context, arguments, "service", Cluster.TABLE)
    services, missing = look_up_all(arguments.repeated(SERVICES), lambda word: find_service(word, tables.services))
    for settings in tables.clusters:  # there is at most one
        services = [with_defaults(service, settings) for service in services]
    objects = [{**to_api_json(service), **(STALE if tables.stale else {})} for service in services]
    pretty = "\n\n".join(pretty_service(service) for service in services) if arguments.get_flag("pretty") else ""
    context.out.show(Inspection(objects, pretty))
    report_missing(context.out, missing)


async def run_logs(context: Context, arguments: Arguments) -> None:
    await show_logs(
        context, arguments, (arguments.value(SERVICE),), (TargetKind.TASK, TargetKind.SERVICE), as_docker=True
    )


async def run_create(context: Context, arguments: Arguments) -> None:
    name = arguments.get_text("name") or random_service_name()
    spec = build_spec(arguments, name, _service_inputs(context.place), lambda text: context.out.show(Note(text)))
    if spec.task_template.is_container:
        spec = (await with_chosen_ports(context, {name: spec}))[name]
    with_secret_and_config_ids = await make_id_resolver(context, arguments)
    service = await create_service(context.cluster, with_secret_and_config_ids(spec))
    context.out.show(Line(service.id, "ID"))
    if not arguments.get_flag("detach"):
        awaited = await wait_for_services(context, [service], quiet=arguments.get_flag("quiet"))
        await end_wait(context, awaited)


def _service_inputs(place: Place) -> ServiceInputs:
    def read_file(name: str) -> str:
        return decode_text(read_user_file(place.working_directory / name))

    return ServiceInputs(place.environment, read_file)


async def run_update(context: Context, arguments: Arguments) -> None:
    """Update a service. As in Docker, any update also resumes a paused rollout."""
    if arguments.get_flag("rollback"):
        refuse_changes_with_rollback(arguments)
        await run_rollback(context, arguments)
        return
    word = arguments.value(SERVICE)
    for warning in spelling_warnings(arguments.get_texts("constraint_add")):
        context.out.show(Note(warning))
    with_secret_and_config_ids = await make_id_resolver(context, arguments)
    port_notes: list[str] = []  # shown afterwards, because `change` may run more than once

    def change(spec: ServiceSpec) -> ServiceSpec:
        nonlocal port_notes
        spec = updated_spec(spec, arguments, _service_inputs(context.place))
        if arguments.repeated(PUBLISH_ADD) and spec.task_template.is_container:
            spec, port_notes = choose_publishers(spec)
        return with_secret_and_config_ids(spec)

    if arguments.get_flag("force") or arguments.get_text("image"):
        service = await _update_with_image(context, word, change)
    else:
        service = await change_spec(context, word, change)
    for text in port_notes:
        context.out.show(Note(text))
    await resume_update(context.cluster, service)
    context.out.show(Line(word))
    await _wait_for_update(context, arguments, service)


async def _update_with_image(context: Context, word: str, change: Callable[[ServiceSpec], ServiceSpec]) -> Service:
    """Update a service for --force or --image, which both resolve the image name again."""
    current = find_service(word, (await fetch(context, "service", consistent=True)).services)
    newer_image = (await newer_images(context, [current])).get(current.id)
    if newer_image and uses_same_image(current.spec, change(current.spec)):
        refuse_image_of_other_checkout(context, current, newer_image)
    is_forced = change(current.spec).task_template.force_update != current.spec.task_template.force_update
    renewal = Renewal.of([current.name]) if is_forced else NO_RENEWAL

    def updated_service(service: Service) -> Service:
        spec = change(service.spec)
        if newer_image and uses_same_image(service.spec, spec):
            return with_newer_image(service, newer_image, spec)
        if is_forced:
            return apply_force(service, spec)
        return service if spec == service.spec else with_spec(service, spec)

    return await change_and_renew(context.cluster, current, updated_service, renewal)


async def run_rollback(context: Context, arguments: Arguments) -> None:
    word = arguments.value(SERVICE)
    current = find_service(word, (await fetch(context, "service")).services)
    service = await roll_back(context.cluster, current, context.cluster.directory, context.place.environment)
    context.out.show(Line(word))
    await _wait_for_update(context, arguments, service)


async def _wait_for_update(context: Context, arguments: Arguments, service: Service) -> None:
    if not arguments.get_flag("detach"):
        awaited = await wait_for_changed_services(context, [service], quiet=arguments.get_flag("quiet"))
        await end_wait(context, awaited)


async def run_scale(context: Context, arguments: Arguments) -> None:
    replicas_of: Mapping[str, int] = dict(arguments.repeated(SCALES))
    scaled: list[Service] = []

    async def scale(word: str) -> None:
        with context.request_log.track_scale(word, replicas_of[word]):
            service = await change_spec(context, word, lambda spec: scaled_spec(spec, replicas_of[word]))
        context.out.show(Line(f"{word} scaled to {replicas_of[word]}"))
        scaled.append(service)

    await for_each(
        context.out, list(replicas_of), scale, afterwards=lambda: _wait_unless_detached(context, arguments, scaled)
    )


async def _wait_unless_detached(context: Context, arguments: Arguments, services: list[Service]) -> None:
    if not arguments.get(DETACH):
        awaited = await wait_for_changed_services(context, services)
        await end_wait(context, awaited)


async def run_rm(context: Context, arguments: Arguments) -> None:
    tables = await fetch(context, "service")

    async def remove(word: str) -> None:
        service = find_service(word, tables.services)
        await context.cluster.transact(Transaction((Remove("service", service.id),)))
        context.out.show(Line(word))

    await for_each(context.out, list(arguments.repeated(SERVICES)), remove)


# The handlers for --docker are imported only when they run.


async def run_docker_inspect(context: Context, arguments: Arguments) -> None:
    await inspection.inspect_services(context, arguments)


async def run_docker_logs(context: Context, arguments: Arguments) -> None:
    await logs.show_service(context, arguments)


async def run_docker_update(context: Context, arguments: Arguments) -> None:
    await services.update(context, arguments)


async def run_docker_rollback(context: Context, arguments: Arguments) -> None:
    await services.rollback(context, arguments)


async def run_docker_scale(context: Context, arguments: Arguments) -> None:
    await services.scale(context, arguments)


async def run_docker_rm(context: Context, arguments: Arguments) -> None:
    await removal.remove_services(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("service", "create"),
        summary="Create a service",
        detail="With IMAGE [COMMAND], the tasks are containers, as in Docker, and options go before IMAGE. With -- "
        "COMMAND, they are processes on this machine, and an IMAGE is only a version label.",
        parameters=(
            *CREATE,
            positional("image", "The containers' image, or a version label for processes", required=False),
            Parameter(
                name="container_command",
                rest=True,
                bare=True,
                required=False,
                metavar="COMMAND...",
                help="Command that each container runs (default: the image's)",
            ),
            Parameter(
                name="command", rest=True, required=False, metavar="COMMAND...", help="After --, command of a process"
            ),
        ),
        run=run_create,
        foreign=FOREIGN,
        risk=Risk.CHANGE,
        undo="service rm SERVICE",
        interrupted=CONTINUES_IN_BACKGROUND,
        examples=(
            "service create --name web --replicas 3 -p 8080:80 nginx",
            "service create --name web --replicas 3 -p 8080:auto -- app --port {{.Task.Port}}",
        ),
    ),
    Command(
        name=("service", "inspect"),
        summary="Show detailed information on one or more services",
        parameters=(flag("--pretty", "Print readable text instead of JSON"), INSPECT_FORMAT, CONSISTENT, SERVICES),
        run=run_inspect,
        on_docker=run_docker_inspect,
        brief=True,
    ),
    Command(
        name=("service", "logs"),
        summary="Show the logs of a service's tasks",
        parameters=(*LOG_OPTIONS, SERVICE),
        run=run_logs,
        on_docker=run_docker_logs,
        brief=True,
        foreign=LOG_FOREIGN,
    ),
    Command(
        name=("service", "update"),
        summary="Update a service; unspecified settings are kept",
        parameters=(
            *UPDATE,
            ACCEPT_RISK,
            YES,
            SERVICE,
            Parameter(name="command", rest=True, required=False, metavar="COMMAND [ARG...]", help="A new program"),
        ),
        run=run_update,
        on_docker=run_docker_update,
        foreign=FOREIGN,
        risk=Risk.CHANGE,
        undo="service rollback SERVICE",
        effect=update_effect,
        interrupted=CONTINUES_IN_BACKGROUND,
        examples=("service update --env-add COLOR=green web", "service update --force web"),
    ),
    Command(
        name=("service", "rollback"),
        summary="Revert the last change to a service; repeat to reapply it",
        parameters=(DETACH, flag("-q --quiet", "Suppress progress output"), ACCEPT_RISK, YES, SERVICE),
        run=run_rollback,
        on_docker=run_docker_rollback,
        risk=Risk.CHANGE,
        undo="service rollback SERVICE",
        effect=rollback_effect,
        interrupted=CONTINUES_IN_BACKGROUND,
    ),
    Command(
        name=("service", "scale"),
        summary="Scale one or more replicated services",
        parameters=(DETACH, ACCEPT_RISK, YES, SCALES),
        run=run_scale,
        on_docker=run_docker_scale,
        risk=Risk.CHANGE,
        effect=scale_effect,
        undo="service scale with the previous count",
        interrupted=CONTINUES_IN_BACKGROUND,
        examples=("service scale web=5 ticker=1",),
    ),
    Command(
        name=("service", "rm"),
        summary="Remove services and their tasks",
        parameters=(YES, SERVICES),
        run=run_rm,
        on_docker=run_docker_rm,
        risk=Risk.DESTROYS,
        effect=removal_effect,
    ),
)
