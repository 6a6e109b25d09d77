"""What the help begins with on each kind of screen: what it shows, the keys to try first, and its words."""

from collections.abc import Mapping

import attrs

from swarmtui.console.model.capabilities import Capabilities
from swarmtui.lessons.glossary import RAFT_WORDS, SERVICE_WORDS, SWARM_WORDS

FIRST_KEYS_MAX = 5
# These change nothing, so they take the place of keys that a read-only console lacks.
LOOKING_KEYS = {
    "view.output": "show what the selected programs print",
    "view.detail": "show the details of the selection",
    "pane.next": "go to the next pane",
    "view.filter": "show only the rows that contain a word",
    "view.full": "give this pane the whole screen",
}


@attrs.frozen
class HelpIntro:
    """`keys` has a description for each key's id, the most useful first."""

    summary: tuple[str, ...]
    keys: Mapping[str, str]
    words: Mapping[str, str]


RAFT_INTRO = HelpIntro(
    summary=(
        "A cluster of nodes that keeps programs running, even if some nodes fail.",
        "Its managers agree on what runs where, with the Raft algorithm.",
    ),
    keys={
        "target.kill": "kill the selected node or task; try the leader",
        "time.election": "watch the last election again, slowly",
        "view.why": "explain what happened, and why",
        "node.partition": "cut the network between nodes",
        "fault.heal": "heal all faults",
        **LOOKING_KEYS,
    },
    words=SERVICE_WORDS | SWARM_WORDS | RAFT_WORDS,
)
SERVICES_INTRO = HelpIntro(
    summary=("Your project's services, whether they run, and what they print.",),
    keys={
        "target.restart": "start or restart the selected service",
        "target.stop": "stop it",
        "service.deploy": "apply your changes to the project's file",
        **LOOKING_KEYS,
    },
    words=SERVICE_WORDS,
)
SWARM_INTRO = HelpIntro(
    summary=("A real Docker swarm: its nodes, its services, and where their tasks run.",),
    keys=LOOKING_KEYS,
    words=SERVICE_WORDS | SWARM_WORDS,
)


def choose_intro(capabilities: Capabilities, *, shows_raft: bool, shows_raft_layout: bool) -> HelpIntro:
    """With several managers, the services layout `shows_raft` too, so its help needs Raft's words."""
    if not capabilities.is_local:
        return SWARM_INTRO
    if shows_raft_layout:
        return RAFT_INTRO
    return attrs.evolve(SERVICES_INTRO, words=RAFT_INTRO.words) if shows_raft else SERVICES_INTRO
