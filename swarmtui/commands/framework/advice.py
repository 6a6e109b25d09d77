"""Makes the commands in a message safe to paste, by giving them the options that selected this command's cluster.

Suppose that `swarmtui -f ../shop/compose.yaml up` fails and advises `swarmtui down`. Pasted as it is, that would stop
the working directory's project instead of the shop. The options are added here and not where the message is written,
because many messages come from nodes, which do not know how the user selected the cluster.
"""

import re
import shlex
from collections.abc import Sequence

# Matches an advised command that does not already select a cluster or files.
_COMMAND = re.compile(r"(?:: |&& |, or )swarmtui (?!-|\w+ (?:--cluster|-f) )")
# Matches such a command if it stops, deletes or overwrites something.
_HARMFUL = re.compile(
    _COMMAND.pattern + r"(?:\w+ )?(?:down|stop|kill|restart|rm|delete|leave|init|update|--force|--reset)\b"
)


def with_selection(text: str, options: Sequence[str]) -> str:
    """Add the options to every command in the message, if any of these commands stops or deletes something."""
    if not options or not _HARMFUL.search(text):
        return text
    return _COMMAND.sub(lambda command: f"{command[0]}{shlex.join(options)} ", text)
