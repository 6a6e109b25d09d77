"""Builds the help page from its introduction, the key table and the legend."""

from collections.abc import Iterable, Mapping, Sequence

from swarmtui.console.help_intro import FIRST_KEYS_MAX, choose_intro
from swarmtui.console.keys.table import (
    CHANGE_KEYS,
    HEAL_KEYS,
    KEY_BY_ID,
    MOVES,
    OTHER_KEYS,
    OUTPUT_KEYS,
    PACE_KEYS,
    ROLE_KEY,
    SERVICE_KEYS,
    TEXT_KEYS,
    TIME_KEYS,
    TIMEOUT_KEY,
    VIEW_KEYS,
    WRITE_KEY,
    Key,
)
from swarmtui.console.keys.user_keys import CustomKey, key_hints, shown_key
from swarmtui.console.model.capabilities import LOCAL_CLUSTER, Capabilities
from swarmtui.console.output_follower import SWARM_SERVICES_MAX
from swarmtui.console.raft_screen.signs import SIGNS

SERVICES_TITLE = "SERVICES AND THEIR OUTPUT"
LEGEND = (
    "NODES",
    "  ┏━┓ ◆ LEADER    accepts writes, and sends them along its line",
    "  ╭─╮ follower    starts an election when its timer ▮▮▮▯▯ runs out",
    "  ╔═╗ ▲ candidate runs for leader; △ first asks if it would win (pre-vote)",
    "      ◆ LEADER?   claims to lead, but has no quorum or a stale term",
    "  ╭╌╮ ✗ KILLED  ■ STOPPED  ‖ PAUSED  ? silent (may still be running)",
    "  ╳   a partition",
    "  ▐ red ▌ its value of the key that you used last; red? was seen earlier",
    "",
    "REPLICATED LOG: a row per manager, a box per entry, a colour per term",
    "  [3] committed, from term 3     (3) stored, not yet known committed",
    "  !3! conflicts with a committed entry, and will be overwritten",
    "   ·  missing    ?  not reported    ▤  in a snapshot    …  left out",
    "  1 lists the entries; no change: the write was rejected or a duplicate",
    "",
    "CONNECTIONS to published ports, in each second",
    "  ▂▅▇ served   ◐ some waited   ✗ some failed   ╳ the port was closed",
    "  ░▒▓ served during an update, by old tasks, by both or by new tasks",
    "",
)
RAFT_SCREEN_HELP = (
    "THE RAFT SCREEN (f on the nodes): each manager's own steps",
    "  ← → step   ↑ ↓ message   { } election or fault   tab node   space pause",
    *(f"  {sign:7}{meaning}" for sign, meaning in SIGNS),
    "  An entry counts only once it is on disk. A value changes when its entry",
    "  is applied. prevLogIndex names the entry before those in the message.",
    "  - slows the messages down, and :pace stop stops all timers.",
    "",
)
SERVICE_LEGEND = (
    "SERVICES AND TASKS",
    "  ● running   ◐ starting   ↻ restarting   ■ stopped   ✓ complete",
    "  ◇ no :3000  it runs, but that port is closed or cannot be reached",
    "  ✗ failed, or crashing: exited three times in a row",
    "  ↻ web.2 exit 1 ×12: it keeps failing, twelve times so far",
    "  ! unhealthy   ▽ stopping   ‖ paused   ✗ lost: died with its node",
    "  ? unknown: no report   still runs: on a node that the leader gave up",
    "  from n2, ←n2: has just arrived     ↑ to n5, →n5: has just left",
    "  ◎ old, ● new: its version during an update     dimmed: a global task",
    "  +2 more, +2: two further tasks     ● web×12, ●12  twelve running tasks",
    "  cut, +100ms   a network fault stops or delays its connections",
    "  · in Output, a line on standard error",
    "  path in Tasks: N new  A assigned  P preparing  S starting  R running",
    "                 C complete  F failed  X shut down",
    "",
)
LESSON_KEYS = [
    ("pgdn  .", "run the step or continue; in an exercise, test your answer"),
    ("pgup", "see earlier pages as they were; nothing is undone"),
    ("h", "in an exercise, show the next hint, and then the solution; esc shows the task again"),
    ("ctrl+t", "start again on a new cluster"),
    ("ctrl+n", "skip to the next lesson"),
]
SWARM_HELP = {
    "target.restart": "restart the service's tasks with a rolling update",
    "service.shell": "open a shell in the task, through its node's context",
    "view.layout": "show the nodes in full or on one line",
    "time.leap_back": "previous or next node change, outage or marker",
    "tasks.past": f"show all past attempts; in Output, up to {SWARM_SERVICES_MAX} services",
}
SWARM_SYMBOLS = (
    "NODES",
    "  ◆ LEADER   ○ reachable manager   ✗ UNREACHABLE or down   □ worker",
    "  LEADER?   was the leader when the swarm last responded",
    "  lane      ━ leader   ─ up   ✗ unreachable or down   ? unknown",
    "",
    "EVENTS",
    "  They are the differences between polls, so a brief state can be missed.",
    "",
)


