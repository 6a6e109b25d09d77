"""Adds to the report of a taken port the processes that --free-ports would leave at that port.

The host does this for every command and the console, because it has the shell's variables that the tasks inherit.
"""

import os
from collections.abc import Collection, Mapping
from contextlib import suppress

import attrs

from swarmtui.agent.task.environment import TaskEnvironment, read_inherited
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.datadir.layout import Layout
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.moved_ports.callers import callers_without_address
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.wire.host_calls import PublishedPort


def with_missing_addresses(
    port: PublishedPort, services: Collection[Service], layout: Layout, manifest: Manifest
) -> PublishedPort:
    if not port.is_taken:
        return port
    node = manifest.nodes[0]
    environment = TaskEnvironment(manifest, node, layout.node(node.name).directory, os.environ).with_saved_shell()

    def inherited(spec: ServiceSpec) -> Mapping[str, str]:
        return read_inherited(spec.task_template, environment).variables

    specs = {service.name: service.spec for service in services}
    if port.service in specs:
        with suppress(TaskRejected, OSError):  # the tasks report that their variables cannot be read
            callers = callers_without_address(specs[port.service], specs.values(), inherited)
            return attrs.evolve(port, callers_without_address=tuple(callers))
    return port
