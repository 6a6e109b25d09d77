"""Generates object IDs in Docker's format: 25 base-36 characters."""

import secrets

ID_LENGTH = 25
ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyz"


def new_id() -> str:
    """Return a random ID (129 bits). Never call this while applying the log, which must be deterministic."""
    number = secrets.randbelow(len(ALPHABET) ** ID_LENGTH)  # Draw once: each draw is a system call.
    letters = ""
    for _ in range(ID_LENGTH):
        number, digit = divmod(number, len(ALPHABET))
        letters += ALPHABET[digit]
    return letters


def random_service_name() -> str:
    return f"service-{new_id()[:6]}"
