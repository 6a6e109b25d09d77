"""Decides what a process's settings mean when a dependency's port is edited and taken. Does no I/O.

    the process has                       result
    the old port                          a refusal; with --no-deps, a warning
    both ports, as with a LEGACY_DB_URL   a warning
    neither, as with a library's default  a warning
    only the new port                     no message

A message names settings, but shows no value, which may hold a password.
"""

from collections.abc import Collection, Mapping, Sequence

from msgspec import Struct

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.refusal import CommandRefusal, RefusalReason
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.util.prose import join_names

PortSettings = Mapping[str, Collection[tuple[int, str]]]
"""For the name of each process, the local ports in its settings, each with the setting's name."""


class EditedPort(Struct, frozen=True):
    """The old port of a dependency, and the settings of the processes that require it."""

    old: TakenPort
    new_ports: Collection[int]
    in_file: PortSettings
    unselected: PortSettings  # the stored settings of those that the command does not update
    shell_names: Collection[str]  # the variables that processes inherit from a shell

    def __str__(self) -> str:
        return f"{self.old.service} gets a new port instead of {self.old.port}, which is taken by {self.old.holder}"


def refusal_for_old_address(edited: EditedPort, options: UpOptions) -> CommandRefusal | None:
    if options.no_deps:
        return None
    if forgotten := _forgotten_settings(edited.in_file, edited):
        advice = _advice_to_change(forgotten, edited, options)
    elif forgotten := _forgotten_settings(edited.unselected, edited):
        advice = f"apply the file there too: swarmtui up {' '.join(sorted(forgotten))}"
    else:
        return None
    problem = f"nothing was applied: {edited}, but {_describe(forgotten, edited.old.port)}"
    return CommandRefusal(RefusalReason.PORT_TAKEN, f"{problem}; {advice}")


def warning_of_old_address(edited: EditedPort, *, uses_free_ports: bool) -> str:
    """Return "" if there is nothing to warn of. With --free-ports, `moved.warnings` covers a library's default."""
    with_old = _settings_with(edited.unselected, [edited.old.port]) | _settings_with(edited.in_file, [edited.old.port])
    if with_old:
        return f"{edited}, and {_describe(with_old, edited.old.port)}"
    without_address = sorted(edited.in_file.keys() - _settings_with(edited.in_file, edited.new_ports).keys())
    if uses_free_ports or not without_address:
        return ""
    places = f"the code, a configuration file or a library's defaults of {join_names(without_address)}"
    return f"{edited}; {edited.old.port} in {places} still leads there"


def _settings_with(settings: PortSettings, ports: Collection[int]) -> dict[str, list[str]]:
    """Name the settings that have one of the ports, for each process that has any."""
    names = {process: [name for port, name in found if port in ports] for process, found in settings.items()}
    return {process: found for process, found in names.items() if found}


def _forgotten_settings(settings: PortSettings, edited: EditedPort) -> dict[str, list[str]]:
    """Name the settings with the old port, unless one of the same form has a new one, as beside a LEGACY_DB_URL.

    A DB_PORT says nothing about a URL, because it may be there only to fill in the file's `ports`.
    """
    with_new = _settings_with(settings, edited.new_ports)
    forgotten = {}
    for process, names in _settings_with(settings, [edited.old.port]).items():
        changed_forms = {_is_bare_port(name) for name in with_new.get(process, ())}
        if unexcused := [name for name in names if _is_bare_port(name) not in changed_forms]:
            forgotten[process] = unexcused
    return forgotten


def _is_bare_port(setting: str) -> bool:
    return setting.endswith("PORT")


def _advice_to_change(forgotten: Mapping[str, Sequence[str]], edited: EditedPort, options: UpOptions) -> str:
    advice = "change that too, and repeat this command"
    if options.for_run and any(name in edited.shell_names for names in forgotten.values() for name in names):
        advice += " (after a change in your shell, first run: swarmtui up -d)"
    on_purpose = f"swarmtui up --scale {edited.old.service}=0"
    if options.for_run:
        on_purpose = options.run_without_dependencies
    return f"{advice}; or, to use that server on purpose, run: {on_purpose}"


def _describe(settings_by_process: Mapping[str, Sequence[str]], port: int) -> str:
    processes = sorted(settings_by_process)
    names = sorted({*names for names in settings_by_process.values()})
    verb = "has" if len(processes) == 1 else "have"
    return f"{join_names(processes)} still {verb} {port} in {join_names(names)}"
