"""Encodes and decodes messages as a small msgpack head and an optional raw payload, the blob.

    head length u32 | head | blob

The head is [class name, fields]. For a Request or Reply it is [class name, ID, inner class name, inner fields].

The blob holds data that is already encoded: the entries of an Append, a snapshot's bytes, the transactions of a
proposal. The codec copies it whole and does no work per entry.

A class must be in one of the unions `Message`, `Call` and `Answer`. Decoding is strict and never converts between
types, because Raft and the store trust their input.

Most messages are msgspec Structs, which are cheap to define and need no generated code. What the Python API returns or
the disk holds is an attrs class, and `objects.encoding.codec` converts it, also where it is a field of a Struct.
"""

import struct
from collections.abc import Callable
from functools import cache
from itertools import groupby
from operator import attrgetter
from typing import Any, get_args

import attrs
import msgspec

from swarmtui.objects.dispatch import AgentMessage
from swarmtui.objects.encoding import codec as objects_codec
from swarmtui.objects.encoding.codec import MalformedObject, converter
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.objects.operations import Result, Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.raft.entries import MalformedEntry, decode_entries, encode_entries
from swarmtui.raft.messages import AnyMessage, Append, SnapshotChunk
from swarmtui.raft.reasons import Why, reason_from_peer
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.key_calls import Attestation, KeyRows
from swarmtui.wire.messages import Cancel, Ended, Failed, Goodbye, Hello, More, Reply, Request
from swarmtui.wire.node_calls import Fate, Outcome, Propose, Proposed

# These unions are read at run time, which a `type` statement would prevent.
_BareMessage = AnyMessage | AgentMessage | Ended | Failed | Cancel | More | Hello | Goodbye
Message = _BareMessage | Request | Reply

OUTCOMES_MAX = 100_000  # in one answer
REASON_OPERANDS_MAX = 20
REASON_TEXT_MAX = 200  # characters

_HEAD_LENGTH = struct.Struct(">I")
_pack = msgspec.msgpack.Encoder().encode
_unpack = msgspec.msgpack.Decoder().decode


class MalformedMessage(Exception):
    """The bytes are not a message that this version can decode, or the message cannot be encoded."""


class _Codec(msgspec.Struct, frozen=True):
    """The encoder and decoder of one class: `write(message) -> fields, blob` and `read(fields, blob) -> message`."""

    write: Callable[[Any], tuple[Any, bytes]]
    read: Callable[[Any, bytes], Any]


def _without_blob(write: Callable[[Any], Any], read: Callable[[Any], Any]) -> _Codec:
    """Return a codec that puts all fields in the head."""

    def decode_fields(fields: Any, blob: bytes) -> Any:
        if blob:
            raise MalformedMessage(f"a message with {len(blob)} bytes too many")
        return read(fields)

    return _Codec(lambda message: (write(message), b""), decode_fields)


def _with_blob(cls: type, name: str, pack: Callable[[Any], bytes], unpack: Callable[[bytes], Any]) -> _Codec:
    """Return a codec that puts one field of a Struct in the blob and the others in the head."""
    head = _StructFields(cls, blob_field=name)

    def encode_fields(message: Any) -> tuple[Any, bytes]:
        fields = head.write(message)
        return fields, pack(fields.pop(name))

    def decode_fields(fields: Any, blob: bytes) -> Any:
        fields[name] = unpack(blob)
        return head.read(fields)

    return _Codec(encode_fields, decode_fields)


class _StructFields:
    """Converts between a Struct and the map of its fields, which omits defaults as in `objects.encoding.codec`.

    The value of `blob_field` passes through unchanged.
    """

    def __init__(self, cls: type, blob_field: str = "") -> None:
        fields = [field for field in msgspec.structs.fields(cls) if field.name != blob_field]
        self._cls = cls
        self._defaults = [(field.name, field.default) for field in fields if not field.required]
        self._objects = [(field.name, field.type) for field in fields if _holds_attrs_class(field.type)]

    def write(self, message: Any) -> dict[str, Any]:
        fields = msgspec.structs.asdict(message)
        # The option `omit_defaults` of msgspec compares by identity, so it would send a float that equals its default.
        for name, default in self._defaults:
            if fields[name] == default:
                del fields[name]
        for name, kind in self._objects:
            if name in fields:
                fields[name] = converter.unstructure(fields[name], kind)
        return fields

    def read(self, fields: Any) -> Any:
        for name, kind in self._objects:
            if name in fields:
                fields[name] = converter.structure(fields[name], kind)
        return _convert(fields, self._cls)


def _holds_attrs_class(kind: Any) -> bool:
    return attrs.has(kind) or any(map(_holds_attrs_class, get_args(kind)))


def _convert(fields: Any, cls: type) -> Any:
    return msgspec.convert(fields, cls, builtin_types=(bytes,))  # or a string would be read as base64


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


def _write_proposed(answer: Proposed) -> list[Any]:
    """Encode a run of plain successes as [index, count], and any other outcome in full.

    Under load many transactions share a log entry and so have the same outcome.
    """
    encoded: list[Any] = []
    for _, run in groupby(answer.outcomes, id):  # the transactions of one entry share one Outcome object
        outcomes = list(run)
        index = _index_if_plain_success(outcomes[0])
        if index is not None:
            encoded.append((index, len(outcomes)))
        else:
            encoded.extend(map(objects_codec.plain, outcomes))
    return encoded


