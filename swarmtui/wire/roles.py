"""The roles for which certificates are issued."""

from __future__ import annotations

import enum


class PeerRole(enum.StrEnum):
    """The role a certificate was issued for (its OU)."""

    MANAGER = "manager"
    WORKER = "worker"
    ADMIN = "admin"
    OBSERVER = "observer"  # looks at everything but passwords (`rights`), changes nothing
    HOST = "host"
    TASK = "task"  # whatever runs as a task of a node


class NotCertified(Exception):
    """The other side's certificate does not say who it is, or not as this cluster says it."""
