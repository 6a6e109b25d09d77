"""Implements `swarmtui record`, which records a cluster without opening the console."""

import math
import shlex
import signal

import trio

from swarmtui.client.discovery import read_manifest
from swarmtui.commands.framework.follow_ups import MakeDockerRecording, MakeRecording
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.console.clock import Clock
from swarmtui.console.history.recorder import Recorder, log_tail_requests
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.console.live.swarm_link import SwarmLink
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import Observation
from swarmtui.console.model.swarm_assessment import swarm_manifest
from swarmtui.docker_swarm.client import connect
from swarmtui.objects.manifest import Manifest

FLUSH_S = 0.1


async def record(request: MakeRecording, out: Output) -> None:
    """Record until a signal, the time limit or the cluster's deletion. Raises RecordingError, NoCluster."""
    await _record(read_manifest(request.directory), ClusterLink(request.directory, role="observer"), request, out)


async def record_docker(request: MakeDockerRecording, out: Output) -> None:
    """Record until a signal or the time limit. Raises RecordingError, SwarmError."""
    async with connect(request.context, allow_no_leader=True) as swarm:
        await _record(swarm_manifest(swarm.name, swarm.cluster_id), SwarmLink(swarm), request, out)


async def _record(
    manifest: Manifest, link: ClusterLink | SwarmLink, request: MakeRecording | MakeDockerRecording, out: Output
) -> None:
    model = Model(manifest)
    clock = Clock(link.swarm.now) if isinstance(link, SwarmLink) else Clock()
    recorder = Recorder(model)

    def observe(observation: Observation) -> None:
        now = clock.now()
        model.apply_observation(observation, now)
        recorder.add(observation, now)

    hangup = () if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN else (signal.SIGHUP,)  # respect nohup
    with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM, *hangup) as signals:
        recorder.start(request.file, clock.now())
        out.show(Note(f"recording {model.manifest.name} to {request.file}; press Ctrl-C to stop"))
        async with trio.open_nursery() as nursery:
            nursery.cancel_scope.deadline = trio.current_time() + (math.inf if request.for_s is None else request.for_s)
            nursery.start_soon(link.observe, observe)
            while not model.host.gone_reason:
                for log_range in log_tail_requests(model, clock.now()):
                    link.fetch_log(*log_range)
                recorder.flush()
                with trio.move_on_after(FLUSH_S):
                    await anext(signals)
                    break
            nursery.cancel_scope.cancel()
        recorder.stop()
    out.show(
        Line(f"recorded {recorder.events:,} events; play them with: swarmtui replay {shlex.quote(str(request.file))}")
    )
