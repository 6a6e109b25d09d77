"""A real network outage, made with nftables in a private network namespace."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.system.cluster.real_cluster import RealCluster, ended

# Packets are dropped on input, because a drop on output would give the sender an error.
RULES = "table inet outage {\n chain input {\n type filter hook input priority 0\n meta l4proto tcp drop\n }\n}\n"


def why_unavailable() -> str:
    """Return why packets cannot be dropped here, or "" if they can."""
    if not (shutil.which("nft") and shutil.which("ip")):
        return "not installed: nftables or iproute2"
    return "a network namespace needs root" if os.geteuid() else ""


class IsolatedCluster(RealCluster):
    @contextmanager
    def outage(self) -> Iterator[None]:
        subprocess.run(["nft", "-f", "-"], input=RULES, text=True, check=True)
        try:
            yield
        finally:
            subprocess.run(["nft", "delete", "table", "inet", "outage"], check=True)


@contextmanager
def isolated_cluster(directory: Path) -> Iterator[IsolatedCluster]:
    """Move this thread into a new network namespace, and run three managers and a worker in it."""
    with open("/proc/thread-self/ns/net") as before:
        os.unshare(os.CLONE_NEWNET)
        real = IsolatedCluster(directory)
        # A changed command bypasses the shared fork server, which is outside the namespace.
        real.command.insert(1, "-u")
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            real.up(managers=3, workers=1)
            yield real
        finally:
            try:
                ended(real)
            finally:
                os.setns(before, os.CLONE_NEWNET)
