"""Encodes and decodes messages as a small msgpack head and an optional raw payload, the blob.

    head length u32 | head | blob

The head is [class name, fields]. For a Request or Reply it is [class name, ID, inner class name, inner fields].

The blob holds data that is already encoded: the entries of an Append, a snapshot's bytes, the transactions of a
proposal. The codec copies it whole and does no work per entry.

A class must be in one of the unions `Message`, `Call` and `Answer`. Decoding is strict and never converts between
types, because Raft and the store trust their input.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from functools import cache
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING, Any, TypeAlias, TypeGuard, get_args

import attrs
import msgspec
from cattrs.gen import make_dict_structure_fn, make_dict_unstructure_fn, override

from swarmtui.objects import codec as objects_codec
from swarmtui.objects.codec import MalformedObject, converter
from swarmtui.objects.dispatch import AgentMessage
from swarmtui.objects.operations import Result, Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.objects.transactions import Bundle
from swarmtui.raft.entries import MalformedEntry, decode_entries, encode_entries
from swarmtui.raft.reasons import Why, reason_from_peer
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.key_calls import Attestation, KeyRows
from swarmtui.wire.messages import Cancel, Ended, Failed, Goodbye, Hello, More, Reply, Request
from swarmtui.wire.node_calls import Fate, Outcome, Proposed

if TYPE_CHECKING:
    from swarmtui.raft.messages import AnyMessage

Message: TypeAlias = "AnyMessage | AgentMessage | Request | Reply | Ended | Failed | Cancel | More | Hello | Goodbye"

OUTCOMES_MAX = 100_000  # in one answer
REASON_OPERANDS_MAX = 20
REASON_TEXT_MAX = 200  # characters

_HEAD_LENGTH = struct.Struct(">I")
_pack = msgspec.msgpack.Encoder().encode
_unpack = msgspec.msgpack.Decoder().decode


class MalformedMessage(Exception):
    """The bytes are not a message that this version can decode, or the message cannot be encoded."""


@attrs.frozen
class _Codec:
    """The encoder and decoder of one class: `write(message) -> fields, blob` and `read(fields, blob) -> message`."""

    write: Callable[[Any], tuple[Any, bytes]]
    read: Callable[[Any, bytes], Any]


def _plain_codec(cls: type) -> _Codec:
    """Return a codec that puts all fields in the head. Each direction's hook is built on its first use."""

    def decode_fields(fields: Any, blob: bytes) -> Any:
        if blob:
            raise MalformedMessage(f"{cls.__name__} with {len(blob)} bytes too many")
        return converter.structure(fields, cls)

    return _Codec(lambda message: (converter.unstructure(message), b""), decode_fields)


def _hooks_omitting_fields(cls: type, *names: str) -> tuple[Callable[[Any], Any], Callable[[Any, Any], Any]]:
    """Return cattrs hooks that omit the fields `names` when encoding and pass them through unchanged when decoding."""
    omitted: dict[str, Any] = {name: override(omit=True) for name in names}
    passed: dict[str, Any] = {name: override(struct_hook=lambda value, _: value) for name in names}
    write: Any = make_dict_unstructure_fn(cls, converter, _cattrs_omit_if_default=True, **omitted)
    read: Any = make_dict_structure_fn(cls, converter, **passed)
    return write, read


def _blob_codec(cls: type, field: str, pack: Callable[[Any], bytes], unpack: Callable[[bytes], Any]) -> _Codec:
    """Return a codec that puts one field in the blob and the others in the head."""
    write, read = _hooks_omitting_fields(cls, field)

    def decode_fields(fields: Any, blob: bytes) -> Any:
        fields[field] = unpack(blob)
        return read(fields, cls)

    return _Codec(lambda message: (write(message), pack(getattr(message, field))), decode_fields)


# ---- reasons ----


def _write_reason(why: Why) -> tuple[str, dict[str, Any]]:
    return why.name, dict(why.operands)


def _read_reason(encoded: Any, _: Any) -> Why:
    """Decode a Raft reason. The peer may use any name and operands, so only their types and sizes are checked."""
    name, operands = encoded
    if type(operands) is not dict or len(operands) > REASON_OPERANDS_MAX:
        raise MalformedMessage(f"a reason must be a name and at most {REASON_OPERANDS_MAX} operands")
    for text in (name, *operands):
        if type(text) is not str or len(text) > REASON_TEXT_MAX:
            raise MalformedMessage(f"reason and operand names must be strings of at most {REASON_TEXT_MAX} characters")
    for value in operands.values():
        if type(value) not in (int, float) and (type(value) is not str or len(value) > REASON_TEXT_MAX):
            raise MalformedMessage(f"a reason's operand must be a number or at most {REASON_TEXT_MAX} characters")
    return reason_from_peer(name, operands)


