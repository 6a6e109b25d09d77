"""The help, made from the table of keys and from the very looks that the panes use."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from swarmtui.console.keys.table import (
    CHANGE_KEYS,
    HEAL_KEYS,
    LOOK_KEYS,
    MOVES,
    OUTPUT_KEYS,
    PACE_KEYS,
    QUIET_KEYS,
    SERVICE_KEYS,
    TIME_KEYS,
    Key,
)
from swarmtui.console.keys.user_keys import OwnKey, shown_key
from swarmtui.console.model.node_condition import LOOKS, NodeCondition

SIGNS_OF_NODES = (
    (
        NodeCondition.LEADER,
        NodeCondition.FOLLOWER,
        NodeCondition.CANDIDATE,
        NodeCondition.PRE_CANDIDATE,
        NodeCondition.WORKER,
    ),
    (
        NodeCondition.DOUBTED,
        NodeCondition.KILLED,
        NodeCondition.STOPPED,
        NodeCondition.PAUSED,
        NodeCondition.SILENT,
    ),
)


def help_lines(
    *, watch: bool, replay: bool = False, lesson: bool = False, own_keys: Sequence[OwnKey] = ()
) -> list[str]:
    """Everything one needs to know on one page."""
    lines: list[str] = []
    reworded = (
        {"app.leave": "leave; this deletes the lesson's cluster" if lesson else "leave"} if lesson or replay else {}
    )
    moves = [move for move in MOVES if not (lesson and "pgdn" in move[0])]

    def section(title: str, rows: list[tuple[str, str]]) -> None:
        lines.append(title)
        lines.extend(f"  {shown:<10} {text}" for shown, text in rows if shown)
        lines.append("")

    def rows_of(keys: Iterable[Key]) -> list[tuple[str, str]]:
        keys = (key for key in keys if not (replay and key.id == "view.hold"))
        return [
            (shown_key(key, own_keys), reworded.get(key.id, key.help)) for key in keys if not (watch and key.changes)
        ]

    if lesson:
        section(
            "THE LESSON", [("pgdn  .", "run the step, or go on"), ("pgup", "read earlier pages; nothing is undone")]
        )
    if own_keys:
        section("YOUR OWN", [(own.shown, own.help) for own in own_keys])
    if replay:
        steps = rows_of(key for key in TIME_KEYS if key.id != "time.record")
        section("A RECORDING", [("space", "play or pause"), ("+  -", "faster and slower"), *steps])
    elif watch:
        lines += [
            "READ-ONLY",
            "  Nothing can be changed from here; values of environments are not",
            "  shown, those of kv are.",
            "",
        ]
    else:
        section(
            "CHANGE what is chosen where the title is filled",
            rows_of(CHANGE_KEYS),
        )
        section("HEAL", rows_of(HEAL_KEYS))
        section("SLOW MOTION", rows_of(PACE_KEYS))
    section("SERVICES AND THEIR OUTPUT", rows_of((*SERVICE_KEYS, *OUTPUT_KEYS)))
    section("LOOK", rows_of((*LOOK_KEYS, *QUIET_KEYS)) + moves)
    if not replay:
        section("BACK IN TIME; space returns", rows_of(TIME_KEYS))
    lines.append("A NODE")
    lines.extend("  " + "   ".join(f"{LOOKS[one].glyph} {LOOKS[one].word}" for one in row) for row in SIGNS_OF_NODES)
    lines.extend(
        [
            "  LEADER?   says that it leads, but has no quorum, or a later term leads",
            "  ? silent  does not answer; silence is not death",
            "  bar       ▇ committed   ▒ appended   · missing",
            "  timer     ▮▮▮▯▯ until it calls an election",
            "  tasks     a letter each, filled while it runs; ✗ lost with the node",
            "  lane      ━ leads   ─ follows   ╍ leads without a quorum",
            "            △ ▲ asks for votes   ✗ ends   ‖ pauses",
            "",
            "A SERVICE",
            "  crashing  from its third end in a row until it has run for a minute",
            "",
            "A TASK",
            "  ? unknown is to stop, on a node that the managers do not reach:",
            "            paused or cut off, it may run on",
            "  path      seen as: N new   A assigned   P preparing   S starting",
            "            R running   C complete   F failed   X shut down",
            "  output    ! a line on standard error",
            "",
            "THE LOG",
            "  a column for each manager, with the term that this very node holds",
            "  dim: all managers agree; where they differ,",
            "  filled: committed there   bare: appended there",
            "  ·: not there   ▤: in a snapshot   …: it has not told yet",
            "  two rows with one index: logs conflict; the loser is struck out",
            "  no change: refused, or done before",
        ]
    )
    return lines
