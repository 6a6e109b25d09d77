"""A simulated network that delays, drops, duplicates and reorders messages, and can be congested or partitioned."""

import random
from collections import defaultdict

from swarmtui.raft.errors import require
from swarmtui.raft.messages import AnyMessage
from swarmtui.sim.parameters import NetworkParameters
from swarmtui.wire.channels import Channel
from swarmtui.wire.codec import decode_message, encode_message
from swarmtui.wire.frames import FrameReader, encode_frame

Path = tuple[str, str]  # directed: (source, target)
REPLAYED_AFTER_S = (0.2, 8.0)  # range of the delay after which a message is replayed


class Packet:
    """A message in flight. If the run encodes its messages (`through_wire`), it also carries the encoded frame."""

    def __init__(self, message: AnyMessage, path: Path, connection: int, through_wire: bool) -> None:
        self.message = message
        self.path = path
        self.connection = connection  # identifies the connection on which the message was sent
        self.frame = encode_frame(Channel.RAFT, encode_message(message)) if through_wire else b""

    def unpack(self) -> AnyMessage:
        """Return the message. Raises InvariantViolation if its frame decodes to a different one."""
        if not self.frame:
            return self.message
        reader = FrameReader()
        reader.feed(self.frame)
        frame = reader.next_frame()
        assert frame is not None
        message = decode_message(frame[1])
        require(message == self.message, "the wire carries what was sent", sent=self.message, came=message)
        return self.message

    def check_truncated_frame(self, rng: random.Random) -> None:
        """Cut the frame short, as a broken connection does, and check that no message is read from it."""
        if self.frame:
            reader = FrameReader()
            reader.feed(self.frame[: rng.randrange(len(self.frame))])
            require(reader.next_frame() is None, "a partial frame is no message", message=self.message)


class SimulatedNetwork:
    """The network. `cuts` silently drop messages in one direction; `clogs` hold them back until the given time."""

    def __init__(self, parameters: NetworkParameters, rng: random.Random) -> None:
        self.parameters = parameters
        self.rng = rng
        self.cuts: set[Path] = set()
        self.clogs: dict[Path, float] = {}
        self.connections: defaultdict[Path, int] = defaultdict(int)  # the number of each path's current connection
        self._last_arrival: dict[Path, float] = {}

    def heal(self) -> None:
        """Stop all cuts, congestion, loss, duplication and reordering. Messages in flight may still arrive."""
        self.cuts.clear()
        self.clogs.clear()
        self.parameters = NetworkParameters(through_wire=self.parameters.through_wire)

    def pack(self, message: AnyMessage) -> Packet:
        path = (message.source, message.target)
        return Packet(message, path, self.connections[path], self.parameters.through_wire)

    def reset(self, first: str, second: str) -> None:
        """Break the connection between two nodes, which loses the messages in flight."""
        self.connections[first, second] += 1
        self.connections[second, first] += 1

    def arrival_times(self, source: str, target: str, now: float) -> list[float]:
        """Return the arrival times of a message sent now: none, one or two."""
        parameters = self.parameters
        rng = self.rng
        path = (source, target)
        if path in self.cuts or (parameters.loss and rng.random() < parameters.loss):
            return []
        times = [self.arrival_time(path, now)]
        if parameters.duplication and rng.random() < parameters.duplication:
            times.append(self.arrival_time(path, now) + rng.expovariate(10.0))
        return times

    def draw_replay_time(self, now: float) -> float | None:
        """Return when a message sent now is replayed, even over a later connection. Usually None."""
        share = self.parameters.replayed
        if share and self.rng.random() < share:
            return now + self.rng.uniform(*REPLAYED_AFTER_S)
        return None

    def arrival_time(self, path: Path, now: float) -> float:
        """Draw when a message sent now arrives: after a random delay, after any clog, and in order if that is set."""
        parameters = self.parameters
        arrival = now + parameters.delay_min_s + self.rng.expovariate(1.0) * parameters.delay_mean_s
        if self.clogs:
            arrival = max(arrival, self.clogs.get(path, 0.0))
        if parameters.keeps_order:
            arrival = max(arrival, self._last_arrival.get(path, 0.0))
            self._last_arrival[path] = arrival
        return arrival
