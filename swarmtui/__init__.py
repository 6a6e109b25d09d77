"""A readable Python implementation of Docker Swarm's control plane.

    import swarmtui

    with swarmtui.connect() as cluster:  # in trio and asyncio: `async with`, and `await`
        version = cluster.kv.put("color", "green")

    with swarmtui.start("compose.yaml") as cluster:  # a temporary cluster, for a test
        cluster.host.link("web", "db", cut=True)

These names are imported when they are first used, so that `import swarmtui` costs nothing.

PYTEST_DONT_REWRITE: pytest would otherwise warn, because of the plugin, if a program imports this package before it.
"""

from swarmtui.version import __version__
lazy from swarmtui.client import BlockingCluster, Cluster, connect, start

__all__ = ["BlockingCluster", "Cluster", "__version__", "connect", "start"]
