"""The roles for which certificates are issued."""

import enum


class PeerRole(enum.StrEnum):
    """The role a certificate was issued for (its OU)."""

    MANAGER = "manager"
    WORKER = "worker"
    ADMIN = "admin"
    OBSERVER = "observer"  # read-only, without environment values or config data (see `rights`)
    HOST = "host"
    TASK = "task"  # any task that runs on a node


CLIENT_ROLES = (PeerRole.ADMIN, PeerRole.OBSERVER, PeerRole.HOST)  # certificate holders other than nodes and tasks


class NotCertified(Exception):
    """A certificate is missing, unreadable, or does not hold a valid identity."""
