"""Puts together the file that `lab new` writes."""

from importlib import resources

from swarmtui.lab.kit import Node, ServiceNode, SnapshotNode

FIRST_NAMES = "AppendEntries, AppendEntriesReply, Entry, Message, Node, RequestVote, RequestVoteReply, Role"
LAST_CASE = "                self.on_append_entries_reply(sender, message)\n"
SNAPSHOT_CASE = "            case InstallSnapshot():\n                self.on_install_snapshot(sender, message)\n"


def skeleton_text(base: type[Node]) -> str:
    """Return a skeleton with the handlers of this class of the kit."""
    text = _read("skeleton.txt")
    if not issubclass(base, ServiceNode):
        return text
    names = {*FIRST_NAMES.split(", "), "Request", base.__name__} - {"Node"}
    text += "\n" + _read("skeleton_clients.txt")
    if issubclass(base, SnapshotNode):
        names |= {"InstallSnapshot", "Snapshot"}
        text = text.replace(LAST_CASE, LAST_CASE + SNAPSHOT_CASE) + "\n" + _read("skeleton_snapshots.txt")
    imports = "".join(f"    {name},\n" for name in sorted(names))
    return text.replace(FIRST_NAMES, f"(\n{imports})").replace("class Raft(Node)", f"class Raft({base.__name__})")


def _read(name: str) -> str:
    return (resources.files("swarmtui.lab.student") / name).read_text("utf-8")
