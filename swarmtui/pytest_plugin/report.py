"""Describes a failed test's faults and the services' output. Times are in seconds since the test got the cluster."""

import os
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress

from swarmtui.client import BlockingCluster, ClientError
from swarmtui.commands.framework.docker_text import counted
from swarmtui.objects.events import EventKind
from swarmtui.pytest_plugin.reset import HOST_TIMEOUT_S
from swarmtui.util.screen_text import plain_line
from swarmtui.wire.host_calls import FaultReport, NodePower, Power, PowerAction

OUTPUT_LINES_MAX = 200  # per task
FILE_TIME_ERROR_S = 2.0  # some file systems round times by this much


def real_time() -> float:
    """Return the real Unix time, which the cluster's processes use.

    A library such as time-machine may have moved this process's clock. The kernel still stamps files with the real
    time, so a new file reveals that.
    """
    with suppress(OSError), tempfile.TemporaryFile() as file:
        created = os.fstat(file.fileno()).st_mtime
        if abs(time.time() - created) > FILE_TIME_ERROR_S:
            return created
    return time.time()


def describe_misses(faults: Sequence[FaultReport]) -> list[str]:
    return [f"{fault.text}: {warning}" for fault in faults for warning in fault.warnings]


def report_sections(
    cluster: BlockingCluster, began: float, earlier_fault_count: int, *, is_over: bool
) -> Iterator[tuple[str, str]]:
    """Yield titles and texts. `earlier_fault_count` is the number of network faults that earlier tests injected.

    Nothing in the cluster is changed unless the test `is_over`.
    """
    for title, lines in (
        ("swarmtui faults", _fault_lines(cluster, began, earlier_fault_count)),
        ("swarmtui output", _output_lines(cluster, began, is_over)),
    ):
        section_lines: list[str] = []
        try:
            section_lines.extend(lines)
        except ClientError as error:  # must not hide the test's own failure
            section_lines.append(f"cannot be read: {error.problem}")
        if section_lines:
            yield title, "\n".join(section_lines)


def _fault_lines(cluster: BlockingCluster, began: float, earlier_fault_count: int) -> Iterator[str]:
    events = [event for event in cluster.events(since=began, follow=False) if event.kind == EventKind.FAULT]
    yield from (f"{event.time - began:7.3f} s  {event.text}" for event in events)
    faults = cluster.host.faults()[earlier_fault_count:]
    for fault in faults:
        if fault.connections:
            yield f"{fault.text}: affected {counted(fault.connections, 'connection')}"
    for fault in faults:
        if fault.unidentified:
            yield f"{fault.text}: met {counted(fault.unidentified, 'unidentified caller')}"
    yield from describe_misses(faults)


def _output_lines(cluster: BlockingCluster, began: float, is_over: bool) -> Iterator[str]:
    off_nodes = [node for node in cluster.host.report(HOST_TIMEOUT_S).nodes if node.power is not Power.RUNNING]
    if off_nodes and not is_over:
        yield f"cannot be read while {off_nodes[0].name} is {off_nodes[0].power}"
        return
    _wake_nodes(cluster, off_nodes)
    lines: list[tuple[float, str, str]] = []
    for task in cluster.tasks.list():
        if not task.node_id:
            continue
        try:
            output = [
                task_line.line
                for task_line in cluster.tasks.output(
                    task.id, tail=OUTPUT_LINES_MAX + 1, since=began, hide_credentials=True
                )
            ]
        except ClientError as error:
            lines.append((began, task.name, f"(its output cannot be read: {error.problem})"))
            continue
        if len(output) > OUTPUT_LINES_MAX:
            lines.append((output.pop(0).time, task.name, "(earlier lines are left out)"))
        lines += [(line.time, task.name, plain_line(line.text)) for line in output]
    width = max((len(name) for _, name, _ in lines), default=0)
    for at, name, text in sorted(lines, key=lambda line: line[0]):
        yield f"{at - began:7.3f} s  {name:{width}} | {text}"


def _wake_nodes(cluster: BlockingCluster, nodes: Sequence[NodePower]) -> None:
    """Start or resume the nodes, because a task's output is read through its node. Other faults stay, for `--pdb`."""
    for node in nodes:
        action: PowerAction = "resume" if node.power is Power.PAUSED else "start"
        with suppress(ClientError):
            cluster.host.power(node.name, action)
