"""Turns the Raft core's reports into events, replacing IDs with node names."""

from msgspec.structs import replace

from swarmtui.node.reporting.events import Events
from swarmtui.node.reporting.log_lines import entry_contents, entry_text
from swarmtui.node.reporting.refusals import ConsensusRefusals, in_real_time, note_data
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import EventName, Truncation
from swarmtui.objects.membership import node_of
from swarmtui.objects.records import Node
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Narrate
from swarmtui.raft.notes import Note
from swarmtui.raft.reasons import Why
from swarmtui.store import Store


class RaftEvents:
    """Emits an event for each report or refusal of the Raft core."""

    def __init__(self, core: RaftCore, store: Store, events: Events) -> None:
        self._core = core
        self._store = store
        self._events = events
        self._refusals = ConsensusRefusals(events)

    def refused(self, subject: EventName, why: Why) -> None:
        """Report that the core refused a request."""
        self._refusals.report(subject, why, self._core.term)

    def narrate(self, effect: Narrate) -> None:
        """Emit the event for one of the core's reports. A dropped message is reported as a rate-limited refusal."""
        kind = EventKind(effect.topic)
        if effect.what is Note.DROPPED and effect.why is not None:
            subject = f"{effect.operands['kind']} from {self._node_name(effect.operands['source'])}"
            self._refusals.report(subject, effect.why, effect.term)
        elif effect.entries:  # format now, so that the event buffer does not keep the entries' data alive
            entries = [(entry.index, entry.term, entry_text(entry, self._store)) for entry in effect.entries]
            data = Truncation(
                what=effect.what,
                after=effect.operands["after"],
                last=effect.operands["last"],
                entries=entries,
                contents=[entry_contents(entry, self._store) for entry in effect.entries],
            )
            self._events.emit(kind, str(effect), term=effect.term, index=effect.index, data=data)
        else:
            line = replace(effect, why=in_real_time(effect.why)) if effect.why else effect
            self._events.emit(kind, line, term=effect.term, index=effect.index, data=note_data(effect))

    def with_target_node_name(self, why: Why) -> Why:
        """Return the reason for a refused transfer, with the ID of its target replaced by the node's name."""
        heir = why.operands.get("heir")  # the core's name for the target of a transfer
        return why if heir is None else Why(why.name, **{**why.operands, "heir": self._node_name(heir)})

    def _node_name(self, id: str) -> str:
        """Return a node's name from the store, which unlike the core also knows the workers."""
        node = self._store.get(Node, node_of(id))
        return self._core.name(id) if node is None else node.name
