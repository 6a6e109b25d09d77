"""A scripted cluster with the console's model, and without its screen."""

from typing import Any

from swarmtui.console.model.fold import Model
from tests.console.support.fake_cluster import ScriptedCluster


class Observed:
    """A scripted cluster, and a model that folds each of its observations immediately."""

    def __init__(self) -> None:
        self.cluster = ScriptedCluster()
        self.model = Model(self.cluster.manifest)
        self.cluster.start(lambda observation: self.model.apply_observation(observation, self.cluster.now))
        self.cluster.open()

    @property
    def now(self) -> float:
        return self.cluster.now

    def snapshot(self) -> Any:
        return self.model.snapshot(self.cluster.now)
