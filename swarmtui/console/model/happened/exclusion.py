"""Writes the row of "What happened" for the managers that `swarm init --force-new-cluster` has excluded."""

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.banner_history import BannerHistory
from swarmtui.console.model.leaderships import Leaderships


class ExclusionRows:
    """Writes a row for each refused start, and replaces those of a forced cluster's old managers with a single one.

    The host refuses those starts before the console can know that a new cluster was forced.
    """

    def __init__(self, banners: BannerHistory, leaderships: Leaderships) -> None:
        self._banners = banners
        self._leaderships = leaderships
        self._refusal_keys: dict[str, tuple[float, str]] = {}  # the key of each node's last row about a refused start
        self._reported: frozenset[str] = frozenset()  # the excluded managers that already have a row

    def record_refused_start(self, node: str, moment: float) -> None:
        text = f"{node} could not be started"
        self._banners.write_note(moment, text, "bad", nodes=(node,))
        self._refusal_keys[node] = moment, text

    def update(self, assessment: ClusterAssessment) -> None:
        excluded = frozenset(assessment.excluded_managers)
        for name in excluded.intersection(self._refusal_keys):
            self._banners.remove(self._refusal_keys.pop(name))
        if excluded - self._reported:
            row = exclusion_row(assessment, self._leaderships)
            if row is None:
                return  # the new leader is not known yet
            key = "excluded", row.since
            self._banners.remove(key)
            self._banners.write(key, row)
        self._reported = excluded


def exclusion_row(assessment: ClusterAssessment, leaderships: Leaderships) -> Banner | None:
    """Return the row, with the host's advice for the first of these managers, or None if there are none.

    A manager that has lost its data may have been refused long before the recovery, so the new leader dates the row.
    """
    names = assessment.excluded_managers
    nodes = (assessment.nodes[name] for name in names)
    powers = [node.power for node in nodes if node.power is not None]
    leadership = leaderships.first_of_forced_cluster() if powers else None
    if leadership is None:
        return None
    verb = "is" if len(names) == 1 else "are"
    _, advice = powers[0].problem_and_advice
    parts = (
        f"new cluster forced → {' '.join(names)} {verb} excluded",
        "term and index jump, so that no version is reused",
        f"{names[0]}: {advice}",
    )
    since = max(leadership.led_at, min(power.since for power in powers))
    return Banner(parts, settled=True, ink="warn", since=since, nodes=tuple(names))
