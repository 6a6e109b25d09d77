"""Loads the credentials of a client or the host. `certificates` renews them."""

from __future__ import annotations

import os
from pathlib import Path
from time import time as wall_time

from swarmtui.datadir.layout import Layout
from swarmtui.wire.certificates import Credentials, NotCertified, load_credentials
from swarmtui.wire.roles import CLIENT_ROLES


def load_role_credentials(directory: Path, role: str, *, now: float | None = None) -> Credentials:
    """Load the credentials for a role from a `.swarmtui/` or a task's directory. Raises NotCertified or OSError.

    An expired or missing certificate is reissued if the authority's key is readable.
    """
    layout = Layout(directory)
    try:
        credentials = load_credentials(layout.certificate(role), layout.authority_certificate)
        if credentials.identity.until > (wall_time() if now is None else now):
            return credentials
    except (OSError, NotCertified):
        if not _can_issue_certificate(layout, role):
            raise
    else:
        if not _can_issue_certificate(layout, role):
            return credentials  # the server will report that the certificate has expired
    from swarmtui.datadir.certificates import reissue_credentials  # imported late, because `cryptography` is slow

    return reissue_credentials(layout, role, now)


def _can_issue_certificate(layout: Layout, role: str) -> bool:
    return role in CLIENT_ROLES and os.access(layout.authority_key, os.R_OK)
