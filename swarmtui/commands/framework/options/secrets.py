"""Docker's `--secret` and `--config` for `service create`, and their `-add` and `-rm` forms for `service update`."""

from collections.abc import Callable

import attrs

from swarmtui.commands.framework.command import Arguments, Completes, Parameter, option
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.objects.secret_references import CONFIG, KINDS, SECRET, reference_errors
from swarmtui.objects.specs import ContainerSpec, FileReference, ServiceSpec
from swarmtui.parsing.tables import FileTable, Problems
from swarmtui.project.compose.secrets import REFERENCE_KEYS, read_reference
lazy from swarmtui.client.secrets import reference_binder


def parse_reference(text: str) -> FileReference:
    """Parse `NAME` or `source=NAME,target=FILE,uid=0,gid=0,mode=0400`."""
    if "=" in text:
        fields = {}
        for pair in text.split(","):
            key, _, value = pair.partition("=")
            fields["source" if key == "src" else key] = value
    else:
        fields = {"source": text}
    problems = Problems()
    with problems.collecting():
        reference = read_reference(FileTable(fields, "", REFERENCE_KEYS, problems))
    if problems.errors:
        raise ValueError(str(problems.errors[0]))
    return reference


def _add_option(kind: str, flag: str) -> Parameter:
    text = f"Expose a {kind} to the tasks: NAME, or source=NAME,target=FILE,mode=0400"
    return option(flag, text, metavar=kind.upper(), repeated=True, reader=parse_reference, completes=Completes(kind))


def _remove_option(kind: str) -> Parameter:
    return option(f"--{kind}-rm", f"Remove a {kind}", metavar="NAME", repeated=True, completes=Completes(kind))


CREATE_FILES = tuple(_add_option(kind, f"--{kind}") for kind in KINDS)
UPDATE_FILES = (
    _add_option(SECRET, "--secret-add"),
    _remove_option(SECRET),
    _add_option(CONFIG, "--config-add"),
    _remove_option(CONFIG),
)


def with_secret_options(container: ContainerSpec, arguments: Arguments) -> ContainerSpec:
    """Add and remove secrets and configs (`make_id_resolver` adds the IDs). Raises WrongUsage or CommandFailed."""
    secrets = _edit_references(container.secrets, SECRET, arguments)
    configs = _edit_references(container.configs, CONFIG, arguments)
    changed = attrs.evolve(container, secrets=secrets, configs=configs)
    if problem := next(reference_errors(changed), ""):
        raise WrongUsage(problem)
    return changed


async def make_id_resolver(context: Context, arguments: Arguments) -> Callable[[ServiceSpec], ServiceSpec]:
    """Return a function that fills in the IDs of the secrets and configs that these options add to a spec."""
    if not any(_added_references(kind, arguments) for kind in KINDS):
        return lambda spec: spec
    return await reference_binder(context.cluster)


def _added_references(kind: str, arguments: Arguments) -> tuple[FileReference, ...]:
    """Return the values of `--secret` (in `service create`) or `--secret-add` (in `update`), and likewise configs."""
    return tuple(arguments.if_declared(kind) or arguments.if_declared(f"{kind}_add") or ())


def _edit_references(
    references: tuple[FileReference, ...], kind: str, arguments: Arguments
) -> tuple[FileReference, ...]:
    removed: tuple[str, ...] = arguments.if_declared(f"{kind}_rm") or ()
    added = _added_references(kind, arguments)
    for name in removed:
        if all(reference.name != name for reference in references):
            raise CommandFailed(f"the service has no {kind} {name!r} to remove")
    remaining = [reference for reference in references if reference.name not in removed]
    by_name_and_target = {(reference.name, reference.target): reference for reference in (*remaining, *added)}
    return tuple(by_name_and_target.values())
