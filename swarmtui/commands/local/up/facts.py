"""Gathers the facts that the plans of `up` and `run` depend on. Nothing is changed."""

import os
from collections.abc import Collection, Sequence

import attrs
import trio

from swarmtui.commands.cluster.resources.data_rules import find_changed_volume_names, shared_volumes_of
from swarmtui.commands.cluster.resources.network_check import find_network_problem
from swarmtui.commands.cluster.resources.volume_check import find_declared_volume_problems
from swarmtui.commands.cluster.waiting.polling import POLL_S
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.facts import read_port_facts
from swarmtui.commands.local.up.checkouts import Checkout, gets_compose_volumes
from swarmtui.commands.local.up.hints import inactive_venv_note
from swarmtui.commands.local.up.plan import DataFacts, DirectoryState, UpFacts
from swarmtui.commands.machine.deleted_cluster import wait_until_ended
from swarmtui.commands.machine.machine import permission_advice
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.commands.workspace.selection.identity import stated_name
from swarmtui.commands.workspace.selection.links import earlier_cluster_beside_target
from swarmtui.commands.workspace.selection.project import Selection
from swarmtui.datadir.cluster_records import former_clusters
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.markers.kept_containers import keeps_containers
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.engine.one_writer import warning_texts
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.stated_name import compose_name
from swarmtui.util.errors import ExpectedError
from swarmtui.util.git import in_main_worktree
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.local.ports import shared_networks
lazy from swarmtui.commands.local.up import engine_facts
lazy from swarmtui.commands.local.up.compose_data import read_compose_data
lazy from swarmtui.commands.local.up.engine_facts import list_compose_volumes, with_compose_history
lazy from swarmtui.engine.compose_mounts import ComposeMount

HOST_ANSWER_TIMEOUT_S = 5.0


@attrs.frozen
class DataSurvey:
    """The facts about the project's data, with what to tell the user if the command goes on."""

    facts: DataFacts
    project: LoadedProject  # its file says whether a new cluster uses Compose's volumes
    notes: tuple[str, ...] = ()


async def read_up_facts(context: Context, options: UpOptions, project: LoadedProject) -> tuple[UpFacts, DataSurvey]:
    state, host_version = await _ask_host(context, project)
    renewed = (options.names or project.services) if options.renew_anon_volumes else ()
    survey = await survey_data(context.place, context.machine, project, state, renewed)
    is_running = state is DirectoryState.RUNNING
    permission_problem = ""
    if state.has_cluster and not os.access(project.directory, os.W_OK):
        permission_problem = f"{project.directory} is not writable: {permission_advice(project.directory)}"
    ports = await read_port_facts(context, options, project, is_running=is_running)
    facts = UpFacts(
        data=survey.facts,
        has_file=project.file_to_apply is not None,
        has_containers=project.has_containers,
        needs_images=project.file is not None and _needs_images(project.file),
        host_version=host_version,
        permission_problem=permission_problem,
        port_problem=ports.problem,
    )
    earlier_cluster_base = (
        earlier_cluster_beside_target(context.machine, project.first_path) if project.first_path else None
    )
    hints = []
    if earlier_cluster_base:
        hints.append(
            f"this is a new cluster; the one in {earlier_cluster_base} keeps its data, and --cluster selects it"
        )
    if not is_running:  # otherwise it depends on the running processes whether that is a note or a refusal
        hints.append(inactive_venv_note(project.base, project.services, context.place.environment))
    if permission_problem:
        hints.append(f"{permission_problem}; otherwise its managers will eventually fail")
    return facts, attrs.evolve(survey, notes=(*survey.notes, *ports.warnings, *filter(None, hints)))


async def read_state(context: Context, project: LoadedProject) -> DirectoryState:
    """Return the directory's state, without asking its host whether it is stopping."""
    with try_lock(project.directory, alone=False) as is_free:
        if not is_free:
            return DirectoryState.BEING_DELETED
    if project.is_copy:
        return DirectoryState.COPY
    # A deleted cluster holds the project's ports until its host has exited. So wait for it even if the new cluster is
    # not going to take back its volumes.
    former = project.former_cluster
    if former is None and not project.cluster_exists:
        former = next(iter(former_clusters(project.base)), None)
    has_ended = former is None or await wait_until_ended(context.out, former, project.directory)
    if project.cluster_exists:  # checked last, because another `up` may have created it meanwhile
        return DirectoryState.RUNNING if context.machine.is_running(project.directory) else DirectoryState.STOPPED
    if not has_ended:
        return DirectoryState.ENDING
    return DirectoryState.NO_CLUSTER if project.former_cluster is None else DirectoryState.DELETED


async def _ask_host(context: Context, project: LoadedProject) -> tuple[DirectoryState, str | None]:
    """Return the state and the host's version, once the host, if any, has answered or exited.

    A killed process can take a while to exit, so only an answer shows that the cluster is still running. A host that
    does neither is reported by the next step that needs it.
    """
    state = await read_state(context, project)
    with trio.move_on_after(HOST_ANSWER_TIMEOUT_S):
        while state is DirectoryState.RUNNING:
            try:
                async with context.machine.connect(project.directory) as cluster:
                    report = await cluster.host.report()
            except ExpectedError:
                await trio.sleep(POLL_S)
                state = await read_state(context, project)
            else:
                state = DirectoryState.STOPPING if report.is_shutting_down else DirectoryState.RUNNING
                return state, report.version
    return state, None


