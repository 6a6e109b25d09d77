"""Generates object IDs in Docker's format: 25 base-36 characters."""

from __future__ import annotations

import secrets

ID_LENGTH = 25
ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyz"


def new_id() -> str:
    """A fresh random id (129 bits). Made by proposers only, never while applying the log."""
    number, letters = secrets.randbelow(len(ALPHABET) ** ID_LENGTH), ""  # one draw: each is a system call
    for _ in range(ID_LENGTH):
        number, digit = divmod(number, len(ALPHABET))
        letters += ALPHABET[digit]
    return letters


def random_service_name() -> str:
    """For a service that was created without a name."""
    return f"service-{new_id()[:6]}"
