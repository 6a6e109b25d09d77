"""`kv get | put | cas | write | delete | ls | watch`: the key-value store. Values are bytes; versions are indexes."""

import base64
import codecs
import re
import shlex
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any

from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, flag, option, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import time_ago
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Column, Document, Line, Listing, Note, Output, Row
from swarmtui.commands.framework.place import Place
from swarmtui.commands.framework.request_log import value_text
from swarmtui.objects.operations import KEY_BYTES_MAX, VALUE_BYTES_MAX
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import Consistency

VALUE_CHARACTERS_MAX = 60  # characters of a value in a table
VERSION_DIGITS_MAX = 18  # a log index has 64 bits
_UNREADABLE = re.compile(r"[\x00-\x08\x0b-\x1f\x7f]")

STALE = flag("--stale", "Read from one manager without a quorum; the result may be stale")
KEY_COLUMNS = (
    Column("KEY", "key"),
    Column("VERSION", "version"),
    Column("SIZE", "size"),
    Column("UPDATED", "updated"),
    Column("VALUE", "value", shrinks=True),
)


def check_key(text: str) -> str:
    try:
        size = len(text.encode())
    except UnicodeEncodeError:
        raise ValueError("the key is not valid UTF-8") from None
    if not 1 <= size <= KEY_BYTES_MAX:
        raise ValueError(f"a key must be 1 to {KEY_BYTES_MAX} bytes long, got {size}")
    return text


def parse_version(text: str) -> int:
    if not text.isdecimal() or len(text) > VERSION_DIGITS_MAX:
        raise ValueError(
            f"invalid version {text!r}: expected the version shown by kv ls, or 0 if the key must not exist"
        )
    return int(text)


def parse_condition(text: str) -> tuple[str, int]:
    key, separator, version = text.rpartition("=")  # a key may contain `=`
    if not separator:
        raise ValueError(f"invalid condition {text!r}: expected KEY=VERSION")
    return check_key(key), parse_version(version)


AFTER = option("--after", "Start after this version", metavar="VERSION", reader=parse_version)
VERSION = positional("version", "Expected version, or 0 if the key must not exist", reader=parse_version)


VALUE = positional("value", "The value; - reads standard input", is_bytes=True)
KEY = positional("key", reader=check_key, completes=Completes.KEY)
CONDITIONS = option(
    "--if",
    "Write only if this key is at this version, or with 0 does not exist",
    name="conditions",
    metavar="KEY=VERSION",
    repeated=True,
    reader=parse_condition,
)
DELETIONS = option(
    "--delete",
    "Delete this key, which must exist",
    metavar="KEY",
    repeated=True,
    reader=check_key,
    completes=Completes.KEY,
)
PAIRS = positional(
    "pairs",
    "A key and its value; one value may be -, which reads standard input",
    required=False,
    repeated=True,
    completes=Completes.KEY,
    metavar="KEY VALUE",
    is_bytes=True,
)


def key_json(record: KeyValue) -> dict[str, Any]:
    """Return the JSON form of a key. `value` is null if the bytes are not valid UTF-8."""
    return {
        "key": record.id,
        "value": decode_or_none(record.value),
        "value_base64": base64.b64encode(record.value).decode(),
        "version": record.version,
        **({"lease": record.lease} if record.lease else {}),
    }


def decode_or_none(value: bytes) -> str | None:
    try:
        return value.decode()
    except UnicodeDecodeError:
        return None


def _read_value(place: Place, text: str) -> bytes:
    value = place.read_input(VALUE_BYTES_MAX + 1) if text == "-" else text.encode(errors="surrogateescape")
    if len(value) > VALUE_BYTES_MAX:
        raise WrongUsage(f"the value is too large: at most {VALUE_BYTES_MAX} bytes are allowed")
    return value


def requested_consistency(arguments: Arguments) -> Consistency:
    return Consistency.STALE if arguments.get(STALE) else Consistency.LINEARIZABLE


def read_request_label(arguments: Arguments) -> str:
    return "get --stale" if arguments.get(STALE) else "get"


async def run_get(context: Context, arguments: Arguments) -> None:
    key = arguments.value(KEY)
    with context.request_log.track(read_request_label(arguments), key) as request:
        record = await context.cluster.kv.get(key, consistency=requested_consistency(arguments))
        request.value_read = value_text(record)
        request.version_read = record.version if record else 0
    if record is None:
        raise CommandFailed(f"no such key: {key}")
    context.out.show(Document(key_json(record), data=record.value))


