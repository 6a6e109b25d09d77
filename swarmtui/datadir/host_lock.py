"""Constants for the host's files and exit status, kept separate so that they can be imported quickly."""

LOCK_NAME = "host.lock"  # in the cluster's directory; held (flock) for as long as the host lives
HOST_INFO = ".swarmtui/host.json"  # in the project's directory, while its host runs
LOCKED_STATUS = 4  # the host's exit status if another host holds the lock
