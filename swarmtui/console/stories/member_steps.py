"""Tells a promotion or a demotion: the entries that change the members, and what the majority then is."""

from collections.abc import Sequence

import attrs

from swarmtui.console.model.exchange import Exchange, event_at
from swarmtui.console.stories.entry_facts import entry_facts
from swarmtui.console.stories.members import Members, members_at
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Phase, Scene, Step
from swarmtui.console.stories.write_steps import share, write_steps
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.objects.membership import majority
from swarmtui.objects.states import NodeRole

ROLE_REPORT_S = 0.5  # a node reports its new role within this time of the commit


def voters_before(change: Members, reports: Reports) -> tuple[str, ...]:
    """Return the voters that this change replaced, or () if they are not known."""
    before = members_at(change.index - 1, change.term, reports)
    return before.voters if before else ()


def describe_change(before: Sequence[str], after: Members) -> str:
    """Return `promote n4` or `demote n2`, or the voters if those before are not known."""
    if not before:
        return f"the voters become {join_names(after.voters)}"
    parts = []
    if joining := {*after.voters, *after.learners}.difference(before):
        parts.append(f"promote {join_names(joining)}")
    if leaving := set(before).difference(after.voters):
        parts.append(f"demote {join_names(leaving)}")
    return ", ".join(parts) or f"the voters stay {join_names(before)}"


def member_steps(changes: Sequence[Members], reports: Reports) -> list[Step]:
    """Return a step for each change but the last, that one's entry in full, and the result."""
    *earlier, last = changes
    entry = entry_facts(last.index, reports)
    written = write_steps(entry, reports) if entry is not None else []
    if written:
        why = "The list of members is a log entry too. A manager goes by the new list as soon as it has the entry."
        written[0] = attrs.evolve(written[0], why=why)
    steps = [_earlier_change(change, reports) for change in earlier]
    steps = [attrs.evolve(step, moment=step.moment or written[0].moment) for step in steps] if written else steps
    steps += written
    if entry is not None and not entry.is_committed:
        return steps
    return [*steps, _result(voters_before(changes[0], reports), last, steps, reports)]


def waiting_for_members(reports: Reports) -> list[Step]:
    """Return a step that names the nodes whose promotion or demotion has not changed the voters yet, if any."""
    snapshot = reports.snapshot
    nodes = snapshot.facts.nodes.values()
    names = [node.name for node in nodes if (node.spec.role is NodeRole.MANAGER) != (node.name in snapshot.voters)]
    if not names:
        return []
    text = f"the voters have not changed yet for {join_names(names)}"
    why = "This entry only asks for the new role. The leader changes the members with further entries."
    return [Step(Phase.WAITING, text, snapshot.now, why=why, is_timed=False)]


def _earlier_change(change: Members, reports: Reports) -> Step:
    entry = entry_facts(change.index, reports)
    moment = entry.appended_at if entry is not None else 0.0
    before = voters_before(change, reports)
    if change.learners and set(before) in (set(), set(change.voters)):
        text = f"entry {change.index} added {join_names(change.learners)} as a learner"
        why = "A learner copies the log, but has no vote. It becomes a voter once it has caught up."
        row = Exchange("learner", ink="follower", nodes=change.learners)
        scene = Scene(dict.fromkeys(change.learners, ("no vote yet", "quiet")))
        return Step(Phase.MEMBERS, text, moment, (row,), why, scene, is_timed=False)
    text = f"entry {change.index} changed the members: {describe_change(before, change)}"
    why = "The voters change one at a time, so that the old and the new majority always overlap."
    row = Exchange("voter", ink="follower", nodes=change.voters)
    return Step(Phase.MEMBERS, text, moment, (row,), why, is_timed=False)


def _result(before: Sequence[str], after: Members, steps: Sequence[Step], reports: Reports) -> Step:
    count = len(after.voters)
    needed = share(majority(count), count)
    text = f"the voters are now {join_names(after.voters)}, so a majority is {needed}"
    spare = count - majority(count)
    why = f"If {spare} of them failed, writes would still go on." if spare else "Writes now need every voter."
    if before and len(before) != count:
        why = f"Before, it was {share(majority(len(before)), len(before))}. {why}"
    if after.learners:
        why += f" Not yet voting, and still catching up: {join_names(after.learners)}."
    notes = dict.fromkeys(before, ("no vote", "quiet")) | dict.fromkeys(after.voters, ("voter", "good"))
    rows = [Exchange("voter", ink="good", nodes=after.voters)]
    rows += [event_at(name, "removed", "warn", glyph="■") for name in natural_order(set(before) - set(after.voters))]
    now = reports.snapshot.now
    moment = min(now, steps[-1].moment + ROLE_REPORT_S) if steps else now
    scene = attrs.evolve(steps[-1].scene, notes=notes) if steps else Scene(notes)
    return Step(Phase.MEMBERS, text, moment, tuple(rows), why, scene, is_timed=False)
