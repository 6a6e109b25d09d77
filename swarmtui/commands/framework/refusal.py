"""What a plan returns instead of steps when its command must not run."""

import enum

from msgspec import Struct

from swarmtui.commands.framework.errors import CommandFailed, TryLater


class RefusalReason(enum.Enum):
    OTHER_NAME = enum.auto()  # the command's project name differs from the cluster's
    OTHER_FILES = enum.auto()  # it would delete from a cluster that other files created
    INCLUDED = enum.auto()  # it would stop or delete the project that includes this directory
    MAYBE_A_COPY = enum.auto()  # the volumes may be those of another directory
    UNREADABLE = enum.auto()  # the files that say what may be deleted cannot be read
    IN_USE = enum.auto()  # something else uses the data
    MISSING = enum.auto()  # an external volume or network does not exist, or the network is different
    AMBIGUOUS_NAME = enum.auto()  # -p may mean the cluster of a removed project
    PORT_TAKEN = enum.auto()
    NOT_WRITABLE = enum.auto()
    NEWER_CLUSTER = enum.auto()
    STOPPING = enum.auto()  # this cluster, or the directory's earlier one, has not ended yet


class CommandRefusal(Struct, frozen=True):
    reason: RefusalReason
    text: str

    @property
    def error(self) -> CommandFailed:
        if self.reason in (RefusalReason.INCLUDED, RefusalReason.AMBIGUOUS_NAME, RefusalReason.STOPPING):
            return TryLater(self.text)
        return CommandFailed(self.text)