converter.register_unstructure_hook(Why, _write_reason)
converter.register_structure_hook(Why, _read_reason)


# ---- proposals ----


def _proposed_codec() -> _Codec:
    """Return the codec of Proposed, which run-length encodes successes.

    Under load many transactions share a log entry and so have the same outcome. A run of plain successes is encoded as
    [index, count], and any other outcome in full.
    """
    write, read = converter.get_unstructure_hook(Outcome), converter.get_structure_hook(Outcome)

    def encode_fields(answer: Proposed) -> tuple[Any, bytes]:
        encoded: list[Any] = []
        for _, run in groupby(answer.outcomes, id):  # the transactions of one entry share one Outcome object
            same = list(run)
            index = _index_if_plain_success(same[0])
            encoded += [(index, len(same))] if index is not None else [write(outcome) for outcome in same]
        return encoded, b""

    def decode_fields(encoded: Any, blob: bytes) -> Proposed:
        if type(encoded) is not list or blob:
            raise MalformedMessage("Proposed must be a list of outcomes")
        outcomes: list[Outcome] = []
        for one in encoded:
            if type(one) is not list:
                outcomes.append(read(one, Outcome))
                continue
            index, count = _check_int(one[0]), _check_int(one[1])
            if not 0 < count <= OUTCOMES_MAX - len(outcomes):
                raise MalformedMessage(f"{count} outcomes, at most {OUTCOMES_MAX} in one answer")
            outcomes += [Outcome(Fate.DONE, Result(Verdict.DONE, index))] * count
        return Proposed(tuple(outcomes))

    return _Codec(encode_fields, decode_fields)


def _index_if_plain_success(outcome: Outcome) -> int | None:
    """Return the log index if the outcome is a plain success with no other details, otherwise None."""
    result = outcome.result
    if outcome.fate is not Fate.DONE or result is None or result.verdict is not Verdict.DONE:
        return None
    if result.text or result.skipped or result.expected is not None or result.found is not None:
        return None
    if outcome.rule or outcome.reason or outcome.voters or outcome.reachable or outcome.needed:
        return None
    return result.index


_unpack_rows = msgspec.msgpack.Decoder(tuple[KeyValue | None, ...]).decode


def _key_rows_codec() -> _Codec:
    """Return the codec of KeyRows. The rows go in the blob, and msgspec checks their types when decoding."""

    def encode_fields(answer: KeyRows) -> tuple[Any, bytes]:
        attestation = answer.attestation and _write_attestation(answer.attestation)
        return (answer.index, answer.term, answer.refused, attestation), _pack(answer.rows)

    def decode_fields(fields: Any, blob: bytes) -> KeyRows:
        index, term, refused, encoded = fields
        if type(refused) is not str:
            raise MalformedMessage("KeyRows.refused must be a string")
        attestation = None if encoded is None else _read_attestation(encoded)
        return KeyRows(_check_int(index), _check_int(term), _unpack_rows(blob), refused, attestation)

    return _Codec(encode_fields, decode_fields)


def _attestation_codec() -> _Codec:
    """Return the codec of Attestation. It uses a compact tuple, because every quorum read sends attestations."""

    def decode_fields(fields: Any, blob: bytes) -> Attestation:
        if blob:
            raise MalformedMessage(f"Attestation with {len(blob)} bytes too many")
        return _read_attestation(fields)

    return _Codec(lambda attestation: (_write_attestation(attestation), b""), decode_fields)


def _write_attestation(attestation: Attestation) -> tuple[Any, ...]:
    return attestation.member, attestation.term, attestation.leader, attestation.commit, attestation.quorum


def _read_attestation(fields: Any) -> Attestation:
    member, term, leader, commit, quorum = fields
    if type(quorum) is not list or not all(type(text) is str for text in (member, leader, *quorum)):
        raise MalformedMessage("an attestation must consist of IDs and numbers")
    return Attestation(member, _check_int(term), leader, _check_int(commit), tuple(quorum))


# ---- codecs by class ----

_SPECIAL_CODECS: dict[str, Callable[[type], _Codec]] = {
    "Append": lambda cls: _blob_codec(cls, "entries", encode_entries, decode_entries),
    "SnapshotChunk": lambda cls: _blob_codec(cls, "data", bytes, bytes),
    "Propose": lambda cls: _blob_codec(cls, "bundle", attrgetter("array"), Bundle.read),
    "Proposed": lambda _: _proposed_codec(),
    "KeyRows": lambda _: _key_rows_codec(),
    "Attestation": lambda _: _attestation_codec(),
}
"""The custom codecs, keyed by class name. All other classes use `_plain_codec`."""

