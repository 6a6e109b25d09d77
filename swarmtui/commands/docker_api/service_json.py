"""Converts a service to the JSON that Docker's clients expect, without the fields that only swarmtui has."""

from collections.abc import Collection, Iterable, Sequence

import attrs

from swarmtui.commands.cluster.query.inspect_json import format_api_time, service_spec_json, task_spec_json
from swarmtui.commands.cluster.resources.cluster_networks import task_networks
from swarmtui.commands.docker_api.fields import service_shape, split_known_fields, task_shape
from swarmtui.commands.docker_api.reads import versioned_json
from swarmtui.docker_swarm.api_messages import Json
from swarmtui.objects.counting import docker_replica_counts
from swarmtui.objects.jobs import is_run_requested, job_status_of, run_progress
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import BUILT_IN_NETWORKS
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import JobMode, ServiceSpec, TaskSpec
from swarmtui.objects.states import PublishMode
from swarmtui.objects.templates import with_command_texts, with_plain_braces

LOG_OPTIONS = {"Name": "HostConfig.LogConfig.Type", "Options": "HostConfig.LogConfig.Config"}


def service_json(service: Service, manifest: Manifest) -> Json:
    fields = {**versioned_json(service), "Spec": spec_json(service.spec, manifest)}
    _show_as_ingress(fields["Endpoint"]["Ports"])
    if service.previous_spec is not None:
        fields["PreviousSpec"] = spec_json(service.previous_spec, manifest)
    if service.is_job:
        # Report a requested job run as started, or the docker command would wait for the previous run instead.
        status = job_status_of(service)
        iteration = status.iteration + 1 if is_run_requested(service) else status.iteration
        fields["JobStatus"] = {
            "JobIteration": {"Index": iteration},
            "LastExecution": format_api_time(status.started_at),
        }
    if reason := idle_reason(service):
        # Report a completed update, or the docker command would wait for tasks that will never start.
        time = fields["UpdatedAt"]
        fields["UpdateStatus"] = {"State": "completed", "StartedAt": time, "CompletedAt": time, "Message": reason}
    return fields


def idle_reason(service: Service) -> str:
    """Return why the service starts no tasks at present, or "" if it does."""
    if service.stopped:
        return f"{service.name} is stopped; start it with: swarmtui start {service.name}"
    if service.schedule and not is_run_requested(service) and not job_status_of(service).is_running:
        return f"{service.name} runs on its schedule, {service.schedule}"
    return ""


def task_counts_json(service: Service, tasks: Sequence[Task], down_nodes: Collection[str]) -> Json:
    running, desired = docker_replica_counts(service, tasks, down_nodes)
    completed = run_progress(service, tasks).completed if service.is_job else 0
    return {"RunningTasks": running, "DesiredTasks": desired, "CompletedTasks": completed}


def spec_json(spec: ServiceSpec, manifest: Manifest) -> Json:
    fields = {**service_spec_json(spec), "TaskTemplate": template_json(spec.task_template, manifest)}
    _show_as_ingress(fields["EndpointSpec"]["Ports"])
    for port, stored in zip(fields["EndpointSpec"]["Ports"], spec.endpoint_spec.ports, strict=True):
        if stored.asked_for_host_mode:
            port["PublishMode"] = PublishMode.HOST.value
    if isinstance(spec.mode, JobMode):
        del fields["UpdateConfig"], fields["RollbackConfig"]
    return split_known_fields(fields, service_shape(spec.task_template.is_container))[0]


def _show_as_ingress(ports: Iterable[Json]) -> None:
    """Report the ports as ingress ports, except those that are bound to one address.

    A container's UDP port is stored in host mode, because the engine publishes it. If it were reported that way, the
    docker command would neither list it nor remove it.
    """
    for port in ports:
        if "HostIp" not in port:
            port["PublishMode"] = PublishMode.INGRESS.value


def template_json(task: TaskSpec, manifest: Manifest) -> Json:
    container = with_command_texts(task.container_spec, with_plain_braces)
    fields = task_spec_json(attrs.evolve(task, container_spec=container))
    attached = zip(task_networks(task, manifest), container.attachments, strict=False)
    fields["Networks"] = [
        {"Target": network.id, "Aliases": list(attachment.aliases)} for network, attachment in attached
    ]
    if container.network_mode in BUILT_IN_NETWORKS:
        fields["Networks"] = [{"Target": container.network_mode}]
    options = container.engine_options
    fields["LogDriver"] = {name: options[field] for name, field in LOG_OPTIONS.items() if field in options} or None
    return split_known_fields(fields, task_shape(task.is_container))[0]