@contextmanager
def _writing(context: Context, key: str) -> Iterator[None]:
    """While the body waits for a write of this key, let Ctrl-C say that it does not take the write back."""
    context.interrupted = f"the write may still be applied; check with: swarmtui kv get {shlex.quote(key)}"
    yield
    context.interrupted = ""


async def run_put(context: Context, arguments: Arguments) -> None:
    key = arguments.value(KEY)
    value = _read_value(context.place, arguments.value(VALUE))
    with context.request_log.track("put", key, value), _writing(context, key):
        _show_version(context.out, key, await context.cluster.kv.put(key, value))


async def run_cas(context: Context, arguments: Arguments) -> None:
    key = arguments.value(KEY)
    value = _read_value(context.place, arguments.value(VALUE))
    with context.request_log.track("cas", key, value) as request, _writing(context, key):
        request.version_expected = arguments.value(VERSION)
        _show_version(context.out, key, await context.cluster.kv.cas(key, arguments.value(VERSION), value))


def _show_version(out: Output, key: str, version: int) -> None:
    out.show(Document({"key": key, "version": version}, str(version)))


async def run_write(context: Context, arguments: Arguments) -> None:
    expected = _expected_versions(arguments)
    texts = _requested_changes(arguments)
    changes = {key: None if text is None else _read_value(context.place, text) for key, text in texts.items()}
    with ExitStack() as requests, _writing(context, next(iter(changes))):
        for key, value in changes.items():
            requests.enter_context(context.request_log.track("delete" if value is None else "write", key, value))
        version = await context.cluster.kv.write(changes, expected=expected)
    context.out.show(Document({"keys": list(changes), "version": version}, str(version)))
    for key, text in texts.items():
        if "=" in key and text is not None and "=" in text:  # as in `a=1 b=2`, which may also be meant as it is
            context.out.show(Note(f"wrote the key {key!r}; a space, not =, separates a key from its value"))


def _expected_versions(arguments: Arguments) -> dict[str, int]:
    expected: dict[str, int] = {}
    for key, version in arguments.repeated(CONDITIONS):
        if expected.setdefault(key, version) != version:
            raise WrongUsage(f"key {key} cannot be at both version {expected[key]} and version {version}")
    return expected


def _requested_changes(arguments: Arguments) -> dict[str, str | None]:
    """Return each key's value as it was typed, or None for a deletion."""
    words = arguments.repeated(PAIRS)
    try:
        keys = [check_key(word) for word in words[::2]]
    except ValueError as error:
        raise WrongUsage(str(error)) from None
    values = words[1::2]
    if len(values) < len(keys):
        raise WrongUsage(f"missing value for key {keys[-1]}")
    if values.count("-") > 1:
        raise WrongUsage("only one value can be read from standard input")
    changes: dict[str, str | None] = dict.fromkeys(arguments.repeated(DELETIONS))
    for key, value in zip(keys, values, strict=True):
        if key in changes:
            raise WrongUsage(f"key {key} is changed twice")
        changes[key] = value
    if not changes:
        raise WrongUsage("nothing to write: give a KEY and its VALUE, or --delete KEY")
    return changes


async def run_delete(context: Context, arguments: Arguments) -> None:
    async def delete(key: str) -> None:
        with context.request_log.track("delete", key), _writing(context, key):
            await context.cluster.kv.delete(key)
        context.out.show(Line(key, "key"))

    await for_each(context.out, arguments.get_texts("keys"), delete)


async def run_ls(context: Context, arguments: Arguments) -> None:
    prefix = arguments.get_text("prefix")
    consistency = requested_consistency(arguments)
    now = context.wall()
    if arguments.get_flag("quiet"):
        rows = [Row({"key": name}) for name in await context.cluster.kv.names(prefix, consistency=consistency)]
    elif context.prints_cells:
        previews = await context.cluster.kv.previews(prefix, consistency=consistency)
        rows = [Row({}, _key_cells(record, size, now)) for record, size in previews]
    else:
        records = await context.cluster.kv.list(prefix, consistency=consistency)
        rows = [Row(key_json(record), _key_cells(record, len(record.value), now)) for record in records]
    context.out.show(Listing(KEY_COLUMNS, rows, quiet="key"))