def _read_proposed(encoded: Any) -> Proposed:
    if type(encoded) is not list:
        raise MalformedMessage("Proposed must be a list of outcomes")
    outcomes: list[Outcome] = []
    for item in encoded:
        if type(item) is not list:
            outcomes.append(converter.structure(item, Outcome))
            continue
        index = _check_int(item[0])
        count = _check_int(item[1])
        if not 0 < count <= OUTCOMES_MAX - len(outcomes):
            raise MalformedMessage(f"{count} outcomes, at most {OUTCOMES_MAX} in one answer")
        outcomes += [Outcome(Fate.DONE, Result(Verdict.DONE, index))] * count
    return Proposed(tuple(outcomes))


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


# ---- rows of keys ----

_unpack_rows = msgspec.msgpack.Decoder(tuple[KeyValue | None, ...]).decode


def _write_key_rows(answer: KeyRows) -> tuple[Any, bytes]:
    return (answer.index, answer.term, answer.refused, answer.attestation), _pack(answer.rows)


def _read_key_rows(fields: Any, blob: bytes) -> Any:
    index, term, refused, attestation = fields
    return _convert((index, term, _unpack_rows(blob), refused, attestation), KeyRows)


# ---- codecs by class ----

_SPECIAL_CODECS: dict[type, _Codec] = {
    Append: _with_blob(Append, "entries", encode_entries, decode_entries),
    SnapshotChunk: _with_blob(SnapshotChunk, "data", bytes, bytes),
    Propose: _with_blob(Propose, "bundle", attrgetter("array"), Bundle.read),
    Proposed: _without_blob(_write_proposed, _read_proposed),
    KeyRows: _Codec(_write_key_rows, _read_key_rows),
    Attestation: _without_blob(msgspec.structs.astuple, lambda fields: _convert(fields, Attestation)),
}

CALLS: dict[str, type] = {cls.__name__: cls for cls in get_args(Call)}
ANSWERS: dict[str, type] = {cls.__name__: cls for cls in get_args(Answer)}
_BARE_MESSAGES: dict[str, type] = {cls.__name__: cls for cls in get_args(_BareMessage)}


@cache
def _codec_for(cls: type) -> _Codec:
    if cls in _SPECIAL_CODECS:
        return _SPECIAL_CODECS[cls]
    if attrs.has(cls):
        return _without_blob(converter.unstructure, lambda fields: converter.structure(fields, cls))
    head = _StructFields(cls)
    return _without_blob(head.write, head.read)


def prepare(*only: type) -> None:
    """Build the codecs in advance: for the classes in `only`, or else for all classes.

    This lets a manager answer its first vote request without delay, and the fork server share the codecs.
    """
    for cls in only or (*CALLS.values(), *ANSWERS.values(), *_BARE_MESSAGES.values()):
        _codec_for(cls)
        kinds = [cls]
        if not attrs.has(cls):
            msgspec.msgpack.Decoder(cls)  # makes msgspec resolve the annotations, which it keeps on the class
            kinds = [field.type for field in msgspec.structs.fields(cls)]
        for kind in filter(_holds_attrs_class, kinds):
            converter.get_structure_hook(kind)
            converter.get_unstructure_hook(kind)
    objects_codec.converter.build_deferred_hooks()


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
            fields, blob = _codec_for(_BARE_MESSAGES[name]).write(message)
            head = _pack((name, fields))
    except KeyError:
        raise MalformedMessage(f"{cls.__name__} is not a wire message, or does not contain one") from None
    except (OverflowError, UnicodeError, TypeError, MalformedObject) as error:
        raise MalformedMessage(f"cannot encode {cls.__name__}: {error}") from None
    return b"".join((_HEAD_LENGTH.pack(len(head)), head, blob))


def decode_message(body: bytes) -> Message:
    """Decode a frame body. Raises only MalformedMessage, whatever the input."""
    try:
        stop = 4 + _HEAD_LENGTH.unpack_from(body)[0]  # where the head ends, after its 4-byte length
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
        _, id, call_name, fields = head
        return Request(_check_int(id), _codec_for(CALLS[call_name]).read(fields, blob))
    if name == "Reply":
        _, (id, more), answer_name, fields = head
        return Reply(_check_int(id), _codec_for(ANSWERS[answer_name]).read(fields, blob), bool(more))
    _, fields = head
    message: Message = _codec_for(_BARE_MESSAGES[name]).read(fields, blob)
    return message


def _check_int(value: Any) -> int:
    if type(value) is not int:
        raise MalformedMessage(f"expected a number, not {type(value).__name__}")
    return value


def _describe_error(body: bytes, error: Exception) -> str:
    """Describe why a frame body could not be decoded, with the message's class name if that is readable."""
    try:
        head = _unpack(body[4 : 4 + _HEAD_LENGTH.unpack_from(body)[0]])
        name = head[2] if head[0] in ("Request", "Reply") else head[0]
        problem = f"not a message {name!r}"[:60]
    except Exception:
        problem = "not a message"
    return f"{problem}: {type(error).__name__} {error}"[:300]
