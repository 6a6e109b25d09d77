"""What `up` or `run` is about to start, as far as it matters to the checks of its ports."""

from collections.abc import Mapping

from msgspec import Struct

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.ports.moved.choose import fixed_ports, reachable_ports
from swarmtui.commands.local.ports.taken.by_cluster import free_ports_advice
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.objects.moved_ports.table import MovedPort
from swarmtui.objects.port_waits import called_dependencies, index_by_name
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec, replicas_of


class Start(Struct, frozen=True, kw_only=True):
    """What a command is about to start."""

    options: UpOptions
    project: LoadedProject
    services: Mapping[str, ServiceSpec]  # those that get tasks
    one_off: ServiceSpec | None = None  # the program of `run`, with its command and variables
    is_running: bool  # of the project's cluster
    moves_ports: bool  # `project.ports` may still be None, if the numbers are yet to be chosen

    @property
    def is_temporary(self) -> bool:
        return self.project.selection is None

    @property
    def has_new_numbers(self) -> bool:
        """Whether the specs and settings have the numbers to which the ports have moved."""
        return self.project.ports is not None

    @property
    def awaits_numbers(self) -> bool:
        """Whether the ports move, but the specs and settings still have the file's numbers."""
        return self.moves_ports and not self.has_new_numbers

    @property
    def tcp_changes(self) -> list[MovedPort]:
        return self.project.ports.table.tcp_changes if self.project.ports is not None else []

    @property
    def callers(self) -> list[ServiceSpec]:
        with_tasks = [spec for spec in self.services.values() if replicas_of(spec.mode) != 0]
        return [*with_tasks, self.one_off] if self.one_off else with_tasks

    @property
    def process_names(self) -> list[str]:
        return [spec.name for spec in self.callers if not spec.task_template.is_container]

    @property
    def free_ports_advice(self) -> str:
        return free_ports_advice(is_running=self.is_running, typed=self.options.typed)

    def callers_by_dependency(self) -> dict[str, list[str]]:
        """Name the processes that require each service, also through other processes."""
        find = index_by_name(Service(id="", spec=spec) for spec in self.services.values())
        callers: dict[str, list[str]] = {}
        for spec in self.callers:
            for dependency in called_dependencies(Service(id="", spec=spec), find):
                callers.setdefault(dependency.name, []).append(spec.name)
        return callers

    def old_ports(self) -> dict[int, str]:
        """Return the ports that move. A container on this machine's network listens on its old port itself."""
        specs = [spec for spec in self.services.values() if spec.task_template.container_spec.network_mode != "host"]
        if not self.has_new_numbers:
            fixed = fixed_ports(specs)
            return {port: name for port, name in reachable_ports(specs).items() if port not in fixed}
        names = {spec.name for spec in specs}
        return {change.old: change.service for change in self.tcp_changes if change.service in names}
