"""Makes the commands in a message safe to paste, by giving them the options that selected this command's cluster.

Without them, the advice of `-f ../shop/compose.yaml up` would stop or delete the working directory's project. Nodes
write many of these messages, and do not know how the user has named their cluster.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence

# Matches an advised command that does not already select a cluster or files.
_COMMAND = re.compile(r"(?:: |&& |, or )swarmtui (?!-|\w+ (?:--cluster|-f) )")
_HARMFUL = re.compile(_COMMAND.pattern + r"(?:\w+ )?(?:down|stop|kill|restart|rm|leave|init|update|--force|--reset)\b")


def with_selection(text: str, options: Sequence[str]) -> str:
    """Add the options to every command in the message, if any of these commands stops or deletes something."""
    if not options or not _HARMFUL.search(text):
        return text
    return _COMMAND.sub(lambda command: f"{command[0]}{shlex.join(options)} ", text)
