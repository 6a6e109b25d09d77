"""Creates and removes a task's control group, version 1 or 2. Other cgroups are never changed.

A task's cgroup is a child of the node's. In version 2 it is a sibling, because a cgroup with processes cannot pass
controllers to its children. No sibling is created if the task would escape the node's systemd unit or limits.
"""

import contextlib
import os

MEMORY = "memory"  # the kernel's controller names
CPU = "cpu"
PIDS = "pids"
RESOURCES = (MEMORY, CPU, PIDS)
WATCHING = "watching"  # what `enforcement_methods` calls a limit that the launcher enforces by polling
SWITCH = "SWARMTUI_CGROUPS"  # environment variable; "off" disables cgroups
PERIOD_US = 100_000
PERIOD_US_MAX = 1_000_000
QUOTA_US_MIN = 1000
UNIT_SUFFIXES = (".scope", ".service")
LIMIT_FILES = (
    "memory.max",
    "memory.high",
    "memory.swap.max",
    "cpu.max",
    "pids.max",
    "cpuset.cpus",
    "cpuset.mems",
    "io.max",
)

Limits = dict[str, int]
"""The limits that are set, keyed by resource: memory in bytes, CPU in 1e-9 cores, pids in processes and threads."""

Parents = dict[str, tuple[int, str]]
"""For each resource, the cgroup version and a directory in which this user may create a cgroup."""


def find_parent_cgroups(proc: str = "/proc/self") -> Parents:
    """Return where task cgroups can be created. A resource is omitted if this user has no such place for it."""
    if os.environ.get(SWITCH) == "off":
        return {}
    own_cgroups = {}  # this process's cgroup, keyed by controller; "" is version 2
    for line in read(f"{proc}/cgroup").splitlines():
        _, controllers, cgroup = line.split(":", 2)
        own_cgroups.update(dict.fromkeys(controllers.split(","), cgroup))
    parents: Parents = {}
    for line in read(f"{proc}/mountinfo").splitlines():
        mount, _, filesystem = line.partition(" - ")
        if not filesystem.startswith(("cgroup ", "cgroup2 ")):
            continue
        version = 2 if filesystem.startswith("cgroup2") else 1
        root, mount_point = mount.split()[3:5]
        for resource in RESOURCES:
            path = own_cgroups.get(resource if version == 1 else "")
            if path is None or ".." in path.split("/") or os.path.commonpath([root, path]) != root:
                continue  # This mount does not contain our cgroup.
            directory = os.path.normpath(f"{mount_point}/{os.path.relpath(path, root)}")
            if version == 2:
                if directory != mount_point and _allows_sibling_cgroups(directory):
                    directory = os.path.dirname(directory)
                available_controllers = read(f"{directory}/cgroup.subtree_control").split()
            else:
                available_controllers = filesystem.split()[-1].split(",")
            if resource in available_controllers and os.access(directory, os.W_OK):
                parents[resource] = (version, directory)
    return parents


def _allows_sibling_cgroups(directory: str) -> bool:
    """Whether task cgroups may be created beside this one: it must have no limits and not be a systemd unit."""
    is_limited = any(read(f"{directory}/{name}")[:1].isdigit() for name in LIMIT_FILES)
    return not is_limited and not directory.endswith(UNIT_SUFFIXES)


def enforcement_methods() -> dict[str, str]:
    """Return how each resource's limit is enforced on this node: by a cgroup or by polling."""
    parents = find_parent_cgroups()
    return {name: f"cgroup v{parents[name][0]}" if name in parents else WATCHING for name in RESOURCES}


class Cgroup:
    """One task's cgroup: a directory per resource in version 1, or a single directory in version 2.

    It is named after `mark`, the task's value of SWARMTUI_TASK.
    """

    def __init__(self, mark: str, parents: Parents) -> None:
        self._cgroups = {
            name: (version, f"{parent}/{_cgroup_name(mark)}") for name, (version, parent) in parents.items()
        }
        self._created_directories: set[str] = set()

    def add_process(self, resource: str, pid: int) -> None:
        """Move a process into the resource's cgroup, creating the cgroup if needed. Raises OSError."""
        directory = self._cgroups[resource][1]
        if directory not in self._created_directories:
            os.makedirs(directory, exist_ok=True)
            self._created_directories.add(directory)
        _write(f"{directory}/cgroup.procs", pid)

    def set_limit(self, resource: str, amount: int) -> None:
        """Set the resource's limit. Raises OSError."""
        version, directory = self._cgroups[resource]
        if resource == PIDS:
            _write(f"{directory}/pids.max", amount)
        elif resource == MEMORY:
            limit_file = "memory.max" if version == 2 else "memory.limit_in_bytes"
            _write(f"{directory}/{limit_file}", amount)
            # Disable swap if possible. Otherwise a task over its limit would swap instead of being killed.
            no_swap = {"swap.max": 0} if version == 2 else {"memsw.limit_in_bytes": amount, "swappiness": 0}
            for name, value in no_swap.items():
                with contextlib.suppress(OSError):
                    _write(f"{directory}/memory.{name}", value)
        else:
            # The kernel rejects a quota below QUOTA_US_MIN, so a very small limit needs a longer period.
            period = PERIOD_US if amount * PERIOD_US // 10**9 >= QUOTA_US_MIN else PERIOD_US_MAX
            quota = amount * period // 10**9
            if version == 2:
                _write(f"{directory}/cpu.max", f"{quota} {period}")
            else:
                _write(f"{directory}/cpu.cfs_period_us", period)
                _write(f"{directory}/cpu.cfs_quota_us", quota)

    def ran_out_of_memory(self) -> bool:
        """Whether the kernel's OOM killer has killed a process in this cgroup."""
        version, directory = self._cgroups[MEMORY]
        events_file = "memory.events" if version == 2 else "memory.oom_control"
        lines = read(f"{directory}/{events_file}").splitlines()
        return any(line.startswith("oom_kill ") and line != "oom_kill 0" for line in lines)

    def remove(self) -> None:
        for directory in self._created_directories:
            _remove(directory)


def remove_leftover_cgroups(mark_prefix: str) -> None:
    """Remove the empty cgroups that a killed launcher left. `mark_prefix` is a prefix of the tasks' SWARMTUI_TASK."""
    for _, parent in set(find_parent_cgroups().values()):
        with contextlib.suppress(OSError):
            for name in os.listdir(parent):
                if name.startswith(_cgroup_name(mark_prefix)):
                    _remove(f"{parent}/{name}")


def _cgroup_name(mark: str) -> str:
    return "swarmtui." + mark.replace("/", ".")


def _remove(directory: str) -> None:
    """Remove a cgroup and those inside it, except any that still contain a process."""
    for inner, _, _ in os.walk(directory, topdown=False):
        with contextlib.suppress(OSError):
            os.rmdir(inner)


def read(path: str) -> str:
    """Read a file of /proc or /sys. Return "" if it is missing or unreadable."""
    try:
        with open(path, "rb", buffering=0) as file:
            return os.fsdecode(file.read())
    except OSError:
        return ""


def _write(path: str, value: int | str) -> None:
    with open(path, "wb", buffering=0) as file:
        file.write(str(value).encode())
