"""`record` and `replay`: what the console sees, into a file and out of it again."""

from __future__ import annotations

import re
from operator import attrgetter
from pathlib import Path

import attrs

from swarmtui.client.recording_file import RecordingReader
from swarmtui.commands.framework.command import Arguments, Command, Completes, Context, Needs, flag, option, positional
from swarmtui.commands.framework.errors import TryLater, WrongUsage
from swarmtui.commands.framework.follow_ups import MakeRecording, OpenReplay
from swarmtui.commands.framework.output import Document, Note
from swarmtui.commands.verbs.events import event_line
from swarmtui.objects.events import Event
from swarmtui.objects.quantities import parse_duration_s

FRAME_SIZE, FRAME_SIZE_MIN, FRAME_SIZE_MAX = (120, 36), (60, 20), (400, 200)  # columns, rows


def parse_frame_size(text: str) -> tuple[int, int]:
    found = re.fullmatch(r"(\d{1,3})x(\d{1,3})", text)
    size = (int(found[1]), int(found[2])) if found else (0, 0)
    if not all(low <= cells <= high for low, cells, high in zip(FRAME_SIZE_MIN, size, FRAME_SIZE_MAX, strict=True)):
        raise ValueError("write columns and rows, from {}x{} to {}x{}".format(*FRAME_SIZE_MIN, *FRAME_SIZE_MAX))
    return size


async def run_record(context: Context, arguments: Arguments) -> None:
    directory = context.machine.find(context.place.selector, context.place.start)
    if not context.machine.is_running(directory):
        raise TryLater(f"{context.machine.manifest(directory).name} is not running; start it with: swarmtui up")
    context.follow_up = MakeRecording(directory, Path(arguments.text("file")), arguments.get("for"))


async def run_replay(context: Context, arguments: Arguments) -> None:
    file, at, save = Path(arguments.text("file")), arguments.text("at"), arguments.text("save")
    size = arguments.get("size")
    if not arguments.flag("events"):
        is_frame = save or size or not context.place.has_screen
        context.follow_up = OpenReplay(
            file, at, (size or FRAME_SIZE) if is_frame else None, Path(save) if save else None
        )
        return
    if at or save or size:
        raise WrongUsage("--events prints all events and draws no frame; leave out --at, --save and --size")
    reader = RecordingReader(file)
    for event in sorted((event for _, event in reader.items({"Event": Event})), key=attrgetter("time")):
        context.out.show(Document(attrs.asdict(event), event_line(event)))
    if reader.damage:
        context.out.show(Note(reader.damage))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("record",),
        summary="Record what the console sees, until Ctrl-C",
        detail="The file holds no secrets, no values of environments and no logs of tasks. It does hold commands with their "
        "arguments, the errors of tasks, and the beginnings of values of kv.",
        parameters=(
            positional("file", "A new file", completes=Completes.FILE),
            option("--for", "End by itself after so long", metavar="DURATION", reader=parse_duration_s),
        ),
        run=run_record,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("record monday.rec", "record --for 5m monday.rec"),
    ),
    Command(
        name=("replay",),
        summary="Open the console on a recording",
        detail="It needs no cluster. Without a terminal it prints one frame as text.",
        parameters=(
            positional("file", "A recording", completes=Completes.FILE),
            option("--at", "Begin at 14:02:11, at +30s, or at the first event with these words", metavar="WHEN"),
            option(
                "--save", "Write one frame and end: SVG for a .svg, else text", metavar="FILE", completes=Completes.FILE
            ),
            option("--size", "Of that frame (default 120x36)", metavar="COLUMNSxROWS", reader=parse_frame_size),
            flag("--events", "Print its events and end"),
        ),
        run=run_replay,
        needs=Needs.NOTHING,
        in_console=False,
        examples=(
            "replay monday.rec",
            "replay monday.rec --at 14:02:11 --save election.svg",
            "replay monday.rec --events --format json",
        ),
    ),
)
