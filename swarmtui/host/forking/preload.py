"""Imports everything that hosts and nodes may need later, before they start serving.

The package may be upgraded or removed while a cluster runs, so nothing can be read from it afterwards. What the fork
server loads before it forks is also shared by all nodes.
"""

from __future__ import annotations

import ssl
from functools import cache
from importlib import import_module

from swarmtui.objects.codec import build_deferred_hooks, converter
from swarmtui.objects.manifest import NodeBirth
from swarmtui.objects.operations import Transaction

LAZY_IMPORTS = (
    "cronsim",
    "cryptography.hazmat.backends.openssl.backend",
    "encodings.idna",
    "swarmtui.engine.adopted_volumes",
    "swarmtui.engine.removal",
    "swarmtui.storage.snapshots",
)
"""Modules that are imported inside functions, by this package or by a library."""


@cache
def warm_up() -> None:
    for name in LAZY_IMPORTS:
        import_module(name)
    for cls in (NodeBirth, Transaction):
        converter.get_structure_hook(cls)
        converter.get_unstructure_hook(cls)
    build_deferred_hooks()
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # OpenSSL builds its tables when the first context is created
