"""`secret` and `config`: Docker's `create | ls | inspect | rm`, and `update`, which Docker does not have."""

import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial

from msgspec.structs import replace

from swarmtui.client.errors import Refused
from swarmtui.client.secrets import find_value
from swarmtui.commands.cluster.query.inspect_json import to_api_json
from swarmtui.commands.cluster.query.listing_options import (
    CONSISTENT,
    FILTER,
    INSPECT_FORMAT,
    QUIET,
    look_up_all,
    report_missing,
)
from swarmtui.commands.cluster.query.listings import STALE
from swarmtui.commands.cluster.query.pretty import pretty_secret_or_config
from swarmtui.commands.cluster.query.value_listing import select_values, value_listing
from swarmtui.commands.cluster.query.views import fetch_for_listing
from swarmtui.commands.cluster.resources.secrets import read_value, value_store
from swarmtui.commands.cluster.waiting.ending import end_wait
from swarmtui.commands.cluster.waiting.services import wait_for_services
from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, flag, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.options.service import LABEL
from swarmtui.commands.framework.output import Inspection, Line, Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.verbs.service import CONTINUES_IN_BACKGROUND, DETACH
from swarmtui.datadir.user_state import key_advice
from swarmtui.objects.records import Config, Secret, Service
from swarmtui.objects.sealed_specs import KEY_IS_LOST
from swarmtui.objects.secret_references import (
    BYTES_MAX,
    KINDS,
    SECRET,
    check_secret_or_config_name,
    newest_by_name,
)
from swarmtui.project.compose.secrets import ValueSource
lazy from swarmtui.client.cluster import Cluster
lazy from swarmtui.client.secrets import is_value_lost
lazy from swarmtui.commands.cluster.resources.supplied_values import find_supplied_values, refuse_other_value
lazy from swarmtui.commands.docker_swarm import values

FILE = positional("file", "File containing the value; - reads standard input", completes=Completes.FILE)
FOREIGN = dict.fromkeys(("-d", "--driver", "--template-driver"), "values are stored exactly as given")


@contextmanager
def _read_value(kind: str, place: Place, arguments: Arguments) -> Iterator[bytes | bytearray]:
    name = arguments.get_text("name")
    file = arguments.value(FILE)
    if file == "-":
        yield _require_non_empty(kind, place.read_input(BYTES_MAX[kind] + 1))
        return
    path = place.working_directory / os.path.expanduser(file)
    if not os.path.exists(path):  # do not print the argument, which may be the secret itself
        raise CommandFailed(f"no such file; specify the file that contains the {kind}, or - for standard input")
    with read_value(ValueSource(kind, name, name, file=str(path))) as value:
        yield _require_non_empty(kind, value)


def _require_non_empty(kind: str, value: bytes | bytearray) -> bytes | bytearray:
    if not value:
        raise CommandFailed(f"the value is empty; a {kind} must be 1 to {BYTES_MAX[kind]} bytes long")
    return value


async def run_create(kind: str, context: Context, arguments: Arguments) -> None:
    labels = dict(arguments.repeated(LABEL))
    with _read_value(kind, context.place, arguments) as value:
        id = await value_store(context.cluster, kind).create(arguments.get_text("name"), value, labels=labels)
    context.out.show(Line(id, "ID"))


async def run_update(kind: str, context: Context, arguments: Arguments) -> None:
    with _read_value(kind, context.place, arguments) as value:
        stored = await value_store(context.cluster, kind).inspect(arguments.get_text("name"))
        supplied = find_supplied_values(context, await context.cluster.services.list())
        if source := supplied.get((kind, stored.name.lower())):
            refuse_other_value(context.place, source, value)
        services = await value_store(context.cluster, kind).update(arguments.get_text("name"), value)
    context.out.show(Line(arguments.get_text("name")))
    if services and not arguments.get(DETACH):
        awaited = await wait_for_services(context, services, quiet=arguments.get_flag("quiet"), until_updated=True)
        await end_wait(context, awaited)


async def run_ls(kind: str, context: Context, arguments: Arguments) -> None:
    tables = await fetch_for_listing(context, arguments, kind, Service.TABLE)
    records = select_values(tables.values, arguments.repeated(FILTER))
    context.out.show(value_listing(kind, records, tables.services, tables.row_format(context, arguments)))
    if not arguments.get(QUIET):
        _note_lost_values(context, records)


