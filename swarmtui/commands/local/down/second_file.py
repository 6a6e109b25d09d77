"""Narrows what a command deletes if it names another file than the cluster's own, as in `-f test.yaml down -v`.

The services of both files share one cluster. Only what belongs to the named file alone may be deleted.
"""

from collections.abc import Collection, Iterable

import attrs
from msgspec.structs import replace

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import Place, ProjectOptions
from swarmtui.commands.local.down.plan import Rules
from swarmtui.commands.local.down.rule_choice import UNKNOWN_FILES
from swarmtui.commands.local.down.rules import ANY_VALUE, read_file_rules, rules_of_services
from swarmtui.commands.workspace.selection.files import COMPOSE_FILE
from swarmtui.commands.workspace.selection.identity import files_in_compose
from swarmtui.commands.workspace.selection.project import Selection
from swarmtui.commands.workspace.selection.surroundings import Surroundings
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service
from swarmtui.project.normalize.services import ALL_PROFILES
lazy from swarmtui.commands.framework.machine_api import Machine


def without_other_files(
    context: Context, selection: Selection, cluster: Manifest, rules: Rules, stored: Iterable[Service]
) -> Rules:
    """Drop the services and volumes of the cluster's own files, of the default ones and of other `stored` services."""
    selection = files_in_compose(context.place, context.machine, selection, cluster)
    other_specs = {service.name: service.spec for service in stored if service.name not in rules.services}
    try:
        other_rules = [
            rules_of_services(other_specs, selection.directory),
            *_read_other_files(context.place, context.machine, selection, cluster),
        ]
    except CommandFailed as error:
        context.out.show(Note(f"cannot tell what the project's other files use: {error}"))
        return UNKNOWN_FILES
    for other in other_rules:
        rules = rules.without(other)
    return rules


def refuse_services_of_other_files(
    context: Context, selection: Selection, cluster: Manifest, names: Collection[str]
) -> None:
    """Raise CommandFailed if the project's other files also have one of these services.

    Files share a service if they give it the same name, so the `db` of test.yaml may be the development database.
    """
    exclusive_names = without_other_files(context, selection, cluster, Rules(services=frozenset(names)), ()).services
    if shared := ", ".join(name for name in names if name not in exclusive_names):
        problem = f"the project's other files also have {shared}, so nothing was removed"
        raise CommandFailed(f"{problem}; without -f, this would remove it for them too")


def _read_other_files(place: Place, machine: Machine, selection: Selection, cluster: Manifest) -> list[Rules]:
    """Return the rules of the cluster's own files and of the default files, with every profile active.

    The selected files are skipped. Raises CommandFailed.
    """
    shell = {name: value for name, value in place.environment.items() if name != COMPOSE_FILE}
    plain = attrs.evolve(place, environment=shell, project=ProjectOptions(profiles=(ALL_PROFILES,)))
    surroundings = Surroundings(plain, machine, ())
    kept_files, piped = surroundings.cluster_files(selection.directory, cluster)
    kept_paths = kept_files.paths if kept_files else ()
    file_lists = {kept_paths, surroundings.default_paths(selection.base)} - {(), selection.files}
    file_rules = [
        read_file_rules(plain, machine, replace(selection, files=paths, piped=piped), cluster) for paths in file_lists
    ]
    if any(ANY_VALUE in key for rules in file_rules for key in rules.container_volumes | rules.process_volumes):
        raise CommandFailed("a volume's name depends on a variable that is not set")
    return file_rules
