"""Keeps the ports that an earlier `up` has declared for services which this command knows nothing about.

Each declaration replaces the last one, so their guard would otherwise end.
"""

from collections.abc import Collection, Iterable

from swarmtui.objects.own_ports import DeclaredPort


def keep_earlier_ports(
    earlier: Iterable[DeclaredPort],
    *,
    current: Iterable[DeclaredPort],
    known_names: Collection[str],
    unreadable_names: Collection[str],
) -> list[DeclaredPort]:
    """`current` are the ports of the services with the `known_names`, which this command has read from its files."""
    current_numbers = {port.number for port in current if not port.is_optional}
    kept = []
    for port in earlier:
        if port.service in known_names:
            continue  # `current` says which ports it has now.
        if port.number in current_numbers:
            continue  # Another service has taken over its port.
        if port.service in unreadable_names:
            kept.append(port)  # It is still part of the project, but lacks a variable, for example.
        else:
            # It is not in these files, as with `up -f tools.yaml`. Its port is guarded only while it is still deployed.
            kept.append(DeclaredPort(port.number, port.service, is_optional=True))
    return kept