def _note_lost_values(context: Context, values: Iterable[Secret | Config]) -> None:
    for value in values:
        is_lost = _is_lost(context.cluster, value) if isinstance(value, Secret) else value.sealed
        if is_lost:
            advice = f"set it again with swarmtui {value.TABLE} update {value.name} FILE, or {key_advice()}"
            context.out.show(Note(f"{value.name} {KEY_IS_LOST}; {advice}"))


def _is_lost(cluster: Cluster, secret: Secret) -> bool:
    try:
        return is_value_lost(cluster.secrets, secret)
    except Refused:  # this client may not read the keys
        return False


async def run_docker_ls(kind: str, context: Context, arguments: Arguments) -> None:
    await values.list_values(kind, context, arguments)


async def run_inspect(kind: str, context: Context, arguments: Arguments) -> None:
    tables = await fetch_for_listing(context, arguments, kind)

    def find(word: str) -> Secret | Config:
        try:
            return find_value(kind, word, list(newest_by_name(tables.values).values()))
        except Refused as error:
            raise CommandFailed(str(error)) from None

    records, missing = look_up_all(arguments.get_texts("names"), find)
    objects = [{**to_api_json(record), **(STALE if tables.stale else {})} for record in records]
    pretty = "\n\n".join(map(pretty_secret_or_config, records)) if arguments.get_flag("pretty") else ""
    context.out.show(Inspection(objects, pretty))
    _note_lost_values(context, records)
    report_missing(context.out, missing)


async def run_rm(kind: str, context: Context, arguments: Arguments) -> None:
    async def remove(word: str) -> None:
        await value_store(context.cluster, kind).remove(word)
        context.out.show(Line(word))

    await for_each(context.out, arguments.get_texts("names"), remove)


def _make_commands(kind: str) -> tuple[Command, ...]:
    names = positional("names", repeated=True, completes=Completes(kind), metavar=kind.upper())
    if kind == SECRET:
        example = "db_password password.txt"
        inspect_summary = "Show one or more secrets, without their values"
    else:
        example = "site nginx.conf"
        inspect_summary = "Show one or more configs, with their values"
    return (
        Command(
            name=(kind, "create"),
            summary=f"Create a {kind} from a file or standard input",
            parameters=(
                replace(LABEL, help=f"Set a {kind} label"),
                positional("name", reader=check_secret_or_config_name),
                FILE,
            ),
            run=partial(run_create, kind),
            foreign=FOREIGN,
            risk=Risk.CHANGE,
            undo=f"{kind} rm NAME",
            examples=(f"{kind} create {example}",),
        ),
        Command(
            name=(kind, "ls"),
            summary=f"List {kind}s, and the services that use them",
            detail="AFTER ROLLBACK, the field RollbackServices, has those that would use it after a rollback.",
            parameters=(FILTER, QUIET, CONSISTENT),
            run=partial(run_ls, kind),
            on_docker=partial(run_docker_ls, kind),
            brief=True,
        ),
        Command(
            name=(kind, "inspect"),
            summary=inspect_summary,
            parameters=(flag("--pretty", "Print readable text instead of JSON"), INSPECT_FORMAT, CONSISTENT, names),
            run=partial(run_inspect, kind),
            brief=True,
        ),
        Command(
            name=(kind, "update"),
            summary=f"Change a {kind} and roll it out to the services that use it",
            parameters=(
                DETACH,
                flag("-q --quiet", "Suppress progress output"),
                positional("name", completes=Completes(kind)),
                FILE,
            ),
            run=partial(run_update, kind),
            risk=Risk.CHANGE,
            undo="service rollback SERVICE",
            interrupted=CONTINUES_IN_BACKGROUND,
            examples=(f"{kind} update {example}",),
        ),
        Command(
            name=(kind, "rm"),
            summary=f"Remove {kind}s that no service uses",
            parameters=(names,),
            run=partial(run_rm, kind),
            risk=Risk.DESTROYS,
        ),
    )


COMMANDS: tuple[Command, ...] = tuple(command for kind in KINDS for command in _make_commands(kind))
