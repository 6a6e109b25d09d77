"""Builds streams of observations, and the timelines and states that they give."""

import contextlib
import math
from collections.abc import Iterable

from hypothesis import strategies as st

from swarmtui.console.history.reorder_buffer import TimedObservation
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import EventSeen
from swarmtui.objects.events import Event
from tests.console.support.fake_cluster import ScriptedCluster

MANIFEST = ScriptedCluster().manifest
NODES = st.sampled_from([node.name for node in MANIFEST.nodes])
VERBS = st.sampled_from(["kill", "pause", "start", "partition", "heal", "drain", "silence", "log"])
ACTS = st.lists(st.tuples(VERBS, NODES, st.sampled_from([0.0, 0.01, 0.7, 3.0, 40.0])), max_size=8)


def stream_of(acts: Iterable[tuple[str, str, float]]) -> list[TimedObservation]:
    """Return the observations that these (verb, node, pause in seconds) actions produce."""
    cluster, stream = ScriptedCluster(), []
    cluster.start(lambda observation: stream.append((cluster.now, observation)))
    cluster.open()
    for manager in cluster.managers:
        cluster.fetch_log(manager.name, manager.last - 3, manager.last)
    cluster.step(1.0)
    for verb, node, seconds in acts:
        if verb == "silence":
            cluster.silent ^= {node}
        elif verb == "log":
            cluster.fetch_log(node, cluster.nodes[node].last - 3, cluster.nodes[node].last)
        else:
            with contextlib.suppress(ZeroDivisionError):  # no node is left for the tasks
                cluster.apply_command(verb, node)
        cluster.step(seconds, writes=1)
    return stream


def timeline_of(stream: Iterable[TimedObservation], chunk_weight: int = 20) -> Timeline:
    timeline = Timeline(MANIFEST, chunk_weight)
    for now, observation in stream:
        timeline.add(observation, now)
    timeline.flush()
    return timeline


def folded(stream: Iterable[TimedObservation], until: float = math.inf) -> Model:
    model = Model(MANIFEST)
    for now, observation in stream:
        if now <= until:
            model.apply_observation(observation, now)
    return model


def state_of(model: Model, now: float) -> tuple[object, ...]:
    return model.snapshot(now), model.log.nodes, list(model.events.events)


def timed_event(moment: float, text: str, arrived: float | None = None) -> TimedObservation:
    return arrived or moment, EventSeen(Event(moment, "n1", 1, "task", text))