CALLS: dict[str, type] = {cls.__name__: cls for cls in get_args(Call)}
ANSWERS: dict[str, type] = {cls.__name__: cls for cls in get_args(Answer)}
_BARE_MESSAGES: dict[str, type] = {
    cls.__name__: cls for cls in (*get_args(AgentMessage), Hello, Goodbye, Ended, Failed, Cancel, More)
}
_codecs: dict[type, _Codec] = {}


@cache
def _raft_messages() -> dict[str, type]:
    from swarmtui.raft.messages import AnyMessage  # slow to import, and clients never need it

    return {cls.__name__: cls for cls in get_args(AnyMessage)}


def is_raft_message(message: Message) -> TypeGuard[AnyMessage]:
    return type(message).__name__ in _raft_messages()


def _message_class(name: str) -> type:
    """Return the class of a message other than Request and Reply. Raises KeyError."""
    return _BARE_MESSAGES.get(name) or _raft_messages()[name]


def _codec_for(cls: type) -> _Codec:
    codec = _codecs.get(cls)
    if codec is None:  # built on first use, because building all eighty codecs would slow down startup
        codec = _codecs[cls] = _SPECIAL_CODECS.get(cls.__name__, _plain_codec)(cls)
    return codec


def prepare(*only: type) -> None:
    """Build the codecs in advance: for the classes in `only`, or else for all classes (about 50 ms).

    This lets a manager answer its first vote request without delay, and the fork server share the codecs.
    """
    for cls in only or (*CALLS.values(), *ANSWERS.values(), *_BARE_MESSAGES.values(), *_raft_messages().values()):
        _codec_for(cls)
        if cls.__name__ not in _SPECIAL_CODECS:
            converter.get_structure_hook(cls)
            converter.get_unstructure_hook(cls)
    objects_codec.build_deferred_hooks()


def encode_message(message: Message) -> bytes:
    """Encode a message as a frame body. Raises MalformedMessage."""
    cls = message.__class__
    try:
        if isinstance(message, Request):
            name = message.call.__class__.__name__
            fields, blob = _codec_for(CALLS[name]).write(message.call)
            head = _pack(("Request", message.id, name, fields))
        elif isinstance(message, Reply):
            name = message.answer.__class__.__name__
            fields, blob = _codec_for(ANSWERS[name]).write(message.answer)
            head = _pack(("Reply", (message.id, message.more), name, fields))
        else:
            name = cls.__name__
            fields, blob = _codec_for(_message_class(name)).write(message)
            head = _pack((name, fields))
    except KeyError:
        raise MalformedMessage(f"{cls.__name__} is not a wire message, or does not contain one") from None
    except (OverflowError, UnicodeError, TypeError, MalformedObject) as error:
        raise MalformedMessage(f"cannot encode {cls.__name__}: {error}") from None
    return b"".join((_HEAD_LENGTH.pack(len(head)), head, blob))


def decode_message(body: bytes) -> Message:
    """Decode a frame body. Raises only MalformedMessage, whatever the input."""
    try:
        stop = 4 + _HEAD_LENGTH.unpack_from(body)[0]
        if stop > len(body):
            raise MalformedMessage(f"the header extends {stop - len(body)} bytes past its frame")
        head = _unpack(body[4:stop])
        return _read_message(head, body[stop:])
    except MalformedMessage:
        raise
    except (MalformedObject, MalformedEntry) as error:
        raise MalformedMessage(str(error)) from None
    except Exception as error:  # cattrs and msgspec pass on any exception from a hook; all mean bad input
        raise MalformedMessage(_describe_error(body, error)) from None


def _read_message(head: Any, blob: bytes) -> Message:
    name = head[0]
    if name == "Request":
        _, id, called, fields = head
        return Request(_check_int(id), _codec_for(CALLS[called]).read(fields, blob))
    if name == "Reply":
        _, (id, more), answered, fields = head
        return Reply(_check_int(id), _codec_for(ANSWERS[answered]).read(fields, blob), bool(more))
    _, fields = head
    message: Message = _codec_for(_message_class(name)).read(fields, blob)
    return message


def _check_int(value: Any) -> int:
    if type(value) is not int:
        raise MalformedMessage(f"expected a number, not {type(value).__name__}")
    return value


def _describe_error(body: bytes, error: Exception) -> str:
    try:
        head = _unpack(body[4 : 4 + _HEAD_LENGTH.unpack_from(body)[0]])
        name = head[2] if head[0] in ("Request", "Reply") else head[0]
        what = f"not a message {name!r}"[:60]
    except Exception:
        what = "not a message"
    return f"{what}: {type(error).__name__} {error}"[:300]
