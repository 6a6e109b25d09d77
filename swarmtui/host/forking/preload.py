"""Imports everything that hosts and nodes may need later, before they start serving.

The package may be upgraded or removed while a cluster runs, so nothing can be read from it afterwards. What the fork
server loads before it forks is also shared by all nodes. The imports that look unused are of modules that this package
or a library imports inside a function.
"""

import encodings.idna  # noqa: F401
import ssl
from functools import cache

import cronsim  # noqa: F401
import cryptography.hazmat.backends.openssl.backend  # noqa: F401

import swarmtui.engine.adopted_volumes
import swarmtui.engine.removal  # noqa: F401
from swarmtui.objects.encoding.codec import converter
from swarmtui.objects.manifest import NodeBirth
from swarmtui.objects.operations import Transaction


@cache
def warm_up() -> None:
    """Build the codec's hooks and OpenSSL's tables, which would otherwise be built at their first use."""
    for cls in (NodeBirth, Transaction):
        converter.get_structure_hook(cls)
        converter.get_unstructure_hook(cls)
    converter.build_deferred_hooks()
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # OpenSSL builds its tables when the first context is created
