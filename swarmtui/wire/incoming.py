"""Decodes received bytes into messages, without any I/O. Invalid or unauthorized input closes the connection."""

from collections.abc import Callable

from swarmtui.wire.admission import Admission, WrongChannel
from swarmtui.wire.calls import PROTOCOL_VERSION
from swarmtui.wire.channels import Channel, is_reliable
from swarmtui.wire.codec import MalformedMessage, Message, decode_message
from swarmtui.wire.frames import FRAME_BYTES_MAX, BadFrame, FrameReader
from swarmtui.wire.messages import Goodbye, Hello

REASON_LENGTH_MAX = 300  # in characters

Received = list[tuple[Channel, Message]]
"""A batch of messages that arrived together, in order."""


class IncomingFrames:
    """The receiving state of a connection.

    `greeted` is set by the peer's Hello. Input ends when one of these is set: `goodbye_reason`, `invalid_input` (a rule
    and a reason), or `hung_up`, which the connection sets at EOF.
    """

    def __init__(
        self, admission: Admission, on_forged: Callable[[str], None], on_dropped: Callable[[int], None]
    ) -> None:
        self.greeted = False
        self.goodbye_reason: str | None = None
        self.goodbye_rule = ""
        self.invalid_input: tuple[str, str] | None = None
        self.hung_up = False
        self._admission = admission
        self._on_forged = on_forged
        self._on_dropped = on_dropped
        self._has_gap = False  # a frame of a reliable channel was dropped, so no later one may be delivered
        self._reader = FrameReader(FRAME_BYTES_MAX)

    @property
    def has_ended(self) -> bool:
        return self.invalid_input is not None or self.goodbye_reason is not None or self.hung_up

    def read(self, data: bytes | bytearray, *, cut: bool) -> Received:
        """Return the complete messages up to any Goodbye or invalid input. If the link is `cut`, drop them all."""
        messages: Received = []
        self._reader.feed(data)
        try:
            while self.goodbye_reason is None:
                frame = self._reader.next_frame()
                if frame is None:
                    break
                channel = frame[0]
                if cut or (self._has_gap and is_reliable(channel)):
                    self._has_gap |= is_reliable(channel)
                    self._on_dropped(channel)
                else:
                    self._decode_frame(frame, messages)
        except BadFrame as error:
            self.invalid_input = "bad-frame", str(error)
        except MalformedMessage as error:
            self.invalid_input = "bad-message", str(error)
        except WrongChannel as error:
            self.invalid_input = "channel", str(error)
        return messages

    def _decode_frame(self, frame: tuple[int, bytes], messages: Received) -> None:
        """Decode and check one frame, and append its message. Raises BadFrame, MalformedMessage, WrongChannel."""
        admission = self._admission
        channel = admission.channel(frame[0])
        message = decode_message(frame[1])
        admission.check_kind(channel, message)
        if channel is Channel.CONTROL:
            self._handle_control(message)
        elif forged := admission.forged_sender(message):
            self._on_forged(forged)  # report and drop the message
        else:
            messages.append((channel, message))

    def _handle_control(self, message: Message) -> None:
        """Handle Hello or Goodbye. Raises MalformedMessage if the peer uses another protocol version."""
        if isinstance(message, Goodbye):
            self.goodbye_reason = message.reason[:REASON_LENGTH_MAX]
            self.goodbye_rule = message.rule
            return
        assert isinstance(message, Hello)
        self.greeted = True
        if message.protocol != PROTOCOL_VERSION:
            raise MalformedMessage(f"protocol {message.protocol}, this version speaks {PROTOCOL_VERSION}")
