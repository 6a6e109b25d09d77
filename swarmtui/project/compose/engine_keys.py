"""The table of service keys that go straight to the container engine. A new key is one row.

A row has the key, its type (`engine_values`) and the field of the `containers/create` request. Dots separate nested
keys and fields. Rows that share a field add to its list. The result is stored as `ContainerSpec.engine_options`.
"""

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from swarmtui.parsing.tables import FileTable, as_flag, as_pairs
from swarmtui.project.compose import engine_values as values
from swarmtui.project.compose.engine_values import integer_reader, list_of, one_of, pattern_reader, read_text, texts
from swarmtui.project.compose.networks import read_mac_address


class EngineKey(NamedTuple):
    key: str
    read: values.Reader
    field: str


_OTHER_CONTAINER = "(service|container):.+"
_ipc = pattern_reader(
    f"host|none|private|shareable|{_OTHER_CONTAINER}", "host, none, private, shareable or service:NAME"
)
_pid = pattern_reader(f"host|private|{_OTHER_CONTAINER}", "host, service:NAME or container:NAME")
_capabilities = list_of(values.read_capability)
_security = list_of(pattern_reader("no-new-privileges|[a-z-]+[:=].+", "an option such as seccomp=unconfined"))
_cpuset = pattern_reader(r"\d+([,-]\d+)*", "CPU numbers such as 0-3 or 0,1")
_device_rules = list_of(pattern_reader(r"[abc] (\d+|\*):(\d+|\*) [rwm]{1,3}", "a rule such as 'c 1:3 mr'"))
_volume_owners = list_of(pattern_reader("(container:|service:)?[^:]+(:r[ow])?", "SERVICE[:ro] or container:NAME[:ro]"))
_weight = integer_reader(0, 1000)
_rates = values.device_list_reader("rate", values.read_size)

