"""What hosts and nodes use sooner or later, made theirs before they serve.

The package may be replaced or removed below a running cluster, and then it would be too late to read more of it. And what
is there before the fork server makes copies is made once and shared by all: OpenSSL's tables alone are 2.4 MB.
"""

from __future__ import annotations

import contextlib
import ssl
import sys
from functools import cache
from importlib import import_module

from swarmtui.host.forking.deferred_imports import DeferredImports
from swarmtui.objects.codec import converter
from swarmtui.objects.manifest import NodeBirth
from swarmtui.objects.operations import Transaction
from swarmtui.platforms import IS_LINUX

SOON = ("encodings.idna", "swarmtui.storage.log", "swarmtui.storage.snapshots")
SELDOM = {
    "swarmtui.agent.containers.executor": (
        "swarmtui.agent",
        "swarmtui.engine",
        "swarmtui.objects",
        "swarmtui.program",
        "httpcore",
        "h11",
        "certifi",
    ),
    "swarmtui.engine.removal": (),
    "swarmtui.wire.authority": ("swarmtui.wire.authority",),
    "cryptography.hazmat.backends.openssl.backend": ("cryptography", "_cffi_backend"),
    "cronsim": ("cronsim",),
}
"""For containers, new certificates, secrets and schedules, each with the packages that it takes: 12 MB once they are imported."""


@cache
def warm_up() -> None:
    for name in SOON:
        import_module(name)
    if not _defer():
        for name in SELDOM:
            import_module(name)
    for cls in (NodeBirth, Transaction):
        converter.get_structure_hook(cls)
        converter.get_unstructure_hook(cls)
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # OpenSSL makes its tables for the first


def _defer() -> bool:
    if IS_LINUX:
        with contextlib.suppress(OSError):  # no temporary file can be written
            sys.meta_path.insert(0, DeferredImports(package for packages in SELDOM.values() for package in packages))
            return True
    return False