def help_lines(
    *,
    read_only: bool,
    replay: bool = False,
    lesson: bool = False,
    capabilities: Capabilities = LOCAL_CLUSTER,
    shows_raft: bool = True,
    shows_raft_layout: bool = True,
    shows_raft_screen: bool = False,
    custom_keys: Sequence[CustomKey] = (),
) -> list[str]:
    """Return the help page. `replay` and `lesson` adapt it to those applications; `shows_raft` adds Raft's legend.

    It begins with the keys for what the screen shows.
    """
    is_swarm = not capabilities.is_local
    begins_with_services = not is_swarm and not shows_raft_layout
    intro = choose_intro(capabilities, shows_raft=shows_raft, shows_raft_layout=shows_raft_layout)
    lines = ["WHAT YOU SEE", *(f"  {line}" for line in intro.summary), ""]
    if shows_raft_screen:
        lines = [*RAFT_SCREEN_HELP, *lines]
    reworded: dict[str, str] = {}
    if lesson:
        reworded["app.leave"] = "quit and delete the lesson's cluster"
    elif replay:
        reworded["app.leave"] = "quit"
    if is_swarm:
        reworded |= SWARM_HELP
    moves = [move for move in MOVES if not (lesson and "pgdn" in move[0])]

    def add_section(title: str, rows: list[tuple[str, str]]) -> None:
        if not rows:
            return
        lines.append(title)
        lines.extend(f"  {shown:<10} {text}" for shown, text in rows if shown)
        lines.append("")

    def key_help_rows(keys: Iterable[Key], texts: Mapping[str, str] = reworded) -> list[tuple[str, str]]:
        keys = (key for key in keys if not (replay and key.id == "view.hold"))
        offered = (key for key in keys if key.is_offered(read_only=read_only, capabilities=capabilities))
        return [(shown_key(key, custom_keys), texts.get(key.id, key.help)) for key in offered]

    if lesson:
        add_section("LESSON", LESSON_KEYS)
    first_keys = (KEY_BY_ID[key_id] for key_id in intro.keys)
    first_rows = [(shown, text) for shown, text in key_help_rows(first_keys, intro.keys) if shown]
    add_section("TRY AFTER THE LAST PAGE" if lesson else "TRY FIRST", first_rows[:FIRST_KEYS_MAX])
    service_rows = key_help_rows((*SERVICE_KEYS, *OUTPUT_KEYS))
    if begins_with_services:
        add_section(SERVICES_TITLE, service_rows)
    add_section("WORDS", list(intro.words.items()))
    if custom_keys:
        add_section("CUSTOM KEYS", [(custom.shown, custom.help) for custom in custom_keys])
    if replay:
        steps = key_help_rows(key for key in TIME_KEYS if key.id != "time.record")
        add_section("PLAYBACK", [("space", "play or pause"), ("+  -", "faster or slower"), *steps])
    elif read_only and is_swarm:
        lines += ["READ-ONLY", "  To change the swarm, open the console with --write.", ""]
    elif read_only:
        lines += [
            "READ-ONLY",
            "  This console cannot change the cluster. Environment values are",
            "  hidden; kv values are visible.",
            "",
        ]
    else:
        add_section(
            "CHANGE the selection in the pane with the highlighted title",
            key_help_rows((*CHANGE_KEYS, ROLE_KEY, TIMEOUT_KEY)),
        )
        if shows_raft_layout:
            add_section("WRITE", key_help_rows([WRITE_KEY]))
        add_section("HEAL", key_help_rows(HEAL_KEYS))
        add_section("SLOW MOTION", key_help_rows(PACE_KEYS))
    if not begins_with_services:
        add_section(SERVICES_TITLE, service_rows)
    if is_swarm:
        moves.insert(0, ("0  2–5", "go to Nodes, Services, Tasks, Output, Events"))
    add_section("VIEW", key_help_rows((*VIEW_KEYS, *OTHER_KEYS)) + moves)
    add_section("SEARCH AND COPY", key_help_rows(TEXT_KEYS))
    if not replay:
        return_hint = key_hints(custom_keys)("view.hold", " ({} returns to the live view)")
        add_section(f"HISTORY{return_hint}", key_help_rows(TIME_KEYS))
    if is_swarm:
        lines += SWARM_SYMBOLS
    elif shows_raft:
        lines += LEGEND if shows_raft_screen else (*LEGEND, *RAFT_SCREEN_HELP)
    lines += SERVICE_LEGEND
    return lines[:-1]  # without the blank line after the last section
