"""Reads this machine's `/etc/hosts`, where a user may have mapped a service's name. Makes no DNS queries."""

from pathlib import Path

from swarmtui.objects.moved_ports.address_text import is_this_machine

HOSTS = Path("/etc/hosts")


def is_loopback_name(name: str, hosts: Path = HOSTS) -> bool:
    try:
        lines = hosts.read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return False
    entries = (line.partition("#")[0].lower().split() for line in lines)
    return any(name.lower() in words[1:] and is_this_machine(words[0]) for words in entries)
