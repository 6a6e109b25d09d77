"""The default cluster and the small programs it runs, each under 40 lines.

They are ordinary programs that read their identity from environment variables.
A dozen of them start at once, so they keep imports to a minimum.

`web` answers requests. `agent` sends them from every node of the demo, and `visitor` does so in the tour.
`flaky` crashes. Only two use swarmtui's client: `ticker` writes a key, and a lesson's `writer` does so under a lock.
"""

from pathlib import Path

from swarmtui.paths import PACKAGE_PARENT


def default_cluster_file() -> Path:
    """Return the default cluster.toml: next to this file when installed, or in the root of a checkout."""
    installed = Path(__file__).with_name("cluster.toml")
    return installed if installed.exists() else PACKAGE_PARENT / "cluster.toml"