ENGINE_KEYS = (
    EngineKey("annotations", as_pairs, "HostConfig.Annotations"),
    EngineKey("blkio_config.device_read_bps", _rates, "HostConfig.BlkioDeviceReadBps"),
    EngineKey("blkio_config.device_read_iops", _rates, "HostConfig.BlkioDeviceReadIOps"),
    EngineKey("blkio_config.device_write_bps", _rates, "HostConfig.BlkioDeviceWriteBps"),
    EngineKey("blkio_config.device_write_iops", _rates, "HostConfig.BlkioDeviceWriteIOps"),
    EngineKey("blkio_config.weight", _weight, "HostConfig.BlkioWeight"),
    EngineKey(
        "blkio_config.weight_device", values.device_list_reader("weight", _weight), "HostConfig.BlkioWeightDevice"
    ),
    EngineKey("cap_add", _capabilities, "HostConfig.CapAdd"),
    EngineKey("cap_drop", _capabilities, "HostConfig.CapDrop"),
    EngineKey("cgroup", one_of("host", "private"), "HostConfig.CgroupnsMode"),
    EngineKey("cgroup_parent", read_text, "HostConfig.CgroupParent"),
    EngineKey("cpu_count", integer_reader(), "HostConfig.CpuCount"),
    EngineKey("cpu_percent", integer_reader(0, 100), "HostConfig.CpuPercent"),
    EngineKey("cpu_period", values.read_microseconds, "HostConfig.CpuPeriod"),
    EngineKey("cpu_quota", values.read_microseconds, "HostConfig.CpuQuota"),
    EngineKey("cpu_rt_period", values.read_microseconds, "HostConfig.CpuRealtimePeriod"),
    EngineKey("cpu_rt_runtime", values.read_microseconds, "HostConfig.CpuRealtimeRuntime"),
    EngineKey("cpu_shares", integer_reader(), "HostConfig.CpuShares"),
    EngineKey("cpuset", _cpuset, "HostConfig.CpusetCpus"),
    EngineKey("deploy.resources.reservations.devices", values.read_device_requests, "HostConfig.DeviceRequests"),
    EngineKey("device_cgroup_rules", _device_rules, "HostConfig.DeviceCgroupRules"),
    EngineKey("devices", values.read_devices, "HostConfig.Devices"),
    EngineKey("devices", values.read_cdi_devices, "HostConfig.DeviceRequests"),
    EngineKey("dns", list_of(values.read_address), "HostConfig.Dns"),
    EngineKey("dns_opt", texts, "HostConfig.DnsOptions"),
    EngineKey("dns_search", texts, "HostConfig.DnsSearch"),
    EngineKey("domainname", read_text, "Domainname"),
    EngineKey("expose", values.read_exposed_ports, "ExposedPorts"),
    EngineKey("mac_address", read_mac_address, "MacAddress"),
    EngineKey("extra_hosts", values.read_hosts, "HostConfig.ExtraHosts"),
    EngineKey("gpus", values.read_gpus, "HostConfig.DeviceRequests"),
    EngineKey("group_add", texts, "HostConfig.GroupAdd"),
    EngineKey("hostname", read_text, "Hostname"),
    EngineKey("init", as_flag, "HostConfig.Init"),
    EngineKey("ipc", _ipc, "HostConfig.IpcMode"),
    EngineKey("isolation", read_text, "HostConfig.Isolation"),
    EngineKey("logging", values.read_log_driver, "HostConfig.LogConfig.Type"),
    EngineKey("logging.options", as_pairs, "HostConfig.LogConfig.Config"),
    EngineKey("mem_reservation", values.read_size, "HostConfig.MemoryReservation"),
    EngineKey("mem_swappiness", integer_reader(-1, 100), "HostConfig.MemorySwappiness"),
    EngineKey("memswap_limit", values.read_size_or_unlimited, "HostConfig.MemorySwap"),
    EngineKey("oci_runtime", read_text, "HostConfig.Runtime"),  # called `runtime` in a Compose file
    EngineKey("oom_kill_disable", as_flag, "HostConfig.OomKillDisable"),
    EngineKey("oom_score_adj", integer_reader(-1000, 1000), "HostConfig.OomScoreAdj"),
    EngineKey("pid", _pid, "HostConfig.PidMode"),
    EngineKey("privileged", as_flag, "HostConfig.Privileged"),
    EngineKey("read_only", as_flag, "HostConfig.ReadonlyRootfs"),
    EngineKey("security_opt", _security, "HostConfig.SecurityOpt"),
    EngineKey("shm_size", values.read_size, "HostConfig.ShmSize"),
    EngineKey("storage_opt", as_pairs, "HostConfig.StorageOpt"),
    EngineKey("sysctls", as_pairs, "HostConfig.Sysctls"),
    EngineKey("ulimits", values.read_ulimits, "HostConfig.Ulimits"),
    EngineKey("userns_mode", read_text, "HostConfig.UsernsMode"),
    EngineKey("uts", one_of("host", "private"), "HostConfig.UTSMode"),
    EngineKey("volumes_from", _volume_owners, "HostConfig.VolumesFrom"),
)


def keys_below(rows: Iterable[EngineKey], prefix: str = "") -> tuple[str, ...]:
    """Return the rows' keys directly below `prefix`, which is empty or ends with a dot."""
    below = (row.key.removeprefix(prefix) for row in rows if row.key.startswith(prefix))
    return tuple(dict.fromkeys(key.partition(".")[0] for key in below))


def value_at(table: FileTable, key: str) -> Any:
    """Return the value of a dotted key, or None."""
    first, *rest = key.split(".")
    value = table.raw(first)
    for name in rest:
        if not isinstance(value, dict):
            return None
        value = {written.lower(): item for written, item in value.items()}.get(name)
    return value


def read_engine_fields(table: FileTable, rows: Sequence[EngineKey]) -> dict[str, Any]:
    """Return the engine fields that the table sets, and report invalid values."""
    fields: dict[str, Any] = {}
    for key, read, field in rows:
        written = value_at(table, key)
        if written in (None, ""):
            continue
        try:
            value = read(written)
        except ValueError as error:
            table.refuse(key, str(error))
            continue
        if value in (None, [], {}):
            continue
        if isinstance(fields.get(field), list):
            value = fields[field] + value
        fields[field] = value
    return fields
