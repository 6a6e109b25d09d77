"""Defines the model's enums, including the ordered task states.

The task states have Docker's numbers, and their order matters: a task's observed and desired states only ever advance.
The store's `Advance` operation relies on that alone, so status reports never conflict with the managers' decisions.
"""

import enum


class TaskState(enum.IntEnum):
    """A task's observed or desired state (swarmkit api/types.proto).

    The node's agent reports the observed states from ACCEPTED to REJECTED, including COMPLETE, SHUTDOWN and FAILED. The
    managers set the earlier ones, ORPHANED and the desired state, and can also reject a task.
    """

    NEW = 0
    PENDING = 64
    ASSIGNED = 192
    ACCEPTED = 256
    PREPARING = 320
    READY = 384
    STARTING = 448
    RUNNING = 512
    COMPLETE = 576
    SHUTDOWN = 640
    FAILED = 704
    REJECTED = 768
    REMOVE = 800  # desired only: delete the task once it has stopped
    ORPHANED = 832

    @property
    def is_terminal(self) -> bool:
        """Whether the task can never run again."""
        return self > TaskState.RUNNING

    @property
    def word(self) -> str:
        """The display name, such as `Running`."""
        return self.name.capitalize()


class NodeState(enum.StrEnum):
    """A node's state as the managers see it. UNKNOWN means out of contact, but not yet considered down."""

    UNKNOWN = "unknown"
    DOWN = "down"
    READY = "ready"
    DISCONNECTED = "disconnected"


class Availability(enum.StrEnum):
    """Whether tasks may be scheduled on a node."""

    ACTIVE = "active"
    PAUSE = "pause"
    DRAIN = "drain"


class NodeRole(enum.StrEnum):
    """Whether a node is a Raft member."""

    MANAGER = "manager"
    WORKER = "worker"


class RestartCondition(enum.StrEnum):
    """After which exits a task is replaced."""

    NONE = "none"
    ON_FAILURE = "on-failure"
    ANY = "any"


class DependencyCondition(enum.StrEnum):
    """The state of another service that a task waits for, named as in Compose."""

    STARTED = "service_started"
    HEALTHY = "service_healthy"
    COMPLETED = "service_completed_successfully"


class UpdateOrder(enum.StrEnum):
    """Whether the old task of a slot stops before the new one starts."""

    STOP_FIRST = "stop-first"
    START_FIRST = "start-first"


class DataOwner(enum.StrEnum):
    """Which earlier tasks must have ended before a task starts on their volumes (`agent.task.volume_claims`)."""

    ANYONE = "anyone"  # no task has to end first; the new one may overlap with the old one
    SLOT = "slot"  # the earlier tasks of the same slot, for per-slot data
    SERVICE = "service"  # the earlier tasks of any slot; used for a service with a single replica


class UpdateState(enum.StrEnum):
    """The state of a rolling update or its rollback, named as in Docker."""

    UPDATING = "updating"
    PAUSED = "paused"
    COMPLETED = "completed"
    ROLLBACK_STARTED = "rollback_started"
    ROLLBACK_PAUSED = "rollback_paused"
    ROLLBACK_COMPLETED = "rollback_completed"

    @property
    def is_under_way(self) -> bool:
        return self in (UpdateState.UPDATING, UpdateState.ROLLBACK_STARTED)

    @property
    def is_paused(self) -> bool:
        """Whether the update or rollback has halted until the user intervenes."""
        return self in (UpdateState.PAUSED, UpdateState.ROLLBACK_PAUSED)

    @property
    def is_rollback(self) -> bool:
        return self in (UpdateState.ROLLBACK_STARTED, UpdateState.ROLLBACK_PAUSED, UpdateState.ROLLBACK_COMPLETED)


class FailureAction(enum.StrEnum):
    PAUSE = "pause"
    CONTINUE = "continue"
    ROLLBACK = "rollback"


class Runtime(enum.StrEnum):
    PROCESS = "process"
    CONTAINER = "container"


class MountType(enum.StrEnum):
    """What is mounted in a container: a host path, a volume, memory, or the files of an image."""

    BIND = "bind"
    VOLUME = "volume"
    TMPFS = "tmpfs"
    IMAGE = "image"


class PublishMode(enum.StrEnum):
    """Who listens on a published port: the host process (INGRESS), or the engine for each container (HOST).

    UNSET is for processes, which listen directly if the published and target ports are equal.
    """

    UNSET = ""
    INGRESS = "ingress"
    HOST = "host"


class TaskCause(enum.StrEnum):
    """What a task's message or error is about. The comments say what the status's `detail` then holds."""

    NONE = ""
    NO_NODE = "no-node"  # why each node was refused
    PULLING = "pulling"  # the image, and how much of it has arrived
    AWAITS_HEALTH = "awaits-health"  # the last failure of its health check
    AWAITS_VOLUME = "awaits-volume"  # the task that still uses the volume
    AWAITS_PORT = "awaits-port"  # the dependency whose port another program holds
    AWAITS_COMMAND = "awaits-command"  # the dependency whose port it has waited for; only `up` or `start` ends the wait
    AWAITS_HOST = "awaits-host"  # the host has not said whether it holds the ports of the dependencies
    CHECK_FAILED = "check-failed"  # the last failure of its health check, while it runs or once that has ended it
    OUTAGE = "outage"  # the outside reason for which it is unhealthy, such as an unreachable engine
    NOT_STARTED = "not-started"  # it failed before its program ran
    RUNS_STEP = "runs-step"  # the position of its `pre_start` step, from 0
    AWAITS_STEPS = "awaits-steps"  # another task of its service runs the `pre_start` steps
    RUNS_HOOK = "runs-hook"  # its program has started, and its `post_start` hooks run
    STEP_FAILED = "step-failed"  # a `pre_start` step has failed, so its program did not run
    EXITED = "exited"  # with a code other than 0: the signal, the exceeded limit or the last line of stderr
    DAEMONIZED = "daemonized"  # its program went into the background, and was killed there
    NODE_STOPPING = "node-stopping"  # it still runs, but its node is about to stop it
    NODE_RESTARTED = "node-restarted"
    WITHDRAWN = "withdrawn"  # it was shut down before it started, so that a new task takes its place
    EVICTED = "evicted"  # the leader rejected it, because it does not fit its node any more
