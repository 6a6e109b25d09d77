"""The interface through which the Raft driver sends messages, disk writes and notifications."""

from collections.abc import Callable, Iterable

import attrs

from swarmtui.node.replication.disk import DiskEffect, MayBlock
from swarmtui.raft.effects import Effect, RoleChanged, Send
from swarmtui.raft.inputs import Written
from swarmtui.raft.messages import AnyMessage


@attrs.define
class Wiring:
    """The callbacks that carry out the core's effects, set in `ManagerSide.run`. They never block for long."""

    send: Callable[[AnyMessage], None]
    enqueue_disk: Callable[[DiskEffect], None]
    role_changed: Callable[[RoleChanged], None]
    applied: Callable[[int], None]
    status_changed: Callable[[], None]  # the Raft status that observers see may have changed
    members_changed: Callable[[], None] = lambda: None
    # Starts the effects queued by `enqueue_disk`; see `Disk.start_writes`.
    start_disk_writes: Callable[[MayBlock], Written | None] = lambda may_block: None
    expelled: Callable[[str], None] = lambda reason: None  # this member was removed from the cluster
    flush: Callable[[], None] = lambda: None  # writes the messages queued by `send` to their sockets

    def send_all(self, effects: Iterable[Effect]) -> None:
        """Send the messages among `effects`, flushing after each peer so that it gets them sooner."""
        target = ""
        for effect in effects:
            if isinstance(effect, Send):
                if effect.message.target != target:
                    self.flush()
                    target = effect.message.target
                self.send(effect.message)
        self.flush()
