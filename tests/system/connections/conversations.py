"""Generates conversations from a seed: who speaks first, how much, and who closes or resets the connection, and when.

On a direct connection, what each side sees must not depend on timing. `peer.py` defines the steps.
"""

import random

import attrs

from tests.system.connections.peer import BACKLOG

Steps = list[tuple]

SIZES = (1, 30, 1500, 20_000, 300_000, 3_000_000)
# Docker's own proxy may lose the end of a reply to an unfinished upload, if TCP cannot send all of it at once.
EARLY_REPLY_SIZES = (1, 30, 500, 1500)
PAUSES_S = (0, 0, 0, 0.002, 0.03, 0.2)
TURNS = (0, 0, 1, 1, 2, 4)
BUSY_S = 8.0  # longer than a caller waits for a task that does not listen


@attrs.frozen
class Conversation:
    """The steps of each of `callers` clients, and of the server. After the first, it accepts nobody for `busy_s`."""

    name: str
    client: Steps
    server: Steps
    callers: int = 1
    busy_s: float = 0.0


NOBODY = Conversation("while nobody called", [], [], callers=0)
BUSY = Conversation(
    "busy server",
    client=[("send", 30), ("receive_all",)],
    server=[("receive", 30), ("send", 1500)],
    callers=BACKLOG + 5,
    busy_s=BUSY_S,
)


# Each ending returns the last steps of the side that ends the conversation, and those of the other side.


def close(rng: random.Random) -> tuple[Steps, Steps]:
    return _last_words(rng), [("receive_all",)]


def close_before_more_arrives(rng: random.Random) -> tuple[Steps, Steps]:
    return _last_words(rng), [("receive_all",), ("send_until_refused",)]


def half_close(rng: random.Random) -> tuple[Steps, Steps]:
    return [*_last_words(rng), ("send_eof",), ("receive_all",)], [("receive_all",), *_pause(rng), *_last_words(rng)]


def reset(rng: random.Random) -> tuple[Steps, Steps]:
    return [*_last_words(rng), ("wait_until_sent",), ("reset",)], [("receive_all",)]


def half_close_and_get_a_reset(rng: random.Random) -> tuple[Steps, Steps]:
    first, second = half_close(rng)
    return first, [*second, ("wait_until_sent",), ("reset",)]


def interrupt(rng: random.Random) -> tuple[Steps, Steps]:
    """Reply in the middle of an upload. Closing a socket that has unread data resets the connection."""
    reply = [("wait_for_data",), ("send", rng.choice(EARLY_REPLY_SIZES)), ("wait_until_sent",)]
    return [("receive", rng.choice(SIZES)), *reply], [("send_until_refused",), ("receive_all",)]


ENDINGS = (close, close_before_more_arrives, half_close, reset, half_close_and_get_a_reset, interrupt)


def generate(seed: int, count: int) -> list[Conversation]:
    rng = random.Random(seed)
    return [_generate_one(rng, number) for number in range(count)]


def _generate_one(rng: random.Random, number: int) -> Conversation:
    client: Steps = []
    server: Steps = []
    for _ in range(rng.choice(TURNS)):
        speaker, listener = rng.sample([client, server], 2)
        size = rng.choice(SIZES)
        speaker += [*_pause(rng), ("send", size)]
        listener.append(("receive", size))
    ending = rng.choice(ENDINGS)
    for side, steps in zip(rng.sample([client, server], 2), ending(rng), strict=True):
        side += [*_pause(rng), *steps]
    return Conversation(f"{number}: {ending.__name__}", client, server)


def is_repeatable_with_docker(conversation: Conversation) -> bool:
    """Docker's own proxy loses what a server has sent if that resets before the proxy's `connect` has returned."""
    names = {name for name, *_ in conversation.server}
    waits_for_client = bool(names & {"receive", "receive_all"})
    return waits_for_client or not names >= {"send", "reset"}


def _last_words(rng: random.Random) -> Steps:
    return rng.choice([[], [("send", rng.choice(SIZES))]])


def _pause(rng: random.Random) -> Steps:
    seconds = rng.choice(PAUSES_S)
    return [("pause", seconds)] if seconds else []
