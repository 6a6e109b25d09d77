"""Connection-level messages: hello, goodbye, and the envelopes of requests and responses."""

from __future__ import annotations

import attrs

from swarmtui.wire.calls import PROTOCOL_VERSION, Answer, Call


@attrs.define
class Hello:
    """The first message of each side. A listener sends it only after admitting the peer."""

    protocol: int = PROTOCOL_VERSION


@attrs.define
class Goodbye:
    """The last message before a connection closes. `reason` is for display, and `rule` is a code from `rules`."""

    reason: str
    rule: str = ""


@attrs.define
class Request:
    """A call. The caller chooses `id`, which is unique among the connection's unanswered calls."""

    id: int
    call: Call


@attrs.define
class Reply:
    """An answer to the call `id`. `more` is set on an item of a stream, and on all but the last part of an answer."""

    id: int
    answer: Answer
    more: bool = False


@attrs.define
class Ended:
    """The stream of the call `id` is complete."""

    id: int


@attrs.define
class Failed:
    """A call was refused or failed, or its stream broke off. `reason` is for display, and `rule` is a code."""

    id: int
    rule: str
    reason: str


@attrs.define
class Cancel:
    """The caller no longer wants answers to the call `id`."""

    id: int


@attrs.define
class More:
    """Flow control: the caller has room for `count` more items of the stream `id`."""

    id: int
    count: int


Envelope = Request | Reply | Ended | Failed | Cancel | More
