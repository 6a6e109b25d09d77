"""Assigns each service a letter and colour that stay the same as other services come and go."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from swarmtui.objects.records import Service

SERVICE_INKS = 8
SERVICES_MAX = 1000  # whose marks are remembered

Mark = tuple[str, int]
"""The letter and the number of the ink that stand for a service."""


class ServiceBook:
    """Marks by service name, so that a service that is made anew is known again."""

    def __init__(self) -> None:
        self._marks: dict[str, Mark] = {}

    def marks(self, services: Sequence[Service]) -> Mapping[str, Mark]:
        """Letter and ink of each of these, by id. Who had them keeps them; of those that are gone they are free again."""
        names = [service.name for service in services]
        here = [self._marks[name] for name in names if name in self._marks]
        letters, inks = {letter for letter, _ in here}, Counter(ink for _, ink in here)
        for service in services:
            if service.name not in self._marks:
                letter, ink = free_letter(service.name, letters), min(range(SERVICE_INKS), key=inks.__getitem__)
                self._marks[service.name] = letter, ink
                letters.add(letter)
                inks[ink] += 1
        if len(self._marks) > SERVICES_MAX:
            self._marks = {name: self._marks[name] for name in names}
        return {service.id: self._marks[service.name] for service in services}


def free_letter(name: str, taken: set[str]) -> str:
    """A letter for this service, of its own name where one is free, so that blocks read without a legend."""
    candidates = [letter for letter in name.lower() if letter.isalnum()] + list("abcdefghijklmnopqrstuvwxyz0123456789")
    return next((preferred for preferred in candidates if preferred not in taken), "*")
