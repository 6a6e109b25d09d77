"""Loads the credentials of a client or the host. `certificates` renews them."""

import os
from pathlib import Path
from time import time as wall_time

from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.layout import Layout
from swarmtui.wire.certificates import Credentials, NotCertified, load_credentials
from swarmtui.wire.roles import CLIENT_ROLES
lazy from swarmtui.datadir.certificates import make_unrelated_credentials, reissue_credentials


def load_role_credentials(directory: Path, role: str, *, now: float | None = None) -> Credentials:
    """Load the credentials for a role from a `.swarmtui/` or a task's directory. Raises NotCertified or OSError.

    An expired or missing certificate is reissued if the authority's key is readable.
    """
    layout = Layout(directory)
    try:
        credentials = load_credentials(layout.certificate(role), layout.authority_certificate)
        if credentials.identity.until > (wall_time() if now is None else now):
            return credentials
    except OSError, NotCertified:
        if not _can_issue_certificate(layout, role):
            raise
    else:
        if not _can_issue_certificate(layout, role):
            return credentials  # the server will report that the certificate has expired
    return reissue_credentials(layout, role, now)


def load_client_credentials(directory: Path, cluster_id: str, role: str) -> Credentials:
    """Like `load_role_credentials`, but also for a stopped cluster whose private directory is gone."""
    has_authority = os.path.exists(Layout(directory).authority_certificate)
    if has_authority or role not in CLIENT_ROLES or running_host(directory) is not None:
        return load_role_credentials(directory, role)
    return make_unrelated_credentials(cluster_id, role)


def _can_issue_certificate(layout: Layout, role: str) -> bool:
    return role in CLIENT_ROLES and os.access(layout.authority_key, os.R_OK)
