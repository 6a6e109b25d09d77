"""Connection-level messages: hello, goodbye, and the envelopes of requests and responses."""

from msgspec import Struct

from swarmtui.wire.calls import PROTOCOL_VERSION, Answer, Call


class Hello(Struct):
    """The first message of each side. A listener sends it only after admitting the peer."""

    protocol: int = PROTOCOL_VERSION


class Goodbye(Struct):
    """The last message before a connection closes. `reason` is for display, and `rule` is a code from `rules`."""

    reason: str
    rule: str = ""


class Request(Struct):
    """A call. The caller chooses `id`, which is unique among the connection's unanswered calls."""

    id: int
    call: Call


class Reply(Struct):
    """An answer to the call `id`. `more` is set on an item of a stream, and on all but the last part of an answer."""

    id: int
    answer: Answer
    more: bool = False


class Ended(Struct):
    """The stream of the call `id` is complete."""

    id: int


class Failed(Struct):
    """A call was refused or failed, or its stream broke off. `reason` is for display, and `rule` is a code."""

    id: int
    rule: str
    reason: str


class Cancel(Struct):
    """The caller no longer wants answers to the call `id`."""

    id: int


class More(Struct):
    """Flow control: the caller has room for `count` more items of the stream `id`."""

    id: int
    count: int


Envelope = Request | Reply | Ended | Failed | Cancel | More
