"""The options that `run` and `exec` share, and those with which `run` overrides a service's settings."""

import os
import pwd
import shlex
from pathlib import Path

import attrs

from swarmtui.commands.framework.command import Arguments, Completes, flag, option
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.states import MountType

ENTRYPOINT = option(
    "--entrypoint", "Replace the entrypoint and the default command", metavar="COMMAND", reader=shlex.split
)


def parse_volume(text: str) -> Mount:
    """Parse a bind mount, given as `PATH:TARGET[:ro]`. Raises ValueError."""
    source, _, rest = text.partition(":")
    target, _, mode = rest.partition(":")
    if not source.startswith(("/", ".", "~")) or not target.startswith("/") or mode not in ("", "ro", "rw"):
        raise ValueError(f"invalid volume {text!r}: expected ./PATH:/TARGET[:ro]; set other mounts in the project file")
    return Mount(MountType.BIND, source, target, read_only=mode == "ro")


VOLUME = option(
    "-v --volume", "Bind a path into the container", metavar="PATH:TARGET[:ro]", repeated=True, reader=parse_volume
)


COMMAND_OPTIONS = (
    option("-u --user", "Run as this user", metavar="USER[:GROUP]"),
    option(
        "-w --workdir", "Working directory; for a process, relative to its own", metavar="DIR", completes=Completes.FILE
    ),
    flag("-T --no-tty --no-TTY", "Do not give a container a terminal", name="no_tty"),
    flag("-i --interactive", "Ignored; standard input is always connected"),
    flag("-t --tty", "Ignored; the command gets a terminal if you run it in one"),
)
OVERRIDES = (
    ENTRYPOINT,
    VOLUME,
    flag("-P --service-ports", "Publish the service's ports if they are free, also for another command"),
)


def wants_terminal(arguments: Arguments) -> bool:
    return not arguments.get_flag("no_tty") and os.isatty(0) and os.isatty(1)


def check_process_options(arguments: Arguments, service: str) -> None:
    """Reject the options that apply only to containers, and --user without root."""
    for name in ("volume", "detach", "privileged"):
        if arguments.if_declared(name):
            raise WrongUsage(f"--{name} applies only to containers, and {service} is a process; omit it")
    user = arguments.get_text("user").partition(":")[0]
    if user and os.geteuid() != 0 and not _is_current_user(user):
        raise CommandFailed(f"only root can run a process as {user}; omit --user")


def _is_current_user(user: str) -> bool:
    try:
        return (int(user) if user.isdecimal() else pwd.getpwnam(user).pw_uid) == os.geteuid()
    except KeyError:
        return False


def with_overrides(service: ServiceSpec, arguments: Arguments, cwd: Path) -> ServiceSpec:
    """Apply the options of `run` to a service's spec. Relative paths of --volume start at `cwd`."""
    spec = service.task_template.container_spec
    spec = attrs.evolve(spec, user=arguments.get_text("user") or spec.user)
    if service.task_template.is_container:
        mounts = {mount.target: mount for mount in spec.mounts}
        for mount in arguments.repeated(VOLUME):
            mounts[mount.target] = attrs.evolve(mount, source=os.path.abspath(cwd / os.path.expanduser(mount.source)))
        spec = attrs.evolve(spec, dir=arguments.get_text("workdir") or spec.dir, mounts=tuple(mounts.values()))
        if (entrypoint := arguments.get(ENTRYPOINT)) is not None:
            spec = attrs.evolve(spec, command=tuple(entrypoint) or ("",), args=())  # [""] clears the image's entrypoint
    else:
        check_process_options(arguments, service.name)
    return attrs.evolve(service, task_template=attrs.evolve(service.task_template, container_spec=spec))
