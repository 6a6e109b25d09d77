"""The *holder* of a port, which is the program that listens on it, and the words for it in every message."""

from pathlib import Path

from msgspec import Struct

from swarmtui.datadir.host_info import is_same_directory

AIRPLAY = "AirPlay Receiver; turn it off in System Settings or use another port (for a Procfile, set PORT)"


class PortHolder(Struct, frozen=True):
    """What `port_lookup` has found out. Of another user's process, it can see at most the `user`."""

    pid: int = 0
    name: str = ""
    working_directory: str = ""
    cluster: Path | None = None  # the `.swarmtui/` of the cluster whose host or task it is
    is_host: bool = False
    is_airplay: bool = False
    user: str = ""

    @property
    def is_known(self) -> bool:
        return self != UNKNOWN_HOLDER

    def belongs_to(self, cluster: Path) -> bool:
        """Whether it is the host or a task of the cluster in this `.swarmtui/`."""
        return self.cluster is not None and is_same_directory(self.cluster, cluster)

    def describe(self, *, is_brief: bool = False, own_cluster: Path | None = None) -> str:
        """Complete the sentence "port 5432 is taken by". A brief description fits into a task's row.

        A task of `own_cluster` is described as a process, because the reader knows that cluster already.
        """
        if self.is_airplay:
            return AIRPLAY
        if self.cluster is not None and (self.is_host or self.cluster != own_cluster):
            return f"the cluster in {self.cluster.parent}"
        if not self.pid:
            return f"a program of the user {self.user}" if self.user else "another program"
        if is_brief or not self.working_directory:
            return f"{self.name} (pid {self.pid})"
        return f"{self.name}, process {self.pid}, in {self.working_directory}"

    def __str__(self) -> str:
        return self.describe()


UNKNOWN_HOLDER = PortHolder()
