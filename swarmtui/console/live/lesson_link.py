"""Connects the console to a lesson's cluster. The lesson's steps and the student's commands share one client."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path

import trio

from swarmtui.client import Cluster
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.teaching.player import Player
from swarmtui.console.backend import NOT_CONNECTED
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.captured_run import run_captured
from swarmtui.lessons.lesson import Step


class LessonLink(ClusterLink):
    def __init__(self, directory: Path, player: Player) -> None:
        super().__init__(directory)
        self._player = player

    async def play(self, step: Step) -> None:
        if self._cluster is None:
            raise CommandFailed(self._failure or NOT_CONNECTED)
        await self._trio.call(partial(self._player.play, step, self._cluster))

    async def _on_connected(self, cluster: Cluster, nursery: trio.Nursery) -> None:
        await nursery.start(self._player.run_client, cluster)
        await super()._on_connected(cluster, nursery)

    async def _run_command(self, cluster: Cluster, words: Sequence[str]) -> Answer:
        return await run_captured(cluster, words, request_log=self._player.request_log)
