"""Converts a container's command, mounts and engine options to JSON, for `inspect`.

Fields that Docker's ContainerSpec also has use its names. Our extra `EngineOptions` uses those of `docker inspect`.
"""

from typing import Any

from swarmtui.objects.engine_options import SWARM_NAMES, with_options
from swarmtui.objects.specs import HOSTNAME_LABEL, ContainerSpec, Hook, Mount


def container_fields(spec: ContainerSpec) -> dict[str, Any]:
    options = spec.engine_options
    hosts = (entry.partition(":") for entry in options.get("HostConfig.ExtraHosts", ()))
    fields = _non_empty_fields(
        Command=list(spec.command),
        User=spec.user,
        Hostname=spec.labels.get(HOSTNAME_LABEL),
        Hosts=[f"{address} {name}" for name, _, address in hosts],
        Mounts=[_mount_json(mount) for mount in spec.mounts],
        Platform=spec.platform,
        PullPolicy=spec.pull_policy,
        PreStart=[_hook_json(step) for step in spec.pre_start],
        PostStart=[_hook_json(hook) for hook in spec.post_start],
        PreStop=[_hook_json(hook) for hook in spec.pre_stop],
        EngineOptions=with_options({}, options),
    )
    return with_options(fields, {name: options[field] for field, name in SWARM_NAMES.items() if field in options})


def _mount_json(mount: Mount) -> dict[str, Any]:
    fields = _non_empty_fields(
        Type=mount.type.value,
        Source=mount.source,
        Target=mount.target,
        ReadOnly=mount.read_only,
        Mode=",".join(mount.flags),
        BindOptions=None if mount.create_source else {"CreateMountpoint": False},
        VolumeOptions=_non_empty_fields(
            DriverConfig=_non_empty_fields(Name=mount.driver, Options=dict(mount.driver_opts))
        ),
    )
    return with_options(fields, mount.engine_options)


def _hook_json(hook: Hook) -> dict[str, Any]:
    return _non_empty_fields(
        Image=hook.image,
        Command=list(hook.command),
        User=hook.user,
        Privileged=hook.privileged,
        Dir=hook.dir,
        Env=list(hook.env),
    )


def _non_empty_fields(**fields: Any) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value}
