"""The kinds of fault that the host can inject, in one table with all that the rest of the program says about each.

Other modules ask the table what a fault is like, and name a kind only to use data that it alone has, such as the sides
of a partition. Reports, events and recordings hold a kind as a string, because a later release may have more kinds.

To add a kind:

1. Add a member to `FaultKind`, and its row to `FAULT_KINDS`. With one of today's targets, `status`, `explain`, the
   lessons and the console need no further code. If you add a `FaultTarget`, mypy names the places that need a case.
2. Declare the call that injects it in `wire/host_calls.py`, and list it in `Call` and under `PeerRole.ADMIN` in
   `wire/calls.py`.
3. Have the host answer it: a case in `host/answers.py`, a method of `NodeControl` in `host/node_control.py`, and one of
   `FaultTable` in `host/faults.py`. `set_link` and `add_delay_and_loss` are the models. Time limits, `undo`, `heal` and
   the events follow from the table, and the nodes enforce a fault's `wires`. `NodeControl._undo_effects` must end any
   other effect, and `Fault.with_new_node` decides whether a node that joins later is affected.
4. Add a command of the same name to `commands/verbs/faults.py`, with `risk=Risk.FAULT`, `undo="heal"`, and an `effect`
   that predicts whether it loses the quorum. It sends the call with a method of `client/routing/host.py`. That method
   is part of the Python API only if you list it in `docs/reference/python.md`.
5. List its word among the status words in `docs/reference/health.md`, and add its command line to `EXAMPLES` in
   `tests/system/virtual/test_fault_kinds.py`. Run that file with `-m ''`: it injects and ends every kind, and compares
   what it does with its row. Test the fault's own effect in `tests/system/virtual/scenarios/`.
"""

import enum
from collections.abc import Mapping

from msgspec import Struct


class FaultKind(enum.StrEnum):
    """Each value is also the name of the command that injects the fault."""

    KILL = "kill"
    PAUSE = "pause"
    STOP = "stop"
    PARTITION = "partition"
    CUT = "cut"
    LINK = "link"
    PACE = "pace"


class FaultTarget(enum.Enum):
    """What a fault acts on. For a new member, mypy names each `match` that lacks a case."""

    PROCESS = enum.auto()  # It keeps a node or task from running. A node has at most one such fault.
    NETWORK = enum.auto()  # It divides all nodes, or all tasks, into groups.
    LINK = enum.auto()  # It lies between exactly two nodes, services or tasks.
    PACE = enum.auto()  # It slows the whole cluster, and breaks nothing.


class FaultTraits(Struct, frozen=True, kw_only=True):
    """What a kind of fault does, and how it is shown. No field has a default, so that none can be forgotten."""

    target: FaultTarget
    word: str  # its status word
    glyph: str  # its symbol in the console
    ends_process: bool
    halts_at_once: bool  # the process gets no time to tell the other nodes
    drops_all_messages: bool  # between the sides that it separates
    ended_by: str  # the command that ends only this fault; for a process, it takes the node's name
    ending: str  # what that does, if the console's question should say more than the command's name

    @property
    def is_power(self) -> bool:
        return self.target is FaultTarget.PROCESS

    @property
    def is_network(self) -> bool:
        match self.target:
            case FaultTarget.NETWORK | FaultTarget.LINK:
                return True
            case FaultTarget.PROCESS | FaultTarget.PACE:
                return False

    @property
    def cuts_off_groups(self) -> bool:
        return self.target is FaultTarget.NETWORK and self.drops_all_messages

    @property
    def is_harmful(self) -> bool:
        return self.target is not FaultTarget.PACE

    @property
    def power_state(self) -> str:
        """The state of the node or task, such as `killed`, or "" if the fault does not act on a process."""
        return self.word.lower() if self.is_power else ""


FAULT_KINDS: Mapping[str, FaultTraits] = {
    FaultKind.KILL: FaultTraits(
        target=FaultTarget.PROCESS,
        word="KILLED",
        glyph="✗",
        ends_process=True,
        halts_at_once=True,
        drops_all_messages=False,
        ended_by="start",
        ending="starts it again with its data",
    ),
    FaultKind.PAUSE: FaultTraits(
        target=FaultTarget.PROCESS,
        word="PAUSED",
        glyph="‖",
        ends_process=False,
        halts_at_once=True,
        drops_all_messages=False,
        ended_by="resume",
        ending="resumes it",
    ),
    FaultKind.STOP: FaultTraits(
        target=FaultTarget.PROCESS,
        word="STOPPED",
        glyph="■",
        ends_process=True,
        halts_at_once=False,
        drops_all_messages=False,
        ended_by="start",
        ending="starts it again with its data",
    ),
    FaultKind.PARTITION: FaultTraits(
        target=FaultTarget.NETWORK,
        word="PARTITIONED",
        glyph="╳",
        ends_process=False,
        halts_at_once=False,
        drops_all_messages=True,
        ended_by="undo",
        ending="heals the partition",
    ),
    FaultKind.CUT: FaultTraits(
        target=FaultTarget.LINK,
        word="LINK CUT",
        glyph="╳",
        ends_process=False,
        halts_at_once=False,
        drops_all_messages=True,
        ended_by="undo",
        ending="restores the link",
    ),
    FaultKind.LINK: FaultTraits(
        target=FaultTarget.LINK,
        word="BAD LINK",
        glyph="~",
        ends_process=False,
        halts_at_once=False,
        drops_all_messages=False,
        ended_by="undo",
        ending="",
    ),
    FaultKind.PACE: FaultTraits(
        target=FaultTarget.PACE,
        word="SLOW MOTION",
        glyph="~",
        ends_process=False,
        halts_at_once=False,
        drops_all_messages=False,
        ended_by="undo",
        ending="",
    ),
}

_OF_LATER_RELEASE = FaultTraits(
    target=FaultTarget.NETWORK,
    word="1 FAULT",
    glyph="!",
    ends_process=False,
    halts_at_once=False,
    drops_all_messages=False,
    ended_by="undo",
    ending="",
)


def traits_of(kind: str) -> FaultTraits:
    """Return the row of a kind. One that only a later release knows is shown as some fault of the network."""
    return FAULT_KINDS.get(kind, _OF_LATER_RELEASE)
