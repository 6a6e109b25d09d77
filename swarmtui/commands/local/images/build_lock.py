"""Lets one command at a time build an image of a given name.

Checkouts of one project give their images the same names. If two built at once, each could take the other's image for
its own, because a build's result is found by its name. The containerd image store also deletes an image when a build
takes its last name, so `up` keeps the lock until it has given its images the tags of their pins.
"""

import itertools
from collections.abc import AsyncIterator, Iterable
from contextlib import ExitStack, asynccontextmanager

import trio

from swarmtui import tentative
from swarmtui.commands.framework.output import Note, Output
from swarmtui.datadir.built_images import make_lock_file
from swarmtui.datadir.volume_lock import try_lock

RETRY_S = 0.1
SILENT_ATTEMPTS = 10  # a command that only looks the images up is done by then


@asynccontextmanager
async def building(out: Output, images: Iterable[str], kept_locks: ExitStack | None = None) -> AsyncIterator[None]:
    """Wait until no other command builds these images. After the block, the locks pass to `kept_locks`."""
    with ExitStack() as locks:
        for image in sorted(set(images)):  # a common order prevents deadlocks
            path = make_lock_file(image)
            for attempt in itertools.count():
                with ExitStack() as lock:
                    if lock.enter_context(try_lock(path, alone=True)):
                        locks.push(lock.pop_all())
                        break
                if attempt == SILENT_ATTEMPTS:
                    tentative.require_own_process()  # or the note would be held back
                    out.show(Note(f"waiting for another command that builds {image}"))
                await trio.sleep(RETRY_S)
        yield
        if kept_locks is not None:
            kept_locks.push(locks.pop_all())