async def survey_data(
    place: Place, machine: Machine, project: LoadedProject, state: DirectoryState, renewed: Collection[str] = ()
) -> DataSurvey:
    """Look at the volumes, directories and networks that the project's services would use.

    An engine that does not answer yields no facts. Each task then makes the same checks when it starts. `renewed`
    are the services that get new anonymous volumes.
    """
    if state is DirectoryState.NO_CLUSTER:
        project = await _with_compose_volumes_decided(place, machine, project)
    manifest = _manifest_after_creation(machine, project, state)
    file = project.file
    rename_problems = find_changed_volume_names(project.directory, file) if file is not None else []
    facts = DataFacts(name=manifest.name, state=state, identity=project.identity, missing=tuple(rename_problems))
    notes = project.identity.notes if project.identity is not None else ()
    if file is None or not project.has_containers:
        return DataSurvey(facts, project, notes)
    services = file.services.values()
    is_running = state is DirectoryState.RUNNING
    has_networks = is_running or keeps_containers(project.directory)
    network_problem = await find_network_problem(place, services, manifest if has_networks else None)
    volume_problems, warnings = await find_declared_volume_problems(place, services, project.base, manifest)
    warnings += await shared_networks.describe_shared_networks(place, project)
    uses = await engine_facts.read_data_uses(place, project, manifest, shared_volumes_of(file))
    existing_data_notes = []
    if not is_running:
        existing_data_notes = await engine_facts.describe_existing_data(place, machine, project, manifest, state)
    compose_data = await read_compose_data(place, project, manifest, renewed)
    existing_data_notes += compose_data.notes
    problems = (network_problem, *volume_problems, *rename_problems, *compose_data.problems)
    facts = attrs.evolve(facts, uses=tuple(uses), missing=tuple(filter(None, problems)))
    return DataSurvey(facts, project, (*notes, *warnings, *existing_data_notes, *warning_texts(uses)))


async def find_compose_volumes(context: Context, project: LoadedProject) -> tuple[list[str], Sequence[ComposeMount]]:
    """Return the named and the anonymous volumes of Compose's that the project's next cluster would take over."""
    if not project.has_containers:
        return [], ()
    state = await read_state(context, project)
    if state is DirectoryState.NO_CLUSTER:
        project = await _with_compose_volumes_decided(context.place, context.machine, project)
    manifest = _manifest_after_creation(context.machine, project, state)
    if not manifest.uses_compose_volumes:
        return [], ()
    compose_data = await read_compose_data(context.place, project, manifest)
    return await list_compose_volumes(context.place, project, manifest), compose_data.taken


def _manifest_after_creation(machine: Machine, project: LoadedProject, state: DirectoryState) -> Manifest:
    """Return the cluster's manifest, or a stand-in for the one that it will have once it is created.

    The stand-in has only what the names of volumes depend on. Its ID is empty and so matches no volume's label, unless
    it takes the ID of a former cluster.
    """
    file = project.settings
    if state.has_cluster or file is None:
        return machine.manifest(project.directory)
    planned = Manifest(
        id="",
        name=file.name,
        profile=file.profile,
        created_at=0,
        nodes=(NodeEntry(id="", name="n1", role=NodeRole.MANAGER, address=""),),
        base_directory=file.base_directory,
        compose_project=file.compose_project,
        uses_compose_volumes=file.uses_compose_volumes,
        is_linked_worktree=file.is_linked_worktree,
        uses_compose_names=bool(file.compose_project),
    )
    return project.former_cluster.continued_by(planned) if project.former_cluster is not None else planned


async def _with_compose_volumes_decided(place: Place, machine: Machine, project: LoadedProject) -> LoadedProject:
    """Return the project with a file that says whether its new cluster uses Compose's volumes (see `checkouts`)."""
    file = project.file
    if file is None or not file.compose_project or project.backup is not None:
        return project
    manifests = (machine.manifest(cluster.directory) for cluster in machine.clusters())
    checkout = Checkout(
        are_volumes_taken=any(
            manifest.uses_compose_volumes and manifest.compose_project == file.compose_project for manifest in manifests
        ),
        is_linked_worktree=_name_in_main_worktree(place, machine, project) == file.compose_project,
    )
    if project.has_containers:
        checkout = await with_compose_history(place, checkout, file.compose_project, project.base)
    gets_volumes = gets_compose_volumes(checkout)
    is_linked = checkout.is_linked_worktree and not gets_volumes
    return project.with_file(attrs.evolve(file, uses_compose_volumes=gets_volumes, is_linked_worktree=is_linked))


def _name_in_main_worktree(place: Place, machine: Machine, project: LoadedProject) -> str | None:
    """Return the name that the same files give the project in Git's main worktree, if this is a linked one."""
    main_worktree = in_main_worktree(project.base)
    if main_worktree is None or place.project.name:
        return None
    files = tuple(main_worktree / os.path.relpath(path, project.base) for path in project.paths)
    stated = stated_name(place, machine, Selection(main_worktree / DIRECTORY_NAME, files))
    return compose_name(stated.name if stated is not None else main_worktree.name)


def _needs_images(file: ClusterFile) -> bool:
    return bool(file.builds) or any(spec.task_template.container_spec.pull_policy for spec in file.services.values())