def _key_cells(record: KeyValue, size: int, now: float) -> dict[str, str]:
    return {
        "key": record.id,
        "version": str(record.version),
        "size": str(size),
        "updated": time_ago(record.updated_at, now),
        "value": _preview(record.value, size),
    }


def _preview(start: bytes, size: int) -> str:
    """Return the beginning of a value of this size, or only its size if it is not text."""
    try:
        text, _ = codecs.utf_8_decode(start, "strict", len(start) == size)  # a start may end inside a character
    except UnicodeDecodeError:
        return f"({size} bytes)"
    if _UNREADABLE.search(text):
        return f"({size} bytes)"
    text = text.replace("\n", "\\n")
    return text if len(text) <= VALUE_CHARACTERS_MAX else text[: VALUE_CHARACTERS_MAX - 1] + "…"


async def run_watch(context: Context, arguments: Arguments) -> None:
    was_missed = False
    async for change in context.cluster.kv.watch(arguments.get_text("prefix"), after=arguments.get(AFTER) or 0):
        if change.missed and not was_missed:
            context.out.show(Note("some changes were skipped; showing the net changes since the last one"))
        was_missed = change.missed
        record: KeyValue | None = change.record
        value: Mapping[str, Any]
        if record is None:
            value = {"key": change.key, "value": None, "value_base64": None, "version": None, "deleted": True}
            description = f"{change.key} deleted" if change.key else "other keys may have changed too; list them again"
            text = f"{description} (version {change.version})"
        else:
            value = {**key_json(record), "deleted": False}
            text = f"{record.id} = {_preview(record.value, len(record.value))} (version {record.version})"
        position = {"index": change.version, "missed": change.missed, "more": change.more}
        context.out.show(Document({**value, **position}, text))


COMMANDS: tuple[Command, ...] = (
    Command(name=("kv", "get"), summary="Print the value of a key", parameters=(STALE, KEY), run=run_get, brief=True),
    Command(
        name=("kv", "put"),
        summary="Write a key and print its new version",
        parameters=(KEY, VALUE),
        run=run_put,
        brief=True,
        risk=Risk.CHANGE,
        examples=("kv put color green", "kv put blob - < FILE"),
    ),
    Command(
        name=("kv", "cas"),
        summary="Write a key if its version matches (compare-and-swap)",
        parameters=(KEY, VERSION, VALUE),
        run=run_cas,
        brief=True,
        risk=Risk.CHANGE,
        examples=("kv cas color 412 blue", "kv cas lock 0 mine"),
    ),
    Command(
        name=("kv", "write"),
        summary="Change several keys atomically and print their new version",
        detail="Either all changes are applied or none. --if may also name a key that is not changed, such as that of "
        "a lock. The exit code is 1 if a condition fails, and 3 if the outcome is unknown.",
        parameters=(CONDITIONS, DELETIONS, PAIRS),
        run=run_write,
        brief=True,
        risk=Risk.CHANGE,
        examples=("kv write --if alice=412 --if bob=398 alice 90 bob 110", "kv write --delete todo/7 done/7 ok"),
    ),
    Command(
        name=("kv", "delete"),
        summary="Delete keys",
        parameters=(positional("keys", repeated=True, reader=check_key, completes=Completes.KEY, metavar="KEY"),),
        run=run_delete,
        brief=True,
        risk=Risk.DESTROYS,
    ),
    Command(
        name=("kv", "ls"),
        summary="List keys, optionally by prefix",
        parameters=(STALE, flag("-q --quiet", "Only show keys"), positional("prefix", required=False)),
        run=run_ls,
        brief=True,
    ),
    Command(
        name=("kv", "watch"),
        summary="Stream changes to keys",
        detail="Changes arrive in commit order, even if managers fail. If the watch falls thousands of changes "
        "behind, or starts from a very old version, it prints a note and skips to the net changes since then. "
        "If it cannot name all keys that changed meanwhile, it says so; in JSON, that line has an empty key. "
        "`more` is true if the next line must be applied with this one, as within one write.",
        parameters=(AFTER, positional("prefix", required=False)),
        run=run_watch,
        in_console=False,
    ),
)
