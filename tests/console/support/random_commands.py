"""Sources of random commands for the virtual cluster. Each returns the lines of one turn."""

import random

from tests.console.support.story_console import CRASHES
from tests.system.virtual.world import World

UPDATE = "service update --detach --env-add V={number}"


def random_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    one, other = dice.sample([f"n{number + 1}" for number in range(managers)], 2)
    leader = world.leader or one
    write = f"offer {leader} colour {dice.randrange(1000)}"
    choices = [
        [write],
        [f"kill --yes {leader}"],
        [f"kill --yes {one}", write],
        [f"pause --yes {one}", write],
        [f"partition --yes {leader}", write],
        [f"cut --yes {one} {other} --one-way", write],
        [f"drain --yes {one}"],
        [f"service scale --detach web={dice.randrange(3, 9)}"],
        ["raft snapshot"],
        [UPDATE.format(number=dice.randrange(1000)) + f" --update-order {dice.choice(('stop', 'start'))}-first web"],
        [f"node promote n{managers + 1}", write],
        [f"node demote {one}", write],
        *[["heal"]] * 3,
    ]
    return dice.choice(choices)


def overwriting_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Cut off the leader with a write, alone or with a follower, or else heal the cluster."""
    if not world.leader or dice.random() < 0.5:
        return ["heal"]
    followers = [f"n{number + 1}" for number in range(managers) if f"n{number + 1}" != world.leader]
    side = " ".join([world.leader, *dice.sample(followers, dice.randrange(managers // 2))])
    return [f"partition --yes {side}", f"offer {world.leader} colour {dice.randrange(1000)}"]


def failing_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Update the service to a version that crashes or works, roll it back, or scale it."""
    order = dice.choice(("stop-first", "start-first"))
    update = f"{UPDATE.format(number=dice.randrange(1000))} --update-order {order} --rollback-order {order}"
    failing = f"{update} --args {dice.choice((CRASHES, 'false'))} --update-failure-action"
    choices = [
        f"{failing} rollback web",
        f"{failing} pause web",
        f"{update} --args 'sleep infinity' --update-parallelism {dice.choice((1, 2))} web",
        "service rollback --detach web",
        f"service scale --detach web={dice.randrange(2, 9)}",
    ]
    return [dice.choice(choices)]


def quorum_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Take away the majority or pause the leader, or else bring back one manager or all."""
    names = [f"n{number + 1}" for number in range(managers)]
    if not world.leader or dice.random() < 0.3:
        return [dice.choice(("heal", "heal", "undo", f"kill --yes {dice.choice(names)}"))]
    most = " ".join(dice.sample(names, managers // 2 + 1))
    choices = [f"kill --yes {most}", f"pause --yes {most}", f"partition --yes {' / '.join(names)}"]
    return [dice.choice([*choices, f"pause --yes {world.leader}"])]


def halting_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Halt or cut off a manager just before or after a change, or else heal the cluster."""
    if not world.leader or dice.random() < 0.35:
        return [dice.choice(("heal", "heal", "undo"))]
    victim = dice.choice((world.leader, f"n{dice.randrange(managers) + 1}"))
    fault = f"{dice.choice(('pause', 'pause', 'kill', 'partition'))} --yes {victim}"
    write = f"offer {world.leader} colour {dice.randrange(1000)}"
    scale = f"service scale --detach web={dice.randrange(3, 9)}"
    return dice.choice(([fault], [fault], [write, fault], [fault, write], [scale, fault]))
